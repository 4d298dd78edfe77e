package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// maxCanaryAncestors bounds the live finalizers that a canary watches, since every step writes the list. The lowest
// ids, and thus the topmost finalizers, are kept.
const maxCanaryAncestors = 10_000

// liveAncestorsSQL lists the live ancestors of the jobs that a bulk operation restored in the given trees, excluding
// ancestors that it restored itself, and the blocked jobs below them. It uses jobs_bulk, jobs_pkey and jobs_blocked, without locks.
const liveAncestorsSQL = `WITH RECURSIVE ancestors AS (
		SELECT NULL::bigint AS id, j.parent_id FROM unnest($2::bigint[]) AS u(root)
		CROSS JOIN LATERAL (SELECT parent_id FROM {s}.jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = u.root OFFSET 0) j
		UNION
		SELECT p.id, p.parent_id FROM ancestors CROSS JOIN LATERAL (SELECT id, parent_id, bulk_id
			FROM {s}.jobs p WHERE p.id = ancestors.parent_id OFFSET 0) p
		WHERE p.bulk_id IS DISTINCT FROM $1::bigint
	), watched AS (
		SELECT id FROM ancestors WHERE id IS NOT NULL
		UNION
		SELECT c.id FROM watched w CROSS JOIN LATERAL (
			SELECT id FROM {s}.jobs WHERE ` + jobsql.BlockedBelow + `w.id OFFSET 0) c
	) SELECT array_agg(id) FROM watched`

// laterRoundsSQL lists the live finalizers beyond their first round among the jobs $3, and among those that the operation $1 has restored
// in the trees $2. It uses jobs_bulk and jobs_pkey, without locks.
const laterRoundsSQL = `SELECT id, round FROM (
		SELECT j.* FROM unnest($2::bigint[]) AS u(root) CROSS JOIN LATERAL (
			SELECT id, round FROM {s}.jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = u.root OFFSET 0) j
		UNION ALL SELECT id, round FROM {s}.jobs WHERE id = ANY ($3::bigint[])) j
	WHERE round > 1`

// extendCanary adds what a step has restored to the canary, with the live finalizers and dependents that it may unblock.
func extendCanary(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, result *deadletter.Restored) error {
	var ancestors []int64
	roots := pgdb.Bigints(result.Roots)
	if err := pgdb.QueryTx(ctx, tx, db.SQL(liveAncestorsSQL), []any{int64(b.ID), roots}, pgdb.ScanTxRow(&ancestors)); err != nil {
		return err
	}
	ancestors = pgdb.Union(b.carried.CanaryAncestors, ancestors)
	ancestors = ancestors[:min(len(ancestors), maxCanaryAncestors)]
	rounds := map[int64]int{}
	var id int64
	var round int
	read := pgdb.ScanEach([]any{&id, &round}, func() { rounds[id] = round })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(laterRoundsSQL), []any{int64(b.ID), roots, ancestors}, read); err != nil {
		return err
	}
	maps.Copy(rounds, b.carried.CanaryRounds)
	b.carried.CanaryAncestors, b.carried.CanaryRounds = ancestors, rounds
	tried := deadletter.Tried(result)
	if !b.Options.Only && b.carried.Divided == nil { // a tree may have had orphans that a later step has reopened
		tried = pgdb.Without(tried, func(root int64) bool { return slices.Contains(b.canary, root) })
	}
	b.setCanary(append(b.canary, tried...))
	return nil
}

// setCanary replaces b.canary, and what follows from it.
func (b *bulkRow) setCanary(canary []int64) {
	b.canary, b.tried, b.CanaryTrees = canary, len(canary), []tree.ID{}
	listed := map[int64]bool{}
	for _, root := range canary {
		if !listed[root] {
			listed[root], b.CanaryTrees = true, append(b.CanaryTrees, tree.ID(root))
		}
	}
}

// countEach counts how often each tree is listed.
func countEach(roots []int64) map[int64]int {
	n := map[int64]int{}
	for _, root := range roots {
		n[root]++
	}
	return n
}

// canarySQL judges the canary $2, which lists a tree once, or once for each of its dead letters that counts. It returns the elements that
// have passed, those that have failed, and one that is undecided. $4 and $5 are the first two lists of the last check.
//
// Each job that the retry has restored or gained in a tree fails one element if it dies or cancels itself, and keeps one undecided while
// it is live. Of 20 dead letters in one tree, 19 thus pass if one dies again. These fail all elements of their tree:
//
//   - Something other than this operation has restored, deleted or cancelled one of its jobs since the start. A purge counts only if it
//     could have removed a job that died since then.
//   - An ancestor that was already live ($7) has died or was cancelled. Once it can run or has started, it keeps all undecided.
//
// Two kinds of live job are not awaited. In the trees $6, which are not restored whole, a finalizer that has not run since its restore may
// be waiting for children that are still dead. And a finalizer that adds page after page has proved itself once the page after its
// restore is complete, which is two rounds later than in $8. Neither it, nor the jobs below it, nor those that wait for it count as live.
//
// It uses jobs_bulk, dead_jobs_bulk, jobs_pkey, jobs_tree, dead_jobs_pkey, audit_tree, audit_shared_restores, queues_pkey and bulk_holds_pkey. It reads
// a tree's history (history_id, history_tree) only if more elements would pass than before.
const canarySQL = `WITH RECURSIVE trees AS MATERIALIZED (
		SELECT root, count(*) AS size FROM unnest($2::bigint[]) AS u(root) GROUP BY root
	), died_again AS MATERIALIZED (
		SELECT root_id, count(*) AS jobs FROM {s}.dead_jobs d WHERE d.bulk_id = $1::bigint GROUP BY root_id
	), watched AS MATERIALIZED (
		SELECT u.id, p.* FROM unnest($7::bigint[]) AS u(id) CROSS JOIN LATERAL (
			SELECT root_id, parent_id, round, state, NOT held AND (state IN ('ready', 'running') OR started_at >= $3::timestamptz) AS runnable,
				false AS failed FROM {s}.jobs WHERE id = u.id
			UNION ALL SELECT root_id, parent_id, 0, state, false, true FROM {s}.dead_jobs WHERE id = u.id
			UNION ALL SELECT root_id, parent_id, 0, state, false, state = 'cancelled' FROM {s}.history WHERE id = u.id LIMIT 1) p
	), live AS MATERIALIZED (
		SELECT j.*, 1 AS weight FROM trees t CROSS JOIN LATERAL (
			SELECT id, root_id, parent_id, round, state FROM {s}.jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = t.root
				AND NOT (t.root = ANY ($6::bigint[]) AND (j.state = 'waiting' AND j.started_at IS NULL OR ` + isHeldForParts + `)) OFFSET 0) j
		UNION ALL SELECT id, root_id, parent_id, round, state, cardinality($2::bigint[]) FROM watched WHERE runnable
	), proved AS (
		SELECT id, root_id FROM live WHERE round > 2 AND round >= 2 + coalesce(((SELECT $8::text::jsonb) ->> id::text)::integer, 1)
		UNION
		SELECT c.* FROM proved p CROSS JOIN LATERAL (
			SELECT id, root_id FROM {s}.jobs WHERE root_id = p.root_id AND parent_id = p.id AND round > 0 OFFSET 0) c
	), awaited AS MATERIALIZED (
		SELECT root_id, sum(weight) AS jobs FROM live
		WHERE id NOT IN (SELECT id FROM proved) AND coalesce(parent_id, 0) NOT IN (SELECT id FROM proved)
			AND NOT (state = 'waiting' AND root_id IN (SELECT root_id FROM proved))
		GROUP BY root_id
	), restored_by_others AS MATERIALIZED (
		SELECT json_array_elements_text(detail -> 'ids')::bigint AS root FROM (SELECT min(root), max(root) FROM trees) t CROSS JOIN LATERAL (
			SELECT at, detail FROM {s}.audit WHERE ` + jobsql.SharedRestoresOverlap + `int8range(t.min, t.max, '[]') OFFSET 0) a
		WHERE CASE WHEN at >= $3::timestamptz THEN (detail ->> 'bulk') IS DISTINCT FROM $1::bigint::text END
	), judged AS MATERIALIZED (
		SELECT t.root, t.size, n.live, CASE WHEN t.root IN (SELECT root_id FROM watched WHERE failed UNION ALL TABLE restored_by_others) OR EXISTS (
				SELECT FROM {s}.audit a WHERE a.root_id = t.root AND a.at >= $3::timestamptz AND (
					a.action IN ('delete', 'dismiss', 'complete', 'cancel', 'discard', 'deadline')
					OR a.action = 'purge' AND (SELECT ` + deadletter.DeadRetention + ` FROM {s}.queues q WHERE q.name = a.queue) < a.at - $3::timestamptz
					OR a.action = 'restore' AND (a.detail ->> 'bulk') IS DISTINCT FROM $1::bigint::text)) THEN t.size
			ELSE greatest(cardinality(array_positions($5::bigint[], t.root)), n.died + CASE
				WHEN t.size - n.live - n.died <= coalesce(cardinality(array_positions($4::bigint[], t.root)), 0) THEN 0
				ELSE (SELECT count(*) FROM {s}.history h WHERE h.id = ANY (ARRAY[t.root]) AND h.bulk_id = $1::bigint AND h.state = 'cancelled')
					+ (SELECT count(*) FROM {s}.history h WHERE h.root_id = ANY (ARRAY[t.root]) AND h.parent_id IS NOT NULL
						AND h.bulk_id = $1::bigint AND h.state = 'cancelled') END) END AS failed
		FROM trees t CROSS JOIN LATERAL (SELECT coalesce((SELECT jobs FROM awaited WHERE root_id = t.root), 0) AS live,
			coalesce((SELECT jobs FROM died_again WHERE root_id = t.root), 0) AS died OFFSET 0) n
	)
	SELECT coalesce(array_agg(root ORDER BY root) FILTER (WHERE i > failed + live), '{}'),
		coalesce(array_agg(root ORDER BY root) FILTER (WHERE i <= failed), '{}'), coalesce(min(root) FILTER (WHERE i > failed AND i <= failed + live), 0)
	FROM judged, generate_series(1, size) AS i`

// canaryArgs returns the parameters of canarySQL.
func (b *bulkRow) canaryArgs() ([]any, error) {
	c := &b.carried
	partial := []int64{}
	if b.Options.Only {
		partial = b.canary
	} else if c.Divided != nil {
		partial = []int64{c.Divided.Root}
	}
	rounds, err := json.Marshal(c.CanaryRounds)
	return []any{int64(b.ID), b.canary, b.StartedAt, c.CanarySucceeded, c.CanaryFailed, partial, c.CanaryAncestors, string(rounds)}, err
}

// capStatementTimeoutSQL makes a statement time out before transaction_timeout can abort the whole transaction, so that
// the step can still record the timeout.
const capStatementTimeoutSQL = `SELECT set_config('statement_timeout', coalesce(ceil(1000 * extract(epoch FROM least(
	nullif(current_setting('statement_timeout')::interval, '0'),
		nullif(current_setting('transaction_timeout', true)::interval, '0') / 2)))::text, '0'), true)`

// awaitCanary begins the wait for the outcome of the canary's trees. isAll means that no entries are left.
// If there is nothing to wait for, it decides at once.
func awaitCanary(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, out *StepResult, isAll bool) error {
	b.canaryAt = &b.now
	b.carried.CanaryIsAll = isAll
	out.Wait = canaryWait
	awaited, err := canaryIsAwaited(ctx, db, tx, b)
	if err == nil && !awaited {
		out.Wait, err = evaluateCanary(ctx, db, tx, b)
	}
	return err
}

// evaluateCanary lets the operation continue if enough canary trees have completed, and stops it if that has become
// impossible or time has run out. It returns the time until the next check, or zero once it has decided.
func evaluateCanary(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow) (time.Duration, error) {
	trees := b.canary
	var succeeded, failed, skipped []int64
	var oneLive int64
	var needsMore bool
	remaining := b.Canary.Within - b.now.Sub(*b.canaryAt)
	awaited, err := canaryIsAwaited(ctx, db, tx, b) // before the outcomes, so that they include a job that ends in between
	if err != nil {
		return 0, err
	}
	err = pgdb.ReadWithFixedPlan(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) (err error) {
		if err := pgdb.QueryTx(ctx, tx, capStatementTimeoutSQL, nil, pgdb.DiscardRows); err != nil {
			return err
		}
		c := &b.carried
		text := canarySQL
		args, err := b.canaryArgs()
		if err != nil {
			return err
		}
		if b.Rerun != nil {
			text, args = rerunCanarySQL, []any{trees, c.CanarySucceeded, c.CanaryFailed}
		}
		if err := pgdb.QueryTx(ctx, tx, db.SQL(text), args, pgdb.ScanTxRow(&succeeded, &failed, &oneLive)); err != nil {
			return err
		}
		if needsMore, err = canaryNeedsMore(ctx, db, tx, b); err != nil {
			return err
		}
		skipped, err = findSkipped(ctx, db, tx, b, succeeded)
		return err
	})
	if remaining <= 0 && pgdb.IsStatementCancelled(err) { // it might time out on every check
		b.State, b.Why = StateStopped, fmt.Sprintf("canary timed out after %v; its result could not be read: %v", b.Canary.Within, err)
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	waitsFor, err := describeCanaryWait(ctx, db, pgdb.PgxTx(tx), b)
	if err != nil {
		return 0, err
	}
	b.carried.CanarySucceeded, b.carried.CanaryFailed = succeeded, failed
	b.carried.CanarySkipped = skipped
	size, passed := countEach(trees), countEach(succeeded)
	trees = pgdb.Without(trees, func(root int64) bool { return slices.Contains(skipped, root) && passed[root] == size[root] })
	succeeded = pgdb.Without(succeeded, func(root int64) bool { return slices.Contains(skipped, root) })
	unit := b.CanaryUnit()
	if b.carried.Divided != nil {
		unit = "dead letter"
	}
	tally := fmt.Sprintf("%d of %d %ss succeeded", len(succeeded), len(trees), unit)
	need := int(math.Ceil(b.Canary.Share*float64(len(trees)) - 1e-9))
	switch {
	case len(skipped) > 0 && len(trees) == 0 && !b.carried.CanaryIsAll && b.carried.CanaryRepeats < maxCanaryRepeats:
		b.repeatCanary()
		return 0, nil
	case len(succeeded) >= need:
		b.State = StateRunning
		b.CanaryPassed = true
		b.forgetCanaryOutcomes()
		return 0, nil
	case len(failed) > len(trees)-need:
		b.Why = fmt.Sprintf("canary failed: %s (%d required); %d failed, including %s", tally, need, len(failed), nameExample(unit, failed[0]))
	case needsMore:
		b.widenCanary()
		return 0, nil
	case !awaited:
		b.State = StateDone
		b.Why = "the canary took the whole selection, and its outcome is not known: " + cmp.Or(waitsFor, "no worker can run its jobs now")
		return 0, nil
	case remaining <= 0:
		b.Why = fmt.Sprintf("canary timed out after %v: %s (%d required); %d unfinished, including %s",
			b.Canary.Within, tally, need, len(trees)-len(succeeded)-len(failed), nameExample(unit, oneLive))
		if waitsFor != "" {
			b.Why += "; " + waitsFor
		}
	default:
		b.Why = waitsFor
		return min(remaining, canaryWait), nil
	}
	b.State = StateStopped
	return 0, nil
}

// nameExample names an element of a canary.
func nameExample(unit string, root int64) string {
	if unit == "tree" {
		return fmt.Sprintf("tree %d", root)
	}
	return fmt.Sprintf("a job of tree %d", root)
}
