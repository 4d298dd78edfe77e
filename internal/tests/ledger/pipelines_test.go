//go:build unix

package ledger

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// firstMorning is when a scenario begins. The operator always acts at this time of day, after the ticks of the night.
func firstMorning() time.Time { return time.Date(2025, 3, 1, 9, 0, 0, 0, time.UTC) }

// calendar says what a pipeline's periods are.
type calendar string

const (
	days  calendar = "days"  // each night works on the day before
	hours calendar = "hours" // noon and midnight work on the twelve hours before
	ticks calendar = "ticks" // each night is a period; the test names it by its date, wherever the cron moves it
)

type pipeline struct {
	name, overlap string
	calendar      calendar
	hour          int  // of its nightly tick
	undoes        bool // a file cannot have an undo job, so this is the schedule of a tree document
	steps         []*step
	changes       map[string]bool // by the line that makes them: cron, param, shops or history
	periods       []string        // whose ticks have passed
}

type step struct {
	name, condition               string
	otherName                     string // before or after a rename
	after, needs                  []string
	needsOfTicks                  []string // those of pipelines without dates
	optional, rows, signal, twice bool
	chain                         bool // its rows have several steps, of which the middle one is the program
	dropped                       bool
	latest                        bool // its needs of other pipelines have that option
	addedAt                       moment
	onceAt                        moment // since when it is once-only; 0: it is not
	lastOnceAt                    moment // when it last became so
}

func (st *step) dependencies() []string {
	if st.condition == "" || slices.Contains(st.after, st.condition) {
		return st.after
	}
	return append(slices.Clone(st.after), st.condition)
}

func (st *step) declaredNeeds() (needs []any) {
	for _, need := range st.needs {
		switch {
		case need == "previous":
			needs = append(needs, need)
		case st.latest:
			needs = append(needs, object{"step": need, "latest": true})
		case slices.Contains(st.needsOfTicks, need): // otherwise the check refuses a need that passes over tonight's run
			needs = append(needs, object{"step": need, "from": "0d"})
		default:
			needs = append(needs, need)
		}
	}
	return needs
}

func find[T any](all []*T, match func(*T) bool) *T {
	if i := slices.IndexFunc(all, match); i >= 0 {
		return all[i]
	}
	return nil
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}

func (s *scenario) pipeline(name string) *pipeline {
	return find(s.pipelines, func(p *pipeline) bool { return p.name == name })
}

// step looks up PIPELINE:STEP.
func (s *scenario) step(kind string) *step {
	owner, name, _ := strings.Cut(kind, ":")
	if p := s.pipeline(owner); p != nil {
		return find(p.steps, func(st *step) bool { return st.name == name })
	}
	return nil
}

// options returns the values of words such as after=a,b.
func options(words []string, name string) []string {
	for _, word := range words {
		if value, found := strings.CutPrefix(word, name+"="); found {
			return strings.Split(value, ",")
		}
	}
	return nil
}

func (s *scenario) addPipeline(name string, words []string) {
	hour, err := strconv.Atoi(cmp.Or(options(words, "at")...))
	s.check(err)
	s.pipelines = append(s.pipelines, &pipeline{
		name: name, calendar: calendar(words[0]), hour: hour, undoes: slices.Contains(words, "undo"),
		overlap: cmp.Or(append(options(words, "overlap"), "skip")...), changes: map[string]bool{},
	})
}

// addStep leaves out the references to steps that do not exist, so that a script stays valid when it loses a line.
func (s *scenario) addStep(kind string, words []string) {
	owner, name, _ := strings.Cut(kind, ":")
	p := s.pipeline(owner)
	if p == nil || s.step(kind) != nil {
		return
	}
	exists := func(kind string) bool { return s.step(kind) != nil && !s.step(kind).dropped }
	siblings := func(option string) []string {
		return filter(options(words, option), func(name string) bool { return exists(owner + ":" + name) })
	}
	p.steps = append(p.steps, &step{
		name: name, after: siblings("after"), condition: cmp.Or(siblings("if")...), addedAt: s.next(),
		needs: filter(options(words, "needs"), func(need string) bool {
			return need == "previous" || exists(need) || s.hasSteps(need)
		}),
		optional: slices.Contains(words, "optional"), rows: slices.Contains(words, "rows"),
		signal: slices.Contains(words, "signal"), twice: slices.Contains(words, "twice"),
	})
	s.step(kind).needsOfTicks = filter(s.step(kind).needs, func(need string) bool {
		needed, _, _ := strings.Cut(need, ":")
		return need != "previous" && s.pipeline(needed).calendar == ticks
	})
	s.allowInPendingRuns(p, name)
	for _, later := range siblings("before") {
		st := s.step(owner + ":" + later)
		st.after = append(st.after, name)
	}
}

// rename replaces a step by its copy under a new name. Like any dropped step, the old one returns at the next judgement.
func (s *scenario) rename(kind string) {
	if !s.canRename(kind) {
		return
	}
	owner, _, _ := strings.Cut(kind, ":")
	p, old := s.pipeline(owner), s.step(kind)
	renamed := *old
	renamed.name, renamed.otherName, renamed.addedAt = old.name+"2", old.name, s.next()
	renamed.after = slices.Clone(old.after)
	old.otherName, old.dropped = renamed.name, true
	p.steps = append(p.steps, &renamed)
	s.allowInPendingRuns(p, renamed.name)
}

func (s *scenario) canRename(kind string) bool {
	return s.canDrop(kind) && !s.step(kind).dropped && s.step(kind).otherName == ""
}

// switchOnce adds "once" to a step that runs a program, or removes it.
func (s *scenario) switchOnce(kind string) {
	switch st := s.step(kind); {
	case st == nil || st.signal:
	case st.onceAt > 0:
		st.onceAt = 0
	default:
		st.onceAt = s.next()
		st.lastOnceAt = st.onceAt
	}
}

func (s *scenario) hasSteps(name string) bool {
	return s.pipeline(name) != nil && len(s.pipeline(name).steps) > 0
}

// canDrop reports whether the files are valid without a step.
func (s *scenario) canDrop(kind string) bool {
	owner, name, _ := strings.Cut(kind, ":")
	if s.step(kind) == nil || s.pipeline(owner).steps[0].name == name {
		return false
	}
	for _, p := range s.pipelines {
		for _, st := range p.steps {
			if slices.Contains(st.needs, kind) || (p.name == owner && slices.Contains(st.dependencies(), name)) {
				return false
			}
		}
	}
	return true
}

func (s *scenario) droppedKinds() (kinds []string) {
	for _, p := range s.pipelines {
		for _, st := range p.steps {
			if st.dropped {
				kinds = append(kinds, p.name+":"+st.name)
			}
		}
	}
	return kinds
}

// ticksAfter returns the ticks between a morning and the next.
func (p *pipeline) ticksAfter(morning time.Time) []time.Time {
	midnight := morning.Truncate(day).Add(day)
	var delay time.Duration
	if p.changes["cron"] {
		delay = time.Hour
	}
	if p.calendar == hours { // a whole hour would change the param
		return []time.Time{midnight.Add(delay/2 - day/2), midnight.Add(delay / 2)}
	}
	return []time.Time{midnight.Add(time.Duration(p.hour)*time.Hour + delay)}
}

func (p *pipeline) start() time.Time {
	if p.changes["history"] {
		return firstMorning().Add(-day)
	}
	return firstMorning()
}

func (p *pipeline) cron() string {
	tick := p.ticksAfter(firstMorning())[0]
	if p.calendar == hours {
		return fmt.Sprintf("%d 0,12 * * *", tick.Minute())
	}
	return fmt.Sprintf("0 %d * * *", tick.Hour())
}

func (p *pipeline) periodOf(tick time.Time) string {
	switch p.calendar {
	case days:
		return tick.Add(-day).Format(time.DateOnly)
	case hours:
		return tick.Add(-day / 2).Truncate(time.Hour).Format(time.RFC3339)
	default:
		return tick.Format(time.DateOnly)
	}
}

func dateOf(period string) string { return period[:len(time.DateOnly)] }

// named returns the test's name for a period that the command has printed.
func (p *pipeline) named(period string) string {
	if p.calendar == hours {
		return period
	}
	return dateOf(period)
}

// within returns the periods of a list of values and ranges.
func (p *pipeline) within(list []string) []string {
	return filter(p.periods, func(period string) bool {
		return slices.ContainsFunc(list, func(item string) bool {
			first, last, _ := strings.Cut(item, "..")
			return p.named(first) <= period && period <= p.named(cmp.Or(last, first))
		})
	})
}

// covered returns the periods that hold the data for a period of another pipeline; see "Which periods count" in the manual.
func (p *pipeline) covered(reader calendar, period string) []string {
	if reader == ticks && p.calendar != ticks {
		earlier := filter(p.periods, func(own string) bool { return dateOf(own) < period })
		return earlier[max(len(earlier)-1, 0):]
	}
	return filter(p.periods, func(own string) bool { return dateOf(own) == period })
}

// nightOf returns the morning by which a period's tick has come.
func (p *pipeline) nightOf(period string) string {
	if p.calendar == ticks {
		return period
	}
	date, _ := time.Parse(time.DateOnly, dateOf(period)) // the test has formatted it
	return date.Add(day).Format(time.DateOnly)
}

// lastBy returns the period of the last tick before a morning. A pipeline needs only those whose ticks come earlier in the night.
func (p *pipeline) lastBy(morning string) []string {
	earlier := filter(p.periods, func(own string) bool { return p.nightOf(own) <= morning })
	return earlier[max(len(earlier)-1, 0):]
}

type object = map[string]any

const (
	scheduleEnd = "2025-12-31"
	usualMode   = "usual"
)

func stepCommand() []string { return []string{"sh", "step.sh"} }

func (p *pipeline) file() object {
	params := object{"mode": usualMode, "label": "first"} // the label does not affect the data
	switch p.calendar {
	case days:
		params["period"] = object{"date": "-1d"}
	case hours:
		params["period"] = object{"time": "-12h"}
	}
	if p.changes["param"] {
		params["region"] = "eu"
		params["label"] = "second"
	}
	steps := object{}
	for _, st := range filter(p.steps, func(st *step) bool { return !st.dropped }) {
		steps[st.name] = p.fields(st)
	}
	return object{"name": p.name, "params": params, "steps": steps, "schedule": object{
		"cron": p.cron(), "start": p.start(), "end": scheduleEnd, "overlap": p.overlap, "pace": "1000/s",
	}}
}

func (p *pipeline) fields(st *step) object {
	fields := object{}
	set := func(wanted bool, name string, value any) {
		if wanted {
			fields[name] = value
		}
	}
	shops := []string{"north", "south"}
	if p.changes["shops"] {
		shops = shops[1:] // which also gives the row another number
	}
	set(!st.signal, "command", stepCommand())
	set(st.signal, "wait_for", st.name)
	set(len(st.after) > 0, "after", st.after)
	set(len(st.needs) > 0, "needs", st.declaredNeeds())
	set(st.condition != "", "if", st.condition)
	set(st.optional, "optional", true)
	set(st.onceAt > 0, "once", true)
	set(st.rows, "each", shops)
	set(st.rows, "finalizer", stepCommand())
	set(st.twice, "max_attempts", 2)
	set(st.twice, "backoff", object{"base": "1ms"})
	if st.chain {
		fields["steps"] = object{
			"open":  object{"command": []string{"true"}},
			"work":  object{"after": "open", "command": fields["command"], "once": st.onceAt > 0},
			"close": object{"after": "work", "script": `echo "$work"`},
		}
		delete(fields, "command")
		delete(fields, "once")
	}
	return fields
}

// document is the tree of a pipeline with an undo job. Its steps have only the options after and once.
func (p *pipeline) document() object {
	var children []object
	for _, st := range filter(p.steps, func(st *step) bool { return !st.dropped }) {
		children = append(children, object{"kind": "step", "key": st.name, "queue": p.name, "after": st.after, "max_attempts": 1})
		if st.onceAt > 0 {
			children[len(children)-1]["once"] = true
		}
	}
	return object{
		"kind": "total", "queue": p.name, "children": children, "on_missing": "cancel",
		"on_failure": object{"kind": undoKind, "queue": p.name}, "on_failure_undoes": true,
	}
}

const undoKind = "undo"

func (s *scenario) writeJSON(name string, value object) {
	text, err := json.Marshal(value)
	s.check(err)
	s.write(name, string(text))
}

// deploy makes the worker serve the pipelines as they are now.
func (s *scenario) deploy() {
	s.edited = false
	s.pipelines = filter(s.pipelines, func(p *pipeline) bool { return len(p.steps) > 0 })
	for _, p := range s.pipelines {
		if !p.undoes {
			s.writeJSON(p.name+".yaml", p.file())
			continue
		}
		s.writeJSON(p.name+".tree", p.document())
		settings := commandLine{"schedule", "update", p.name}
		if s.worker == nil {
			settings = commandLine{
				"schedule", "create", p.name, "--start", firstMorning().Format(time.RFC3339), "--end", scheduleEnd,
				"--overlap", p.overlap, "--pace=1000",
			}
		}
		s.must(settings.with("--cron", p.cron(), "--job=@"+p.name+".tree", "--yes")...)
	}
	if s.worker == nil {
		s.write("step.sh", stepProgram)
		s.write(startsFile, "")
		s.writeJSON("kinds.yaml", object{"kinds": object{
			"step": object{"command": stepCommand()}, undoKind: object{"command": stepCommand()}, "total": object{"command": []string{"true"}},
		}})
		s.startWorker()
		s.startClocks()
	} else {
		s.reload()
	}
	s.work()
}
