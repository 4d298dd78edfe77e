package deadletter

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// A dead letter is undecided if its once-only work may have happened. That work is the whole job (tree.Once, tree.OnceFor) or an effect
// in its handler (engine.Effect); the column effect names either. A retry runs such a job only if the operator says that the work did not
// happen: by naming the job, or by allowing the finding undecided for the matches of a filter. Any other undecided job stays dead, and the
// rest of its tree goes ahead, so one interrupted payment does not hold up the 300 that an outage has failed.
//
// For example, a tree has three dead children. Job 2 had its connection refused, job 3 timed out at the bank, and job 4 lost its worker.
//
//	dlq retry --all                              restores 2
//	dlq retry 3                                  restores 2 and 3
//	dlq retry --cause TIMEOUT --allow undecided  restores 2 and 3; nobody has said anything about 4
//
// A once-only job that came back without a decision would ask again at its start. An effect would run, so this file is its only guard.

// Undecided is true for such a dead letter d.
const Undecided = `(d.effect IS NOT NULL)`

// UndecidedLeaf is true for an undecided once-only job d that has no children. If its parent has ended, the command of [RepeatCommand]
// takes the place of its retry. For a step with rows, that command would also repeat the rows that have happened.
const UndecidedLeaf = `(starts_with(d.effect, '` + reserved.OnceEffect + `') IS TRUE
	AND d.pending + d.completed + d.dead + d.cancelled + d.removed = 0)`

// RepeatCommand returns the command which says that the work of such an orphan has not happened.
func RepeatCommand(root, orphan tree.ID) string {
	return fmt.Sprintf("coppice tree rerun %d --from id:%d --repeat id:%[2]d", root, orphan)
}

// isSpared is true for a dead letter d that retention does not purge.
const isSpared = `(d.kept OR ` + Undecided + `)`

// decideSQL records an operator's decision on the restored jobs $1, made at $2 or else now. It uses jobs_pkey; the transaction has
// inserted the rows.
const decideSQL = `UPDATE {s}.jobs SET once_decided_at = least($2::timestamptz, clock_timestamp()) WHERE id = ANY ($1::bigint[])`

// keepCompletionsSQL keeps the completions of the deleted dead letters' keys on record for 30 more days, so that the restored jobs find
// them at their start. Until now the dead letters have kept them, but a reaper cannot look up a retried job by its key. It uses
// once_work_pkey, and locks those rows with SKIP LOCKED. It leaves out work that has begun again, whose row a settle would wait for.
const keepCompletionsSQL = `kept_completions AS (
	UPDATE {s}.once_work SET due_at = greatest(due_at, now() + interval '30 days') WHERE ctid = ANY (ARRAY(
		SELECT w.ctid FROM (SELECT once_key FROM deleted WHERE once_key IS NOT NULL) k CROSS JOIN LATERAL (SELECT ctid FROM {s}.once_work
			WHERE (name, schedule, period) = (k.once_key, '', '') AND (done_by IS NOT NULL AND begun_by IS NULL) IS TRUE FOR UPDATE SKIP LOCKED) w))
)`

// handlersEffects is the effects in flight of dead letter p, without the marker.
const handlersEffects = `replace(nullif(p.effect, '` + reserved.OnceEffect + `'), '` + reserved.OnceEffect + validate.StepSeparator + `', '')`

// recordDecisions dates the decisions from the start of the request, which may be hours ago. Suppose that a paced retry has selected two
// dead letters for one payment. The first runs, and is interrupted. When the second gets its turn, nobody has answered for that, so it asks.
func (r *restorer) recordDecisions(ctx context.Context) error {
	if len(r.rs.decided) == 0 {
		return nil
	}
	at := r.o.requestedAt
	if r.o.filter != nil {
		at = r.o.filter.FailedBefore
	}
	return r.db.ExecTx(ctx, r.tx, decideSQL, r.rs.decided, pgtype.Timestamptz{Time: at, Valid: !at.IsZero()})
}

// decides reports whether a retry says of its selection that the once-only work has not happened.
func (o *RestoreOptions) decides() bool {
	return o.namesEntries() || o.Allow.Has(tree.FindingUndecided)
}

// undecidedSQL lists the undecided dead letters that would be restored, and says of each whether it would ask again at its start. It
// leaves out those whose only interrupted effect is @step_done. It reads nothing else unless dead_jobs_effect shows one in the trees
// @trees, and takes no locks.
var undecidedSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `
SELECT b.id, d.effect = '` + reserved.OnceEffect + `' FROM subtree b
CROSS JOIN LATERAL (SELECT d.effect FROM {s}.dead_jobs d WHERE d.id = b.id OFFSET 0) d
WHERE d.effect <> @step_done::text
	AND (SELECT true FROM unnest(@trees::bigint[]) AS u(root)
		WHERE (SELECT true FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.effect IS NOT NULL LIMIT 1) LIMIT 1)`)
})

// questions maps undecided dead letters to whether they would ask again, if they came back without a decision.
type questions map[int64]bool

// findUnanswered returns the undecided dead letters that would be restored, although the request does not answer for them. It lists the
// others in rs.decided. These include the matches that a later step or batch would reach, so that a tree returns in one transaction.
func (rs *readSet) findUnanswered(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e entrySet, roots []int64, o RestoreOptions) (questions, error) {
	rs.decided = nil
	open := questions{}
	picked, _ := rs.pickedParams()
	err := undecidedSQL().query(ctx, db, tx, scanMap(open), picked, params{"trees": e.branched(roots), "step_done": o.stepDone})
	if err != nil || len(open) == 0 || !o.decides() {
		return open, err
	}
	answer := func(selected []int64) {
		for _, id := range selected {
			if _, isOpen := open[id]; isOpen {
				rs.decided = append(rs.decided, id)
				delete(open, id)
			}
		}
	}
	if o.part == nil { // a part has siblings among its entries
		entries, _ := e.entriesOf(roots)
		answer(entries)
	}
	if o.filter == nil || len(open) == 0 {
		return open, nil
	}
	matches, err := StillMatching(ctx, db, tx, o.filter, pgdb.SortedKeys(open))
	answer(matches)
	return open, err
}

// mustStay returns the unanswered dead letters that do not come back. That is all of them, except for once-only jobs above one that is
// decided. A step that tolerates its undecided rows can be undecided itself. The step stays for as long as the rows do, so a row must not
// also stay for the step. The step comes back with the row, but without a decision, and asks again when its rows have ended.
func (rs *readSet) mustStay(open questions, chains map[int64]deadNode) []int64 {
	isAncestor := map[int64]bool{}
	for _, id := range rs.decided {
		for at := chains[id].parent; at != 0 && !isAncestor[at]; at = chains[at].parent {
			isAncestor[at] = true
		}
	}
	return pgdb.Without(pgdb.SortedKeys(open), func(id int64) bool { return isAncestor[id] && open[id] })
}

// leaveUndecided decides again, without some undecided dead letters and their descendants. Their ancestors come back only together with
// other work, since they would just wait. It returns the entries that are left.
func (rs *readSet) leaveUndecided(
	ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e entrySet, roots []int64, open questions, o RestoreOptions,
) (_ entrySet, refused []Refusal, err error) {
	var restored []int64
	picked, _ := rs.pickedParams()
	if err := pickedIDsSQL().query(ctx, db, tx, scanIDs(&restored), picked); err != nil {
		return e, nil, err
	}
	chains := map[int64]deadNode{}
	if err := readChain(ctx, db, tx, restored, chains); err != nil {
		return e, nil, err
	}
	undecided := rs.mustStay(open, chains)
	isUndecided := pgdb.SetOf(undecided)
	above := nearest(func(id int64) (next, found int64) {
		if isUndecided[id] {
			return 0, id
		}
		return chains[id].parent, 0
	})
	below := map[int64]int64{}
	for _, id := range undecided {
		for at := chains[id].parent; at != 0 && below[at] == 0; at = chains[at].parent {
			below[at] = id
		}
	}
	entries, rootOf := e.entriesOf(roots)
	hasOtherWork := map[int64]bool{}
	for i, id := range entries {
		_, isRestored := chains[id]
		hasOtherWork[rootOf[i]] = hasOtherWork[rootOf[i]] || (isRestored && above(id)+below[id] == 0)
	}
	stays := map[int64]bool{}
	for i, id := range entries {
		cause := above(id)
		if cause == 0 && !hasOtherWork[rootOf[i]] {
			cause = below[id]
		}
		if stays[id] = cause != 0; stays[id] {
			refused = append(refused, Refusal{ID: tree.ID(id), Because: RefusedUndecided, Ancestor: tree.ID(cause)})
		}
	}
	e.roots, e.byTree = e.filter(roots, func(id int64) bool { return !stays[id] })
	rs.staying = map[int64]stayingJob{}
	for _, id := range restored {
		if top := above(id); top != 0 || stays[id] {
			rs.staying[id] = stayingJob{parent: chains[id].parent, cause: cmp.Or(top, below[id])}
		}
	}
	rs.chosen, rs.refused, rs.vanished = nil, nil, nil
	return e, refused, rs.decide(e, e.roots, o)
}

// stayingJob is a dead letter that a restore leaves behind, because of an undecided one.
type stayingJob struct{ parent, cause int64 }

// excludeUndecided takes those dead letters out of the trees that are restored.
func (rs *readSet) excludeUndecided(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if len(rs.staying) == 0 || len(rs.chosen) == 0 {
		return nil
	}
	var restored []int64
	picked, _ := rs.pickedParams()
	if err := pickedIDsSQL().query(ctx, db, tx, scanIDs(&restored), picked); err != nil {
		return err
	}
	left := requiredSet{jobs: map[int64]int64{}, perParent: map[int64]int{}}
	for id, job := range rs.staying {
		left.jobs[id] = job.cause
	}
	for _, id := range restored { // with the option Only, a parent does not count on the children that were not picked
		if job, stays := rs.staying[id]; stays && left.jobs[job.parent] == 0 {
			left.perParent[job.parent]++
		}
	}
	rs.skip.required = left
	return rs.listRest(ctx, db, tx, picked)
}
