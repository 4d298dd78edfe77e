package decision

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// entry is a dead or dismissed job.
type entry struct {
	id, root, parent             int64
	pending, dead                int
	kind                         string
	producer, blocked, encrypted bool
	undecided                    bool       // its once-only work may have happened
	onceOnly                     bool       // that work is the whole job, and not just an effect
	parentState                  tree.State // "": it has no live or dead parent
}

// batch is one transaction of a decision.
type batch struct {
	Result

	db      *pgdb.DB
	tx      pgdb.Tx
	by      storetype.By
	entries []entry // by ascending id, without the refused ones

	action    endstate.Operation
	trees     map[int64]endstate.Tree // of the entries, by root
	scheduled []int64                 // the roots that are runs of schedules

	parents []int64 // whose counters change, ascending
	counts  []int32 // by how much

	stopped    schedule.StoppedRuns
	woken      []string
	cancelling []tree.ID
}

// each is the FROM clause for the rows d of a table with the ids $1, in that order. It uses the index of ids.
func each(table string) string {
	return ` FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT * FROM {s}.` + table + ` WHERE id = u.id OFFSET 0) d `
}

func (b *batch) query(ctx context.Context, text string, read func(pgdb.RowScanner) error, args ...any) error {
	return pgdb.QueryTx(ctx, b.tx, b.db.SQL(text), args, read)
}

func (b *batch) ids() []int64 { return pgdb.Column(b.entries, func(e entry) int64 { return e.id }) }

func (b *batch) roots() []int64 {
	return pgdb.SortedUnique(pgdb.Column(b.entries, func(e entry) int64 { return e.root }))
}

// read sets the entries. It uses the primary keys and takes no locks.
func (b *batch) read(ctx context.Context, table string, ids []int64) error {
	b.entries = nil
	var e entry
	targets := []any{
		&e.id, &e.root, &e.parent, &e.pending, &e.dead, &e.kind, &e.producer, &e.blocked, &e.encrypted, &e.undecided, &e.onceOnly, &e.parentState,
	}
	return b.query(ctx, `SELECT d.id, root_id, coalesce(parent_id, 0), pending, dead, kind,
		`+jobsql.IsProducer+`, `+jobsql.Blocked+`, `+jobsql.KeyOf("args")+` IS NOT NULL, `+deadletter.Undecided+`,
		`+jobsql.HasOnceEffect("d")+`,
		coalesce((SELECT state FROM {s}.jobs WHERE id = d.parent_id), (SELECT state FROM {s}.dead_jobs WHERE id = d.parent_id), '')`+each(table),
		pgdb.ScanEach(targets, func() { b.entries = append(b.entries, e) }), ids)
}

// lock locks the entries and their parents in the lock order, and reads those again that still match f. A dismissed job's row
// in the history is what keeps its orphans from being detached or deleted. Errors: [pgdb.ErrTreeChanged].
func (b *batch) lock(ctx context.Context, table string, f *deadletter.DeadFilter) (err error) {
	var parents, inner []int64
	for _, e := range b.entries {
		if e.parent != 0 {
			parents = append(parents, e.parent)
		}
		if e.pending+e.dead > 0 || table == dismissedTable {
			inner = append(inner, e.id)
		}
	}
	parents = pgdb.SortedUnique(parents)
	if b.stopped, err = schedule.LockStoppedRuns(ctx, b.db, b.tx, parents); err != nil {
		return err
	}
	inner = pgdb.Union(parents, inner)
	locked := map[int64]bool{}
	var found []int64
	for _, step := range []struct {
		table string
		ids   []int64
	}{{"jobs", parents}, {deadTable, inner}, {"history", inner}, {table, b.ids()}} {
		found, err = b.db.QueryIDsTx(ctx, b.tx, `SELECT u.id FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT FROM {s}.`+step.table+` WHERE id = u.id FOR UPDATE) l`, step.ids)
		if err != nil {
			return err
		}
		for _, id := range found {
			locked[id] = true
		}
	}
	matches, err := deadletter.StillMatching(ctx, b.db, b.tx, f, found)
	if err == nil {
		err = b.read(ctx, table, matches)
	}
	if err == nil && slices.ContainsFunc(b.entries, func(e entry) bool { return e.parentState != "" && !locked[e.parent] }) {
		return pgdb.ErrTreeChanged
	}
	return err
}

// refuse removes the entries for which why returns a reason, with the job that causes it or zero, and those whose tree is in a state
// that forbids the decision.
func (b *batch) refuse(why func(entry) (deadletter.RefusedBecause, int64)) {
	b.entries = slices.DeleteFunc(b.entries, func(e entry) bool {
		because, other := why(e)
		if obstacle := b.trees[e.root].Obstacle(b.action, false); because == "" && obstacle != nil {
			r := deadletter.RefusalFor(tree.ID(e.id), obstacle, false)
			because, other = r.Because, int64(r.Ancestor)
		}
		if because != "" {
			b.Refused = append(b.Refused, deadletter.Refusal{ID: tree.ID(e.id), Because: because, Ancestor: tree.ID(other)})
		}
		return because != ""
	})
}

// recheck returns [pgdb.ErrTreeChanged] if a concurrent operation has started related work for which the decision must wait.
func (b *batch) recheck(ctx context.Context) error {
	trees, err := endstate.Recheck(ctx, b.db, b.tx, b.roots())
	for _, t := range trees {
		if err == nil && len(t.With(b.action, endstate.Wait)) > 0 {
			return pgdb.ErrTreeChanged
		}
	}
	return err
}

// countParents finds the parents whose counters change for the entries that counted accepts.
func (b *batch) countParents(counted func(entry) bool) {
	children := map[int64]int32{}
	for _, e := range b.entries {
		if !counted(e) {
			continue
		}
		children[e.parent]++
		switch {
		case children[e.parent] > 1:
		case e.parentState == tree.Dead:
			b.DeadParents++
		case e.parentState != "":
			b.Finalizers++
		}
	}
	b.parents = pgdb.SortedKeys(children)
	b.counts = pgdb.Column(b.parents, func(id int64) int32 { return children[id] })
}

// audit writes a row for each tree and queue.
func (b *batch) audit(ctx context.Context, o operation) error {
	return b.db.ExecTx(ctx, b.tx, `INSERT INTO {s}.audit (root_id, action, queue, actor, reason, detail)
		SELECT root_id, $2::text, queue, $3::text, $4::text, json_build_object('jobs', json_agg(d.id ORDER BY d.id))`+
		each(o.table)+`GROUP BY root_id, queue`, b.ids(), string(o.action), b.by.Actor, pgdb.OrNull(b.by.Reason))
}

// readFollowUps finds the queues of the live parents, and the trees in which triggers have cancelled jobs (jobs_closing).
func (b *batch) readFollowUps(ctx context.Context) error {
	var root tree.ID
	var queue string
	var cascades bool
	return b.query(ctx, `SELECT root_id, queue,
		(SELECT true FROM {s}.jobs c WHERE c.root_id = d.root_id AND c.closing IS NOT NULL LIMIT 1) IS TRUE`+each("jobs"),
		pgdb.ScanEach([]any{&root, &queue, &cascades}, func() {
			b.woken = append(b.woken, queue)
			if cascades {
				b.cancelling = append(b.cancelling, root)
			}
		}), b.parents)
}
