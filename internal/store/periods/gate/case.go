package gate

import (
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// runCase is an intent with the facts of its period. Nothing else goes into its findings.
type runCase struct {
	Intent
	index int // among the intents

	schedule schedule
	record   period.Record
	runs     []*run                 // oldest first; they include the selected one
	requests []standing.PendingWork // for runs of the period that have no tree yet

	outdated      map[string]tree.Remedy    // the steps of the period that are outdated, with their repairs
	outdatedNeeds map[string][]outdatedNeed // by the step that has the need
	foreseen      map[string]bool           // the steps of the period that a request is about to outdate
	foreseenNeeds map[string][]outdatedNeed // likewise, or it is about to repeat them and the step would not wait
	expiredNeeds  map[string][]tree.StepRef // the needed work whose record has expired
	gainedNeeds   []string                  // the running steps that lack a need of the current definition
	withoutResult map[string]bool           // the skipped inputs that are optional, or known to have no result

	actions   map[string]Action   // set by completeSteps
	overruled []standing.Decision // set by decided
	notRun    []onceAnswer        // set by readOnce: the once-only steps that will not run
	onceRows  []onceAnswer        // likewise: all that were to run, for what is known of their rows
}

// outdatedNeed is an outdated step that another one needs, and that the action does not repeat.
type outdatedNeed struct {
	tree.StepRef
	repair tree.Remedy
	unmet  bool // its repair did not finish, so it meets no need
}

// schedule is what the gate uses of a schedule.
type schedule struct {
	paused   bool
	pausedBy string
	changed  bool // since it was created

	overlaps, continues bool // its runs do not take turns; a stalled one holds up no other

	steps    []Step
	needs    map[string][]tree.Need
	once     map[string]bool // by step
	optional map[string]bool // likewise
	signals  map[string]bool // likewise

	onceRows   map[string]string   // by step, its reserved.OnceRows
	conditions map[string][]string // by step, those that it names in "if"
	inner      []innerStep

	kind   string // of its root
	params []scheduletype.Param
	cron   *cron.Schedule // nil: this host lacks its zone
	now    time.Time
}

// run is a tree that did the work of a period, or may have.
type run struct {
	root, original tree.ID // a tree and its reruns have the same original
	maybeSame      bool    // it only may be the period's work
	upload         bool    // that is because it was inserted into a schedule without ticks
	regular        bool    // a tick has started it, so it waits for no request
	inserted       bool    // it came about without the scheduler, and is no rerun
	expired        bool    // its record has outlasted its tree
	state          period.State
	startedAt      time.Time
	endedAt        time.Time
	steps          []recordedStep // the root, if it has no others
	byName         map[string]int

	decisions   []standing.Decision
	interrupted []interruption
}

// recordedStep is a step of a run.
type recordedStep struct {
	period.Step
	inputs []string
}

// interruption is a job with one attempt that was stopped while its program ran.
type interruption struct {
	job        tree.ID
	kind, step string
	at         time.Time
}

func (r *run) add(s recordedStep) {
	if r.byName == nil {
		r.byName = map[string]int{}
	}
	r.byName[s.Name] = len(r.steps)
	r.steps = append(r.steps, s)
}

// step returns the record of a step, which has no state if the run lacks it.
func (r *run) step(name string) recordedStep {
	if i, ok := r.byName[name]; ok {
		return r.steps[i]
	}
	return recordedStep{}
}

// didWork reports whether the step really ran and completed in its tree.
func (s recordedStep) didWork() bool {
	return s.State == period.Completed && !s.Reused && !s.ByOperator
}

// foundWorkDone reports whether a once-only step was skipped at its start, and so passes on the result of an earlier completion.
func (s recordedStep) foundWorkDone() bool {
	return s.State == period.Skipped && s.Once && !s.StartedAt.IsZero()
}

// selected returns the selected run. Without one, the intent starts from a run in which nothing has happened.
func (c *runCase) selected() *run {
	if i := slices.IndexFunc(c.runs, func(r *run) bool { return r.root == c.Tree }); i >= 0 {
		return c.runs[i]
	}
	return &run{}
}

// isSameWork reports whether a run is certainly the work of the intent. With other params, only a tree and its reruns are.
func (c *runCase) isSameWork(r *run) bool {
	if r.maybeSame || c.onlyMayBePeriod() {
		return r.original == c.selected().original
	}
	return true
}

// onlyMayBePeriod reports whether the intent's own run does not count as the work of its period.
func (c *runCase) onlyMayBePeriod() bool {
	return c.MaybeSame || c.Period.Kind == "" || c.selected().maybeSame
}

// dropOtherUploads is for a file without ticks that a program inserts for each upload. Their date says only when they came, so they have
// nothing to do with each other. An insert that names another day is about that day.
func (c *runCase) dropOtherUploads() {
	own := c.selected()
	isNewUpload := c.MaybeSame && c.Period.Kind != "" && c.isToday()
	if own.upload || isNewUpload {
		c.runs = slices.DeleteFunc(c.runs, func(r *run) bool { return r.upload && r.original != own.original })
	}
}

// isToday reports whether the period is the one that a run without params would have now.
func (c *runCase) isToday() bool {
	return c.schedule.cron != nil && c.schedule.calendar().At(c.schedule.now).Value == c.Period.Value
}

func (s schedule) calendar() *period.Calendar { return period.NewCalendar(s.cron, s.params) }

// completeSteps adds the steps and the inputs that the intent leaves to the gate.
func (c *runCase) completeSteps() {
	all := slices.Clone(c.schedule.steps)
	if !c.FromDefinition {
		all = nil
		for _, s := range c.selected().steps {
			all = append(all, Step{Name: s.Name, Action: Reuse, Inputs: s.inputs})
		}
	}
	position := map[string]int{}
	for i, s := range all {
		position[s.Name] = i
	}
	for _, s := range c.Steps {
		i, known := position[s.Name]
		switch {
		case !known:
			position[s.Name] = len(all)
			all = append(all, s)
		case len(s.Inputs) == 0:
			all[i].Action, all[i].Resumes = s.Action, s.Resumes
		default:
			all[i] = s
		}
	}
	if len(all) == 0 || (len(c.Steps) == 0 && all[0].Name == "") { // the root does all the work
		all = []Step{{Action: Run}}
	}
	c.Steps = all
	c.actions = map[string]Action{}
	for _, s := range all {
		c.actions[s.Name] = s.Action
	}
}

// running returns the steps that run.
func (c *runCase) running() []Step {
	return slices.DeleteFunc(slices.Clone(c.Steps), func(s Step) bool { return c.actions[s.Name] != Run })
}

// runningThat returns the names of the steps that run and meet a condition.
func (c *runCase) runningThat(match func(step string) bool) (names []string) {
	for _, s := range c.Steps {
		if c.actions[s.Name] == Run && match(s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// lastStart returns when a step last started for the same work, in any run but one.
func (c *runCase) lastStart(step string, except *run) (last time.Time) {
	for _, r := range c.runs {
		if r == except || !c.isSameWork(r) {
			continue
		}
		if s := r.step(step); !s.Reused && s.StartedAt.After(last) {
			last = s.StartedAt
		}
	}
	return last
}

// leavesJob reports whether the intent is known not to repeat a job of a run, even if it repeats others of the same step.
func (c *runCase) leavesJob(r *run, job tree.ID) bool {
	return r.root == c.Tree && c.Repeats != nil && !c.Repeats(job)
}
