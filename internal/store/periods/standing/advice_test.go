package standing

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// adviceCase begins with one origin: orders:load of day 1 has a new run. report:sum (job 11 of tree 10) needed it, report:mail (job 12)
// came after that, and export:copy (job 21 of tree 20) needed the sum.
type adviceCase struct {
	sum, mail, copy *Work
	report, export  Run
	changed         []*Input
	uses            map[*Work][]*Input
	known           map[string]bool
}

func completed(job tree.ID, schedule, step, day string) *Work {
	ref := tree.StepRef{Schedule: schedule, Step: step, Period: day, Job: job, Tree: job / 10 * 10}
	return &Work{StepRef: ref, State: Completed, Recorded: period.Completed, Start: &time.Time{}}
}

func skipByOperator(s *Work) {
	s.Recorded = period.Skipped
	s.ByOperator = true
}

func (c *adviceCase) changeLoadOf(user *Work) {
	load := tree.StepRef{Schedule: "orders", Step: "load", Period: user.Period}
	c.changed = append(c.changed, &Input{StepRef: load, User: user, Edge: &Edge{}, changedAt: &time.Time{}})
}

func (c *adviceCase) problems() []*Problem {
	runs := map[tree.ID]Run{10: c.report, 20: c.export}
	for _, in := range c.changed[1:] {
		runs[in.User.Tree] = Run{Shown: true}
	}
	return spread(c.changed, c.uses).Problems(runs, c.known)
}

func newAdviceCase() *adviceCase {
	c := &adviceCase{
		sum: completed(11, "report", "sum", "1"), mail: completed(12, "report", "mail", "1"), copy: completed(21, "export", "copy", "1"),
		report: Run{Shown: true}, export: Run{Shown: true}, known: map[string]bool{"orders": true, "report": true},
	}
	c.uses = map[*Work][]*Input{c.sum: {{User: c.mail}, {User: c.copy, Edge: &Edge{}}}}
	c.changeLoadOf(c.sum)
	return c
}

const (
	repairOrders = "schedule backfill orders --period 1 --downstream"
	repairReport = "schedule backfill report --period 1 --downstream"
	acceptSum    = "schedule waive --job 11 --outdated --why REASON"
)

func TestEachOriginGetsOneCommand(t *testing.T) {
	t.Parallel()
	has := func(o Obstacles) func(*adviceCase) { return func(c *adviceCase) { c.report.Obstacles = o } }
	skipInOwnRun := func(c *adviceCase) {
		skipByOperator(c.sum)
		c.changed[0].Edge = nil
	}
	for name, test := range map[string]struct {
		change func(*adviceCase)
		want   string // for each problem, its number of steps and its command
	}{
		"a repair starts upstream": {func(*adviceCase) {}, "3 checked: " + repairOrders},
		"two days are one problem": {
			func(c *adviceCase) { c.changeLoadOf(completed(31, "report", "sum", "2")) }, "4 checked: schedule backfill orders --period 1,2 --downstream",
		},
		"many days are a range": {func(c *adviceCase) {
			for day := range tree.ID(MaxArguments) {
				c.changeLoadOf(completed(101+10*day, "report", "sum", fmt.Sprint(20+day)))
			}
		}, "34 checked: schedule backfill orders --period 1..50 --downstream"},
		"a run with an obstacle is a problem of its own": {func(c *adviceCase) {
			c.report.Cancelled = true
			c.changeLoadOf(completed(31, "report", "sum", "2"))
		}, "3: " + repairReport + "; 1 checked: schedule backfill orders --period 2 --downstream"},

		"a repeat in progress": {func(c *adviceCase) { c.report.Planned = []string{"sum"} }, ""},
		"a paused repeat":      {func(c *adviceCase) { c.report = Run{Shown: true, Planned: []string{""}, PausedBulk: 7} }, "3: bulk resume 7"},
		"a hidden origin":      {func(c *adviceCase) { c.known = nil }, "3 checked: " + repairReport},
		"a hidden source":      {func(c *adviceCase) { c.report.Shown = false }, "1: schedule waive --job 21 --outdated --why REASON"},
		"a period that was given up": {func(c *adviceCase) {
			c.sum.GivenUp = true
			c.mail.GivenUp = true
		}, "1: " + acceptSum},

		"a skipped last step stays skipped": {func(c *adviceCase) { skipByOperator(c.mail) }, "3 checked: " + repairOrders + " --skip report:mail"},
		"a skip beside a changed need":      {func(c *adviceCase) { skipByOperator(c.sum) }, "3: " + acceptSum},
		"such skips on two days": {func(c *adviceCase) {
			c.changeLoadOf(completed(31, "report", "sum", "2"))
			skipByOperator(c.sum)
			skipByOperator(c.changed[1].User)
		}, "4: schedule waive orders --period 1,2 --outdated --why REASON"},
		"a skip beside a repeated sibling": {skipInOwnRun, "3 noted: " + acceptSum},
		"a once-only step that is passed over after a failed repeat": {func(c *adviceCase) {
			c.report.Once = []string{"sum"}
			c.sum.State = Doubtful
			c.sum.Recorded = period.Skipped
			c.changed[0].Edge = nil
			delete(c.uses, c.sum)
		}, "1: " + acceptSum},
		"doubtful work that another run has used": {func(c *adviceCase) {
			skipInOwnRun(c)
			c.sum.State = Doubtful
		}, "3: " + acceptSum},

		"a dead undo job":      {has(Obstacles{Undone: true, DeadUndo: 99}), "3: dlq retry 99"},
		"an incomplete undo":   {has(Obstacles{UndoFailed: true}), "3: tree rerun 10 --allow-undone --downstream --dry-run"},
		"an undone decision":   {has(Obstacles{Undone: true, HasDismissed: true}), "3: " + repairReport + " --dry-run"},
		"a completion by hand": {has(Obstacles{OperatorCompleted: true}), "3: " + repairReport + " --repeat-once-only --dry-run"},
		"a dismissal": {
			has(Obstacles{Cancelled: true, HasDismissed: true, DismissedSteps: []string{"mail"}}), "3: " + repairReport + " --skip mail --dry-run",
		},
		"a dismissed condition": {func(c *adviceCase) {
			c.report.Obstacles = Obstacles{Cancelled: true, HasDismissed: true, DismissedSteps: []string{"fresh"}}
			c.sum.conditions = []string{"fresh"}
		}, "3: " + acceptSum},
		"an undone run with other params": {func(c *adviceCase) {
			c.report.Undone = true
			c.sum.Start = nil
		}, "3: tree rerun 10 --downstream"},
	} {
		c := newAdviceCase()
		test.change(c)
		got := pgdb.Column(c.problems(), func(p *Problem) string {
			text := fmt.Sprint(len(p.Steps))
			if p.RunsToCheck() != nil {
				text += " checked"
			}
			if p.IsNote() {
				text += " noted"
			}
			return text + ": " + strings.Join(p.Command(), " ")
		})
		assert.Equal(t, test.want, strings.Join(got, "; "), name)
	}
}

func TestAnAcceptanceCoversNoOtherProblem(t *testing.T) {
	t.Parallel()
	for day, want := range map[string]string{"2": "schedule waive orders --period 1 --outdated --why REASON", "1": acceptSum} {
		c := newAdviceCase()
		other := completed(31, "audit", "check", day)
		skipByOperator(other)
		c.changeLoadOf(other)
		problems := c.problems()
		if assert.Len(t, problems, 2) {
			assert.Equal(t, want, strings.Join(problems[0].Acceptance.Command(), " "))
		}
	}
}

func TestARefusedRepairIsNotSuggested(t *testing.T) {
	t.Parallel()
	for want, refusal := range map[string]Refusal{
		repairReport + " --skip mail":                  {Skip: []string{"mail"}, OnceOnly: true},
		repairReport + " --repeat-once-only --dry-run": {OnceOnly: true},
		acceptSum: {},
	} {
		p := newAdviceCase().problems()[0]
		p.Refused(refusal)
		assert.Equal(t, want, strings.Join(p.Command(), " "))
	}
}
