// Package declared decides when a setting in a service's configuration applies, such as a retention or a limit.
//
// A service declares its settings each time it starts, and only a new, safer value replaces an operator's setting. It is not enough to
// remember the last one. Suppose that version 1 keeps dead letters for 7 days and version 2 for 30. If a process of version 1 restarts
// during the deployment, its 7 days would look new, and its reaper would purge three weeks of them. So, like a schedule, a setting remembers
// the order in which its values first appeared, and in doubt the safer one applies.
package declared

import "slices"

// Record is what services have declared for one setting.
type Record[T comparable] struct {
	Values  []T `json:"values"`  // in the order of their first appearance
	Applied T   `json:"applied"` // if the setting has another value, someone has changed it since
	// Offered is the earlier value that a service last failed to apply. An operator who sets it confirms a rollback.
	Offered *T `json:"offered,omitempty"`
}

// Verdict says what becomes of a declared value.
type Verdict string

// The verdicts. The text of a refusal is its reason, for people.
const (
	Applies    Verdict = "it applies"
	Overridden Verdict = "it was set outside the configuration"
	Superseded Verdict = "a later version declared a safer value"
)

// isChanged reports whether someone has changed the setting since a service declared it.
func (r Record[T]) isChanged(current T) bool { return len(r.Values) > 0 && r.Applied != current }

// Declare decides whether a value replaces the current one, and returns the new record. wasSet is false if the setting has only ever had
// its default.
func (r Record[T]) Declare(value, current T, wasSet bool, isRiskier func(a, b T) bool) (Record[T], Verdict) {
	rank := slices.Index(r.Values, value)
	if rank < 0 {
		next := Record[T]{Values: append(slices.Clone(r.Values), value), Applied: value}
		predatesDeclarations := len(r.Values) == 0 && wasSet
		if (predatesDeclarations || r.isChanged(current)) && isRiskier(value, current) { // whoever chose the value may not know of the operator's
			return next, Overridden
		}
		return next, Applies
	}
	if r.Offered != nil && *r.Offered == current {
		r.Applied = current
		r.Offered = nil
	}
	switch {
	case value == current:
		r.Offered = nil
		// If an operator has confirmed a rollback by setting the earlier, riskier value, the next deployment may make it safer again.
		// An operator's safer value stays the operator's, even if an earlier version happens to declare the same.
		if isRiskier(value, r.Applied) {
			r.Applied = value
		}
	case current != r.Applied:
		return r, Overridden
	case isRiskier(value, current) && rank < len(r.Values)-1:
		r.Offered = &value
		return r, Superseded
	default:
		r.Applied = value
	}
	return r, Applies
}
