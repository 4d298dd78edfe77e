package view

import "time"

// encodable returns t in UTC if it is past the year 9999 in the local zone, which JSON encoding refuses.
func encodable(t *time.Time) *time.Time {
	if t != nil && t.Year() > 9999 {
		return new(t.UTC())
	}
	return t
}

// orNil returns nil for the zero time, which is then encoded as null.
func orNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// orEmpty returns an empty list for nil, which is then encoded as [].
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// orNullSeconds converts an optional duration to seconds.
func orNullSeconds(d *time.Duration) *float64 {
	if d == nil {
		return nil
	}
	return new(d.Seconds())
}

// List converts each element of a list. The result is never nil, so it is never encoded as null.
func List[In, Out any](list []In, convert func(In) Out) []Out {
	out := make([]Out, len(list))
	for i, v := range list {
		out[i] = convert(v)
	}
	return out
}
