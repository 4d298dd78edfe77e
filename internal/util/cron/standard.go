package cron

import (
	"errors"
	"fmt"
	"strings"
	"time"

	robfig "github.com/robfig/cron/v3"

	"github.com/coppicehq/coppice/tree"
)

// ParseStandard parses exactly the expressions of robfig's standard parser, which the reaper's configuration has always accepted. Unlike
// [Parse] it allows any step, counts an interval from the time passed to Next, and without a prefix uses that time's zone. It refuses
// an expression that never fires, and a bare interval below a second.
func ParseStandard(expr string) (schedule robfig.Schedule, err error) {
	defer func() {
		if recover() != nil { // the parser panics on a time zone with nothing after it
			schedule, err = nil, fmt.Errorf("%q is not a valid schedule", tree.CleanText(expr, 100))
		}
	}()
	if schedule, err = robfig.ParseStandard(expr); err != nil {
		return nil, errors.New(tree.CleanText(err.Error(), 300))
	}
	sets, ok := schedule.(*robfig.SpecSchedule)
	if !ok {
		if d, err := time.ParseDuration(strings.TrimPrefix(expr, "@every ")); err == nil && d < time.Second {
			return nil, fmt.Errorf("%s fires more than once a second", quote(expr))
		}
		return schedule, nil
	}
	s := &Schedule{text: expr, sets: *sets}
	if sets.Location != time.Local {
		s.zone = sets.Location
	}
	var minute, hour string // a macro has neither
	if texts := strings.Fields(expr); len(texts) >= 5 {
		minute, hour = texts[len(texts)-5], texts[len(texts)-4]
	}
	s.bothPasses = repeatedHours(*sets, "", minute, hour)
	if !s.fires() {
		return nil, fmt.Errorf("%s never fires", quote(expr))
	}
	return s, nil
}
