package rerun

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/tree"
)

// withoutResultSQL lists those of the jobs $1, with the kinds $2 and the keys $3, that have completed in one of the trees $4, and never had a result
// there. An operator's skip says nothing about that. It uses history_tree, without locks.
const withoutResultSQL = `SELECT u.id FROM unnest($1::bigint[], $2::text[], $3::text[]) AS u(id, kind, key)
	WHERE (SELECT bool_and(h.result IS NULL) FROM {s}.history h WHERE h.root_id = ANY ($4::bigint[]) AND h.parent_id IS NOT NULL
		AND h.kind = u.kind AND h.child_key = u.key AND h.state = 'completed' AND (h.skipped IS NOT TRUE OR coalesce(h.actor, 'coppice') = 'coppice'))`

// checkInputs finds the jobs that would run without a result that they may read. The gate has the steps of a scheduled run, whose record
// knows more than their jobs.
func (d *draft) checkInputs(ctx context.Context) error {
	isScheduled := d.out.Intent.Path != ""
	readers := map[*job]*job{} // by the skipped job
	for _, j := range those(d.jobs, func(j *job) bool { return j.next.lacks.Input && j.mayReadInputs() && (!isScheduled || j.depth > 1) }) {
		for _, input := range j.parent.children {
			if input.givesNoResult() && !input.optional && slices.Contains(j.after, input.Key) {
				readers[input] = j
			}
		}
	}
	skipped := those(d.jobs, func(j *job) bool { return readers[j] != nil })
	if len(skipped) == 0 {
		return nil
	}
	args := []any{
		pgdb.Column(skipped, func(j *job) int64 { return int64(j.ID) }),
		pgdb.Column(skipped, func(j *job) string { return j.Kind }),
		pgdb.Column(skipped, func(j *job) string { return j.Key }),
		append(pgdb.Bigints(d.state.Runs), int64(d.jobs[0].ID)),
	}
	var id tree.ID
	harmless := map[tree.ID]bool{}
	err := pgdb.QueryTx(ctx, d.tx, d.db.SQL(withoutResultSQL), args, pgdb.ScanEach([]any{&id}, func() { harmless[id] = true }))
	if err != nil {
		return err
	}
	if input := first(skipped, func(j *job) bool { return !harmless[j.ID] }); input != nil {
		d.find(tree.FindingAbsentInput, gate.Facts{}, tree.Remedy{}, "%v would run without the result of %v (skipped)", readers[input], input)
	}
	return nil
}

// givesNoResult reports whether an operator skips the job in the new tree, or the new tree has a copy of such a skip.
func (j *job) givesNoResult() bool {
	return j.isSkippedStep() || (j.next.action == reuse && j.skippedByOperator)
}

// mayReadInputs reports whether a handler runs for the job or below it.
func (j *job) mayReadInputs() bool {
	return j.Kind != tree.SignalKind && (j.Kind != tree.GroupKind || len(j.children) > 0)
}
