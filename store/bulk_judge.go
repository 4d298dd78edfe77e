package store

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// bulkCheckEvery is how often the steps of a bulk operation count what died again.
const bulkCheckEvery = time.Second

// countAgainSQL counts what died again. What died more than a minute ago is added to died_before once, and
// what died since is counted every time: a transaction that began in the last minute may not have committed
// yet. By bulks_pkey and dead_jobs_bulk; the live ones by jobs_bulk, as far as a hundred thousand. The row
// is locked. It consumes the counts of new children, by bulk_children_pkey, in the snapshot in which it counts the live ones.
const countAgainSQL = `WITH seen AS (
		SELECT b.id, c.cut,
			(SELECT count(*) FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= b.died_from AND d.failed_at < c.cut) AS old,
			(SELECT count(*) FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= c.cut) AS young
		FROM {s}.bulks b CROSS JOIN LATERAL (SELECT greatest(b.died_from, now() - interval '1 minute') AS cut) c WHERE b.id = $1::bigint
	), counted AS (
		UPDATE {s}.bulks b SET died_before = b.died_before + s.old, died_from = s.cut, died = greatest(b.died, b.died_before + s.old + s.young),
			checked_at = clock_timestamp()
		FROM seen s WHERE b.id = s.id RETURNING b.died
	), children AS (
		DELETE FROM {s}.bulk_children WHERE bulk_id = $1::bigint RETURNING jobs
	)
	SELECT died, (SELECT coalesce(sum(jobs), 0)::bigint FROM children),
		(SELECT count(*) FROM (SELECT FROM {s}.jobs j WHERE $2::boolean AND j.judged AND j.bulk_id = $1::bigint LIMIT 100000) j) FROM counted`

// countAgain counts, every bulkCheckEvery, what died again, and stops an operation of which too much has. It
// reports whether the row changed. The share is of what has ended: what came back and its new children, less what lives. Of more
// than a hundred thousand that live so many are taken off, so the share is never said too high.
func (s *Store) countAgain(ctx context.Context, tx pgx.Tx, b *bulkRow) (bool, error) {
	if b.Kind == BulkDelete || b.Jobs == 0 || b.checkedAt != nil && b.clock.Sub(*b.checkedAt) < bulkCheckEvery {
		return false, nil
	}
	var children, live int64
	if err := tx.QueryRow(ctx, s.sql(countAgainSQL), int64(b.ID), b.Stop != nil).Scan(&b.Died, &children, &live); err != nil {
		return false, err
	}
	b.notes.Children += children
	if b.Stop == nil {
		return children > 0, nil
	}
	ended := b.Jobs + b.Sums.Reopened + b.notes.Children - live
	if ended < int64(b.Stop.After) || float64(b.Died) <= b.Stop.Share*float64(ended) {
		return children > 0, nil
	}
	b.State = BulkStopped
	b.Why = fmt.Sprintf("%d of %d jobs that it restored and that have ended died again; it stops above %g%%", b.Died, ended, b.Stop.Share*100)
	if b.notes.Children > 0 {
		b.Why += "; new children of restored jobs are counted too"
	}
	return true, nil
}

// canaryAbove bounds the live finalizers that a canary watches, for they are written with every step. It keeps those with the lowest ids, so the topmost.
const canaryAbove = 10_000

// liveAboveSQL lists the live ancestors of what a bulk operation restored in some trees, but for those that it restored itself. By jobs_bulk and jobs_pkey. No locks.
const liveAboveSQL = `WITH RECURSIVE up AS (
		SELECT NULL::bigint AS id, j.parent_id FROM unnest($2::bigint[]) AS u(root)
		CROSS JOIN LATERAL (SELECT parent_id FROM {s}.jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = u.root OFFSET 0) j
		UNION
		SELECT p.id, p.parent_id FROM up CROSS JOIN LATERAL (SELECT id, parent_id, bulk_id FROM {s}.jobs p WHERE p.id = up.parent_id OFFSET 0) p
		WHERE p.bulk_id IS DISTINCT FROM $1::bigint
	) SELECT id FROM up WHERE id IS NOT NULL`

// watchAbove notes the live finalizers that a step of a canary may let run.
func (s *Store) watchAbove(ctx context.Context, tx Tx, b *bulkRow, got *Restored) error {
	above := slices.Clone(b.notes.Above)
	err := tx.query(ctx, s.sql(liveAboveSQL), []any{int64(b.ID), rootsOf(got)}, func(rows scanner) error {
		return scanAll(rows, func() error {
			var id int64
			err := rows.Scan(&id)
			above = append(above, id)
			return err
		})
	})
	if err != nil {
		return err
	}
	slices.Sort(above)
	above = slices.Compact(above)
	b.notes.Above = above[:min(len(above), canaryAbove)]
	return nil
}

// canarySQL looks at the trees of a canary. One has come through when nothing that was restored in it lives
// or is dead any more, nobody but this operation has restored, deleted or cancelled anything in it
// since, and nothing that was restored in it has cancelled itself, as far as the history is kept: that is read once of each tree, and
// not of those that had come through before ($4). Those that were lost before ($5) are lost. With Only ($6) a finalizer that waits, and has not run
// since it came back, does not count as living: it may wait for what stays dead, or is yet to come back, and what came back below it counts itself.
// A purge says something only if it can have taken what has died since the start.
// Finalizers above that were live already ($7) count as living once they can run, or have begun, and as lost when they have died or were cancelled.
// By jobs_bulk, dead_jobs_bulk, jobs_pkey, dead_jobs_pkey, audit_tree, queues_pkey, and of trees that have ended history_id and history_tree.
const canarySQL = `WITH again AS MATERIALIZED (SELECT DISTINCT root_id FROM {s}.dead_jobs d WHERE d.bulk_id = $1::bigint),
	above AS MATERIALIZED (SELECT p.* FROM unnest($7::bigint[]) AS u(id) CROSS JOIN LATERAL (
		SELECT root_id, NOT held AND (state IN ('ready', 'running') OR started_at >= $3::timestamptz) AS runs, false AS failed FROM {s}.jobs WHERE id = u.id
		UNION ALL SELECT root_id, false, true FROM {s}.dead_jobs WHERE id = u.id
		UNION ALL SELECT root_id, false, state = 'cancelled' FROM {s}.history WHERE id = u.id LIMIT 1) p)
	SELECT coalesce(array_agg(u.root ORDER BY u.root) FILTER (WHERE NOT lives AND NOT lost), '{}'),
		coalesce(array_agg(u.root ORDER BY u.root) FILTER (WHERE lost), '{}'), coalesce(min(u.root) FILTER (WHERE lives AND NOT lost), 0)
	FROM unnest($2::bigint[]) AS u(root)
	CROSS JOIN LATERAL (SELECT EXISTS (SELECT FROM {s}.jobs j WHERE j.judged AND j.bulk_id = $1::bigint AND j.root_id = u.root
		AND NOT ($6::boolean AND j.state = 'waiting' AND j.started_at IS NULL)) OR u.root IN (SELECT root_id FROM above WHERE runs) AS lives) j
	CROSS JOIN LATERAL (SELECT u.root = ANY (coalesce($5::bigint[], '{}')) OR u.root IN (SELECT root_id FROM again)
		OR u.root IN (SELECT root_id FROM above WHERE failed) OR EXISTS (
			SELECT FROM {s}.audit a WHERE a.root_id = u.root AND a.at >= $3::timestamptz AND (a.action IN ('delete', 'cancel', 'deadline')
				OR a.action = 'purge' AND (SELECT ` + deadRetention + ` FROM {s}.queues q WHERE q.name = a.queue) < a.at - $3::timestamptz
				OR a.action = 'restore' AND (a.detail ->> 'bulk') IS DISTINCT FROM $1::bigint::text))
		OR NOT lives AND u.root <> ALL (coalesce($4::bigint[], '{}')) AND (
			EXISTS (SELECT FROM {s}.history h WHERE h.id = ANY (ARRAY[u.root]) AND h.bulk_id = $1::bigint AND h.state = 'cancelled')
			OR EXISTS (SELECT FROM {s}.history h WHERE h.root_id = ANY (ARRAY[u.root]) AND h.parent_id IS NOT NULL AND h.bulk_id = $1::bigint
				AND h.state = 'cancelled')) AS lost) l`

// notToTheEnd has the server cut a statement off before a transaction_timeout ends all of the transaction, and with it the step that would say so.
const notToTheEnd = `SELECT set_config('statement_timeout', coalesce(ceil(1000 * extract(epoch FROM least(
	nullif(current_setting('statement_timeout')::interval, '0'), nullif(current_setting('transaction_timeout', true)::interval, '0') / 2)))::text, '0'), true)`

// judgeCanary decides whether an operation goes on after its canary: yes if enough trees completed, no if
// they cannot any more or the time is over. It returns how long to wait before looking again; zero: it is
// decided.
func (s *Store) judgeCanary(ctx context.Context, tx pgx.Tx, b *bulkRow) (time.Duration, error) {
	trees := make([]int64, len(b.CanaryTrees))
	for i, id := range b.CanaryTrees {
		trees[i] = int64(id)
	}
	var ended, gone []int64
	var oneLive tree.ID
	left := b.Canary.Within - b.clock.Sub(*b.canaryAt)
	err := aside(ctx, pgxTx{tx}, func(tx Tx) error {
		if err := tx.query(ctx, notToTheEnd, nil, drain); err != nil {
			return err
		}
		return tx.query(ctx, s.sql(canarySQL), []any{int64(b.ID), trees, b.StartedAt, b.notes.Through, b.notes.Lost, b.Options.Only, b.notes.Above}, func(rows scanner) error {
			return scanAll(rows, func() error { return rows.Scan(&ended, &gone, &oneLive) })
		})
	})
	if left <= 0 && IsStatementCancelled(err) { // as it may be each time
		b.State, b.Why = BulkStopped, fmt.Sprintf("its canary was not through within %v, as far as the database could tell: %v", b.Canary.Within, err)
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	through, lost := len(ended), len(gone)
	b.notes.Through, b.notes.Lost = ended, gone
	need := int(math.Ceil(b.Canary.Share*float64(len(trees)) - 1e-9))
	switch {
	case through >= need:
		b.State, b.CanaryPassed = BulkRunning, true
		b.notes.Through, b.notes.Lost, b.notes.Above = nil, nil, nil
		return 0, nil
	case lost > len(trees)-need:
		b.Why = fmt.Sprintf("its canary failed: of %d trees %d came through, %d were to, and %d did not, such as %d", len(trees), through, need, lost, gone[0])
	case left <= 0:
		b.Why = fmt.Sprintf("its canary was not through within %v: of %d trees %d came through, %d were to, and %d have not ended, such as %d",
			b.Canary.Within, len(trees), through, need, len(trees)-through-lost, oneLive)
	default:
		return min(left, bulkCanaryWait), nil
	}
	b.State = BulkStopped
	return 0, nil
}
