package advice

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// plan makes the dry run of a command, for a problem with some number of steps or periods. It takes no locks.
func (c Checker) plan(ctx context.Context, words command, size int64) (o outcome, err error) {
	switch name := words.name(); {
	case !standing.IsAction(words):
	case size > maxPlanned && words.isOpenEnded():
		err = errTooLarge
	case words.has("--downstream"):
		o, err = c.planRepair(ctx, words)
	case name == "dlq retry":
		o, err = c.planRetry(ctx, words)
	case name == "tree rerun":
		o, err = c.planRerun(ctx, words)
	case name == "schedule backfill":
		o, err = c.planBackfill(ctx, words)
	default:
		o, err = c.planTrigger(ctx, words)
	}
	if refusal, refused := rerun.AsRefusal(0, err); refused {
		return outcome{refusal: strings.TrimPrefix(refusal.Detail, "tree 0: ")}, nil
	}
	if errors.Is(err, schedule.ErrConflict) { // such as a backfill in progress
		return outcome{refusal: schedule.ErrConflict.Error(), choices: []choice{{standing.AsPlan(words), "see what is in the way"}}}, nil
	}
	return o, err
}

// These statements count up to $1 dead letters, without locks.
const (
	countAllSQL = `SELECT count(*) FROM (SELECT FROM {s}.dead_jobs LIMIT $1::integer) d`

	// countInQueuesSQL uses dead_jobs_queue.
	countInQueuesSQL = `SELECT count(*) FROM (SELECT FROM unnest($2::text[]) AS u(name)
		CROSS JOIN LATERAL (SELECT FROM {s}.dead_jobs WHERE queue = u.name ORDER BY failed_at, id LIMIT $1::integer) q LIMIT $1::integer) d`

	// countInTreesSQL takes the trees $2, and those of the dead letters $3 (dead_jobs_pkey). It uses dead_jobs_tree.
	countInTreesSQL = `SELECT count(*) FROM (SELECT FROM (SELECT unnest($2::bigint[]) UNION SELECT root_id FROM {s}.dead_jobs WHERE id = ANY ($3::bigint[])) u(root)
		CROSS JOIN LATERAL (SELECT FROM {s}.dead_jobs WHERE root_id = u.root ORDER BY parent_id, id LIMIT $1::integer) t LIMIT $1::integer) d`
)

// checkRetrySize returns errTooLarge if the plan of a retry may have to read too many dead letters. Whoever names a job retries its siblings too.
func (c Checker) checkRetrySize(ctx context.Context, words command) error {
	statement, args := countAllSQL, []any{int32(maxPlanned + 1)}
	switch trees, jobs := ids(words.items("--tree")), ids(words.operands()); {
	case trees != nil || jobs != nil:
		statement, args = countInTreesSQL, append(args, pgdb.Bigints(trees), pgdb.Bigints(jobs))
	case words.has("--queue"):
		statement, args = countInQueuesSQL, append(args, words.items("--queue"))
	}
	n, err := pgdb.QueryOne(ctx, c.DB, pgdb.AdHoc(), pgx.RowTo[int64], statement, args...)
	if err == nil && n > maxPlanned {
		return errTooLarge
	}
	return err
}

func (c Checker) planRetry(ctx context.Context, words command) (o outcome, err error) {
	if err := c.checkRetrySize(ctx, words); err != nil {
		return o, err
	}
	options := deadletter.RestoreOptions{Only: words.has("--only"), Reopen: words.has("--reopen"), Again: words.has("--again")}.AsAdvice()
	var plan *deadletter.RestorePlan
	named := ids(words.operands())
	if named != nil {
		plan, err = deadletter.PlanRestore(ctx, c.DB, named, options)
	} else {
		plan, _, err = deadletter.PlanMatching(ctx, c.DB, deadletter.DeadFilter{
			All: true, RootIDs: ids(words.items("--tree")), Queues: words.items("--queue"), Where: words.values("--where"),
			Causes: words.items("--cause"), ExcludeCauses: words.items("--exclude-cause"),
		}, options)
	}
	if err != nil {
		return o, err
	}
	o.stops = gate.Stopping(plan.Findings())
	stopped := pgdb.Without(plan.Refused, func(r deadletter.Refusal) bool { return !r.Because.IsStop() })
	switch {
	case len(stopped) > 0:
		return withoutStopped(o, words, stopped, plan.Jobs > 0), nil
	case plan.Jobs == 0 && len(plan.OrphanGroups) > 0:
		return reachOrphans(words, plan), nil
	case plan.Trees > 0 && deadletter.SideEffectsOf(plan).RunsWithRemovedSteps == plan.Trees:
		o.refusal = "the retry would wait for a step that the schedule no longer has: " + listSome(deadletter.SideEffectsOf(plan).RemovedKinds)
		o.choices = []choice{{standing.AsPlan(words), "see the ways to finish that work"}}
	}
	return o, nil // a plan that refuses for another reason says what to do, as for a job that is undecided or has died too often
}

// withoutStopped offers the rest of a retry, if there is any, and the choice to do without the stopped work.
func withoutStopped(o outcome, words command, stopped []deadletter.Refusal, hasRest bool) outcome {
	roots := pgdb.SortedUnique(pgdb.Column(stopped, func(r deadletter.Refusal) tree.ID { return r.Ancestor }))
	jobs := pgdb.Column(stopped, func(r deadletter.Refusal) string { return r.ID.String() })
	switch {
	case !hasRest || len(roots) > standing.MaxArguments:
	case len(words.operands()) > 0:
		o.instead = []command{words.without(jobs...)}
	default:
		o.instead = []command{words.with("--where", "root!=["+strings.Join(pgdb.Column(roots, tree.ID.String), ",")+"]")}
	}
	dismiss := command{"dlq", "dismiss"}
	for _, root := range roots[:min(len(roots), standing.MaxArguments)] {
		dismiss = dismiss.with("--tree", root.String())
	}
	o.choices = []choice{{dismiss.with("--why", "REASON"), "do without that work"}}
	return o
}

// reachOrphans offers the ways to run dead letters whose parent has ended, as after a step has tolerated a row.
func reachOrphans(words command, plan *deadletter.RestorePlan) outcome {
	group := plan.OrphanGroups[0]
	o := outcome{refusal: fmt.Sprintf("job %d has ended without these dead letters", group.ParentID)}
	orphan := plan.Refused[slices.IndexFunc(plan.Refused, func(r deadletter.Refusal) bool { return r.Ancestor == group.ParentID })].ID
	o.choices = []choice{{command{"dlq", "retry", orphan.String(), "--dry-run"}, "see the ways to run one"}}
	if !words.has("--reopen") {
		o.instead = []command{words.with("--reopen")}
		return o
	}
	if group.Because == deadletter.RefusedResultUsed {
		from := command{"tree", "rerun", group.RootID.String(), "--from", "id:" + orphan.String()}
		o.instead = []command{from.with("--downstream", "--dry-run"), from.with("--dry-run")} // they repeat the later steps
	}
	return o
}

func rerunOptions(words command) rerun.Options {
	o := rerun.Options{
		Skip: words.values("--skip"), Replace: words.has("--replace"), AllowUndone: words.has("--allow-undone"), RepeatOnceOnly: words.has("--repeat-once-only"),
		Repeat: words.values("--repeat"),
	}
	if from := ids(words.values("--from")); from != nil {
		o.From = from[0]
	} else {
		o.FromKey = strings.TrimPrefix(words.list("--from"), "key:")
	}
	return o
}

func (c Checker) planRerun(ctx context.Context, words command) (outcome, error) {
	options := rerunOptions(words)
	options.DryRun = true
	result, err := rerun.Run(ctx, c.DB, ids(words.operands())[0], options, storetype.By{})
	return outcome{stops: gate.Stopping(result.Findings.All)}, err
}

func backfillOptions(words command) schedule.BackfillOptions {
	return schedule.BackfillOptions{Periods: words.list("--period"), Missing: words.has("--missing"), Rerun: words.has("--rerun"), DryRun: true}
}

func (c Checker) selectBackfill(ctx context.Context, name string, o schedule.BackfillOptions) (*schedule.Selection, error) {
	return schedule.PlanBackfill(ctx, c.DB, name, o, func(ctx context.Context, tx pgdb.Tx, next schedule.Continuation) (schedule.Continued, error) {
		return rerun.Continue(ctx, c.DB, tx, next)
	})
}

func (c Checker) planBackfill(ctx context.Context, words command) (o outcome, _ error) {
	options := backfillOptions(words)
	options.Skip = words.list("--skip")
	s, err := c.selectBackfill(ctx, words[2], options)
	if err != nil {
		return o, err
	}
	plan := s.Plan()
	o.stops = gate.Stopping(plan.Findings())
	o.repeats = s.CompletedSteps((*schedule.BackfillPeriod).StartsOver)
	ofPeriods := func(names []string) command {
		return words.without("--missing").withoutValue("--period").with("--period", strings.Join(names[:min(len(names), standing.MaxArguments)], ","))
	}
	giveUp := func(name string) choice {
		return choice{command{"schedule", "give-up", words[2], "--period", name, "--why", "REASON"}, "do without that period"}
	}
	stopped, partlyDone := s.Names((*schedule.BackfillPeriod).IsStopped), s.Names((*schedule.BackfillPeriod).IsPartlyDone)
	switch {
	case len(stopped) > 0:
		if running := s.Names((*schedule.BackfillPeriod).Runs); len(running) > 0 {
			o.instead = append(o.instead, ofPeriods(running))
		}
		o.instead = append(o.instead, ofPeriods(stopped), ofPeriods(stopped[:1])) // a period that was only cancelled runs if it is named
		o.choices = []choice{giveUp(stopped[0])}
	case plan.Ticks == 0 && len(partlyDone) > 0:
		again := ofPeriods(partlyDone[:1]).without("--dry-run").with("--rerun")
		done := s.CompletedSteps(func(p *schedule.BackfillPeriod) bool { return p.IsPartlyDone() && s.NameOf(p) == partlyDone[0] })
		o.refusal = "the run of " + partlyDone[0] + " has done some of its work, and cannot be continued"
		o.choices = []choice{{again, "repeat all its steps"}}
		if len(done) > 0 {
			o.choices[0].effect = "repeat " + listSome(done) + " too"
			skipping := again.with("--skip", strings.Join(done, ",")).allowing(tree.Allow{tree.FindingAbsentInput})
			o.choices = append(o.choices, choice{skipping, "run the other steps without those results"})
		}
		o.choices = append(o.choices, giveUp(partlyDone[0]))
	}
	if s.Plan().Param == "" { // without a date or time param, no period can be given up
		o.choices = slices.DeleteFunc(o.choices, func(c choice) bool { return c.command[1] == "give-up" })
	}
	return o, nil
}

func (c Checker) planTrigger(ctx context.Context, words command) (outcome, error) {
	given, err := params.ParseFlags(words.values("--param"))
	if err != nil {
		return outcome{}, err
	}
	findings, err := schedule.PreviewTrigger(ctx, c.DB, words[2], given)
	o := outcome{stops: gate.Stopping(findings)}
	for _, f := range pgdb.Without(findings, func(f tree.Finding) bool { return f.Code != tree.FindingDoneElsewhere }) {
		o.repeats = append(o.repeats, pgdb.Column(f.Steps, tree.StepRef.String)...)
	}
	return o, err
}

func (c Checker) planRepair(ctx context.Context, words command) (o outcome, _ error) {
	spec := bulk.RerunSpec{Options: rerunOptions(words), Queues: c.Queues}
	if words.name() == "tree rerun" {
		spec.Tree = ids(words.operands())[0]
	} else {
		spec.Schedule, spec.Backfill = words[2], backfillOptions(words)
	}
	plan, err := bulk.PlanDownstream(ctx, c.DB, spec)
	if err != nil {
		return o, err
	}
	o.stops = gate.Stopping(plan.Findings.All)
	for _, r := range plan.Runs {
		for _, step := range r.NeedlessSteps(spec.Backfill.Rerun) {
			o.repeats = append(o.repeats, tree.StepRef{Schedule: r.Schedule, Period: r.Name, Step: step}.String())
		}
	}
	if len(plan.Runs) == 0 && len(plan.LeftOut) > 0 {
		o.refusal = plan.LeftOut[0].Detail
	}
	if len(o.stops) > 0 && len(plan.Runs) > 0 {
		o.instead = firstStepOf(plan.Runs[0])
	}
	if len(plan.ToRetry) > 0 { // the repair would fail, and its runs would only wait
		o.refusal = "the run " + plan.ToRetry[0].String() + " has failed, and must be retried first"
		retry := command{"dlq", "retry"}
		for _, root := range plan.ToRetry[:min(len(plan.ToRetry), standing.MaxArguments)] {
			retry = retry.with("--tree", root.String())
		}
		o.instead = append(o.instead, retry.with("--dry-run"))
	}
	return o, nil
}

// firstStepOf returns the command for just the beginning of a repair, if there is one. Suppose that a report needs two steps, which are
// outdated for different reasons. The repair of either would be stopped at the report, so one of them has to be repeated alone.
func firstStepOf(r downstream.Run) []command {
	if r.Tree == 0 || len(r.Starts) == 0 || r.FromDefinition {
		return nil
	}
	alone := tree.Remedy{Action: tree.RemedyRerun, Tree: r.Tree, From: "key:" + r.Starts[0], Skip: r.Skipped, Replace: r.CancelledJobs > 0}
	return []command{alone.Command()}
}
