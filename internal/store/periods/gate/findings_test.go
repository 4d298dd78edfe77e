package gate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// The cases are about one day of a report, whose steps load, sum and mail follow each other. Tree 10 starts at minute 10, and its
// steps are the jobs 11 to 13, which run in those minutes.

func reportSteps() []Step {
	return []Step{{Name: "load"}, {Name: "sum", Inputs: []string{"load"}}, {Name: "mail", Inputs: []string{"sum"}}}
}

func minute(n tree.ID) time.Time { return time.Date(2026, 3, 9, 0, int(n), 0, 0, time.UTC) }

type fact func(*runCase)

// ran adds a run. Its text has the state of the run, and then what became of each step.
func ran(root tree.ID, text string) fact {
	return func(c *runCase) {
		words := strings.Fields(text)
		r := &run{root: root, original: root, state: period.State(words[0]), startedAt: minute(root)}
		for i, step := range reportSteps() {
			job := root + 1 + tree.ID(i)
			s := period.Step{Job: job, Name: step.Name, State: period.State(words[1+i]), StartedAt: minute(job), EndedAt: minute(job)}
			decision := standing.Decision{Tree: root, Job: job, Step: s.Name, At: minute(root + 5)}
			switch words[1+i] {
			case "ok":
				s.State = period.Completed
			case "reused":
				s = c.runs[0].step(s.Name).Step
				s.Reused = true
			case "by-hand":
				s.State = period.Completed
				s.ByOperator = true
				decision.Kind = standing.CompletionByHand
			case "dismissed":
				decision.Kind = standing.Dismissal
			case "row-dismissed":
				s.State = period.Stalled
				decision.Kind = standing.Dismissal
				decision.Job = root + 4
			case "cancelled":
				s.StartedAt = time.Time{}
				decision = standing.Decision{Kind: standing.Cancellation, Tree: root, Job: root, At: decision.At}
			case "lost":
				s.State = period.Dead
				r.interrupted = append(r.interrupted, interruption{job: job, step: s.Name, at: s.StartedAt})
			case "skipped", "if-false":
				s = period.Step{Name: s.Name, State: period.Skipped, ByOperator: words[1+i] == "skipped"}
			case "pending":
				s = period.Step{Name: s.Name, State: period.Pending}
			}
			if decision.Kind != "" {
				r.decisions = append(r.decisions, decision)
			}
			r.add(recordedStep{s, step.Inputs})
		}
		r.maybeSame = len(words) > 4
		r.upload = strings.HasSuffix(text, "upload")
		if !r.maybeSame {
			c.record.Root = root
		}
		c.runs = append(c.runs, r)
	}
}

// intends returns an intent to run steps, to skip those after a "-", to settle those after a "=", and to reuse those after a "?" without
// their results.
func intends(path Path, root tree.ID, steps ...string) Intent {
	in := Intent{Path: path, Tree: root, FromDefinition: root == 0 || path == Backfill}
	for _, s := range steps {
		in.Steps = append(in.Steps, Step{Name: strings.TrimLeft(s, "-=?"), Action: map[byte]Action{'-': Skip, '=': Settle, '?': Expired}[s[0]]})
	}
	return in
}

// releaseWaiting adds the steps that Resume would add to an intent, and returns the waits of its run.
func releaseWaiting(c *runCase) waits {
	w := waits{}
	if !c.Path.isInPlace() {
		return w
	}
	for _, s := range c.selected().steps {
		for _, input := range s.inputs {
			if awaited := (stepKey{c.Tree, input}); s.State == period.Pending {
				w[awaited] = append(w[awaited], stepKey{c.Tree, s.Name})
			}
		}
	}
	c.Steps = w.intents(c.Path, c.Asked, nil, []stepKey{{c.Tree, c.Steps[0].Name}})[0].Steps
	return w
}

func TestAStepOnOutdatedWorkIsNamedOnce(t *testing.T) {
	t.Parallel()
	oldLoad := func(c *runCase) { c.outdated = map[string]tree.Remedy{"load": {}} }
	alsoUsesLoad := func(c *runCase) { c.runs[0].steps[2].inputs = []string{"load", "sum"} }
	hasRows := func(c *runCase) { c.runs[0].steps[1].Children = 2 }
	needs := func(step string, unmet bool) fact {
		return func(c *runCase) { c.outdatedNeeds = map[string][]outdatedNeed{step: {{unmet: unmet}}} }
	}
	for name, test := range map[string]struct {
		path  Path
		facts []fact
		want  string
	}{
		"it inherits":                 {Signal, []fact{oldLoad}, "this releases report:mail"},
		"it also has the input":       {Signal, []fact{oldLoad, alsoUsesLoad}, "mail for Monday would run on"},
		"it also has a need":          {Complete, []fact{oldLoad, needs("mail", false)}, "mail for Monday would run on"},
		"it inherits, but would wait": {Signal, []fact{oldLoad, needs("mail", true)}, "mail for Monday would wait"},
		"a retried step waits again":  {Retry, []fact{needs("sum", true)}, "sum for Monday would wait"},
		"unless it has begun":         {Retry, []fact{needs("sum", true), hasRows}, "sum for Monday would run on"},
		"a waived step does not wait": {Waive, []fact{needs("sum", true)}, "sum for Monday would run on"},
	} {
		c := &runCase{Intent: intends(test.path, 10, "sum")}
		c.Schedule = "report"
		c.Period.Value = "Monday"
		ran(10, "stalled ok dead pending")(c)
		for _, add := range test.facts {
			add(c)
		}
		w := releaseWaiting(c)
		c.completeSteps()
		if got := w.outlook([]*runCase{c}, map[tree.ID]bool{10: true}).Findings; assert.Len(t, got, 1, name) {
			assert.Contains(t, got[0].Text, test.want, name)
		}
	}
}

func TestFindings(t *testing.T) {
	t.Parallel()
	daily, err := cron.Parse("@daily", "")
	require.NoError(t, err)
	good := ran(10, "completed ok ok ok")
	failed := ran(10, "stalled ok dead pending")
	dismissed := ran(10, "cancelled ok ok dismissed")
	withoutMail := ran(20, "completed ok ok skipped")
	waiting := ran(10, "running pending pending pending")
	trigger := intends(Trigger, 0)
	givenUp := func(c *runCase) { c.record.GivenUpAt = minute(1) }
	otherParams := func(c *runCase) { c.Period.Kind = "" }
	replaces := func(c *runCase) { c.Replaces = true }
	upload := func(c *runCase) { c.MaybeSame = true }
	today := func(c *runCase) { c.Period.Value = "2026-03-08" }
	outdated := func(step string) fact { return func(c *runCase) { c.outdated = map[string]tree.Remedy{step: {}} } }
	needsOutdated := func(c *runCase) {
		c.outdatedNeeds = map[string][]outdatedNeed{"mail": {{StepRef: tree.StepRef{Schedule: "orders", Step: "copy"}}}}
	}
	foreseen := func(step string, requested bool) []staleStep {
		return []staleStep{{Foreseen: standing.Foreseen{Work: &standing.Work{StepRef: tree.StepRef{Step: step}}, Requested: requested}}}
	}
	foreseenSum := func(c *runCase) { c.addStale(foreseen("sum", false)) }
	needsForeseen := func(requested bool) fact {
		return func(c *runCase) {
			c.addStale(nil)
			c.addOutdatedNeed(needs.Declared{Step: "sum"}, neededPeriod{steps: foreseen("copy", requested)}, nil)
		}
	}
	expiredNeed := func(c *runCase) { c.addExpiredNeed("sum", tree.StepRef{Step: "copy"}) }
	regular := func(c *runCase) { c.runs[0].regular = true }
	asked := func(source standing.PendingSource, bulk int64) fact {
		return func(c *runCase) { c.requests = []standing.PendingWork{{Source: source, Bulk: bulk}} }
	}
	pausedBy := func(actor string) fact {
		return func(c *runCase) {
			c.schedule.paused = true
			c.schedule.pausedBy = actor
		}
	}
	defines := func(steps ...Step) fact { return func(c *runCase) { c.schedule.steps = steps } }
	gained := defines(append(reportSteps(), Step{Name: "check"})...)

	for _, test := range []struct {
		name   string
		intent Intent
		facts  []fact
		want   string // the codes, each with its steps
	}{
		{"an ordinary retry", intends(Retry, 10, "sum"), []fact{failed}, ""},
		{"an ordinary rerun", intends(Rerun, 10, "sum", "mail"), []fact{good}, ""},
		{"a rerun of a rerun", intends(Rerun, 20, "sum", "mail"), []fact{good, ran(20, "completed reused reused ok")}, ""},
		{"a retry of a rerun", intends(Retry, 20, "sum"), []fact{good, ran(20, "stalled reused dead pending")}, ""},
		{"an ordinary backfill", intends(Backfill, 10), []fact{good}, ""},
		{"a backfill of a stalled day", intends(Backfill, 10), []fact{failed}, ""},
		{"a first trigger", trigger, nil, ""},

		{"a dismissal", trigger, []fact{dismissed}, "decided mail; done_elsewhere load sum"},
		{"a completion by hand", intends(Rerun, 10, "mail"), []fact{ran(10, "completed ok ok by-hand")}, "decided mail"},
		{"a skip respects a decision", intends(Backfill, 10, "-mail"), []fact{dismissed}, ""},
		{"a decision outlasts a skip", intends(Rerun, 20, "mail"), []fact{dismissed, withoutMail}, "decided mail"},
		{"a decision is overruled once", intends(Rerun, 20, "mail"), []fact{dismissed, ran(20, "completed ok ok ok")}, ""},
		{"other params do not end a decision", intends(Rerun, 10, "mail"), []fact{dismissed, ran(20, "stalled ok ok dead other")}, "decided mail"},
		{"a retry releases a decided step", intends(Retry, 20, "sum"), []fact{dismissed, ran(20, "stalled ok dead pending")}, "decided mail"},
		{"a cancellation covers what was left", intends(Backfill, 10), []fact{ran(10, "cancelled ok cancelled cancelled")}, "decided sum mail"},
		{
			"a run that was started despite a cancellation", intends(Retry, 20, "sum"),
			[]fact{ran(10, "cancelled ok cancelled cancelled"), ran(20, "stalled reused dead pending")},
			"",
		},
		{"a retry beside a dismissed row", intends(Retry, 10, "sum"), []fact{ran(10, "stalled ok row-dismissed pending")}, ""},
		{"a rerun of a dismissed row", intends(Rerun, 10, "sum"), []fact{ran(10, "cancelled ok row-dismissed pending")}, "decided sum"},
		{"a give-up", intends(Retry, 10, "sum"), []fact{failed, givenUp}, "decided"},

		{"a lost step", intends(Retry, 10, "mail"), []fact{ran(10, "stalled ok ok lost")}, "interrupted mail"},
		{"a lost step that was skipped since", intends(Backfill, 20), []fact{ran(10, "stalled ok ok lost"), withoutMail}, "interrupted mail"},
		{"a lost step that has run since", intends(Backfill, 20), []fact{ran(10, "stalled ok lost pending"), withoutMail}, ""},

		{"an outdated input", intends(Rerun, 10, "mail"), []fact{good, outdated("sum")}, "outdated_input mail"},
		{"its repair", intends(Rerun, 10, "sum", "mail"), []fact{good, outdated("sum")}, ""},
		{"an outdated need of a released step", intends(Complete, 10, "=sum"), []fact{failed, needsOutdated}, "outdated_input mail copy"},
		{"an input that was repeated elsewhere", intends(Rerun, 10, "mail"), []fact{good, withoutMail}, "outdated_input mail"},

		{"an input that is about to be outdated", intends(Rerun, 10, "mail"), []fact{good, foreseenSum}, "outdated_input mail"},
		{"unless it runs too", intends(Rerun, 10, "sum", "mail"), []fact{good, foreseenSum}, ""},
		{"a need that is about to be outdated", intends(Rerun, 10, "sum"), []fact{good, needsForeseen(false)}, "outdated_input sum copy"},
		{"a rerun waits for a requested need", intends(Rerun, 10, "sum"), []fact{good, regular, needsForeseen(true)}, ""},
		{"so does the retry of a repair", intends(Retry, 10, "sum"), []fact{failed, needsForeseen(true)}, ""},
		{"but not that of a tick", intends(Retry, 10, "sum"), []fact{failed, regular, needsForeseen(true)}, "outdated_input sum copy"},

		{"a skipped input", intends(Backfill, 10, "-load"), []fact{good}, "absent_input sum"},
		{"an input that stays skipped", intends(Rerun, 10, "sum"), []fact{ran(10, "completed skipped ok ok")}, "absent_input sum"},
		{"a false condition", intends(Rerun, 10, "sum"), []fact{ran(10, "completed if-false ok ok")}, ""},
		{"an expired input", intends(Downstream, 10, "?sum", "mail"), []fact{good}, "absent_input mail"},
		{"an expired need", intends(Rerun, 10, "sum"), []fact{good, expiredNeed}, "absent_input sum copy"},
		{"of a step that is reused", intends(Rerun, 10, "mail"), []fact{good, expiredNeed}, ""},

		{"a trigger of a finished day", trigger, []fact{good}, "done_elsewhere load sum mail"},
		{"a trigger with other params", trigger, []fact{good, otherParams}, "done_elsewhere load sum mail"},
		{"a superseded tree", intends(Rerun, 10, "mail"), []fact{good, ran(20, "completed reused reused ok")}, "done_elsewhere mail"},
		{"an earlier run with other params", intends(Retry, 10, "sum"), []fact{ran(1, "completed ok ok ok other"), failed}, "done_elsewhere sum mail"},
		{"the day's second upload", intends(Insert, 0), []fact{ran(10, "running ok ok pending upload"), upload, today}, ""},
		{"a retry of one upload", intends(Retry, 10, "mail"), []fact{ran(10, "stalled ok ok dead upload"), ran(20, "completed ok ok ok upload")}, ""},
		{"an insert that names a day again", intends(Insert, 0), []fact{ran(10, "completed ok ok ok upload"), upload}, "done_elsewhere load sum mail"},

		{"a run that waits", intends(Insert, 0), []fact{waiting}, "pending"},
		{"a backfill beside it", intends(Backfill, 10), []fact{waiting}, "pending"},
		{"a repair that replaces it", intends(Downstream, 10, "load"), []fact{waiting, replaces}, ""},
		{"a stalled run", trigger, []fact{ran(10, "stalled dead pending pending")}, "pending"},
		{"a backfill that has yet to come", trigger, []fact{asked(standing.PendingBackfill, 0)}, "pending"},
		{"a bulk operation", intends(Rerun, 10, "mail"), []fact{good, asked(standing.PendingBulkRerun, 7)}, "pending"},

		{"a pause", intends(Retry, 10, "sum"), []fact{failed, pausedBy("ann")}, "paused"},
		{"a pause after this failure", intends(Retry, 10, "sum"), []fact{failed, pausedBy("coppice")}, ""},
		{"an action that starts nothing", intends(Complete, 10, "=mail"), []fact{ran(10, "stalled ok ok dead"), pausedBy("ann")}, ""},

		{"a new step", intends(Retry, 10, "sum"), []fact{failed, gained}, "changed_definition check"},
		{"a new step in a backfill", intends(Backfill, 10), []fact{good, gained}, ""},
		{"a removed step", intends(Rerun, 10, "mail"), []fact{good, defines(reportSteps()[:2]...)}, "changed_definition mail"},
		{"a removed dependency", intends(Rerun, 10, "mail"), []fact{good, defines(append(reportSteps()[:2], Step{Name: "mail"})...)}, "changed_definition mail"},
		{"a dependency that was passed on", Intent{Path: Rerun, Tree: 10, Steps: []Step{{Name: "mail", Inputs: []string{"load", "sum"}}}}, []fact{good}, ""},
	} {
		c := &runCase{Intent: test.intent, schedule: schedule{
			kind: params.RootKindPrefix + "report", steps: reportSteps(), changed: true,
			cron: daily, params: []scheduletype.Param{{Name: "day", Date: "-1d"}}, now: minute(60),
		}}
		c.Schedule = "report"
		c.Period = period.Period{Key: period.Key{Kind: period.ByDate}, Value: "2026-03-02"}
		for _, add := range test.facts {
			add(c)
		}
		releaseWaiting(c)
		c.completeSteps()
		var got []string
		for _, f := range c.findings() {
			text := string(f.Code)
			for _, s := range f.Steps {
				text += " " + s.Step
			}
			got = append(got, strings.TrimSpace(text))
		}
		assert.Equal(t, test.want, strings.Join(got, "; "), test.name)
	}
}

func TestMergeKeepsEveryCodeOfALongList(t *testing.T) {
	t.Parallel()
	var many []tree.Finding
	for i := range 25 {
		many = append(many, tree.Finding{Code: tree.FindingDecided, Text: fmt.Sprint(i)})
	}
	paused := []tree.Finding{{Code: tree.FindingPaused, Text: "paused"}}
	merged := Merge(many, paused, paused)
	require.Len(t, merged, 22)
	require.Equal(t, paused[0], merged[20])
	require.Equal(t, 5, merged[21].Count)
}
