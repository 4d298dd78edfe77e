package workconfig

import (
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// Schedule has the settings of a pipeline's schedule. It has no name, job or params.
type Schedule = scheduletype.Definition

// readSchedule reads a cron expression, or an object with one and other settings.
func (l *pipelineLoader) readSchedule(v value) error {
	if v.node.Kind == yaml.SequenceNode {
		return v.errorf(`a file has one schedule, not a list; add others with "coppice schedule create NAME --cron EXPR --job FILE"`)
	}
	s := &Schedule{Zone: l.Zone, ContinueOnFailure: true}
	l.Schedule = s
	var start, end *value
	overlaps := []scheduletype.OverlapPolicy{
		schedule.OverlapSkip, schedule.OverlapQueue, schedule.OverlapCancel, schedule.OverlapAllow, schedule.OverlapWait,
	}
	known := fields{
		"cron":                parsed(&s.Cron, verbatim),
		"zone":                parsed(&s.Zone, zoneName),
		"start":               kept(&start),
		"end":                 kept(&end),
		"jitter":              duration(&s.Jitter, 0, tree.MaxDuration),
		"missed":              oneOf(&s.Missed, schedule.MissedSkip, schedule.MissedLatest, schedule.MissedAll),
		"window":              duration(&s.Window, 0, tree.MaxDuration),
		"pace":                parsed(&s.Pace, input.Rate),
		"overlap":             oneOf(&s.Overlap, overlaps...),
		"continue_on_failure": parsed(&s.ContinueOnFailure, boolean),
		"pause_on_failure":    parsed(&s.PauseOnFailure, boolean),
	}
	var err error
	if v.node.Kind == yaml.ScalarNode {
		err = known["cron"](v)
	} else {
		err = v.object(known)
	}
	switch {
	case err != nil:
		return err
	case l.Name == "":
		return v.errorf(`needs "name" at the top of the file, which also names the schedule`)
	case l.Zone != "" && s.Zone != l.Zone:
		at, _ := v.field("zone")
		return at.errorf(`differs from the "zone" at the top of the file; remove one of them`)
	case strings.TrimSpace(s.Cron) == "":
		return v.errorf(`needs "cron", such as "30 2 * * *"`)
	}
	ticks, err := cron.Parse(s.Cron, s.Zone)
	if err != nil {
		at, _ := v.field("cron")
		return at.wrap(err)
	}
	if ticks.MatchesEitherDay() {
		at, _ := v.field("cron")
		l.advisef(l.positionOf(at), "this fires on days that match either the day of month or the day of week, not only on those that match both; "+
			`for a day such as the first Monday, fire on the weekday, and test the date in a step that the others name in "if"`)
	}
	if s.Start, err = fixedTime(start, ticks.Location(), false); err != nil {
		return err
	}
	if s.End, err = fixedTime(end, ticks.Location(), true); err != nil {
		return err
	}
	sample := *s
	sample.Name, sample.Params, sample.Document = l.Name, l.Params, []byte(`{"kind": "sample"}`)
	_, err = schedule.Prepare(sample, payload.Cipher{}, true)
	return v.wrap(err)
}

// description returns a function for [fields] that stores a description. The pipeline's schedule keeps them all.
func description(into *string) func(value) error {
	return func(v value) error {
		if _, err := v.text(); err != nil {
			return err
		}
		return parsed(into, schedule.CleanDescription)(v)
	}
}

// oneOf returns a function for [fields] that stores one of several policies.
func oneOf[S ~string](into *S, known ...S) func(value) error {
	return parsed(into, func(text string) (S, error) { return input.Name("policy", text, known) })
}

// fixedTime reads a date or time, if there is one. It refuses one such as "now", since each worker would declare another schedule.
func fixedTime(v *value, zone *time.Location, endOfDay bool) (at time.Time, err error) {
	if v == nil {
		return at, nil
	}
	now := time.Now()
	if at, err = input.TimeIn(v.node.Value, zone, now, endOfDay); err != nil {
		return at, v.wrap(err)
	}
	if nextYear, _ := input.TimeIn(v.node.Value, zone, now.AddDate(1, 0, 0), endOfDay); !nextYear.Equal(at) {
		return at, v.errorf("depends on when the file is read; expected a date such as 2026-03-01")
	}
	return at, nil
}
