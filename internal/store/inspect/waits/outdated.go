package waits

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
	"github.com/coppicehq/coppice/tree"
)

// outdatedRun is what the advice on outdated steps needs to know of their run.
type outdatedRun struct {
	obstacles

	queues  []string // of its schedule; nil: that was removed
	planned []string // the steps that a backfill, a trigger or a bulk operation is going to repeat
	paused  int64    // that operation, if it is paused
}

func (r *outdatedRun) plans(step string) bool {
	return slices.Contains(r.planned, step) || slices.Contains(r.planned, "")
}

// These statements use the primary keys.
const (
	outdatedRunsSQL = `SELECT r.root_id, (SELECT queues FROM {s}.schedules WHERE name = r.schedule AND removed_at IS NULL), x.steps, coalesce(x.paused, 0),
		` + obstacleColumns + ` FROM {s}.period_runs r CROSS JOIN LATERAL (
			SELECT array_agg(step) AS steps, min(CASE WHEN (SELECT state = 'paused' FROM {s}.rerun_bulks WHERE id = x.bulk_id) THEN bulk_id ELSE 0 END) AS paused
			FROM {s}.need_repeats x WHERE (x.schedule, x.starts_at, x.position, x.kind) = (r.schedule, r.starts_at, r.position, r.kind)) x
		WHERE r.root_id = ANY ($1::bigint[])`
	schedulesSQL = `SELECT name, queues FROM {s}.schedules WHERE name > ''`
)

// outdated is the outdated steps as one reader may see them.
type outdated struct {
	*standing.Outdated

	reader Reader
	runs   map[tree.ID]*outdatedRun
	queues map[string][]string // by schedule
}

func (r Reader) readOutdated(ctx context.Context) (*outdated, error) {
	o := &outdated{reader: r, runs: map[tree.ID]*outdatedRun{}, queues: map[string][]string{}}
	err := pgdb.Pipeline(ctx, r.DB, pgdb.TxOptions{Snapshot: true}, func(tx pgdb.Tx) (err error) {
		if o.Outdated, err = standing.ReadOutdated(ctx, r.DB, tx); err != nil || o.Steps == nil {
			return err
		}
		var name string
		var queues []string
		if err := pgdb.Queue(ctx, tx, r.DB.SQL(schedulesSQL), nil, pgdb.ScanEach([]any{&name, &queues}, func() { o.queues[name] = queues })); err != nil {
			return err
		}
		var root tree.ID
		var run outdatedRun
		roots := pgdb.SortedUnique(pgdb.Column(o.Steps, func(s *standing.OutdatedStep) int64 { return int64(s.Tree) }))
		return pgdb.QueryTx(ctx, tx, r.DB.SQL(outdatedRunsSQL), []any{roots},
			pgdb.ScanEach(append([]any{&root, &run.queues, &run.planned, &run.paused}, run.targets()...), func() { o.runs[root] = new(run) }))
	})
	return o, err
}

// hides reports whether a schedule has jobs in queues that the reader may not see.
func (o *outdated) hides(schedule string) bool { return !o.reader.allows(o.queues[schedule]...) }

// way is how an operator deals with an origin.
type way int

const (
	repairUpstream way = iota // repeat all that was built on the changed work
	repairRun                 // select the outdated run itself, because a repair from upstream would leave it out
	resumeRepair              // a paused operation is going to repeat it
	acceptSkip                // it was skipped in the run that would have brought it up to date
	acceptGivenUp             // its period was given up, but other periods were built on it
	acceptStep                // the step that it inherits from is out of reach
)

// origin identifies one problem of the status.
type origin struct {
	way      way
	upstream string // the schedule of the changed work; "": it is hidden or deleted
	detail   string // separates those that take different commands
}

// originOf decides how to deal with a changed input of the step source.
func (o *outdated) originOf(source *standing.OutdatedStep, in *standing.Input) origin {
	run := o.runs[source.Tree]
	remedy := run.remedy(source.Tree, source.Start != nil)
	var found origin
	if o.queues[in.Schedule] != nil && !o.hides(in.Schedule) {
		found.upstream = in.Schedule
	}
	switch {
	case run.plans(source.Step):
		found.way = resumeRepair
		found.detail = strconv.FormatInt(run.paused, 10)
	case source.GivenUp:
		found.way = acceptGivenUp
	case source.StaysSkipped():
		found.way = acceptSkip
		if source.State == standing.Doubtful {
			found.detail = string(source.State)
		}
	case found.upstream == "" || remedy.reason != "":
		found.way = repairRun
		found.detail = fmt.Sprint(source.Schedule, remedy)
		if source.Start == nil { // each such run takes its own command
			found.detail += " " + source.Tree.String()
		}
	}
	return found
}

// outdatedGroup is the steps of one origin.
type outdatedGroup struct {
	origin

	inputs []*standing.Input
	steps  []tree.StepRef
}

// Outdated returns one finding for each origin of outdated steps, unless a running operation is going to repeat them.
func (r Reader) Outdated(ctx context.Context) (found []Finding, err error) {
	o, err := r.readOutdated(ctx)
	if err != nil {
		return nil, err
	}
	if err := o.readRequests(ctx); err != nil {
		return nil, err
	}
	for _, g := range o.groups() {
		found = append(found, o.checked(ctx, g, o.finding(g)))
	}
	return found, nil
}

func (o *outdated) groups() map[origin]*outdatedGroup {
	isShown := func(s *standing.OutdatedStep) bool { return o.runs[s.Tree].queues != nil && !o.hides(s.Schedule) }
	isUnderRepair := func(s *standing.OutdatedStep) bool { return o.runs[s.Tree].plans(s.Step) && o.runs[s.Tree].paused == 0 }
	bySource := map[*standing.OutdatedStep][]tree.StepRef{}
	for _, s := range pgdb.Without(o.Steps, isUnderRepair) {
		if isShown(s) && !s.IsLeftToItsRun() && !isUnderRepair(s.Source) {
			bySource[s.Source] = append(bySource[s.Source], s.StepRef)
		}
	}
	groups := map[origin]*outdatedGroup{}
	for _, source := range pgdb.Without(o.Steps, func(s *standing.OutdatedStep) bool { return bySource[s] == nil }) {
		counted := map[origin]bool{}
		for _, in := range source.Changed {
			key := origin{way: acceptStep}
			if isShown(source) {
				key = o.originOf(source, in)
			}
			g := cmp.Or(groups[key], &outdatedGroup{origin: key})
			groups[key] = g
			g.inputs = append(g.inputs, in)
			if !counted[key] {
				g.steps = append(g.steps, bySource[source]...)
			}
			counted[key] = true
		}
	}
	return groups
}

func (o *outdated) finding(g *outdatedGroup) Finding {
	first := g.steps[0]
	f := Finding{StepRef: first, Queue: o.runs[first.Tree].queues[0], Failed: true, Steps: count(g.steps, o.Partial)}
	source := o.Find(g.inputs[0].User.Job)
	remedy := o.runs[source.Tree].remedy(source.Tree, source.Start != nil)
	switch g.way {
	case resumeRepair:
		f.Text = fmt.Sprintf("bulk operation %s is paused, which leaves %s outdated", g.detail, f.Steps.Text)
		f.Command = []string{"bulk", "resume", g.detail}
		return f
	case acceptStep:
		f.Text = "work in other queues or in a removed schedule is outdated, and with it " + f.Steps.Text + "; have that work repaired, or accept each step"
		f.Command = acceptCommand(first.Job)
		return f
	case acceptGivenUp:
		f.Text = fmt.Sprintf("%s, which has outdated %s through %s; that period was given up, so no repair reaches them", g.event(), f.Steps.Text, source)
		f.Command = acceptCommand(source.Job)
		return f
	case acceptSkip:
		f.Text = fmt.Sprintf("%s, which has outdated %s, because %s was skipped", g.event(), f.Steps.Text, source)
		if g.detail == string(standing.Doubtful) {
			f.Text = fmt.Sprintf("%s was skipped after a repeat of it had failed, and may be half overwritten; that has outdated %s", source, f.Steps.Text)
		}
		if source.ByOperator {
			f.Text += "; accept that, or repeat it with " + quote(source.Repair().Command()...)
		}
		f.Command = acceptCommand(source.Job)
		if periods := g.periods(); len(g.inputs) > 1 && o.acceptsOnly(g, periods) {
			f.Command = []string{"schedule", "waive", g.upstream, "--period", strings.Join(firstArguments(periods), ","), "--outdated", "--why", "REASON"}
		}
		// Within one run, a skip is what its operator or its file asked for. Nobody asked for other runs to use doubtful work.
		spreadsDoubt := source.State == standing.Doubtful && f.Steps.Runs > len(g.periods())
		f.Failed = spreadsDoubt || slices.ContainsFunc(g.inputs, func(in *standing.Input) bool { return in.Edge != nil })
		return f
	case repairUpstream:
		periods := g.periods()
		if len(periods) > maxArguments {
			periods = []string{periods[0] + ".." + periods[len(periods)-1]}
		}
		f.Command = repairCommand(g.upstream, strings.Join(periods, ","))
		for _, step := range o.SkipsToKeep(pgdb.Column(g.steps, func(s tree.StepRef) tree.ID { return s.Tree })) {
			f.Command = append(f.Command, "--skip", step)
		}
	case repairRun: // a range would also continue the cancelled runs in between
		repair := source.Repair()
		repair.Periods = firstArguments(pgdb.SortedUnique(pgdb.Column(g.inputs, func(in *standing.Input) string { return in.User.Period })))
		f.Command = remedy.command(repair.Command())
	}
	f.Text = g.event() + ", which has outdated " + f.Steps.Text
	if remedy.reason != "" {
		f.Text += " (" + remedy.reason + ")"
	}
	if g.upstream != "" {
		f.Schedule = g.upstream
		f.Text += "; repeat them, or accept them with " + quote("schedule", "waive", g.upstream, "--outdated", "--why", "REASON")
	}
	return f
}

// acceptsOnly reports whether accepting the group's periods would accept no step that can still be repaired.
func (o *outdated) acceptsOnly(g *outdatedGroup, periods []string) bool {
	own := pgdb.SetOf(g.inputs)
	isOther := func(in *standing.Input) bool {
		return in.Schedule == g.upstream && !own[in] && slices.Contains(periods, in.Period)
	}
	return g.upstream != "" && !slices.ContainsFunc(o.Steps, func(s *standing.OutdatedStep) bool { return slices.ContainsFunc(s.Changed, isOther) })
}

func firstArguments(periods []string) []string { return periods[:min(len(periods), maxArguments)] }

func (g *outdatedGroup) periods() []string {
	return pgdb.SortedUnique(pgdb.Column(g.inputs, func(in *standing.Input) string { return in.Period }))
}

// event says what has happened to the group's inputs.
func (g *outdatedGroup) event() string {
	cause := tree.StepRef{Schedule: g.upstream, Step: g.inputs[0].Step}
	event := " was undone"
	for _, in := range g.inputs {
		if in.Step != cause.Step {
			cause.Step = ""
		}
		if !in.Undone {
			event = " has a new run"
		}
	}
	if g.upstream == "" {
		return "a needed step" + event
	}
	return inPeriods(cause, g.periods()) + event
}

func acceptCommand(job tree.ID) []string {
	return []string{"schedule", "waive", "--job", job.String(), "--outdated", "--why", "REASON"}
}
