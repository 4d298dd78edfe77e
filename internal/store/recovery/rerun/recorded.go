package rerun

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// expiredDecisionsSQL lists what operators have decided in the trees $1, as far as only the record of their period still has it. A
// decision about a job below a step has no name. It uses the primary keys and history_id, without locks.
const expiredDecisionsSQL = `SELECT r.root_id, coalesce(s.name, ''), coalesce(s.state = 'dismissed', r.dismissed)
	FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
	LEFT JOIN LATERAL (SELECT * FROM {s}.period_steps WHERE root_id = r.root_id
		AND ((r.dismissed AND state = 'dismissed') OR (r.operator_completed AND state = 'completed' AND by_operator)) OFFSET 0) s ON true
	WHERE (r.dismissed OR r.operator_completed) AND (SELECT true FROM {s}.history WHERE id = s.job_id LIMIT 1) IS NULL`

// expiredDecision is a row of expiredDecisionsSQL.
type expiredDecision struct {
	root      tree.ID
	step      string
	dismissed bool // otherwise an operator completed it
}

// repeatedBy returns the job that may do the decided work again, or nil. In another run, the decision still holds only if the old tree
// has skipped the step.
func (d expiredDecision) repeatedBy(jobs []*job) *job {
	own := d.root == jobs[0].ID
	if own && slices.ContainsFunc(jobs, func(j *job) bool { return j.end.IsDecision() && j.mustNotRun() == d.dismissed }) {
		return nil // the tree still shows it
	}
	for _, j := range jobs {
		if own && j.repeatsWork() && j.missing() > j.next.removed {
			return j
		}
		if !own && j.endsSkip() && (d.step == "" || d.step == j.Key) {
			return j
		}
	}
	return nil
}

// readRecord returns the name of a scheduled run, and refuses to repeat work that the record of its period shows as dismissed. It adds
// the work that an operator completed to others.
func readRecord(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job, runs []tree.ID, others *otherRuns) (period.RunName, error) {
	root := []tree.ID{jobs[0].ID}
	names, err := period.RunNames(ctx, db, tx, root)
	if err != nil || len(names) == 0 {
		return period.RunName{}, err
	}
	return names[0], pgdb.QueryTx(ctx, tx, db.SQL(expiredDecisionsSQL), []any{pgdb.Bigints(pgdb.Union(runs, root))}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var d expiredDecision
		if err := row.Scan(&d.root, &d.step, &d.dismissed); err != nil {
			return err
		}
		switch j := d.repeatedBy(jobs); {
		case j == nil:
		case d.dismissed:
			return refuseAs(deadletter.RefusedDismissed,
				"%v may repeat work that an operator dismissed in tree %d; skip that step, or trigger the period to run it after all", j, d.root)
		case !slices.ContainsFunc(others.done, func(done *job) bool { return done.Kind == j.Kind && done.Key == j.Key }):
			others.done = append(others.done, &job{Job: j.Job, steps: "an operator's work"})
		}
		return nil
	}))
}
