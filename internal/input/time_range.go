package input

import (
	"errors"
	"time"
)

// TimeRange parses the values of since and until, which may each be repeated, and returns the tightest bounds as seen
// from now. A bound without a value is zero. The error is a [*FieldError].
func TimeRange(since, until []string, now time.Time) (from, to time.Time, err error) {
	selection, err := Filter{After: since, Before: until}.Parse(now)
	if field, ok := errors.AsType[*FieldError](err); ok {
		field.Field = map[string]string{"after": "since", "before": "until"}[field.Field]
	}
	if err != nil {
		return from, to, err
	}
	bounds := selection.At(now)
	return bounds.FailedAfter, bounds.FailedBefore, nil
}
