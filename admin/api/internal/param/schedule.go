package param

import (
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
)

// SchedulePath is the name of a schedule in a path.
type SchedulePath struct {
	Name string `path:"name" doc:"The name of the schedule."`
}

// ScheduleSettings are the optional settings of a schedule.
type ScheduleSettings struct {
	Zone           string   `json:"zone,omitempty" minLength:"1" doc:"A time zone such as Europe/Berlin; by default, UTC."`
	Jitter         Quantity `json:"jitter,omitempty" doc:"Delays each tick by up to this long: seconds, a string such as 5m, or none."`
	Start          string   `json:"start,omitempty" minLength:"1" doc:"There are no ticks before this time; or none."`
	End            string   `json:"end,omitempty" minLength:"1" doc:"There are no ticks after this time or date; or none."`
	Missed         string   `json:"missed,omitempty" minLength:"1" doc:"Which missed ticks run: latest (the default), all or skip."`
	Window         Quantity `json:"window,omitempty" doc:"Older missed ticks never run. With none, it is a day for all, else unlimited."`
	Pace           Quantity `json:"pace,omitempty" doc:"Missed ticks to start per second, or a rate such as 30/min. With none, it is 10."`
	Overlap        string   `json:"overlap,omitempty" minLength:"1" doc:"For a tick during a run: skip (default), queue, wait, cancel or allow."`
	PauseOnFailure *bool    `json:"pause_on_failure,omitempty" doc:"Pause when a run's root dies or its tree stalls."`

	ContinueOnFailure *bool                `json:"continue_on_failure,omitempty" doc:"A stalled run with nothing left to do holds up no other run."`
	Params            []view.ScheduleParam `json:"params,omitempty" doc:"Each run gets them in the args of its root. The list replaces the stored one."`

	Description      *string           `json:"description,omitempty" doc:"Plain text of up to 16 KiB. An empty one removes it."`
	StepDescriptions map[string]string `json:"step_descriptions,omitempty" doc:"Of the root's children, by key or else kind. They replace the stored ones."`
}

// Form returns the settings with an expression and a job, either of which may be empty.
func (s ScheduleSettings) Form(cron string, job []byte) ops.ScheduleForm {
	var declared []scheduletype.Param
	if s.Params != nil {
		declared = view.List(s.Params, func(p view.ScheduleParam) scheduletype.Param { return scheduletype.Param(p) })
	}
	return ops.ScheduleForm{
		Cron: cron, Zone: s.Zone, Job: job, Jitter: string(s.Jitter), Window: string(s.Window), Pace: string(s.Pace), Start: s.Start,
		End: s.End, Missed: s.Missed, Overlap: s.Overlap, PauseOnFailure: s.PauseOnFailure, Duration: input.DurationOrSeconds,
		ContinueOnFailure: s.ContinueOnFailure, Params: declared, Description: s.Description, StepDescriptions: s.StepDescriptions,
	}
}
