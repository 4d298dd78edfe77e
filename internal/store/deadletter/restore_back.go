package deadletter

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// SuspendFinalizer returns live finalizer p to waiting. If it had been made ready, its round restarts. If it is running,
// its claim is voided and the attempt is not counted.
const SuspendFinalizer = `state = 'waiting', worker_id = NULL, parked = false, checkpoint = p.round_checkpoint,
	claim_seq = p.claim_seq + (p.state <> 'waiting')::integer, attempt = p.attempt - (p.state = 'running')::integer`

// pickedSQL lists the dead letters to restore, using dead_jobs_pkey and dead_jobs_tree. tid identifies the row version
// that it saw. The list consists of:
//   - seeds: $1 ids, $2 whether to include all dead descendants, $3 otherwise the number of children regained, $4
//     whether held;
//   - the dead descendants of live jobs: $5 ids, $6 trees, $7 whether held;
//   - all dead letters of the trees $8.
const pickedSQL = `picked AS (
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, s.whole, CASE WHEN s.whole THEN d.dead ELSE s.back END AS back, s.below_held
	FROM (SELECT unnest($1::bigint[]), unnest($2::boolean[]), unnest($3::integer[]), unnest($4::boolean[])) AS s(id, whole, back, below_held)
	CROSS JOIN LATERAL (SELECT ` + pickedColumns + ` FROM {s}.dead_jobs d WHERE d.id = s.id OFFSET 0) d
	UNION ALL
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, true, d.dead, l.below_held
	FROM unnest($5::bigint[], $6::bigint[], $7::boolean[]) AS l(id, root, below_held)
	CROSS JOIN LATERAL (SELECT ` + pickedColumns + ` FROM {s}.dead_jobs d WHERE d.root_id = l.root AND d.parent_id = l.id OFFSET 0) d
	UNION ALL
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, false, d.dead, false
	FROM unnest($8::bigint[]) AS t(root)
	CROSS JOIN LATERAL (SELECT ` + pickedColumns + ` FROM {s}.dead_jobs d WHERE d.root_id = t.root OFFSET 0) d
), below AS (
	SELECT * FROM picked
	UNION ALL
	SELECT c.tid, c.id, c.root_id, c.parent_id, c.round, true, c.dead, b.below_held
	FROM below b
	CROSS JOIN LATERAL (SELECT ` + pickedColumns + ` FROM {s}.dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c
	WHERE b.whole AND b.round > 0
)`

// pickedColumns are listed explicitly, because with * the server fills in a NULL for every unused column.
const pickedColumns = `ctid AS tid, id, root_id, parent_id, round, dead`

// restoresSQL is the value of the restores column after dead letter p is restored.
var restoresSQL = `p.restores + (` + strings.ReplaceAll(diedItself, "d.", "p.") + `)::integer`

// keysAnAudit bounds the dropped keys that one row of the audit names.
const keysAnAudit = 1_000

// restoreSQL moves the picked rows to jobs, locking them by ascending id, and returns live parents to waiting. Every
// job with dead children and every live parent is already locked, so a parent regains exactly the children that it
// counts as dead. Durations count from the start of the statement, because the transaction may be the caller's and has
// waited for locks.
//
// It validates after moving, so that these wide rows are read only once. The caller must roll back if the result shows
// that:
//   - a row was changed or deleted after it was seen, and so was not moved;
//   - an entry ($18) has left its tree ($19; 0 for any), or was restored and died again ($21: its expected version); or
//   - a parent is not among the locked ones ($20).
//
// gone returns the ctid of the version it deleted, not of the one that was seen. Older minor versions of PostgreSQL,
// such as 14.5, delete the newer version of a row they waited for. This statement cannot see that version, so the row
// counts as not moved.
var restoreSQL = `WITH RECURSIVE ` + pickedSQL + `, ordered AS MATERIALIZED (
	SELECT tid, back, below_held, $12::bigint AS spread_us FROM below ORDER BY id
), gone AS (
	DELETE FROM {s}.dead_jobs d USING ordered o WHERE d.ctid = o.tid
	RETURNING d.ctid AS tid, d.id, d.root_id, d.claim_seq, d.queue, d.parent_id, d.round, d.dropped_key, o.back, o.below_held, $11::bigint + o.spread_us AS delay_us
), restored AS (
	INSERT INTO {s}.jobs (` + jobsql.JobColumns + `, judged, state)
	SELECT ` + jobsql.RestartedColumns(map[string]string{
	"run_at":     `CASE WHEN open AND g.delay_us > 0 THEN statement_timestamp() + g.delay_us * interval '1 microsecond' ELSE now() END`,
	"bulk_id":    `$16::bigint`,
	"stalled_at": `CASE WHEN NOT open AND NOT ` + jobsql.Tolerated + ` THEN now() END`,
	"seal_by":    `CASE WHEN p.sealed THEN p.seal_by ELSE statement_timestamp() + ` + jobsql.TimeToSeal + ` END`,
	"pending":    jobsql.PendingAfter,
	"dead":       jobsql.DeadAfter,
	"checkpoint": `CASE WHEN ` + jobsql.PendingAfter + ` > 0 THEN p.round_checkpoint ELSE p.checkpoint END`,
	"restores":   restoresSQL,
	"priority":   `coalesce($13::smallint, p.priority)`,
	"held":       `g.below_held`,
	"hold_below": `g.below_held`,
	"effect":     `CASE WHEN $17::boolean THEN p.effect END`, // kept for an edit that resolves the step
}) + `, $22::boolean, CASE WHEN NOT open THEN 'waiting' WHEN g.delay_us > 0 THEN 'scheduled' ELSE 'ready' END
	FROM gone g JOIN {s}.dead_jobs p ON p.ctid = g.tid
	CROSS JOIN LATERAL (SELECT -g.back AS n, -g.back AS dead) m
	CROSS JOIN LATERAL (SELECT p.round = 0 OR (p.sealed AND ` + jobsql.PendingAfter + ` = 0 AND ` + jobsql.Tolerated + `) AS open) o
	RETURNING state, queue, held
), taken_back AS (
	UPDATE {s}.jobs p
	SET pending = p.pending - m.n, dead = p.dead + m.dead, stalled_at = CASE WHEN ` + jobsql.Tolerated + ` THEN NULL ELSE p.stalled_at END,
		` + SuspendFinalizer + `
	FROM (SELECT id, -back AS n, -back AS dead FROM unnest($9::bigint[], $10::integer[]) AS u(id, back)) m
	WHERE p.id = ANY (ARRAY[m.id])
), parents AS (
	SELECT parent_id, count(*) AS n FROM gone WHERE parent_id IS NOT NULL GROUP BY parent_id
), keys AS (
	SELECT root_id, queue, id, dropped_key, (row_number() OVER (PARTITION BY root_id, queue ORDER BY id) - 1) / ` + fmt.Sprint(keysAnAudit) + ` AS chunk
	FROM gone WHERE dropped_key IS NOT NULL
), noted AS (
	INSERT INTO {s}.audit (root_id, action, queue, actor, reason, detail)
	SELECT root_id, 'drop_keys', queue, $14::text, $15::text,
		json_build_object('keys', json_agg(json_build_object('job', id, 'key', dropped_key) ORDER BY id))
	FROM keys GROUP BY root_id, queue, chunk
)
SELECT 1, root_id, count(*), count(*) FILTER (WHERE round > 0), count(dropped_key), coalesce(sum(back), 0), queue FROM gone GROUP BY root_id, queue
UNION ALL SELECT 2, 0, coalesce(sum(n), 0)::bigint, (SELECT count(*) FROM (SELECT parent_id FROM parents EXCEPT SELECT unnest($20::bigint[])) p), 0, 0, NULL FROM parents
UNION ALL SELECT 3, 0, count(*), 0, 0, 0, NULL FROM restored WHERE state = 'waiting'
UNION ALL SELECT DISTINCT 4, 0, 0, 0, 0, 0, queue FROM restored WHERE state <> 'waiting' AND NOT held
UNION ALL SELECT 5, 0, (SELECT count(*) FROM ordered) - (SELECT count(*) FROM restored)
	+ (SELECT count(*) FROM (
			SELECT unnest($18::bigint[]), unnest($19::bigint[]), unnest($21::bigint[]) EXCEPT SELECT id, root_id, claim_seq FROM gone
		) AS e(id, root, seq)
		WHERE (SELECT e.root IN (0, d.root_id) AND d.claim_seq = e.seq FROM {s}.dead_jobs d WHERE d.id = e.id) IS NOT TRUE), 0, 0, 0, NULL`

// restoreSpreadSQL is restoreSQL with a spread: each job is delayed by its share of $12, in id order.
var restoreSpreadSQL = strings.Replace(restoreSQL, `$12::bigint AS spread_us FROM below`,
	`div((row_number() OVER (ORDER BY id) - 1)::numeric * $12::bigint, count(*) OVER ())::bigint AS spread_us FROM below`, 1)

// cameBack is the audit detail of a restore, for one queue of one tree.
type cameBack struct {
	queue string

	Jobs       int   `json:"jobs"`
	Finalizers int   `json:"finalizers,omitempty"`
	Keys       int   `json:"keys,omitempty"`
	Only       bool  `json:"only,omitempty"`
	DelayMS    int64 `json:"delay_ms,omitempty"`
	SpreadMS   int64 `json:"spread_ms,omitempty"`
	Priority   *int  `json:"priority,omitempty"`
	Bulk       int64 `json:"bulk,omitempty"`
}

func (o *RestoreOptions) cameBack(queue string, jobs, finalizers, keys int) cameBack {
	return cameBack{
		queue: queue, Jobs: jobs, Finalizers: finalizers, Keys: keys, Only: o.Only,
		DelayMS: pgdb.Millis(o.Delay), SpreadMS: pgdb.Millis(o.Spread), Priority: o.Priority, Bulk: o.bulk,
	}
}

// bringBack moves the chosen dead letters, writes the audit, and writes marks for voided claims.
func bringBack(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, e restoreEntries, o RestoreOptions, by jobsql.By, out *Restored) error {
	args, takers := look.pick()
	back := make([]int32, len(takers))
	ids := make([]int64, len(takers))
	got := 0 // children that parents regain
	for i, p := range takers {
		ids[i], back[i] = p.id, int32(p.dead)
		got += p.dead
	}
	args = append(args, ids, back, o.Delay.Microseconds(), o.Spread.Microseconds(), o.priority(), by.Actor, pgdb.OrNull(by.Reason), pgdb.OrNull(o.bulk), o.edit != nil && o.edit.StepDone != "")
	var entries, of []int64 // to verify; entries already checked individually are known to exist
	switch {
	case look.intact:
		entries, of = e.within(look.chosen)
	case o.bulk != 0: // a bulk must not restore jobs that died after it started
		entries, of = e.within(e.roots)
		clear(of) // a detached entry has its own tree by now
	default: // single jobs were not checked for children
		entries = slices.DeleteFunc(slices.Clone(look.chosen), func(root int64) bool { return !e.at[root].alone })
		of = entries
	}
	versions := make([]int64, len(entries))
	for i, id := range entries {
		versions[i] = e.at[id].seq
	}
	locked := slices.AppendSeq(make([]int64, 0, len(look.live)+len(look.inner)), maps.Keys(look.live))
	args = append(args, entries, of, slices.AppendSeq(locked, maps.Keys(look.inner)), versions, o.judged)
	children := 0
	trees := make(map[int64][]cameBack, len(look.chosen))
	woken := map[string]struct{}{}
	move := restoreSQL
	if o.Spread > 0 {
		move = restoreSpreadSQL
	}
	err := pgdb.QueryTx(ctx, tx, db.SQL(move), args, func(rows pgdb.RowScanner) error {
		var what, n, finalizers, keys, taken int
		var id int64
		var queue *string
		fields := []any{&what, &id, &n, &finalizers, &keys, &taken, &queue}
		return pgdb.ForEachRow(rows, func() error {
			if err := rows.Scan(fields...); err != nil {
				return err
			}
			switch what {
			case 1:
				trees[id] = append(trees[id], o.cameBack(*queue, n, finalizers, keys))
				out.Jobs += n
				out.Keys += keys
				got += taken
			case 2:
				children = n
				if finalizers != 0 { // in this row, the number of unlocked parents
					return pgdb.ErrTreeChanged
				}
			case 3:
				out.Waiting = n
			case 5:
				if n != 0 {
					return pgdb.ErrTreeChanged
				}
			default:
				woken[*queue] = struct{}{}
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	if children != got {
		return pgdb.ErrCounterMismatch
	}
	for _, root := range look.chosen {
		if _, came := trees[root]; !came {
			return pgdb.ErrTreeChanged
		}
	}
	for _, p := range takers {
		look.suspend(p, out)
	}
	out.Roots = slices.Grow(out.Roots, len(trees))
	for root := range trees {
		out.Roots = append(out.Roots, tree.ID(root))
	}
	slices.Sort(out.Roots)
	out.Trees, out.Entries = len(trees), len(trees)
	if look.only != nil {
		out.Entries = len(look.only.whole)
	}
	for queue := range woken {
		out.Woken = append(out.Woken, queue)
	}
	slices.Sort(out.Woken)
	if err := noteRestored(ctx, db, tx, look, trees, by); err != nil {
		return err
	}
	if err := markAgain(ctx, db, tx, look, out); err != nil {
		return err
	}
	left := look.chosen
	if o.bulk != 0 { // a bulk restores a large tree in many steps, so count only new trees
		left = slices.DeleteFunc(slices.Clone(left), func(root int64) bool { return !look.detached[root] })
	}
	return countLeft(ctx, db, tx, look, left, out)
}

// pick returns the parameters of pickedSQL and the live jobs that regain children.
func (look *survey) pick() ([]any, []*liveParent) {
	takers := look.takers()
	var seeds, below, roots, all []int64
	var whole, held, belowHeld []bool
	var back []int32
	if look.only != nil {
		heldBy := look.heldPaths()
		for id := range look.only.whole {
			seeds, whole, back, held = append(seeds, id), append(whole, true), append(back, 0), append(held, heldBy(id))
		}
		for id, n := range look.only.back {
			if _, dead := look.dead[id]; dead {
				seeds, whole, back, held = append(seeds, id), append(whole, false), append(back, int32(n)), append(held, heldBy(id))
			}
		}
	} else {
		alive := make(map[int64]bool, len(look.live))
		for _, p := range look.live {
			alive[p.root] = true
		}
		for _, root := range look.chosen {
			// With a dead root and no live parents, take the whole tree without traversing it.
			if look.intact && look.inner[root] && !alive[root] {
				all = append(all, root)
				continue
			}
			seeds, whole, back, held = append(seeds, root), append(whole, true), append(back, 0), append(held, false)
		}
		for _, p := range takers {
			below, roots, belowHeld = append(below, p.id), append(roots, p.root), append(belowHeld, p.held)
		}
	}
	return []any{seeds, whole, back, held, below, roots, belowHeld, all}, takers
}

// heldPaths returns a function that reports whether jobs added under a given job must be held, as determined by that
// job if it is live, or else by its nearest live ancestor.
func (look *survey) heldPaths() func(int64) bool {
	return nearest(func(id int64) (int64, bool) {
		if d, dead := look.dead[id]; dead {
			return d.parent, false
		}
		live := look.live[id]
		return 0, live != nil && live.held
	})
}

// suspend counts a live finalizer that returns to waiting. Each is counted only once.
func (look *survey) suspend(p *liveParent, out *Restored) {
	if p.waits {
		return
	}
	p.waits, p.again = true, true
	out.Again++
	if p.ran {
		out.Stopped++
		out.Workers = pgdb.Union(out.Workers, []tree.WorkerID{tree.WorkerID(p.worker)})
	}
}

// noteRestored writes the audit: a row for each tree and queue. Small trees are mostly alike, so each distinct detail
// is sent and parsed once.
func noteRestored(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, trees map[int64][]cameBack, by jobsql.By) error {
	roots, entries, which := make([]int64, 0, len(trees)), make([]int64, 0, len(trees)), make([]int32, 0, len(trees))
	var queues, details []string
	numbers := map[cameBack]int32{} // 1-based indexes into queues and details
	for _, root := range look.chosen {
		for _, did := range trees[root] {
			n, known := numbers[did]
			if !known {
				text, err := json.Marshal(did)
				if err != nil {
					return err
				}
				queues, details = append(queues, did.queue), append(details, string(text))
				n = int32(len(details))
				numbers[did] = n
			}
			roots, entries, which = append(roots, root), append(entries, look.first[root]), append(which, n)
		}
	}
	return db.ExecTx(ctx, tx, `INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT root, entry, 'restore', ($4::text[])[n], $6::text, $7::text, (SELECT $5::text[]::json[])[n]
		FROM (SELECT unnest($1::bigint[]), unnest($2::bigint[]), unnest($3::integer[])) AS u(root, entry, n)`,
		roots, entries, which, queues, details, by.Actor, pgdb.OrNull(by.Reason))
}

// markAgain writes marks for the groups and limits of finalizers that returned to waiting. Ready and scheduled
// finalizers also had a position in their group. The queue of a running finalizer is woken even without keys, because a
// limited queue now has free capacity.
func markAgain(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, out *Restored) error {
	if out.Again == 0 {
		return nil
	}
	var left []*settle.Outcome
	var woken []string
	for _, p := range look.live {
		if p.again && p.keys != (jobsql.Keys{}) {
			left = append(left, &settle.Outcome{Queue: p.queue, Keys: p.keys})
		}
		if p.again && (p.ran || p.keys != (jobsql.Keys{})) {
			woken = append(woken, p.queue)
		}
	}
	for _, mark := range settle.UnparkSteps(db, left) {
		if err := db.ExecTx(ctx, tx, mark.SQL, mark.Args...); err != nil {
			return err
		}
	}
	out.Woken = pgdb.Union(out.Woken, woken)
	return nil
}

// countLeft counts the dead letters that remain in the trees, using dead_jobs_tree.
func countLeft(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, roots []int64, out *Restored) error {
	if len(roots) == 0 {
		return nil
	}
	if look.only != nil {
		out.parts = make(map[int64]int, len(roots))
		for _, root := range roots {
			out.parts[root] = 0
		}
	}
	return pgdb.QueryTx(ctx, tx, db.SQL(`SELECT u.root, d.n FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (SELECT count(*) AS n FROM {s}.dead_jobs d WHERE d.root_id = u.root) d WHERE d.n > 0`),
		[]any{roots}, pgdb.EachRow(func(row pgdb.RowScanner) error {
			var root int64
			var n int
			err := row.Scan(&root, &n)
			if out.Left += n; look.detached[root] {
				out.apart = append(out.apart, root)
			}
			if look.only != nil {
				out.parts[root] = n
			}
			return err
		}))
}
