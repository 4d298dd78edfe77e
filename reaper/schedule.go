package reaper

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/coppicehq/coppice/tree"
)

// parseSchedule parses a cron spec. It returns an error if the spec is invalid, fires more than once a second, or never
// fires (February 30, for example).
func parseSchedule(spec string) (s cron.Schedule, err error) {
	defer func() {
		if recover() != nil { // the parser panics on a time zone with nothing after it
			s, err = nil, fmt.Errorf("%q is not a valid schedule", tree.CleanText(spec, 100))
		}
	}()
	if s, err = cron.ParseStandard(spec); err != nil {
		return nil, errors.New(tree.CleanText(err.Error(), 300))
	}
	if every, found := strings.CutPrefix(spec, "@every "); found {
		if d, err := time.ParseDuration(every); err == nil && d < time.Second {
			return nil, fmt.Errorf("%q fires more than once a second", spec)
		}
	}
	if s.Next(time.Time{}).IsZero() {
		return nil, fmt.Errorf("%q never fires", spec)
	}
	if at, ok := s.(*cron.SpecSchedule); ok && at.Hour&everyHour != everyHour {
		zone := at.Location
		at.Location = time.UTC
		return wallClockSchedule{*at, zone}, nil
	}
	return s, nil
}
