package standing

import (
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// A tick, a backfill and their reruns are always their period's work. A trigger or an insert has only its params to show what it is
// for. Suppose that a file has the params day and mode, and that someone starts it with day=2026-03-02:
//
//   - If the file runs daily, and mode has its default, the run is the same work as that day's tick. It supersedes the day's earlier runs.
//   - With mode=full, it may repeat the day. But with region=us it would be other work, and the two look alike to us.
//   - If the file runs hourly, the day has 24 ticks. The run may do the work of any of them, or of none.
//   - If the file has no ticks, and a program inserts it for each upload, the day says only when the upload came.
//
// In the last three cases the run only may be the same work. It supersedes nothing, because a failed run that is wrongly superseded
// is never retried. The answer is stored with the run, so that a later change to the schedule does not alter it.

// The causes of the runs that no tick starts, as [period.Run] has them.
const (
	Triggered = "trigger"
	Inserted  = "insert"
)

// Schedule is the part of a definition that decides which work a trigger or an insert does.
type Schedule struct {
	Name   string
	Cron   *cron.Schedule
	Params []scheduletype.Param
	Now    time.Time // from which the defaults count
}

// Request is what the params of a trigger or an insert say about its work.
type Request struct {
	Cause  string        // trigger or insert
	Period period.Period // the first period with its value; zero if the params are invalid
	Usual  bool          // the other params are those of that period's tick
}

// Request interprets the params that a run is given. The schedule's defaults must be plaintext.
func (s Schedule) Request(cause string, given map[string]string) Request {
	calendar := period.NewCalendar(s.Cron, s.Params)
	at := s.Now
	values, err := params.Resolve(s.Params, given, calendar.TimeOf(given, at))
	if err != nil {
		return Request{Cause: cause}
	}
	named := calendar.At(at)
	own := map[string]string{}
	if name := calendar.Param(); name != "" && values[name] != named.Value {
		own[name] = values[name]
		if named, err = calendar.Parse(values[name]); err != nil {
			return Request{Cause: cause}
		}
		at = named.Tick
	}
	usual, err := params.Resolve(s.Params, own, at.In(s.Cron.Location()))
	return Request{Cause: cause, Period: named, Usual: err == nil && maps.Equal(usual, values)}
}

// Classify returns the record of a requested run, without its root. records are those of the periods with the request's value.
func (s Schedule) Classify(r Request, records []period.Record) period.Run {
	run := period.Run{Schedule: s.Name, Cause: r.Cause, Period: r.Period}
	run.Tick = s.Now
	switch {
	case !r.Usual:
		return s.withoutPeriod(run)
	case s.Cron.IsManual(): // an insert keeps its period, because nothing else would meet the needs of other schedules
		run.MaybeSame = r.Cause == Inserted
	case s.hasSeveralTicks(r.Period.Key, records):
		// A tick that was lost has no run to supersede, so the new run may take its place.
		lost := slices.IndexFunc(records, func(p period.Record) bool { return p.Missing && p.State == period.Skipped })
		if lost < 0 {
			return s.withoutPeriod(run)
		}
		run.Position = records[lost].Position
	}
	return run
}

// withoutPeriod returns a run that names its period, but does not count for it.
func (s Schedule) withoutPeriod(run period.Run) period.Run {
	run.Key = period.Key{}
	run.MaybeSame = !slices.ContainsFunc(s.Params, scheduletype.Param.Required) // otherwise no run counts for a period, so there is no work to repeat
	return run
}

// hasSeveralTicks reports whether a value stands for more than one period, under the current expression or an earlier one.
func (s Schedule) hasSeveralTicks(first period.Key, records []period.Record) bool {
	_, hasSecond := period.NewCalendar(s.Cron, s.Params).TickOf(period.Key{Kind: first.Kind, Start: first.Start, Position: 1})
	return hasSecond || slices.ContainsFunc(records, func(p period.Record) bool { return p.Position > 0 })
}

// Start says how a run of a pipeline file came about.
type Start struct {
	Cause  string
	Params map[string]string // nil: they cannot be read
	Tick   string            // of a tick or a backfill; "" for the other causes
	Record period.Run        // zero if it has none, as when it was inserted before any worker had declared the file
}

// SameWork reports whether two runs do the same work. If so, the later one makes the other's failure
// job unwanted. Equal params alone do not show that: all runs of a file without params have them.
func (s Schedule) SameWork(a, b Start) bool {
	if a.Params == nil || b.Params == nil {
		return false
	}
	declared := map[string]string{}
	for name, value := range a.Params {
		if theirs, ok := b.Params[name]; ok && theirs != value { // the file may have gained or lost a param between the runs
			return false
		}
		if slices.ContainsFunc(s.Params, func(p scheduletype.Param) bool { return p.Name == name }) {
			declared[name] = value
		}
	}
	request := s.Request(Inserted, declared)
	recorded := a.Record.Root != 0 && b.Record.Root != 0
	switch {
	case a.Tick != "" && b.Tick != "": // steps may read their tick
		return a.Tick == b.Tick
	case recorded && (hasDate(a.Record) || hasDate(b.Record)):
		return a.Record.Key == b.Record.Key && !a.Record.MaybeSame && !b.Record.MaybeSame
	case !request.Usual: // both callers have named the same input, as in file=a.csv
		return true
	case s.Cron.IsManual():
		return a.Cause == Triggered && b.Cause == Triggered
	}
	return hasDate(s.Classify(request, nil))
}

// hasDate reports whether a run counts for a period that a date or time param names.
func hasDate(r period.Run) bool { return r.Kind == period.ByDate || r.Kind == period.ByTime }
