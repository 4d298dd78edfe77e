//go:build unix

package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// moment orders the events of a scenario. Zero is before all of them.
type moment int

func (s *scenario) next() moment {
	s.clock++
	return s.clock
}

// run is a period of a pipeline, with the value of its other param.
type run struct{ pipeline, period, mode string }

// unit is a step of a run. It has one output, whichever tree writes it.
type unit struct {
	run
	step string
}

func (u unit) kind() string { return u.pipeline + ":" + u.step }

func (u unit) String() string {
	text := strings.TrimSuffix(u.kind(), ":") + " " + u.period
	if u.mode != usualMode {
		text += " mode=" + u.mode
	}
	return text
}

func sortedUnits[T any](m map[unit]T) []unit {
	return slices.SortedFunc(maps.Keys(m), func(a, b unit) int { return cmp.Compare(a.String(), b.String()) })
}

// execution is one start of a program, or a result that the operator has supplied.
type execution struct {
	job            *job                // of the step
	version        moment              // when it started, and what it writes
	reads          map[unit]*execution // nil for an input that was absent
	readAt         moment
	since          moment // when the step first started, which for rows and retries is before readAt
	completedAt    moment
	permit         *permit
	isRow, isFalse bool
}

func (e *execution) String() string {
	if e.isRow {
		return fmt.Sprintf("a row of %v", e.job.unit)
	}
	return fmt.Sprintf("%v v%d", e.job.unit, e.version)
}

func (e *execution) describeReads() (text string) {
	for _, input := range sortedUnits(e.reads) {
		if read := e.reads[input]; read != nil {
			text += fmt.Sprint(", reads ", read)
		} else {
			text += fmt.Sprint(", lacks ", input)
		}
	}
	return text
}

// askedAt is when the work was requested. A request ends when its tree completes. If the job is still dead then, a later retry or
// completion of it counts as a new request.
func (e *execution) askedAt() moment {
	if e.job.orphanAt > 0 {
		return max(e.job.seenAt, e.job.orphanAt)
	}
	return e.firstAskedAt()
}

// firstAskedAt is when the work was first requested.
func (e *execution) firstAskedAt() moment {
	if e.permit == nil {
		return e.job.seenAt
	}
	return min(e.job.seenAt, e.permit.at)
}

// record is the ledger's page for a unit.
type record struct {
	output     *execution // the last completion, unless it was undone
	executions []*execution
	touchedAt  moment // the last start, completion or undo
	undoneAt   moment
	askedAt    moment // when a row of it was last seen to be undecided, so that the step had begun without a program
	firstSkip  moment // when a job of it was first seen to be skipped
	permits    []*permit
	mayLack    bool   // the operator has let it run without the results of its dependencies
	promisedAt moment // when a plan last said that it would run

	skippedAt, acceptedAt, waivedAt moment // by the operator

	deeds       []deed         // of the step and its rows, unless they were undone
	repeats     int            // how many plans have had --repeat for it
	repeatsUsed map[string]int // by content
}

func (r *record) wasAllowedAfter(m moment) bool {
	return slices.ContainsFunc(r.permits, func(p *permit) bool { return p.at > m })
}

type runRecord struct {
	ticked                   bool   // outside a pause
	failedAt                 moment // when it last had a dead letter
	abandonedAt, cancelledAt moment // by the operator; to abandon is to give up, dismiss or delete
}

func (s *scenario) record(u unit) *record {
	if s.records[u] == nil {
		s.records[u] = &record{repeatsUsed: map[string]int{}}
	}
	return s.records[u]
}

func (s *scenario) runRecord(r run) *runRecord {
	if s.runs[r] == nil {
		s.runs[r] = &runRecord{}
	}
	return s.runs[r]
}

func (s *scenario) unitsOf(r run) (units []unit) {
	for _, st := range s.pipeline(r.pipeline).steps {
		units = append(units, unit{r, st.name})
	}
	return units
}

// needed returns the outputs of other runs that a unit reads.
func (s *scenario) needed(u unit) (inputs []unit) {
	own := s.pipeline(u.pipeline)
	for _, need := range s.step(u.kind()).needs {
		if need == "previous" {
			if i := slices.Index(own.periods, u.period); i > 0 {
				inputs = append(inputs, unit{run{u.pipeline, own.periods[i-1], usualMode}, u.step})
			}
			continue
		}
		name, only, _ := strings.Cut(need, ":")
		periods := s.pipeline(name).covered(own.calendar, u.period)
		if s.step(u.kind()).latest {
			periods = s.pipeline(name).lastBy(own.nightOf(u.period))
		}
		for _, period := range periods {
			all := s.unitsOf(run{name, period, usualMode})
			inputs = append(inputs, filter(all, func(input unit) bool { return only == "" || input.step == only })...)
		}
	}
	return inputs
}

func (s *scenario) inputs(u unit) []unit {
	inputs := s.needed(u)
	for _, name := range s.step(u.kind()).dependencies() {
		inputs = append(inputs, unit{u.run, name})
	}
	return inputs
}

// newExecution reads a step's inputs: the results that its tree gives it, and the present outputs of its needs.
func (s *scenario) newExecution(j *job, version moment, results object) *execution {
	e := &execution{job: j, version: version, readAt: version, since: cmp.Or(j.startedAt, version), reads: map[unit]*execution{}}
	s.versions[version] = append(s.versions[version], e)
	for _, input := range s.inputs(j.unit) {
		switch {
		case s.isNoInputYet(j, input):
		case input.run == j.unit.run:
			e.reads[input] = s.produced(input, results[input.step])
		default:
			e.reads[input] = s.record(input).output
		}
	}
	return e
}

// produced returns the execution that a result came from. False has no room for a version, so it stands for the last such result.
func (s *scenario) produced(u unit, result any) (source *execution) {
	switch result := result.(type) {
	case float64:
		all := s.versions[moment(result)]
		source = cmp.Or(find(all, func(e *execution) bool { return e.job.unit == u }), cmp.Or(all...))
	case bool:
		for _, e := range s.record(u).executions {
			if e.isFalse {
				source = e
			}
		}
	}
	return source
}

func (s *scenario) complete(e *execution) {
	if e.isFalse {
		s.logf(eventIndent+"%v completes with false", e)
	} else {
		s.logf(eventIndent+"%v completes", e)
	}
	e.completedAt = s.next()
	r := s.record(e.job.unit)
	r.output = e
	r.touchedAt = e.completedAt
}

// undo removes what a tree has written.
func (s *scenario) undo(root *job) {
	s.logf(eventIndent+"%v is undone", root.unit)
	for _, u := range s.unitsOf(root.unit.run) {
		r := s.record(u)
		r.undoneAt = s.next()
		r.touchedAt = r.undoneAt
		r.deeds = filter(r.deeds, func(d deed) bool { return d.job.Root != root.ID })
		if r.output != nil && r.output.job.Root == root.ID {
			r.output = nil
		}
	}
}

// staleness says why an output is older than its inputs.
type staleness struct {
	cause *execution // the work that has made it so
	why   string
}

// stale returns the reasons for which a unit's output is certainly older than its inputs, and that nothing excuses.
func (s *scenario) stale(u unit) (reasons []staleness) {
	e := s.record(u).output
	if e == nil {
		return nil
	}
	if p := s.pipeline(u.pipeline); p.changes["history"] {
		for _, input := range filter(s.needed(u), func(input unit) bool { return input.period == p.periods[0] }) {
			if _, found := e.reads[input]; !found { // that period did not exist yet
				e.reads[input] = nil
			}
		}
	}
	for _, input := range sortedUnits(e.reads) {
		read := e.reads[input]
		switch current := s.record(input).output; {
		case current == read:
			for _, inherited := range s.stale(input) {
				reasons = append(reasons, staleness{inherited.cause, fmt.Sprintf("%v read %v; %s", e, read, inherited.why)})
			}
		case current == nil:
			reasons = append(reasons, staleness{read, fmt.Sprintf("%v read %v, which was undone", e, read)})
		case read != nil:
			reasons = append(reasons, staleness{current, fmt.Sprintf("%v read %v, which is now v%d", e, read, current.version)})
		case current.completedAt > e.readAt:
			reasons = append(reasons, staleness{current, fmt.Sprintf("%v ran before %v", e, current)})
		}
	}
	return filter(reasons, func(reason staleness) bool { return !s.mayBeStale(u, reason) })
}

// isFresh reports whether there is no ground at all to repeat a unit. Between fresh and stale lies work that the test leaves to
// Coppice, such as a step whose input has begun to run again and failed.
func (s *scenario) isFresh(u unit) bool {
	r := s.record(u)
	since := r.firstSkip
	if r.output != nil {
		since = r.output.since
	}
	if s.isUnsettled(u) {
		return false
	}
	if since == 0 { // nothing has happened to it
		return true
	}
	return !slices.ContainsFunc(s.inputs(u), func(input unit) bool {
		return s.record(input).touchedAt > since || s.hasMissed(r.output, input) || s.hasNewRoot(u, input, since) || !s.isFresh(input)
	})
}

// hasNewRoot reports whether a unit needs a whole run whose root has a program of its own, and has run again. That is new work even if
// all its steps were once-only. The test does not hold up that program, so it can run between a step's claim and the step's first sign.
func (s *scenario) hasNewRoot(u, input unit, since moment) bool {
	if output := s.record(u).output; output != nil {
		since = min(since, cmp.Or(output.job.waitingAt, since))
	}
	needsRoot := s.pipeline(input.pipeline).undoes && slices.Contains(s.step(u.kind()).needs, input.pipeline)
	return needsRoot && slices.ContainsFunc(s.trees(input.pipeline, input.period), func(tree *job) bool { return tree.seenAt > since })
}

// isPossiblyStale reports whether a unit is built on work that has since run with other params, which may have replaced the data.
func (s *scenario) isPossiblyStale(u unit) bool {
	e := s.record(u).output
	return e != nil && slices.ContainsFunc(s.inputs(u), func(input unit) bool {
		other := s.record(unit{run{input.pipeline, input.period, otherMode}, input.step})
		return (input.run != u.run && other.touchedAt > e.since) || s.isPossiblyStale(input)
	})
}

func (s *scenario) hasMissed(e *execution, input unit) bool {
	return e != nil && e.reads[input] != s.record(input).output
}

// isUnsettled reports whether a unit was started or undone after its last completion, or a tree has yet to finish it.
func (s *scenario) isUnsettled(u unit) bool {
	r := s.record(u)
	var completedAt moment
	if r.output != nil {
		completedAt = r.output.completedAt
	}
	return max(r.touchedAt, r.askedAt) > completedAt || s.anyJob(func(j *job) bool { return j.unit == u && j.isUnfinished() })
}
