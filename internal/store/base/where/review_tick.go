package where

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/util/cron"
)

// otherDay is for a tick that is compared with a day. That is a day in UTC, whereas a grid and a run's params date a tick in the zone
// of its schedule.
func (r review) otherDay(ctx context.Context, d day) (string, error) {
	start := time.Time(d)
	nearby := append(r.among(), Compare("tick", Greater, start.AddDate(0, 0, -1)), Compare("tick", Less, start.AddDate(0, 0, 2)))
	zoneField := Field{lookUp("meta"), []string{reserved.ScheduleZone}}
	zones, err := r.jobs.Sample(ctx, zoneField, nearby, func(Sample) bool { return false })
	if err != nil {
		return "", err
	}
	for _, name := range zones.Texts {
		zone, err := cron.LoadZone(name)
		if err != nil { // anybody can write metadata
			continue
		}
		inZone := Condition{field: zoneField, op: Equal, operand: jsonValues{strings: []string{name}}}
		var differing, meant []string
		for _, bound := range dayBounds(r.op, start) {
			local := time.Date(bound.at.Year(), bound.at.Month(), bound.at.Day(), 0, 0, 0, 0, zone)
			meant = append(meant, Format("tick", bound.op, local.Format(time.RFC3339)))
			trees, err := r.treesBetween(ctx, inZone, bound.at, local)
			if err != nil {
				return "", err
			}
			if trees != "" {
				differing = append(differing, trees)
			}
		}
		if len(differing) == 0 {
			continue
		}
		conjunction := " and "
		if r.op.negated() {
			conjunction = ", and separately "
		}
		return fmt.Sprintf("this is a day in UTC, but the schedule's zone, %s, gives another date to %s; for the day in that zone, write %s",
			name, strings.Join(differing, " and "), strings.Join(meant, conjunction)), nil
	}
	return "", nil
}

// treesBetween names trees of a zone whose ticks are between two times, which may be in either order.
func (r review) treesBetween(ctx context.Context, inZone Condition, from, to time.Time) (string, error) {
	if from.Equal(to) {
		return "", nil
	}
	if to.Before(from) {
		from, to = to, from
	}
	return r.jobs.Trees(ctx, slices.Concat(r.others, Selection{inZone, Compare("tick", GreaterOrEqual, from), Compare("tick", Less, to)}))
}

// dayBound is a comparison with a midnight.
type dayBound struct {
	op Op
	at time.Time
}

// dayBounds returns the comparisons that one with a whole day stands for.
func dayBounds(op Op, start time.Time) []dayBound {
	end := start.AddDate(0, 0, 1)
	switch op {
	case Equal:
		return []dayBound{{GreaterOrEqual, start}, {Less, end}}
	case NotEqual:
		return []dayBound{{Less, start}, {GreaterOrEqual, end}}
	case LessOrEqual:
		return []dayBound{{Less, end}}
	case Greater:
		return []dayBound{{GreaterOrEqual, end}}
	}
	return []dayBound{{op, start}}
}
