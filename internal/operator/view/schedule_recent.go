package view

import (
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/tree"
)

// RecentPeriod is one of the last periods of a [Schedule].
type RecentPeriod struct {
	Period  string  `json:"period"`        // the value of the first date or time param, or else the tick in the schedule's zone
	State   string  `json:"state"`         // completed, running, waiting, failed, cancelled, skipped, given_up or unknown
	Job     tree.ID `json:"job,omitempty"` // the root of its current run
	Missing bool    `json:"missing,omitempty"`
	Partial bool    `json:"partial,omitempty"` // its run completed without some of its jobs

	Outdated         int `json:"outdated,omitempty"`          // steps whose needs have run again since
	PossiblyOutdated int `json:"possibly_outdated,omitempty"` // steps whose needs may have run again, as in a trigger with other params
	Waived           int `json:"waived,omitempty"`            // steps that do without a need
}

func newRecentPeriod(p scheduletype.Period) RecentPeriod {
	return RecentPeriod{
		Period: p.Value, State: NewSchedulePeriod(p).State, Job: p.JobID, Missing: p.Missing, Outdated: p.Outdated, Partial: p.Partial,
		PossiblyOutdated: p.PossiblyOutdated, Waived: p.Waived,
	}
}
