package settle

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// stepsByID returns the transaction for a sorted batch. It needs no lock step if its one write changes no parent, because
// that statement locks by ascending id.
func stepsByID(db *pgdb.DB, worker tree.WorkerID, batch []*Outcome, c *collector) []pgdb.Step {
	steps := writeSteps(db, worker, batch, c)
	needsLocks := func(o *Outcome) bool {
		if batch[0].reschedules() {
			return !o.reschedules()
		}
		return o.End != Completed && o.End != Cancelled || o.inTree()
	}
	if slices.ContainsFunc(batch, needsLocks) {
		return append(lockStepsFor(db, batch), steps...)
	}
	return steps
}

// writeSteps returns one statement for each destination of a sorted batch, followed by the unpark requests.
func writeSteps(db *pgdb.DB, worker tree.WorkerID, batch []*Outcome, c *collector) (steps []pgdb.Step) {
	var finished, dead, rescheduled, stopped []*Outcome
	for _, o := range batch {
		switch o.End {
		case Completed, Cancelled:
			finished = append(finished, o)
		case Dead:
			dead = append(dead, o)
		case Stopped:
			stopped = append(stopped, o)
		default:
			rescheduled = append(rescheduled, o)
		}
	}
	add := func(outcomes []*Outcome, sql string, args func(tree.WorkerID, []*Outcome) []any) {
		if len(outcomes) > 0 {
			steps = append(steps, pgdb.Step{SQL: db.SQL(sql), Args: args(worker, outcomes), Rows: c.read})
		}
	}
	if len(finished) > 0 {
		steps = append(steps, completeStep(db, worker, finished, c))
	}
	add(dead, deadLetterSQL(), deadLetterArgs)
	add(rescheduled, rescheduleSQL, rescheduleArgs)
	steps = append(steps, newKeysSteps(db, rescheduled)...)
	add(stopped, stopSQL(), stopArgs)
	if len(dead)+len(stopped) > 0 {
		steps = c.deaths.Watch(db, sortedIDs(slices.Concat(dead, stopped)), steps...)
	}
	return append(steps, UnparkSteps(db, slices.Concat(dead, rescheduled, stopped))...)
}

// LockSteps returns the steps that lock the live jobs among rows, and then the dead letters among parents. Both must be
// in ascending order.
func LockSteps(db *pgdb.DB, rows, parents []int64) []pgdb.Step {
	steps := []pgdb.Step{{SQL: db.SQL(lockSQL), Args: []any{rows}}}
	if len(parents) > 0 {
		steps = append(steps, pgdb.Step{SQL: db.SQL(lockDeadSQL), Args: []any{parents}})
	}
	return steps
}

func lockStepsFor(db *pgdb.DB, outcomes []*Outcome) []pgdb.Step {
	rows, parents := LockOrder(outcomes)
	return LockSteps(db, rows, parents)
}

// LockOrder returns the rows that a batch must lock, by ascending id: its jobs, and the parents of those that end. It also
// returns these parents alone.
func LockOrder(outcomes []*Outcome) (rows, parents []int64) {
	parents = parentsOf(outcomes)
	rows = append(pgdb.Column(outcomes, func(o *Outcome) int64 { return int64(o.ID) }), parents...)
	slices.Sort(rows)
	return slices.Compact(rows), parents
}

// parentsOf returns the parents of the jobs that end, by ascending id.
func parentsOf(outcomes []*Outcome) (parents []int64) {
	for _, o := range outcomes {
		if o.ParentID != 0 && !o.reschedules() {
			parents = append(parents, int64(o.ParentID))
		}
	}
	slices.Sort(parents)
	return slices.Compact(parents)
}

// UnparkSteps returns the steps that write unpark requests for the keys of ended or rescheduled jobs, one per queue.
func UnparkSteps(db *pgdb.DB, outcomes []*Outcome) []pgdb.Step {
	var steps []pgdb.Step
	for _, queue := range keyedQueues(outcomes) {
		var groups, limits []*string
		for _, o := range outcomes {
			if jobsql.HasKeys(o.Keys) && o.Queue == queue {
				groups, limits = append(groups, pgdb.OrNull(o.Keys.Group)), append(limits, pgdb.OrNull(o.Keys.Limit))
			}
		}
		steps = append(steps, pgdb.Step{SQL: db.SQL(jobsql.RequestUnparkSQL), Args: []any{queue, groups, limits}})
	}
	return steps
}

// UnparkTreeSteps returns the step that writes unpark requests for the limited trees of jobs that went back to waiting,
// if any of them has a limit key. It uses jobs_pkey.
func UnparkTreeSteps(db *pgdb.DB, outcomes []*Outcome) []pgdb.Step {
	if !slices.ContainsFunc(outcomes, func(o *Outcome) bool { return o.Keys.Limit != "" }) {
		return nil
	}
	ids, _ := fenceArgs(outcomes)
	return []pgdb.Step{{Args: []any{ids}, SQL: db.SQL(`WITH suspended AS (
		SELECT j.* FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT j.queue, j.root_id, j.tree_limit FROM {s}.jobs j WHERE j.id = u.id LIMIT 1) j
	), ` + unparkTreesOf("suspended") + ` SELECT`)}}
}

// UnparkRootsStep is [UnparkTreeSteps] for jobs whose queues and limited trees the caller knows. It reads no row.
func UnparkRootsStep(db *pgdb.DB, queues []string, roots []int64) pgdb.Step {
	return pgdb.Step{Args: []any{queues, roots}, SQL: db.SQL(`WITH ` +
		unparkTreesOf(`(SELECT *, 1 AS tree_limit FROM unnest($1::text[], $2::bigint[]) AS u(queue, root_id)) j`) + ` SELECT`)}
}

// keyedQueues returns the queues of the jobs that have a group or a limit, in ascending order.
func keyedQueues(outcomes []*Outcome) []string {
	var queues []string
	for _, o := range outcomes {
		if jobsql.HasKeys(o.Keys) {
			queues = append(queues, o.Queue)
		}
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}

func sortedIDs(outcomes []*Outcome) []int64 {
	return pgdb.Union(nil, pgdb.Column(outcomes, func(o *Outcome) int64 { return int64(o.ID) }))
}

func fenceArgs(outcomes []*Outcome) (ids, seqs []int64) {
	ids, seqs = make([]int64, len(outcomes)), make([]int64, len(outcomes))
	for i, o := range outcomes {
		ids[i], seqs[i] = int64(o.ID), o.Seq
	}
	return ids, seqs
}

func completeArgs(worker tree.WorkerID, outcomes []*Outcome) []any {
	ids, seqs := fenceArgs(outcomes)
	return []any{
		ids, seqs, int64(worker),
		pgdb.Column(outcomes, func(o *Outcome) bool { return o.End == Cancelled }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string { return pgdb.OrNull(string(o.Result)) }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string { return pgdb.OrNull(o.Error) }),
		pgdb.Column(outcomes, func(o *Outcome) bool { return o.Keep }),
	}
}

func deadLetterArgs(worker tree.WorkerID, outcomes []*Outcome) []any {
	ids, seqs := fenceArgs(outcomes)
	return []any{
		ids, seqs, int64(worker),
		pgdb.Column(outcomes, func(o *Outcome) string { return string(o.Reason) }),
		pgdb.Column(outcomes, func(o *Outcome) string { return string(o.Outcome) }),
		pgdb.Column(outcomes, func(o *Outcome) string { return o.Error }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string { return pgdb.OrNull(o.Stack) }),
		pgdb.Column(outcomes, func(o *Outcome) string { return tree.Fingerprint(o.Error) }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) bool { return o.logged }),
	}
}

func rescheduleArgs(worker tree.WorkerID, outcomes []*Outcome) []any {
	ids, seqs := fenceArgs(outcomes)
	one := func(yes bool) int32 {
		if yes {
			return 1
		}
		return 0
	}
	return []any{
		ids, seqs, int64(worker),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *int64 {
			if o.End == Released && o.Delay == 0 {
				return nil
			}
			us := pgdb.MicrosUp(o.Delay)
			return &us
		}),
		pgdb.Column(outcomes, func(o *Outcome) int32 { return one(o.End != Retry) }),
		pgdb.Column(outcomes, func(o *Outcome) int32 { return one(o.End == Snoozed && o.Circuit == "") }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string { return pgdb.OrNull(string(o.Outcome)) }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string {
			if o.Outcome == "" {
				return nil
			}
			return &o.Error
		}),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string { return pgdb.OrNull(o.Stack) }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string { return pgdb.OrNull(o.Circuit) }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) bool { return o.logged }),
	}
}

func stopArgs(worker tree.WorkerID, outcomes []*Outcome) []any {
	ids, seqs := fenceArgs(outcomes)
	return []any{
		ids, seqs, int64(worker),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string { return pgdb.OrNull(string(o.Outcome)) }),
		pgdb.Column(outcomes, func(o *Outcome) string { return o.Error }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) *string { return pgdb.OrNull(o.Stack) }),
		pgdb.SparseColumn(outcomes, func(o *Outcome) bool { return o.logged }),
	}
}
