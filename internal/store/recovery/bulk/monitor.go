package bulk

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// stopCheckInterval is how often a bulk operation counts the restored jobs that died again.
const stopCheckInterval = time.Second

// countDeathsSQL counts the restored jobs that died again (bulks_pkey, dead_jobs_bulk) and up to 100,000 that are live
// (jobs_bulk). Deaths older than a minute are added to died_before once. Newer ones are recounted each time, because a
// transaction that began in the last minute may not have committed yet. It consumes the counts of new children
// (bulk_children_pkey) in the same snapshot. The operation's row is already locked. With a stop condition ($2), the deaths include
// those of the finalizers that it follows (dead_jobs_failed).
const countDeathsSQL = `WITH deaths AS (
		SELECT b.id, c.cutoff,
			(SELECT count(*) FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= b.died_from AND d.failed_at < c.cutoff) + f.old AS old,
			(SELECT count(*) FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= c.cutoff) + f.recent AS recent
		FROM {s}.bulks b CROSS JOIN LATERAL (SELECT greatest(b.died_from, now() - interval '1 minute') AS cutoff) c
		CROSS JOIN LATERAL (SELECT count(*) FILTER (WHERE d.failed_at < c.cutoff) AS old, count(*) FILTER (WHERE d.failed_at >= c.cutoff) AS recent
			FROM {s}.dead_jobs d WHERE $2::boolean AND ` + followsFinalizers + ` AND d.failed_at >= greatest(b.died_from, b.started_at)
				AND ` + isDeadFinalizer + `) f
		WHERE b.id = $1::bigint
	), counted AS (
		UPDATE {s}.bulks b SET died_before = b.died_before + s.old, died_from = s.cutoff,
			died = greatest(b.died, b.died_before + s.old + s.recent),
			checked_at = clock_timestamp()
		FROM deaths s WHERE b.id = s.id RETURNING b.died
	), children AS (
		DELETE FROM {s}.bulk_children WHERE bulk_id = $1::bigint RETURNING jobs
	)
	SELECT died, (SELECT coalesce(sum(jobs), 0)::bigint FROM children),
		(SELECT count(*) FROM (SELECT FROM {s}.jobs j WHERE $2::boolean AND j.judged AND j.bulk_id = $1::bigint LIMIT 100000) j) FROM counted`

// checkStopCondition counts the jobs that died again, every stopCheckInterval, and stops the operation if their share
// is too high. It reports whether the row changed. The share is relative to ended jobs: restored jobs plus their new
// children, minus live ones. At most 100,000 live jobs are subtracted, so the share is never overestimated.
//
// The steps and finalizers that waited for restored jobs count only if they die. Otherwise a chain of ten whose last step always dies
// would stay below any limit over 10%.
func checkStopCondition(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow) (bool, error) {
	if b.Kind != KindRetry || b.Jobs == 0 || b.checkedAt != nil && b.now.Sub(*b.checkedAt) < stopCheckInterval {
		return false, nil
	}
	var children, live int64
	if err := tx.QueryRow(ctx, db.SQL(countDeathsSQL), int64(b.ID), b.Stop != nil).Scan(&b.Died, &children, &live); err != nil {
		return false, err
	}
	b.carried.Children += children
	if b.Stop == nil {
		return children > 0, nil
	}
	died, ended := b.Died+b.others.died, max(b.Died, b.Jobs+b.Sums.Reopened+b.carried.Children-live)+b.others.ended
	why := b.Stop.exceededBy(died, ended)
	if why == "" {
		return children > 0, nil
	}
	b.State = StateStopped
	b.Why = why
	if b.carried.Children > 0 {
		b.Why += "; new children of restored jobs are counted too, as are later rounds"
	}
	return true, nil
}

// exceededBy says how the deaths exceed the limit, or returns "" if they do not.
func (s *Stop) exceededBy(died, ended int64) string {
	if ended < int64(s.After) || float64(died) <= s.Share*float64(ended) {
		return ""
	}
	return fmt.Sprintf("%d of %d finished jobs died again after the retry; the limit is %.6g%%", died, ended, s.Share*100)
}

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

// extendCanary adds the trees that a step restored to the canary, with the live finalizers and dependents that they may unblock.
func extendCanary(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, result *deadletter.Restored) error {
	var ancestors []int64
	err := pgdb.QueryTx(ctx, tx, db.SQL(liveAncestorsSQL), []any{int64(b.ID), pgdb.Bigints(result.Roots)}, pgdb.ScanTxRow(&ancestors))
	if err != nil {
		return err
	}
	ancestors = pgdb.Union(b.carried.CanaryAncestors, ancestors)
	b.carried.CanaryAncestors = ancestors[:min(len(ancestors), maxCanaryAncestors)]
	for _, root := range result.Roots {
		if !slices.Contains(b.CanaryTrees, root) {
			b.CanaryTrees = append(b.CanaryTrees, root)
		}
	}
	return nil
}

// canarySQL returns the canary trees that have passed, those that have failed, and one that is still live. A tree that
// failed earlier ($5) stays failed. Otherwise it passes when:
//   - none of the jobs that the retry has restored or gained in it is live or dead;
//   - nothing but this operation has restored, deleted or cancelled any of its jobs since the start; and
//   - no restored job has cancelled itself, as the history or the audit log shows. The history is read once per tree, and not for
//     trees that passed earlier ($4).
//
// A purge counts only if it could have removed a job that died since the start. With Only ($6), a waiting finalizer
// that has not run since its restore does not count as live: it may be waiting for children that are still dead, and
// its restored descendants are counted separately. Ancestors that were already live ($7) count as live once they can
// run or have started, and fail the tree if they die or are cancelled.
//
// It uses jobs_bulk, dead_jobs_bulk, jobs_pkey, dead_jobs_pkey, audit_tree, queues_pkey, and for ended trees history_id
// and history_tree.
const canarySQL = `WITH died_again AS MATERIALIZED (SELECT DISTINCT root_id FROM {s}.dead_jobs d WHERE d.bulk_id = $1::bigint),
	watched AS MATERIALIZED (SELECT p.* FROM unnest($7::bigint[]) AS u(id) CROSS JOIN LATERAL (
		SELECT root_id, NOT held AND (state IN ('ready', 'running') OR started_at >= $3::timestamptz) AS runnable, false AS failed
			FROM {s}.jobs WHERE id = u.id
		UNION ALL SELECT root_id, false, true FROM {s}.dead_jobs WHERE id = u.id
		UNION ALL SELECT root_id, false, state = 'cancelled' FROM {s}.history WHERE id = u.id LIMIT 1) p)
	SELECT coalesce(array_agg(u.root ORDER BY u.root) FILTER (WHERE NOT is_live AND NOT has_failed), '{}'),
		coalesce(array_agg(u.root ORDER BY u.root) FILTER (WHERE has_failed), '{}'), coalesce(min(u.root) FILTER (WHERE is_live AND NOT has_failed), 0)
	FROM unnest($2::bigint[]) AS u(root)
	CROSS JOIN LATERAL (SELECT EXISTS (SELECT FROM {s}.jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = u.root
		AND NOT ($6::boolean AND j.state = 'waiting' AND j.started_at IS NULL))
			OR u.root IN (SELECT root_id FROM watched WHERE runnable) AS is_live) j
	CROSS JOIN LATERAL (SELECT u.root = ANY (coalesce($5::bigint[], '{}')) OR u.root IN (SELECT root_id FROM died_again)
		OR u.root IN (SELECT root_id FROM watched WHERE failed) OR EXISTS (
			SELECT FROM {s}.audit a WHERE a.root_id = u.root AND a.at >= $3::timestamptz AND (
				a.action IN ('delete', 'dismiss', 'complete', 'cancel', 'discard', 'deadline')
				OR a.action = 'purge' AND (SELECT ` + deadletter.DeadRetention + ` FROM {s}.queues q WHERE q.name = a.queue) < a.at - $3::timestamptz
				OR a.action = 'restore' AND (a.detail ->> 'bulk') IS DISTINCT FROM $1::bigint::text))
		OR NOT is_live AND u.root <> ALL (coalesce($4::bigint[], '{}')) AND (
			EXISTS (SELECT FROM {s}.history h WHERE h.id = ANY (ARRAY[u.root]) AND h.bulk_id = $1::bigint AND h.state = 'cancelled')
			OR EXISTS (SELECT FROM {s}.history h WHERE h.root_id = ANY (ARRAY[u.root]) AND h.parent_id IS NOT NULL AND h.bulk_id = $1::bigint
				AND h.state = 'cancelled')) AS has_failed) l`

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
	trees := pgdb.Bigints(b.CanaryTrees)
	var succeeded, failed, skipped []int64
	var oneLive tree.ID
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
		text, args := canarySQL, []any{int64(b.ID), trees, b.StartedAt, c.CanarySucceeded, c.CanaryFailed, b.Options.Only, c.CanaryAncestors}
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
	isSkipped := func(root int64) bool { return slices.Contains(skipped, root) }
	trees = pgdb.Without(trees, isSkipped)
	succeeded = pgdb.Without(succeeded, isSkipped)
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
		b.Why = fmt.Sprintf("canary failed: %d of %d trees succeeded (%d required); %d failed, including tree %d",
			len(succeeded), len(trees), need, len(failed), failed[0])
	case needsMore:
		b.widenCanary()
		return 0, nil
	case !awaited:
		b.State = StateDone
		b.Why = "the canary took the whole selection, and its outcome is not known: " + cmp.Or(waitsFor, "no worker can run its jobs now")
		return 0, nil
	case remaining <= 0:
		b.Why = fmt.Sprintf("canary timed out after %v: %d of %d trees succeeded (%d required); %d unfinished, including tree %d",
			b.Canary.Within, len(succeeded), len(trees), need, len(trees)-len(succeeded)-len(failed), oneLive)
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
