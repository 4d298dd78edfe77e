package retention

import (
	"slices"
	"time"
)

// A service declares a queue's retention each time it starts. As in [Declare], only a new declaration replaces an operator's setting.
// Here it is not enough to remember the last one, because a purge of dead letters cannot be undone. Suppose that version 1 declares
// 7 days and version 2 declares 30. If a process of version 1 restarts during the deployment, its 7 days would look new, and its reaper
// would purge three weeks of dead letters. So, like a schedule, a queue remembers the order in which the values first appeared.

// declarations is what services have declared for one setting of a queue. In every setting, a greater value keeps more.
type declarations struct {
	Values  []time.Duration `json:"values"`  // in the order of their first appearance
	Applied time.Duration   `json:"applied"` // if the queue has another value, someone has changed it since
	// Offered is the earlier value that a service last failed to apply. An operator who sets it confirms a rollback.
	Offered *time.Duration `json:"offered,omitempty"`
}

// Verdict says what becomes of a declared value.
type Verdict string

// The verdicts. The text of a refusal is its reason, for people.
const (
	applies    Verdict = "it applies"
	overridden Verdict = "it was set outside the configuration"
	superseded Verdict = "a later version declared a longer period"
)

// declare decides whether a value replaces the queue's current one, and returns the new record. wasSet is false if the queue has only
// ever had the default.
func (d declarations) declare(value, current time.Duration, wasSet bool) (declarations, Verdict) {
	rank := slices.Index(d.Values, value)
	if rank < 0 {
		next := declarations{Values: append(slices.Clone(d.Values), value), Applied: value}
		if len(d.Values) == 0 && wasSet && value < current { // an operator may have extended it before any service declared it
			return next, overridden
		}
		return next, applies
	}
	if d.Offered != nil && *d.Offered == current {
		d.Applied = current
		d.Offered = nil
	}
	switch {
	case value == current:
		d.Offered = nil
		// If an operator has confirmed a rollback by setting the earlier, shorter value, the next deployment may extend it again.
		// An operator's extension stays the operator's, even if an earlier version happens to declare the same.
		d.Applied = min(d.Applied, value)
	case current != d.Applied:
		return d, overridden
	case value < current && rank < len(d.Values)-1:
		d.Offered = &value
		return d, superseded
	default:
		d.Applied = value
	}
	return d, applies
}
