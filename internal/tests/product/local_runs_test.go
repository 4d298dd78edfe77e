//go:build unix

package product

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const invocationsPerScenario = 5

// These scenarios are separate from the others, because the command runs a worker, a reaper and schedules by the real clock.
func TestLocalRunsContinueCorrectly(t *testing.T) {
	testspeed.Slow(t)
	search{usual: 2}.inTestKit(t, (*scenario).runLocally)
}

// localUser invokes "coppice run" for two days, and in between edits its files and acts on its dead letters.
type localUser struct {
	localFiles
	day      string
	runs     map[string]*localRun // by day
	letter   *localLetter         // of the last invocation, until it has left the dead-letter queue
	evidence map[tree.ID]string   // dead letters that only a retry may take away, and why
	ended    bool                 // an operator has ended a tree, so its results can expire
}

// localLetter is the dead letter of a step or row.
type localLetter struct {
	dlq.Entry
	unit string
	run  *localRun
}

func (s *scenario) runLocally() {
	u := &localUser{day: "mon", runs: map[string]*localRun{}, evidence: map[tree.ID]string{}}
	u.localFiles = localFiles{scenario: s, dir: s.t.TempDir(), rows: []string{"row1", "row2", "row3"}}
	u.named, u.hasParam = s.chance(0.6), s.chance(0.6)
	s.logf("the file has a name: %t; a param: %t", u.named, u.hasParam)
	u.addStep("fetch")
	u.addStep(rowsStep)
	u.addStep("publish")
	s.events.expect("refused")
	s.events.expect("reused rows")
	actions := u.actions()
	for _, a := range actions {
		s.events.expect(a.name)
	}
	// After a breach, the ledger no longer describes what the command has stored.
	for left := invocationsPerScenario; left > 0 && len(s.breaches) == 0; left-- {
		u.invoke(u.nextInvocation(left == 1))
		s.perform(actions, min(left-1, 1+s.rand.IntN(3)), func(do func() bool) bool { return do() })
	}
	for _, root := range s.env.Jobs(s.t) {
		if root.State.Live() {
			s.check(s.client.Cancel(s.ctx(), root.ID, engine.ScopeTree, operator()))
		}
	}
	s.check(s.letters.DeleteDismissed(s.ctx(), operator(), dlq.Decision{Filter: dlq.Filter{All: true}}))
	s.check(s.letters.DeleteMatching(s.ctx(), operator(), dlq.Filter{All: true}, nil))
}

func (u *localUser) addStep(name string) bool {
	step := &localStep{name: name, setsDay: u.chance(0.05)}
	for _, earlier := range u.steps {
		if u.chance(0.6) {
			step.after = append(step.after, earlier.name)
		}
	}
	u.steps = append(u.steps, step)
	u.logf("add the step %+v", *step)
	return true
}

func (u *localUser) actions() []action {
	onLetter := func(name string, weight int, do func(*localLetter)) action {
		return action{name, weight, func() bool {
			if u.letter == nil {
				return false
			}
			u.logf("%s: %s#%d", name, u.letter.unit, u.letter.ID)
			do(u.letter)
			return true
		}}
	}
	return []action{
		{"change the day", 3, u.changeDay},
		{"add a step", 3, func() bool { return len(u.steps) < 5 && u.addStep(fmt.Sprint("extra", len(u.steps))) }},
		{"edit a step", 3, u.editStep},
		{"edit the rows", 3, u.editRows},
		{"rest", 4, u.rest},
		onLetter("keep", 2, func(l *localLetter) {
			u.check(u.letters.Keep(u.ctx(), operator(), l.ID))
			u.evidence[l.ID] = "it is kept"
		}),
		onLetter("require an archive", 1, func(l *localLetter) {
			u.check(u.letters.RequireArchive(u.ctx(), operator(), l.Queue, true))
			u.evidence[l.ID] = "its queue requires an archive"
		}),
		onLetter("dismiss", 1, func(l *localLetter) {
			u.check(u.letters.Dismiss(u.ctx(), decider(), u.resolve(l)))
			l.run.dismissed, u.ended = l.unit, true
		}),
		onLetter("complete", 2, func(l *localLetter) {
			result := l.unit + byOperator + u.newValue()
			u.check(u.letters.Complete(u.ctx(), decider(), u.resolve(l), json.RawMessage(strconv.Quote(result))))
			l.run.results[l.unit], l.run.completed[l.unit] = result, true
			u.ended = u.ended || !slices.Contains(slices.Collect(maps.Values(l.run.completed)), false) // it was the last step
		}),
		onLetter("retry", 1, func(l *localLetter) {
			u.resolve(l)
			if out := u.command("dlq", "retry", l.ID.String(), "--yes"); !strings.Contains(out.stdout+out.stderr, " run ") {
				u.breachf(dryRunsTell, "no worker will run the restored job, and the retry does not name the command that would")
			}
		}),
		onLetter("cancel", 1, func(l *localLetter) {
			u.check(u.client.Cancel(u.ctx(), l.RootID, engine.ScopeTree, operator()))
			u.letter, u.ended = nil, true
		}),
	}
}

// resolve notes that the operator takes a job out of the dead-letter queue, and selects it.
func (u *localUser) resolve(l *localLetter) dlq.Decision {
	u.letter = nil
	delete(u.evidence, l.ID)
	return dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{l.ID}}}
}

func (u *localUser) changeDay() bool {
	u.forgetFinished()
	u.day = map[string]string{"mon": "tue", "tue": "mon"}[u.day]
	return true
}

// forgetFinished keeps --from away from completed runs that Coppice need not remember any longer.
func (u *localUser) forgetFinished() {
	maps.DeleteFunc(u.runs, func(_ string, run *localRun) bool { return run == nil || run.finished })
}

func (u *localUser) editStep() bool {
	step := oneOf(u.scenario, u.step(rowsStep), oneOf(u.scenario, u.steps...))
	step.version++
	u.logf("edit the command of %s", step.name)
	return true
}

func (u *localUser) editRows() bool {
	i := u.rand.IntN(len(u.rows))
	u.rows = slices.Replace(u.rows, i, i+u.rand.IntN(2), "row"+u.newValue())
	u.logf("the rows are now %v", u.rows)
	return true
}

func (u *localUser) rest() bool {
	if u.ended {
		return false
	}
	u.logf("the history expires")
	u.forgetFinished()
	u.env.Advance(u.t, tree.DefaultHistoryRetention+48*time.Hour)
	return true
}

func (u *localUser) nextInvocation(last bool) invocation {
	in, earlier := invocation{day: u.day}, u.runs[u.day]
	switch {
	case earlier != nil && u.chance(0.1):
		in.startsOver = true
	case earlier != nil && u.chance(0.15):
		in.from = oneOf(u.scenario, u.steps...).name
	case earlier != nil && !earlier.finished && u.keys != nil && u.chance(0.1):
		in.withoutKeys = true
	case len(u.step(rowsStep).after) == 0 && u.chance(0.1):
		in.withoutRows = true
	}
	run := u.continued(earlier, in)
	pending := slices.DeleteFunc(u.allUnits(), func(unit string) bool { return run.results[unit] != "" })
	if len(pending) > 0 && !last && u.chance(0.85) {
		in.failing = oneOf(u.scenario, pending...)
	}
	return in
}

func (u *localUser) invoke(in invocation) {
	u.logf("invoke %+v", in)
	u.write(in.failing)
	dayFlag := map[bool]string{false: "--env", true: "--param"}[u.hasParam]
	args := []string{"run", u.path("pipeline.yaml"), "--concurrency", "1", dayFlag, "DAY=" + in.day}
	if in.startsOver {
		args = append(args, "--new")
	} else if in.from != "" {
		args = append(args, "--from", in.from)
	}
	dryRun, before := u.command(append(slices.Clone(args), "--dry-run")...), u.deadLetters()
	if in.withoutRows {
		u.check(nil, os.Remove(u.path("rows.txt")))
	}
	var out output
	if in.withoutKeys {
		out = u.commandWithKeys("", args...)
	} else {
		out = u.command(args...)
	}
	u.runs[in.day], u.letter = u.checkInvocation(u.runs[in.day], in, out, dryRun.stdout), nil
	for id, entry := range u.deadLetters() {
		if !entry.FailedAt.Equal(before[id].FailedAt) {
			u.letter = &localLetter{entry, in.failing, u.runs[in.day]}
			delete(u.evidence, id) // it was retried
		}
	}
	for id, why := range u.evidence {
		if row, err := u.store.Job(u.ctx(), id); err != nil || row.State == tree.Cancelled {
			u.breachf(decisionsStand, "the dead letter %d disappears, although %s", id, why)
		} else if row.Place != storetype.PlaceDead {
			delete(u.evidence, id)
		}
	}
}

func (u *localUser) deadLetters() map[tree.ID]dlq.Entry {
	entries, _, err := u.letters.List(u.ctx(), dlq.Filter{All: true}, dlq.Page{})
	u.check(nil, err)
	byID := map[tree.ID]dlq.Entry{}
	for _, entry := range entries {
		byID[entry.ID] = entry
	}
	return byID
}
