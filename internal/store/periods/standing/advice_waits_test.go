package standing

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

func TestAWaiverIsAdvisedOnlyForWorkThatCannotSimplyRun(t *testing.T) {
	t.Parallel()
	const (
		show        = "schedule show orders"
		backfill    = "schedule backfill orders --period 1"
		waivePeriod = "schedule waive orders --period 1 --why REASON"
		waiveStep   = "schedule waive orders --step load --period 1 --why REASON"
	)
	ran := func(u *UnmetNeed, state, stepState string) {
		u.Tree = 10
		u.Job = 11
		u.State = state
		u.StepState = stepState
	}
	for name, test := range map[string]struct {
		change func(*UnmetNeed)
		want   string
	}{
		"not due":                {func(*UnmetNeed) {}, show},
		"missing":                {func(u *UnmetNeed) { u.State = "skipped" }, backfill},
		"skipped during a pause": {func(u *UnmetNeed) { u.Reason = "paused" }, backfill},
		"still paused":           {func(u *UnmetNeed) { u.Paused = true }, "schedule resume orders"},
		"cancelled":              {func(u *UnmetNeed) { ran(u, "cancelled", "cancelled") }, backfill},
		"asked for":              {func(u *UnmetNeed) { u.Request = PendingWork{Source: PendingBulkRerun, Bulk: 3} }, "bulk show 3"},
		"outdated, so the repair starts upstream": {func(u *UnmetNeed) {
			ran(u, "completed", "completed")
			u.OutdatedBy = tree.StepRef{Schedule: "shop", Period: "0"}
		}, "schedule backfill shop --period 0 --downstream"},

		"its record may have expired": {func(u *UnmetNeed) { u.Handled = true }, waivePeriod},
		"given up":                    {func(u *UnmetNeed) { u.GivenUp = true }, waivePeriod},
		"dismissed":                   {func(u *UnmetNeed) { ran(u, "cancelled", "dismissed") }, waiveStep},
		"cannot be continued": {func(u *UnmetNeed) {
			ran(u, "cancelled", "cancelled")
			u.PartlyDone = true
		}, backfill + " --rerun"},
		"withheld": {func(u *UnmetNeed) {
			ran(u, "cancelled", "cancelled")
			u.Withheld = true
		}, waivePeriod},
		"not a step":     {func(u *UnmetNeed) { u.Declared = false }, waiveStep},
		"not a schedule": {func(u *UnmetNeed) { u.Queues = nil }, "schedule waive orders --why REASON"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := UnmetNeed{StepRef: tree.StepRef{Schedule: "orders", Step: "load", Period: "1", Job: 11}, Tick: &time.Time{}, Queues: []string{"default"}, Declared: true}
			test.change(&u)
			cause := u.Cause(false)
			command := cause.Command()
			if cause.AdvisesWaiver() {
				command = cause.Waiver(u.StepRef, u.Period).Command()
			}
			assert.Equal(t, test.want, strings.Join(command, " "))
		})
	}
}

func TestABackfillInProgressReplacesTheAdviceToStartAnother(t *testing.T) {
	t.Parallel()
	during := func(schedule string, blocksItself bool) string {
		advice, _ := Advice{Remedy: RepairFrom("orders", "1")}.DuringBackfill(schedule, blocksItself)
		return strings.Join(advice.Command(), " ")
	}
	assert.Equal(t, "schedule show orders", during("orders", false))
	assert.Equal(t, "schedule backfill orders --cancel", during("orders", true))
	assert.Equal(t, "schedule backfill orders --period 1 --downstream", during("report", true))
}
