package rerun

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// recordedStep is a completed step whose job may have expired. It is n in reuseRecordedSQL.
type recordedStep struct {
	ID         tree.ID `json:"id"` // the new job, which ends at once
	Job        tree.ID `json:"old"`
	Name       string  `json:"-"`
	Skipped    bool    `json:"skipped"`
	ByOperator bool    `json:"by_operator"`
	HasResult  bool    `json:"has_result"` // which is still in the history
}

// reused lists the steps whose outcomes a rebuilt tree takes from the record.
func (r *Repair) reused() (steps []recordedStep) {
	for _, s := range r.Steps {
		if s.TakesLatest {
			s.Job = s.Latest
			s.End = endstate.Completed
			s.ByOperator = s.LatestByOperator
			s.Output = OutputStored
		}
		if s.Why == "" && !s.Dropped && s.Job != 0 {
			steps = append(steps, recordedStep{0, s.Job, s.Name, s.End == endstate.Skipped, s.ByOperator, s.Output == OutputStored})
		}
	}
	return steps
}

// reuseRecordedSQL moves the jobs $1 of the new tree $2 to the history, and reports whether a result has been purged meanwhile. It uses
// jobs_pkey and history_id, and locks only rows that the transaction has inserted.
var reuseRecordedSQL = sync.OnceValue(func() string {
	return `WITH removed AS (
		DELETE FROM {s}.jobs j USING json_to_recordset($1::text::json) AS n(id bigint, old bigint, skipped boolean, by_operator boolean, has_result boolean)
		WHERE j.id = ANY (ARRAY[n.id]) RETURNING j.*, n.skipped AS was_skipped, n.by_operator, n.has_result,
			(SELECT h.result FROM {s}.history h WHERE h.id = n.old LIMIT 1) AS old_result
	), archived AS (
		INSERT INTO {s}.history (` + jobsql.JobColumns + `, state, skipped, actor, result, finished_at)
		SELECT ` + jobsql.JobColumnsWith(map[string]string{"pending": `0`, "completed": `p.completed + p.pending`, "held": `false`}) + `,
			'completed', was_skipped, CASE WHEN by_operator THEN 'an operator' END, old_result, statement_timestamp() FROM removed p
	), counted AS (
		UPDATE {s}.jobs SET pending = pending - m.n, completed = completed + m.n
		FROM (SELECT count(*) AS n FROM removed WHERE parent_id = $2::bigint) m WHERE id = $2::bigint
	), stored_results AS (
		INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key, value, outcome)
		SELECT parent_id, id, 1, kind, child_key, old_result, CASE WHEN was_skipped THEN 'skipped' ELSE 'completed' END
		FROM removed WHERE parent_id = $2::bigint AND (child_key IS NOT NULL OR old_result IS NOT NULL)
	) SELECT bool_or(has_result AND old_result IS NULL) IS TRUE FROM removed`
})

// keepDecisionsSQL passes an operator's decisions from run $1 to the new run $2, if they may concern the expired children of the reused
// steps $3. It uses the primary keys, and locks only the new row.
const keepDecisionsSQL = `UPDATE {s}.period_runs n SET dismissed = o.dismissed, operator_completed = o.operator_completed FROM {s}.period_runs o
	WHERE o.root_id = $1::bigint AND n.root_id = $2::bigint
		AND EXISTS (SELECT FROM {s}.period_steps WHERE root_id = $1::bigint AND job_id = ANY ($3::bigint[]) AND children > 0)`

// rebuild makes the new tree from the current definition. Like any rerun, it calls no insert hooks.
func (r *Repair) rebuild(ctx context.Context, d *draft, by storetype.By) error {
	root := &job{Job: Job{ID: r.replaced()}, next: successor{action: repeat}}
	reused := pgdb.Column(r.reused(), func(s recordedStep) tree.ID { return s.Job })
	if len(reused) > 0 {
		root.next.action = resume
		d.out.From = reused[0] // any job but the root records that work is reused
	}
	if root.ID != 0 {
		if err := r.checkOld(ctx, d, root); err != nil {
			return err
		}
		r.Earlier = append([]tree.ID{root.ID}, r.Earlier...) // the record takes the reused steps from the first
	}
	if r.DryRun {
		return nil
	}
	assessed, err := d.admit(ctx, r.Intent, r.Turn)
	if err != nil {
		return err
	}
	skipped, err := r.insertRebuilt(ctx, d)
	if err != nil {
		return err
	}
	if len(r.Earlier) > 0 { // a run with needs must have a record when it supersedes another
		if err := standing.RecordRerunOfForgotten(ctx, d.db, d.tx, r.Earlier[0], d.out.Tree); err != nil {
			return err
		}
	}
	if err := d.takeOver(ctx, d.out.Queues[0], skipped, r.Earlier, by); err != nil {
		return err
	}
	started := period.Run{Root: d.out.Tree, Schedule: r.Intent.Schedule, Period: r.Intent.Period, Cause: string(schedule.CauseBackfill)}
	if err := assessed.Start(ctx, d.db, d.tx, started); err != nil {
		return err
	}
	if err := d.db.ExecTx(ctx, d.tx, keepDecisionsSQL, int64(root.ID), int64(d.out.Tree), pgdb.Bigints(reused)); err != nil {
		return err
	}
	root.next.id = d.out.Tree
	return confirm(ctx, d.db, d.tx, root)
}

// replaced returns the tree whose place the rebuilt one takes, or zero.
func (r *Repair) replaced() tree.ID {
	if !r.Intent.Replaces {
		return 0
	}
	return r.Intent.Tree
}

// checkOld checks the state of the old tree, and plans the end of what is left of it.
func (r *Repair) checkOld(ctx context.Context, d *draft, root *job) (err error) {
	if err := d.checkState(ctx, root); err != nil || !r.IsStored {
		return err
	}
	if err := d.readReplaceable(ctx, root.ID); err != nil {
		return err
	}
	for _, j := range d.jobs[1:] {
		if name := j.step().stepName(); !r.isPlanned(name) {
			j.next.action = reuse
		} else if j.steps != "" && !r.RepeatOnceOnly && !slices.Contains(r.Skip, name) {
			return Refuse(deadletter.RefusedOnceOnly, "once-only effects of %v run again; the option repeat-once-only accepts that", j)
		}
	}
	if d.out.Warnings, err = d.planEnd(ctx); err != nil || r.DryRun {
		return err
	}
	return lockDeadLetters(ctx, d.db, d.tx, d.jobs, true)
}

// insertRebuilt inserts the tree, and ends its reused steps. It returns the steps to skip, which the caller has checked against the definition.
func (r *Repair) insertRebuilt(ctx context.Context, d *draft) (skipped []tree.ID, _ error) {
	document, err := schedule.DocumentFor(ctx, d.db, d.tx, r.Intent.Schedule, r.Intent.Period)
	if errors.Is(err, schedule.ErrInvalid) {
		return nil, refuse("%v", err)
	} else if err != nil {
		return nil, err
	}
	r.trim(document, r.reused())
	plan, err := planOf(document)
	if err != nil {
		return nil, refuse("%v", err)
	}
	reused := markReused(plan, r.reused())
	if old := r.replaced(); old != 0 {
		setMeta(&plan.Specs[0], reserved.RerunOf, old.String())
	}
	rows, err := enqueue.InsertTx(ctx, d.db, d.tx, plan)
	if err != nil {
		return nil, err
	}
	d.out.Tree = rows[0].ID
	d.out.Queues = appendNew([]string{plan.Specs[0].Queue}, plan.Queues())
	d.out.Reused = len(reused)
	d.out.Repeated = len(rows) - len(reused) - len(r.Skip)
	var ended []recordedStep
	for i := 1; i < len(rows); i++ {
		if s, isReused := reused[i]; isReused {
			s.ID = rows[i].ID
			ended = append(ended, s)
		} else if plan.Specs[i].Parent == 0 && slices.Contains(r.Skip, plan.Specs[i].ChildKey) {
			skipped = append(skipped, rows[i].ID)
		}
	}
	if ended == nil {
		return skipped, nil
	}
	list, _ := json.Marshal(ended) // numbers and booleans always encode
	var purged bool
	err = pgdb.QueryTx(ctx, d.tx, d.db.SQL(reuseRecordedSQL()), []any{string(list), int64(d.out.Tree)}, pgdb.ScanTxRow(&purged))
	if purged {
		return nil, refuseChanged()
	}
	return skipped, err
}

// trim removes the steps that the definition has gained and the repair does not need. As in any rerun, it drops the dedup keys.
func (r *Repair) trim(root *treedoc.Job, reused []recordedStep) {
	isAbsent := func(name string) bool {
		return !r.isPlanned(name) && !slices.ContainsFunc(reused, func(s recordedStep) bool { return s.Name == name })
	}
	root.Children = slices.DeleteFunc(root.Children, func(j *treedoc.Job) bool { return isAbsent(*cmp.Or(j.Key, &j.Kind)) })
	for _, j := range root.Children {
		j.After = slices.DeleteFunc(j.After, isAbsent)
	}
	for _, j := range root.All() {
		j.DedupKey = nil
		j.DedupFor = ""
		j.OnDuplicate = ""
	}
}

// markReused names the old job in each reused step. It returns those steps and their descendants, by their indexes in the plan.
func markReused(plan *tree.Plan, steps []recordedStep) map[int]recordedStep {
	reused := map[int]recordedStep{}
	for i := 1; i < len(plan.Specs); i++ {
		spec := &plan.Specs[i]
		if parent, isReused := reused[spec.Parent]; isReused {
			reused[i] = recordedStep{Skipped: parent.Skipped}
		}
		n := slices.IndexFunc(steps, func(s recordedStep) bool { return spec.Parent == 0 && s.Name == cmp.Or(spec.ChildKey, spec.Kind) })
		if n >= 0 {
			reused[i] = steps[n]
			setMeta(spec, reserved.ReusedFrom, steps[n].Job.String())
			steps = slices.Delete(steps, n, n+1)
		}
	}
	return reused
}

// setMeta changes a job of a schedule, which always has metadata.
func setMeta(spec *tree.Spec, key, value string) {
	spec.Meta = maps.Clone(spec.Meta)
	spec.Meta[key] = value
}
