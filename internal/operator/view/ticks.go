package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/util/cron"
)

// Ticks is the next ticks of a cron expression.
type Ticks struct {
	Ticks []time.Time `json:"ticks"`           // with the offset of the expression's time zone
	Notes []string    `json:"notes,omitempty"` // what may be surprising about them, for people
}

// NewTicks returns up to count ticks after a time.
func NewTicks(s *cron.Schedule, after time.Time, count int) Ticks {
	out := Ticks{Ticks: []time.Time{}, Notes: s.Notes()}
	for at := s.Next(after); len(out.Ticks) < count && !at.IsZero(); at = s.Next(at) {
		if _, offset := at.Zone(); offset%60 != 0 { // RFC 3339 cannot write such historical offsets
			at = at.UTC()
		}
		out.Ticks = append(out.Ticks, at)
	}
	return out
}
