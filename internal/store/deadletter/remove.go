package deadletter

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Removal describes why dead letters are removed.
type Removal struct {
	By     jobsql.By
	Action string      // the audit action
	Queue  string      // for a purge, remove only this queue's expired rows that are not kept; "": no restriction
	still  *DeadFilter // remove only rows that still match once locked; nil: no restriction
}

// doomed is a dead letter as read under its lock.
type doomed struct {
	id, root, parent int64
	pending, dead    int
	due              bool // it still qualifies for removal
}

const (
	// deadPlacesSQL returns each dead letter's parent and whether it has dead or live children. It uses dead_jobs_pkey
	// and takes no locks.
	deadPlacesSQL = `SELECT d.id, coalesce(d.parent_id, 0), d.dead + d.pending > 0 FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`
	// lockDoomedSQL locks dead letters in array order and returns whether each has expired, using dead_jobs_pkey and
	// queues_pkey.
	lockDoomedSQL = `SELECT d.id, d.root_id, coalesce(d.parent_id, 0), d.pending, d.dead,
			$2::text IS NULL OR (d.queue = $2::text AND NOT d.kept AND d.failed_at < now() - (
				SELECT ` + deadRetention + ` FROM {s}.queues q WHERE q.name = $2::text))
		FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id FOR UPDATE`
	forShare   = ` FOR SHARE`
	skipLocked = ` SKIP LOCKED`
	// deadRetention is how long a queue keeps its dead letters; NULL means forever.
	deadRetention = `CASE WHEN q.dead_retention IS NOT NULL THEN greatest(q.dead_retention, q.dead_floor) END`

	// removeSQL removes dead letters ($1) with their errors and their children's results. For those whose parent
	// remains ($2), it keeps the child key so that a fan-out does not recreate them. It lowers the parents' dead counts
	// ($3 ids, $4 amounts) and unblocks parents with nothing left to wait for. It uses the primary keys and
	// job_errors_job; all jobs are already locked.
	removeSQL = `WITH gone AS (
			DELETE FROM {s}.dead_jobs d USING (SELECT unnest($1::bigint[]) AS id) u WHERE d.id = ANY (ARRAY[u.id]) RETURNING d.*
		), forgotten AS (
			DELETE FROM {s}.job_errors e USING (SELECT unnest($1::bigint[]) AS id) u WHERE e.job_id = u.id
		), unused AS (
			DELETE FROM {s}.results r USING (SELECT unnest($1::bigint[]) AS id) u WHERE r.parent_id = u.id
		), handed AS (
			INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key)
			SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key FROM gone WHERE child_key IS NOT NULL AND (id IN (SELECT unnest($2::bigint[]))) IS TRUE
		), live_parents AS (
			UPDATE {s}.jobs p SET dead = p.dead + m.dead, removed = p.removed - m.dead,
				stalled_at = CASE WHEN ` + jobsql.Tolerated + ` THEN NULL ELSE p.stalled_at END,
				state = CASE WHEN p.state <> 'waiting' OR NOT ` + jobsql.CanFinalize + ` THEN p.state WHEN p.run_at > now() THEN 'scheduled' ELSE 'ready' END
			FROM (SELECT id, 0 AS n, -back AS dead FROM unnest($3::bigint[], $4::integer[]) AS u(id, back)) m
			WHERE p.id = ANY (ARRAY[m.id])
			RETURNING p.id, p.state, p.queue
		), dead_parents AS (
			UPDATE {s}.dead_jobs p SET dead = p.dead - m.back, removed = p.removed + m.back
			FROM unnest($3::bigint[], $4::integer[]) AS m(id, back) WHERE p.id = ANY (ARRAY[m.id])
		), noted AS (
			INSERT INTO {s}.audit (root_id, action, queue, actor, reason, detail)
			SELECT root_id, $5::text, queue, $6::text, $7::text, json_build_object('jobs', json_agg(id ORDER BY id))
			FROM gone GROUP BY root_id, queue
		)
		SELECT (SELECT count(*) FROM gone), id, state, queue FROM live_parents
		UNION ALL SELECT count(*), NULL, NULL, NULL FROM gone`
)

// removeDead removes dead letters in one transaction. A purge leaves locked rows for its next pass.
func removeDead(ctx context.Context, db *pgdb.DB, ids []int64, why *Removal) (out *Deleted, err error) {
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}
	if why.Queue != "" {
		o = pgdb.TxOptions{LockWait: pgdb.BriefWait}
	}
	for try := 1; ; try++ {
		err = db.Transact(ctx, o, func(tx pgx.Tx) error {
			out, err = RemoveTx(ctx, db, pgdb.PgxTx(tx), ids, why)
			return err
		})
		if !errors.Is(err, pgdb.ErrTreeChanged) || try >= restoreTries {
			return out, err
		}
		if err := pgdb.WaitToRetry(ctx, try); err != nil {
			return nil, err
		}
	}
}

func RemoveTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64, why *Removal) (*Deleted, error) {
	ids = slices.Clone(ids)
	order := make(map[int64]int, len(ids))
	for i, id := range ids {
		order[id] = i
	}
	slices.Sort(ids)
	var parents, inner, leaves []int64
	err := pgdb.QueryTx(ctx, tx, db.SQL(deadPlacesSQL), []any{ids}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id, parent int64
		var has bool
		if err := row.Scan(&id, &parent, &has); err != nil {
			return err
		}
		if parent != 0 {
			parents = append(parents, parent)
		}
		if has {
			inner = append(inner, id)
		} else {
			leaves = append(leaves, id)
		}
		return nil
	}))
	if err != nil {
		return nil, err
	}
	slices.Sort(parents)
	parents = slices.Compact(parents)
	lock := ""
	var queue *string
	if why.Queue != "" {
		lock, queue = skipLocked, &why.Queue
	}
	live := map[int64]bool{}
	err = pgdb.QueryTx(ctx, tx, db.SQL(lockParentsSQL+lock+`) AS l`), []any{parents}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		var waits bool
		err := row.Scan(&id, &waits)
		live[id] = waits
		return err
	}))
	if err != nil {
		return nil, err
	}
	found, err := lockDoomed(ctx, db, tx, pgdb.Union(slices.Clone(inner), parents), queue, lock)
	if err != nil {
		return nil, err
	}
	locked := found
	past, err := db.QueryIDsTx(ctx, tx, lockPastSQL+forShare+lock+`) AS l`, others(parents, live, locked))
	if err != nil {
		return nil, err
	}
	if found, err = lockDoomed(ctx, db, tx, leaves, queue, lock); err != nil {
		return nil, err
	}
	for id, d := range found {
		locked[id] = d
	}
	if why.still != nil {
		if err := stillMatching(ctx, db, tx, why.still, ids, locked); err != nil {
			return nil, err
		}
	}
	away, err := parentsAway(ctx, db, tx, others(parents, live, locked), past)
	if err != nil {
		return nil, err
	}
	return removeDecided(ctx, db, tx, removable{ids: ids, order: order, parents: parents, locked: locked, live: live, away: away}, why)
}

// stillMatching notes which of some locked dead letters match a filter.
func stillMatching(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f *DeadFilter, ids []int64, locked map[int64]doomed) error {
	match, err := matching(ctx, db, tx, f, ids)
	for id, d := range locked {
		d.due = match[id]
		locked[id] = d
	}
	return err
}

// removable describes the dead letters to remove, as read under the locks.
type removable struct {
	ids, parents []int64 // ascending
	order        map[int64]int
	locked       map[int64]doomed // the dead letters and their dead parents
	live         map[int64]bool   // live parents, and whether they wait
	away         map[int64]bool   // parents that have ended
}

// lockParentsSQL locks by jobs_pkey, in the order of the array.
const lockParentsSQL = `SELECT l.id, l.state = 'waiting' FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT id, state FROM {s}.jobs j WHERE j.id = u.id FOR UPDATE`

func lockDoomed(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64, queue *string, lock string) (map[int64]doomed, error) {
	out := make(map[int64]doomed, len(ids))
	if len(ids) == 0 {
		return out, nil
	}
	err := pgdb.QueryTx(ctx, tx, db.SQL(lockDoomedSQL+lock+`) AS d`), []any{ids, queue}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var d doomed
		var due *bool
		if err := row.Scan(&d.id, &d.root, &d.parent, &d.pending, &d.dead, &due); err != nil {
			return err
		}
		d.due = due != nil && *due
		out[d.id] = d
		return nil
	}))
	return out, err
}

// others returns the parents that were locked neither as live jobs nor as dead letters.
func others(parents []int64, live map[int64]bool, locked map[int64]doomed) (out []int64) {
	for _, id := range parents {
		_, lives := live[id]
		if _, dead := locked[id]; !lives && !dead {
			out = append(out, id)
		}
	}
	return out
}

// parentsAwaySQL lists the ended parents that cannot be reopened concurrently, because their history row is locked ($2)
// or gone. It uses the primary keys and history_id.
const parentsAwaySQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id)
	WHERE NOT EXISTS (SELECT FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) AND NOT EXISTS (SELECT FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0)
		AND (u.id IN (SELECT unnest($2::bigint[])) OR NOT EXISTS (SELECT FROM {s}.history h WHERE h.id = u.id OFFSET 0))`

func parentsAway(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parents, past []int64) (map[int64]bool, error) {
	away := map[int64]bool{}
	if len(parents) == 0 {
		return away, nil
	}
	err := pgdb.QueryTx(ctx, tx, db.SQL(parentsAwaySQL), []any{parents, past}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		err := row.Scan(&id)
		away[id] = true
		return err
	}))
	return away, err
}

// childrenFirst reduces the ascending list gone to the dead letters whose dead children are all removed too.
func (r *removable) childrenFirst(gone []int64, goes map[int64]bool) []int64 {
	children := map[int64]int{} // children being removed, per parent
	for _, id := range slices.Backward(gone) {
		if d := r.locked[id]; children[id] < d.dead {
			delete(goes, id)
		} else {
			children[d.parent]++
		}
	}
	return slices.DeleteFunc(gone, func(id int64) bool { return !goes[id] })
}

// removeDecided decides from the locked rows which dead letters to remove, and removes them.
func removeDecided(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, r removable, why *Removal) (*Deleted, error) {
	out := &Deleted{}
	purge := why.Queue != ""
	goes := map[int64]bool{}
	var missing, gone []int64
	for _, id := range r.ids {
		d, there := r.locked[id]
		_, lives := r.live[d.parent]
		_, dead := r.locked[d.parent]
		switch {
		case !there && !purge:
			missing = append(missing, id)
		case !there || !d.due: // no longer qualifies, or is left for a later purge
		case d.pending > 0:
			out.Refused = append(out.Refused, Refusal{ID: tree.ID(id), Because: RefusedLiveChildren})
		case d.parent == 0 || lives || dead || r.away[d.parent]:
			goes[id] = true
			gone = append(gone, id)
		case !purge:
			return nil, pgdb.ErrTreeChanged
		}
	}
	if purge {
		gone = r.childrenFirst(gone, goes)
	}
	refused, err := refuseMissing(ctx, db, tx, missing)
	if err != nil {
		return nil, err
	}
	out.Refused = append(out.Refused, refused...)
	slices.SortStableFunc(out.Refused, func(a, b Refusal) int { return r.order[int64(a.ID)] - r.order[int64(b.ID)] })
	if len(gone) == 0 {
		return out, nil
	}
	less := map[int64]int32{}
	var told []int64 // entries whose parents remain
	for _, id := range gone {
		if parent := r.locked[id].parent; parent != 0 && !goes[parent] && !r.away[parent] {
			told = append(told, id)
			less[parent]++
		}
	}
	var above []int64
	var back []int32
	for _, id := range r.parents {
		if n := less[id]; n > 0 {
			above, back = append(above, id), append(back, n)
		}
	}
	args := []any{gone, told, above, back, why.Action, why.By.Actor, pgdb.OrNull(why.By.Reason)}
	err = pgdb.QueryTx(ctx, tx, db.SQL(removeSQL), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var parent *int64
		var state, queue *string
		if err := row.Scan(&out.Entries, &parent, &state, &queue); err != nil || parent == nil || !r.live[*parent] {
			return err
		}
		if tree.State(*state) != tree.Waiting {
			out.Woken = append(out.Woken, *queue)
			out.Resumed++
		}
		return nil
	}))
	slices.Sort(out.Woken)
	out.Woken = slices.Compact(out.Woken)
	return out, err
}

// deadLetterSizes holds the batch sizes of operations on dead letters.
type deadLetterSizes struct {
	restore pgdb.BatchSize // trees
	remove  pgdb.BatchSize // dead letters
	bulk    pgdb.BatchSize // entries per bulk step, for transaction_timeout, which closes the connection despite savepoints
	folds   pgdb.BatchSize // changes of tallies
}
