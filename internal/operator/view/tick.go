package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// Tick is what a job of a scheduled run was scheduled for.
type Tick struct {
	Schedule    string    `json:"schedule"`
	ScheduledAt time.Time `json:"scheduled_at"` // with the zone's offset, and without jitter
	Zone        string    `json:"zone"`         // such as Europe/Berlin, +05:30 or UTC
	Cause       string    `json:"cause"`        // why the run started
}

// TickReader reads the ticks of jobs. Loading a time zone reads a file, so it loads each only once. The zero value is ready to use.
type TickReader struct{ zones map[string]*time.Location }

// Read returns the tick in a job's metadata, or nil if there is no valid one.
func (r *TickReader) Read(meta map[string]string) *Tick {
	if meta[reserved.Schedule] == "" {
		return nil
	}
	at, err := time.Parse(time.RFC3339Nano, meta[reserved.ScheduledAt])
	zone := r.zone(meta[reserved.ScheduleZone])
	if err != nil || zone == nil {
		return nil
	}
	at = at.In(zone)
	if at.Year() < 0 || at.Year() > 9999 { // any producer can write these keys, and such a time would fail to encode with its whole batch
		return nil
	}
	return &Tick{Schedule: meta[reserved.Schedule], ScheduledAt: at, Zone: zone.String(), Cause: meta[reserved.ScheduleCause]}
}

// zone returns nil for an unknown name.
func (r *TickReader) zone(name string) *time.Location {
	if r.zones == nil {
		r.zones = map[string]*time.Location{}
	}
	if _, loaded := r.zones[name]; !loaded {
		r.zones[name], _ = cron.LoadZone(name)
	}
	return r.zones[name]
}
