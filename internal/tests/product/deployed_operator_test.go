//go:build unix

package product

import (
	"fmt"
	"slices"
)

// maxRuns keeps the actions on few runs, because most faults need several actions on the same one.
const maxRuns = 6

// runActions start runs, and decide their params.
func (d *deployment) runActions() []action {
	limited := func(do func() bool) func() bool {
		return func() bool { return (d.runs < maxRuns || len(d.jobs) == 0) && do() }
	}
	return []action{
		{"backfill", 2, limited(d.backfill)},
		{"backfill again", 2, limited(d.backfillAgain)},
		{"trigger", 1, limited(func() bool { return d.startRun("schedule", "trigger", d.anySchedule(), "--yes") })},
		{"insert a run", 1, limited(func() bool {
			return d.startRun("tree", "insert", d.path(pipelinePath), "--param", "day="+night(d.intN(3)))
		})},
		{"change a schedule's param", 1, d.changeScheduleParam},
	}
}

// night returns one of a few dates, which include a change of the clocks in Los Angeles.
func night(n int) string { return fmt.Sprintf("2024-11-%02d", 2+n) }

func (d *deployment) anySchedule() string {
	return oneOf(d, pipelineName, pipelineName, secondSchedule)
}

func (d *deployment) backfillCommand() commandLine {
	from := d.intN(2)
	return commandLine{"schedule", "backfill", d.anySchedule(), "--from", night(from), "--to", night(from + d.intN(2))}
}

func (d *deployment) backfill() bool { return d.operate(d.backfillCommand()...) }

// backfillAgain repeats some ticks. It leaves out the case in which the backfill waits for a failure job that runs a second time,
// because its runs would then appear during another action.
func (d *deployment) backfillAgain() bool {
	blockers := d.jobsWhere(func(j *storedJob) bool { return j.isFailureJob() && j.isLive() && (j.Restores > 0 || j.isRerun()) })
	return len(blockers) == 0 && d.operate(d.backfillCommand().with("--rerun")...)
}

func (d *deployment) startRun(args ...string) bool {
	c := commandLine(d.sometimes(0.5, args, "--param", "region="+d.newValue())).insisting()
	d.mustRun(c...)
	d.awaitScheduler(c)
	if got := d.observe(&c); got.Runs != 1 {
		d.breachf(plansHold, "%v starts %d runs", c, got.Runs)
	}
	return true
}

// awaitScheduler waits until a scheduler has done what a command has asked for. No tick is due, since the schedules have ended.
func (d *deployment) awaitScheduler(c commandLine) {
	if c[0] == "schedule" {
		d.await("the schedule has no work left", func() bool {
			return d.exec(`SELECT FROM {s}.schedules WHERE name = $1 AND due_at < now() + interval '1 second'`, c[2]) == 0
		})
	}
}

func (d *deployment) changeScheduleParam() bool {
	region := d.newValue()
	d.mustRun("schedule", "update", secondSchedule, "--param", "region="+region, "--yes")
	d.schedules[secondSchedule]["region"] = region
	return true
}

// sometimes adds arguments to a command, with a probability.
func (d *deployment) sometimes(p float64, args []string, more ...string) []string {
	if d.chance(p) {
		return slices.Concat(args, more)
	}
	return args
}

// operatorActions repair, repeat or give up work. They do not ask what is allowed, so many are refused.
func (d *deployment) operatorActions() []action {
	on := func(match func(*storedJob) bool, command func(*storedJob) []string) func() bool {
		return d.onAny(match, func(j *storedJob) bool { return d.operate(command(j)...) })
	}
	byID := func(family, verb string, flags ...string) func(*storedJob) []string {
		return func(j *storedJob) []string { return append([]string{family, verb, j.ID.String()}, flags...) }
	}
	dead := (*storedJob).isDead
	live := (*storedJob).isLive
	root := (*storedJob).isRoot
	endedRoot := func(j *storedJob) bool { return j.isRoot() && !j.isLive() }
	// The args of a row are its columns, and not params.
	editable := func(j *storedJob) bool {
		return (j.isDead() && !j.isRow()) || (j.isLive() && j.isRoot() && !j.isFailureJob())
	}
	return []action{
		{"retry", 6, on(dead, byID("dlq", "retry"))},
		{"retry only one", 2, on(dead, byID("dlq", "retry", "--only"))},
		{"retry by a root's id", 1, on(root, byID("dlq", "retry"))},
		{"retry in bulk", 4, on(dead, d.bulkRetry)},
		{"retry unless superseded", 3, on(dead, func(j *storedJob) []string {
			return append(d.bulkRetry(j), "--superseded-by", oneOf(d, "args.shop", "args.shop", "key", "tick"))
		})},
		{"dismiss", 2, on(dead, byID("dlq", "dismiss"))},
		{"complete", 2, on(dead, byID("dlq", "complete", "--result", `"by hand"`))},
		{"cancel a job", 2, on(live, byID("job", "cancel"))},
		{"cancel a tree", 1, on(live, byID("tree", "cancel"))},
		{"edit", 3, on(editable, d.edit)},
		{"rerun", 3, on(root, func(j *storedJob) []string { return d.rerun(j.ID.String()) })},
		{"rerun in bulk", 1, on(endedRoot, func(*storedJob) []string { return d.rerun("--where", fmt.Sprint("version=", 1+d.intN(d.file.version))) })},
	}
}

func (d *deployment) bulkRetry(j *storedJob) []string {
	return []string{"dlq", "retry", oneOf(d, "--queue="+pipelineName, "--kind="+j.Kind, "--tree="+j.Root.String())}
}

func (d *deployment) rerun(selection ...string) []string {
	return d.sometimes(0.5, append([]string{"tree", "rerun"}, selection...), "--from", oneOf(d, d.stepNames()...))
}

func (d *deployment) edit(j *storedJob) []string {
	value := "region=" + d.newValue()
	if j.isDead() {
		return d.sometimes(0.7, []string{"dlq", "edit", j.ID.String(), "--set", value}, "--retry")
	}
	return []string{"job", "edit", j.ID.String(), "--set", value}
}
