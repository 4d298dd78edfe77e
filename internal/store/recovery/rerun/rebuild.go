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
	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/gate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// Rebuilt is a run that is made from its schedule's current definition. It lacks the steps that are neither planned nor reused.
type Rebuilt struct {
	Schedule string
	Period   period.Period
	IsStored bool      // the old root is
	Earlier  []tree.ID // further trees that it supersedes
}

// recordedStep is a completed step whose job may have expired.
type recordedStep struct {
	Job        tree.ID `json:"old"`
	Name       string  `json:"-"`
	Skipped    bool    `json:"skipped"`
	ByOperator bool    `json:"by_operator"`
	HasResult  bool    `json:"has_result"` // which is still in the history
}

// reused lists the steps whose outcomes a rebuilt tree takes from the record.
func (r *Repair) reused() (steps []recordedStep) {
	for _, s := range r.Steps {
		if s.Decision == (Decision{}) && s.Job != 0 {
			steps = append(steps, recordedStep{s.Job, s.Name, s.End == endstate.Skipped, s.ByOperator, s.Output == OutputStored})
		}
	}
	return steps
}

// reusedJob is a new job that ends at once. It is n in reuseRecordedSQL.
type reusedJob struct {
	recordedStep
	ID tree.ID `json:"id"`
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

// Rebuild makes the new tree from the current definition. Like any rerun, it calls no insert hooks. Unless it is a dry run, tx has
// locked the schedule. Locks: as [Run].
func (r *Repair) Rebuild(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, shape Rebuilt, assessed gate.Assessed, by jobsql.By) (out Result, err error) {
	end := ending{whenIdle: true}
	root := &job{next: successor{action: repeat}}
	if len(r.reused()) > 0 {
		root.next.action = resume
	}
	if out.Warnings, err = r.checkOld(ctx, db, tx, shape.IsStored, root.operation(), &end); err != nil {
		return out, err
	}
	out.Source = r.Old
	out.CancelledJobs = end.live
	out.CancelledDeadLetters = end.dead
	if r.DryRun {
		return out, nil
	}
	if err := r.insertRebuilt(ctx, db, tx, shape, &out, by); err != nil {
		return out, err
	}
	if err := end.apply(ctx, db, tx, out.Tree, by); err != nil {
		return out, err
	}
	if r.Old != 0 {
		shape.Earlier = append([]tree.ID{r.Old}, shape.Earlier...) // the record takes the reused steps from the first
	}
	for _, old := range shape.Earlier {
		replacement := endstate.Replacement{
			Old: old, New: out.Tree, Queue: out.Queues[0], From: out.From, Repeated: out.Repeated, Reused: out.Reused, UndoReused: r.UndoReused,
		}
		if err := endstate.Supersede(ctx, db, tx, replacement, by); err != nil {
			return out, err
		}
	}
	started := period.Run{Root: out.Tree, Schedule: shape.Schedule, Period: shape.Period, Cause: string(schedule.CauseBackfill)}
	if err := assessed.Start(ctx, db, tx, started); err != nil {
		return out, err
	}
	reused := pgdb.Column(r.reused(), func(s recordedStep) int64 { return int64(s.Job) })
	if err := db.ExecTx(ctx, tx, keepDecisionsSQL, int64(r.Old), int64(out.Tree), reused); err != nil {
		return out, err
	}
	root.next.id = out.Tree
	if err := confirm(ctx, db, tx, root); err != nil {
		return out, err
	}
	return out, r.finish(ctx, db, tx, out.Tree)
}

// checkOld checks the state of the old tree, and plans the end of what is left of it.
func (r *Repair) checkOld(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, isStored bool, op endstate.Operation, end *ending) ([]string, error) {
	if r.Old == 0 {
		return nil, nil
	}
	state, err := endstate.OfTree(ctx, db, tx, r.Old)
	if err != nil {
		return nil, err
	}
	if f := state.Obstacle(op, r.AllowUndone); f != nil {
		return nil, refuseFor(f)
	}
	if !isStored {
		return nil, nil
	}
	jobs, err := end.readReplaceable(ctx, db, tx, r.Old, r.DryRun)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs[1:] {
		if name := j.step().stepName(); !r.isPlanned(name) {
			j.next.action = reuse
		} else if j.steps != "" && !r.RepeatOnceOnly && !slices.Contains(r.Skip, name) {
			return nil, refuseAs(deadletter.RefusedOnceOnly, "once-only effects of %v run again; the option repeat-once-only accepts that", j)
		}
	}
	warnings, err := end.plan(ctx, db, tx, jobs, state)
	if err != nil || r.DryRun {
		return warnings, err
	}
	return warnings, lockDeadLetters(ctx, db, tx, jobs, true)
}

func (r *Repair) insertRebuilt(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, shape Rebuilt, out *Result, by jobsql.By) error {
	document, err := schedule.DocumentFor(ctx, db, tx, shape.Schedule, shape.Period)
	if errors.Is(err, schedule.ErrInvalid) {
		return refuse("%v", err)
	} else if err != nil {
		return err
	}
	r.trim(document, r.reused())
	plan, err := planOf(document)
	if err != nil {
		return refuse("%v", err)
	}
	reused := markReused(plan, r.reused())
	if r.Old != 0 {
		setMeta(&plan.Specs[0], reserved.RerunOf, r.Old.String())
	}
	rows, err := enqueue.InsertTx(ctx, db, tx, plan)
	if err != nil {
		return err
	}
	out.Tree = rows[0].ID
	out.Queues = appendNew([]string{plan.Specs[0].Queue}, plan.Queues())
	out.Reused = len(reused)
	out.Repeated = len(rows) - len(reused) - len(r.Skip)
	if len(reused) > 0 {
		out.From = r.reused()[0].Job // any job but the root records that work is reused
		jobs := pgdb.Column(slices.Sorted(maps.Keys(reused)), func(i int) reusedJob { return reusedJob{reused[i], rows[i].ID} })
		list, _ := json.Marshal(jobs) // numbers and booleans always encode
		var purged bool
		if err := pgdb.QueryTx(ctx, tx, db.SQL(reuseRecordedSQL()), []any{string(list), int64(out.Tree)}, pgdb.ScanTxRow(&purged)); err != nil {
			return err
		}
		if purged {
			return refuseChanged()
		}
	}
	if err := r.passOnNeeds(ctx, db, tx, out.Tree); err != nil {
		return err
	}
	return r.skipLive(ctx, db, tx, plan, rows, by)
}

// skipLive skips the steps of the option Skip, which the caller has checked against the definition.
func (r *Repair) skipLive(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, rows []enqueue.Inserted, by jobsql.By) error {
	var steps []tree.ID
	for i := 1; i < len(rows); i++ {
		if plan.Specs[i].Parent == 0 && slices.Contains(r.Skip, plan.Specs[i].ChildKey) {
			steps = append(steps, rows[i].ID)
		}
	}
	return skipstep.ApplyTo(ctx, db, tx, rows[0].ID, steps, by)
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
