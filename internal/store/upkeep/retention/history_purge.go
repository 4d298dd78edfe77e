package retention

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

const (
	// pagesPerTx is the number of pages, about a thousand rows, that one transaction of a walk (a row-by-row purge)
	// reads, unless the server times out.
	pagesPerTx = 32
	// quietPagesPerTx replaces pagesPerTx after a transaction that deleted nothing, since most of a walk only reads.
	quietPagesPerTx = 256
	// blockedInterval is the interval between walks of a partition with an expired row h whose tree is still live or dead.
	// It grows with age, since reading hundreds of such days every hour would leave no time for the others.
	blockedInterval = `greatest(interval '1 hour', (now() - h.finished_at) / 24)`
	// maxInterval is the longest interval between walks of a partition. A detaching restore moves rows within the
	// partition, so a walk may miss them.
	maxInterval = `interval '7 days'`
	// mergeAge is the age at which a day with few rows left is merged into the default partition.
	mergeAge = `interval '30 days'`
)

// PurgeResult is the result of [PurgeHistory].
type PurgeResult struct {
	Rows    int64 // rows deleted, excluding those in dropped partitions
	Dropped int   // daily partitions dropped
	Pages   int   // pages read
	More    bool  // more work can be done now; false if the rest is blocked by a lock
}

// mustKeep is true if history row h must be kept: until p.expiry, and while any job in its tree is live or dead,
// since the tree can then be reopened. It uses queues_pkey and, for rows in trees only, jobs_pkey, jobs_tree and
// dead_jobs_tree. A cancelled job also stays until the outcomes of its bulk retry are final (bulk_outcomes_pkey), which would
// otherwise count it as completed. A tree also stays for the unfinished bulk rerun that has selected it.
//
// A once-only step or row stays while another run of its period is live or dead, since that run's job for the work is skipped with this
// result. Only such rows cost the lookups in period_runs_pkey and period_runs_period.
const (
	mustKeep = `(p.expiry >= now() OR ` + isHeld + `)`
	isHeld   = `(((h.parent_id IS NOT NULL OR h.round > 0) AND (
		EXISTS (SELECT FROM {s}.jobs j WHERE j.id = h.root_id)
		OR EXISTS (SELECT FROM {s}.jobs j WHERE j.root_id = h.root_id AND j.parent_id IS NOT NULL)
		OR EXISTS (SELECT FROM {s}.dead_jobs d WHERE d.root_id = h.root_id)))
		OR h.state = 'cancelled' AND h.bulk_id IS NOT NULL AND (SELECT final FROM {s}.bulk_outcomes WHERE bulk_id = h.bulk_id) IS FALSE
		OR h.once_ms IS NOT DISTINCT FROM 0 AND h.state = 'completed' AND h.skipped IS NOT TRUE AND (
			SELECT true FROM {s}.period_runs own CROSS JOIN LATERAL (SELECT root_id FROM {s}.period_runs
				WHERE schedule = own.schedule AND starts_at = own.starts_at AND root_id <> own.root_id OFFSET 0) other
			WHERE own.root_id = h.root_id AND coalesce((SELECT true FROM {s}.jobs WHERE id = other.root_id),
				(SELECT true FROM {s}.dead_jobs WHERE id = other.root_id)) LIMIT 1) IS TRUE
		OR ` + deadletter.AwaitsRerun + `)`
	// isDismissed is true of the row h of a dismissed job, which is deleted with that job. A rerun's copy of it expires like any other
	// row. Only these two cost the lookup in dismissed_jobs_pkey.
	isDismissed = `CASE WHEN h.dismissed THEN (SELECT true FROM {s}.dismissed_jobs WHERE id = h.id) END`
	// expiryJoin gives p.expiry. For a dismissed job, that is the latest time for the next walk.
	expiryJoin = `CROSS JOIN LATERAL (SELECT CASE WHEN ` + isDismissed + ` THEN now() + ` + maxInterval + `
		ELSE h.finished_at + coalesce(h.keep_ms * interval '1 millisecond',
			(SELECT q.history_retention FROM {s}.queues q WHERE q.name = h.queue), {keep}) END AS expiry OFFSET 0) p`

	// duePartitionsSQL lists the partitions due for a purge from the catalog, oldest first and the default partition
	// last. Its columns are the fields of partition. detached means that a purge began a drop and did not finish;
	// manually detached partitions are ignored, and reattached ones are treated normally. open means that rows may
	// still arrive, possibly late from a transaction that began on that day. $2 is Budget.OnlyRescan.
	duePartitionsSQL = `WITH partitions AS (
			SELECT c.relname AS name, false AS detached FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
			WHERE i.inhparent = $1::text::regclass
			UNION ALL
			SELECT h.name, true FROM {s}.history_parts h WHERE h.dropping AND NOT EXISTS (
				SELECT FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
				WHERE i.inhparent = $1::text::regclass AND c.relname = h.name)
		), dated AS (
			SELECT name, detached, CASE WHEN name ~ '^history_[0-9]{8}$'
				THEN to_date(substr(name, 9), 'YYYYMMDD')::timestamp AT TIME ZONE 'UTC' END AS day
			FROM partitions
		)
		SELECT d.name, d.detached, d.day IS NULL OR d.day + interval '1 day 1 hour' > now(),
			coalesce(d.day + ` + mergeAge + ` < now(), false), h.name IS NULL
		FROM dated d LEFT JOIN {s}.history_parts h ON h.name = d.name
		WHERE (d.day IS NULL OR d.day <= now())
			AND (h.name IS NULL OR h.due_at <= CASE WHEN $2::boolean THEN '-infinity' ELSE now() END OR d.detached)
		ORDER BY d.day NULLS LAST, d.name`

	// deleteDetachedSQL deletes the rows of manually detached days, so that dropping them later is not reported as damage. It scans
	// history_parts and uses pg_class's name index. Locks: the deleted rows, SKIP LOCKED.
	deleteDetachedSQL = `DELETE FROM {s}.history_parts WHERE name IN (SELECT h.name FROM {s}.history_parts h
		WHERE NOT h.dropping AND EXISTS (SELECT FROM pg_class c WHERE c.relname = h.name::name AND NOT c.relispartition
			AND c.relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = {history}))
		FOR UPDATE SKIP LOCKED)`

	// reserveSQL reserves a partition by locking its row in history_parts, SKIP LOCKED.
	reserveSQL = `SELECT page, pg_relation_size($2::text::regclass) / current_setting('block_size')::integer
		FROM {s}.history_parts WHERE name = $1::text AND due_at <= now() FOR UPDATE SKIP LOCKED`
	// PurgePagesSQL deletes the removable rows in a range of a partition's pages. It uses ctids, so it needs no index.
	// Nothing competes for these rows, because a restore touches only trees with dead letters.
	PurgePagesSQL = `WITH seen AS MATERIALIZED (
			SELECT h.ctid AS at, CASE WHEN p.expiry < now() THEN now() + ` + blockedInterval + ` ELSE p.expiry END AS next_due,
				` + mustKeep + ` AS kept FROM {part} h ` + expiryJoin + `
			WHERE h.ctid >= $1::text::tid AND h.ctid < $2::text::tid
		), deleted AS (
			DELETE FROM {part} h USING seen s WHERE h.ctid = s.at AND NOT s.kept RETURNING 1
		)
		SELECT (SELECT count(*) FROM deleted), min(next_due) FILTER (WHERE kept) FROM seen`
	// saveProgressSQL saves a walk's progress in the already locked row, using history_parts_pkey.
	saveProgressSQL = `UPDATE {s}.history_parts SET dropping = false,
			page = CASE WHEN $3::boolean THEN 0 ELSE $2::bigint END,
			next_due = CASE WHEN NOT $3::boolean THEN least(next_due, $4::timestamptz) END,
			due_at = CASE WHEN NOT $3::boolean THEN due_at
				WHEN NOT $5::boolean AND least(next_due, $4::timestamptz) IS NULL THEN '-infinity' -- it is empty
				ELSE least(next_due, $4::timestamptz, now() + ` + maxInterval + `,
				CASE WHEN $5::boolean THEN now() + ` + openInterval + ` END) END
		WHERE name = $1::text`
)

// partition is a history partition that is due for a purge.
type partition struct {
	name           string
	detached, open bool
	old            bool // may be merged into the default partition if few rows are left
	unknown        bool // has no row in history_parts yet
}

// PurgeHistory removes finished jobs that are past their retention: their tree.KeepFor, or else their queue's history
// retention. It keeps jobs whose tree has live or dead jobs, subject to [HeldHistory]. It drops a day's partition once all its rows can be
// removed, and deletes individual rows until then. A row is removed within about an hour after its retention ends.
//
// The partitions that are due take turns until it has read pages table pages (at least 1). Any number of processes may call it
// concurrently. A rejection or timeout in one partition does not stop the others, and the result is valid even with an error.
//
// See docs/internals/dead-letters.md, Retention, for the protocol. Locks: one row of history_parts, SKIP LOCKED, and an advisory
// lock, without waiting. To drop a day it locks the history while detaching the partition, waiting at most 200 ms.
func PurgeHistory(ctx context.Context, db *pgdb.DB, pages int) (*PurgeResult, error) {
	return PurgeHistoryWithin(ctx, db, Budget{Pages: pages})
}

// walk is the progress of one call in a partition.
type walk struct {
	partition
	started bool          // a drop has been considered
	held    time.Duration // the period of [HeldHistory]
	size    int64         // the partition's pages, as of the last transaction
	read    int           // pages
	quiet   bool          // the last transaction deleted nothing
}

// PurgeHistoryWithin is [PurgeHistory] with a budget that may grow with the history.
func PurgeHistoryWithin(ctx context.Context, db *pgdb.DB, budget Budget) (*PurgeResult, error) {
	out := &PurgeResult{}
	walks, err := dueWalks(ctx, db, budget.OnlyRescan)
	if err != nil {
		return out, fmt.Errorf("purge the history: %w", err)
	}
	var failed []error
	if err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgdb.Step{SQL: db.SQL(deleteDetachedSQL)}); err != nil {
		failed = append(failed, fmt.Errorf("forget detached history partitions: %w", err))
	}
	for ; len(walks) > 0; walks = walks[1:] {
		w := walks[0]
		pages := budget.remaining(w, out.Pages)
		if pages <= 0 {
			out.More = true
			continue
		}
		done, err := w.advance(ctx, db, pages, out)
		if err != nil {
			failed = append(failed, fmt.Errorf("purge %s: %w", w.name, err))
			if ctx.Err() != nil || (done && !pgdb.IsRejected(err) && !pgdb.IsStatementCancelled(err)) {
				break // the database is unavailable
			}
		}
		if !done {
			walks = append(walks, w)
		}
	}
	return out, errors.Join(failed...)
}

func dueWalks(ctx context.Context, db *pgdb.DB, onlyRescan bool) ([]*walk, error) {
	scan := func(row pgx.CollectableRow) (*walk, error) {
		w := &walk{}
		err := row.Scan(&w.name, &w.detached, &w.open, &w.old, &w.unknown)
		return w, err
	}
	walks, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.FreePlan}, scan, duePartitionsSQL, db.QuotedSchema()+".history", onlyRescan)
	if err != nil || len(walks) == 0 {
		return nil, err
	}
	held, err := ReadPeriod(ctx, db, HeldHistory)
	for _, w := range walks {
		w.held = held.Keep
	}
	return walks, err
}

// advance takes one turn, and reports whether this call has finished with the partition.
func (w *walk) advance(ctx context.Context, db *pgdb.DB, pages int, out *PurgeResult) (bool, error) {
	if !w.started {
		w.started = true
		if done, err := purgeWhole(ctx, db, w.partition, out); done || err != nil {
			return done, err
		}
	}
	done, err := w.purgePages(ctx, db, pages, out)
	return done || err != nil, err
}

// purgeWhole drops or merges a partition, or leaves it for a drop that will soon be possible. It returns false if the partition must
// be walked instead, with an error if that is for lack of a privilege.
func purgeWhole(ctx context.Context, db *pgdb.DB, p partition, out *PurgeResult) (done bool, err error) {
	if p.unknown {
		// Naming the partition locks it against a drop: a row for one that another purge has dropped would look like
		// damage.
		err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgdb.Step{SQL: PartitionSQL(db, `INSERT INTO {s}.history_parts (name)
			SELECT {part_name} WHERE NOT EXISTS (SELECT FROM {part} WHERE false) ON CONFLICT DO NOTHING`, p.name)})
		if pgdb.IsUndefinedTable(err) {
			return true, nil
		}
		if err != nil {
			return true, err
		}
	}
	if p.detached {
		return true, dropPartition(ctx, db, p, out)
	}
	if p.open {
		return false, nil
	}
	expired, sparse, wait, err := inspectPartition(ctx, db, p)
	switch {
	case err != nil || wait:
		return true, err
	case expired:
		if detached, err := detachPartition(ctx, db, p); err != nil || !detached {
			return !pgdb.IsPermissionDenied(err), err
		}
		return true, dropPartition(ctx, db, p, out)
	case sparse:
		merged, err := mergePartition(ctx, db, p, out)
		return merged || err != nil, err
	}
	return false, nil
}

// purgePages runs one transaction of a walk. It returns true if the walk is finished or another process is running it.
func (w *walk) purgePages(ctx context.Context, db *pgdb.DB, pages int, out *PurgeResult) (done bool, err error) {
	var deleted int64
	batch := &pgdb.StateOf[purgeSizes](db).history
	walked, step := false, batch.Limit(pagesPerTx)
	if w.quiet {
		step = batch.Limit(min(max(pages, pagesPerTx), quietPagesPerTx))
	}
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		done, walked, deleted = true, false, 0
		var page int64
		err := tx.QueryRow(ctx, db.SQL(reserveSQL), w.name, PartitionIdentifier(db, w.name)).Scan(&page, &w.size)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		walked = true
		var next *time.Time
		end := page + int64(step)
		err = tx.QueryRow(ctx, PartitionSQL(db, PurgePagesSQL, w.name), pageAddress(page), pageAddress(end)).Scan(&deleted, &next)
		if err != nil {
			return err
		}
		if w.held > 0 && next != nil {
			released, err := purgeHeld(ctx, db, tx, w, page, end)
			if err != nil {
				return err
			}
			deleted += released
		}
		done = end >= w.size
		_, err = tx.Exec(ctx, db.SQL(saveProgressSQL), w.name, end, done, next, w.open)
		return err
	})
	if pgdb.IsUndefinedTable(err) {
		return true, nil // already dropped
	}
	if pgdb.IsStatementCancelled(err) && step > 1 && ctx.Err() == nil {
		batch.Shrink(step)
		return false, nil
	}
	if err == nil && walked {
		batch.Grow(step)
		out.Rows += deleted
		out.Pages += step
		w.read, w.quiet = w.read+step, deleted == 0
	}
	return done, err
}

// pageAddress returns the lowest ctid of a page.
func pageAddress(page int64) string { return "(" + strconv.FormatInt(page, 10) + ",0)" }
