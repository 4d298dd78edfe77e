package ops

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// ScheduleForm holds a schedule's settings as they were typed. An empty one is left unchanged, and "none" restores the default of a
// time, a duration or the pace. An error about one setting is a [*input.FieldError].
type ScheduleForm struct {
	Cron, Zone           string
	Job                  json.RawMessage // a tree document
	Jitter, Window, Pace string
	Start, End           string // without an offset, in the schedule's zone
	Missed, Overlap      string
	PauseOnFailure       *bool
	ContinueOnFailure    *bool
	Params               []scheduletype.Param // replaces the declared ones, unless it is nil

	Description      *string           // likewise
	StepDescriptions map[string]string // likewise

	Duration func(string) (time.Duration, error) // the front end's parser
}

// Apply changes a definition. Relative times count from now.
func (f ScheduleForm) Apply(def *scheduletype.Definition, now time.Time) error {
	expr, err := f.expression(def)
	if err != nil {
		return err
	}
	// Another spelling of the same expression would count as a change.
	if old, err := cron.Parse(def.Cron, def.Zone); err != nil || old.String() != expr.String() ||
		old.Location().String() != expr.Location().String() {
		def.Cron, def.Zone = expr.String(), expr.Location().String()
	}
	if f.Job != nil {
		def.Document = f.Job
	}
	if f.PauseOnFailure != nil {
		def.PauseOnFailure = *f.PauseOnFailure
	}
	if f.ContinueOnFailure != nil {
		def.ContinueOnFailure = *f.ContinueOnFailure
	}
	if f.Params != nil {
		def.Params = f.Params
	}
	if f.Description != nil {
		if def.Description, err = schedule.CleanDescription(*f.Description); err != nil {
			return &input.FieldError{Field: "description", Err: err}
		}
	}
	if f.StepDescriptions != nil {
		def.StepDescriptions = f.StepDescriptions
	}
	bound := func(endOfDay bool) func(string) (time.Time, error) {
		return func(text string) (time.Time, error) {
			if _, err := input.Duration(text); err == nil {
				return time.Time{}, errors.New(`a duration may be in the past or the future; write it like "in 30d" or "2h ago"`)
			}
			return input.TimeIn(text, expr.Location(), now, endOfDay)
		}
	}
	return cmp.Or(
		parseInto(&def.Jitter, "jitter", f.Jitter, orNone(f.Duration)),
		parseInto(&def.Window, "window", f.Window, orNone(f.Duration)),
		parseInto(&def.Pace, "pace", f.Pace, orNone(parsePace)),
		parseInto(&def.Start, "start", f.Start, orNone(bound(false))),
		parseInto(&def.End, "end", f.End, orNone(bound(true))),
		parseInto(&def.Missed, "missed", f.Missed, parseMissed),
		parseInto(&def.Overlap, "overlap", f.Overlap, ParseOverlap),
	)
}

// expression parses the expression that the definition will have. The zone prefix of a new expression replaces the stored zone.
func (f ScheduleForm) expression(def *scheduletype.Definition) (*cron.Schedule, error) {
	if _, err := cron.LoadZone(f.Zone); err != nil {
		return nil, &input.FieldError{Field: "zone", Err: err}
	}
	text, zone := def.Cron, def.Zone
	if old, err := cron.Parse(text, zone); err == nil { // it may have a prefix
		text, zone = old.String(), old.Location().String()
	}
	expr, err := cron.Parse(cmp.Or(f.Cron, text), cmp.Or(f.Zone, zone))
	if err != nil && f.Cron != "" {
		expr, err = cron.Parse(f.Cron, f.Zone)
	}
	if err != nil {
		return nil, &input.FieldError{Field: "cron", Err: err}
	}
	return expr, nil
}

func parseInto[T any](setting *T, field, text string, parse func(string) (T, error)) (err error) {
	if text == "" {
		return nil
	}
	if *setting, err = parse(text); err != nil {
		return &input.FieldError{Field: field, Err: err}
	}
	return nil
}

func orNone[T any](parse func(string) (T, error)) func(string) (T, error) {
	return func(text string) (zero T, err error) {
		if strings.EqualFold(strings.TrimSpace(text), "none") {
			return zero, nil
		}
		return parse(text)
	}
}

// parsePace refuses zero, which a definition takes for the default.
func parsePace(text string) (float64, error) {
	rate, err := input.Rate(text)
	if err == nil && rate == 0 {
		err = errors.New("it must be more than 0")
	}
	return rate, err
}

func parseMissed(text string) (scheduletype.MissedPolicy, error) {
	return input.Name("policy", text, []scheduletype.MissedPolicy{schedule.MissedLatest, schedule.MissedSkip, schedule.MissedAll})
}

// ParseOverlap parses an overlap policy. Empty text gives the empty policy.
func ParseOverlap(text string) (scheduletype.OverlapPolicy, error) {
	if text == "" {
		return "", nil
	}
	return input.Name("policy", text,
		[]scheduletype.OverlapPolicy{schedule.OverlapSkip, schedule.OverlapQueue, schedule.OverlapCancel, schedule.OverlapAllow, schedule.OverlapWait})
}
