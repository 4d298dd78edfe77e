package decision

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// purgeLimit is the most dismissed jobs that one call of [Purge] removes.
const purgeLimit = 5 * batchSize

// Expressions on the dismissed job d, for a retention of $2 microseconds.
const (
	cutoff = `now() - $2::bigint * interval '1 microsecond'`

	// Expired is true once the retention has passed. A job died before it was dismissed, so dismissed_jobs_failed limits the search.
	Expired = `d.failed_at < ` + cutoff + ` AND d.dismissed_at < ` + cutoff

	// Protection names the setting that preserves the job as evidence, or is NULL. It uses queues_pkey.
	Protection = `CASE WHEN d.kept THEN 'kept' ELSE (SELECT CASE WHEN q.archive THEN 'export'
		WHEN ` + deadletter.RetainedSince + ` >= now() - q.dead_floor THEN 'floor' END FROM {s}.queues q WHERE q.name = d.queue) END`

	// due is true if nothing but its tree can hold the job back.
	due = Expired + ` AND ` + Protection + ` IS NULL`

	// TreeCanRun is true while a retry or rerun of the job's current tree is possible. The job's row is what keeps those from running
	// it again. A dismissed root counts until it is due itself. It uses the primary keys, dead_jobs_tree and history_id.
	TreeCanRun = `(SELECT coalesce((SELECT true FROM {s}.jobs WHERE id = t.root), (SELECT true FROM {s}.dead_jobs WHERE root_id = t.root LIMIT 1),
			(SELECT NOT (` + due + `) FROM {s}.dismissed_jobs d WHERE id = t.root),
			(SELECT true FROM {s}.history WHERE id = t.root LIMIT 1), false)
		FROM (SELECT ` + currentRoot + ` AS root FROM (SELECT d.id, d.root_id) p OFFSET 0) t)`
)

// PurgeableSQL lists up to $1 dismissed jobs that may be purged. A tree may hold back very many jobs, so it checks only one child of
// each parent: a detach moves them together. Roots come first, so that the limit leaves none without its children. It takes no locks.
const PurgeableSQL = `SELECT unnest(ids) FROM (
		SELECT root_id, min(id) AS id, array_agg(id) AS ids FROM {s}.dismissed_jobs d WHERE ` + due + `
		GROUP BY parent_id, root_id ORDER BY parent_id NULLS FIRST OFFSET 0
	) d WHERE NOT ` + TreeCanRun + ` LIMIT $1::integer`

// stillPurgeableSQL repeats those checks for the jobs $1, which are locked.
var stillPurgeableSQL = `SELECT d.id` + each(dismissedTable) + `WHERE ` + due + ` AND NOT ` + TreeCanRun

// Purge deletes jobs that were dismissed more than keep ago, except as [Protection] and [TreeCanRun] say. It reports whether
// another call may find more. Locks: as [Delete].
func Purge(ctx context.Context, db *pgdb.DB, keep time.Duration) (removed int64, more bool, err error) {
	ids, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[tree.ID], PurgeableSQL, int32(purgeLimit), pgdb.MicrosUp(keep))
	if err != nil {
		return 0, false, fmt.Errorf("list expired dismissed jobs: %w", err)
	}
	purge := deletion(func(ctx context.Context, b *batch) error {
		var id int64
		purgeable := map[int64]bool{}
		err := b.query(ctx, stillPurgeableSQL, pgdb.ScanEach([]any{&id}, func() { purgeable[id] = true }), b.ids(), pgdb.MicrosUp(keep))
		b.entries = slices.DeleteFunc(b.entries, func(e entry) bool { return !purgeable[e.id] })
		return err
	})
	by := storetype.By{Actor: "coppice", Reason: "the retention of dismissed jobs is over"}
	for chunk := range slices.Chunk(ids, batchSize) {
		got, err := purge.run(ctx, db, Request{Filter: deadletter.DeadFilter{IDs: chunk}}, by)
		removed += int64(got.Changed)
		if err != nil {
			return removed, false, err
		}
	}
	return removed, removed > 0 && len(ids) == purgeLimit, nil
}
