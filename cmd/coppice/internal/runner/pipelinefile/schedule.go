package pipelinefile

import (
	"time"

	"github.com/coppicehq/coppice/internal/util/cron"
)

// zone returns the time zone of the file or of its schedule, or UTC.
func (f *File) zone() *time.Location {
	if f.Schedule != nil {
		if ticks, err := cron.Parse(f.Schedule.Cron, f.Schedule.Zone); err == nil { // the expression may name the zone
			return ticks.Location()
		}
	}
	if zone, err := cron.LoadZone(f.Zone); err == nil {
		return zone
	}
	return time.UTC
}
