package view

import "reflect"

// LeftOut counts the jobs that a list or an action leaves out because its conditions cannot be evaluated for them. A list has
// the count on its first page.
type LeftOut struct {
	Unevaluated        int64 `json:"unevaluated,omitempty"`          // left out, because where needs data that is encrypted, hidden or not kept
	UnevaluatedAtLeast bool  `json:"unevaluated_at_least,omitempty"` // only some of the jobs were examined for that count

	FilterCheck
}

// SetLeftOut sets the count of a result that embeds it.
func (l *LeftOut) SetLeftOut(to LeftOut) { *l = to }

// FilterCheck is part of every result that has a filter.
type FilterCheck struct {
	FilterWarnings []string `json:"filter_warnings,omitempty"` // likely mistakes, such as a key that no job has, or "held": false
}

func (c *FilterCheck) setFilterWarnings(warnings []string) { c.FilterWarnings = warnings }

// WithFilterWarnings returns a result with the warnings, if it embeds a [FilterCheck]. If it is a pointer, it is changed in place.
func WithFilterWarnings(result any, warnings []string) any {
	if len(warnings) == 0 || result == nil {
		return result
	}
	if value := reflect.ValueOf(result); value.Kind() == reflect.Struct {
		copied := reflect.New(value.Type())
		copied.Elem().Set(value)
		result = copied.Interface()
	}
	if checked, ok := result.(interface{ setFilterWarnings([]string) }); ok {
		checked.setFilterWarnings(warnings)
	}
	return result
}
