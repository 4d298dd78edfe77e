package telemetry

import "time"

// Backdate makes the telemetry look older.
func (t *Telemetry) Backdate(d time.Duration) { t.created = t.created.Add(-d) }
