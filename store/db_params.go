package store

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// column collects one property of a batch as an array parameter.
func column[R, T any](batch []R, f func(R) T) []T {
	out := make([]T, len(batch))
	for i, row := range batch {
		out[i] = f(row)
	}
	return out
}

// sparseColumn is column for a property whose zero value is sent as NULL. If no row has it the whole array is NULL, which
// costs nothing to send or to read: unnest pads it with NULLs to the length of the arrays beside it.
func sparseColumn[R any, T comparable](batch []R, f func(R) T) []T {
	var out []T
	var null T
	for i, row := range batch {
		v := f(row)
		if v == null {
			continue
		}
		if out == nil {
			out = make([]T, len(batch))
		}
		out[i] = v
	}
	return out
}

// orNull turns the zero value into SQL's NULL.
func orNull[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return new(v) // not &v, which would allocate for NULLs too
}

// pointers lets column and sparseColumn read large structs without copying them.
func pointers[T any](values []T) []*T {
	out := make([]*T, len(values))
	for i := range values {
		out[i] = &values[i]
	}
	return out
}

// millis converts a duration to milliseconds for use as an SQL parameter.
func millis(d time.Duration) int64 { return d.Milliseconds() }

// millisUp rounds d up to milliseconds, so that a positive duration never becomes zero.
func millisUp(d time.Duration) int64 {
	ms := d / time.Millisecond
	if d%time.Millisecond > 0 {
		ms++
	}
	return int64(ms)
}

// microsUp rounds d up to microseconds, the precision of a timestamp, so that a delay is never shortened.
func microsUp(d time.Duration) int64 {
	us := d.Microseconds()
	if d%time.Microsecond > 0 {
		us++
	}
	return us
}

// orNullMicros is microsUp, with nil as NULL.
func orNullMicros(d *time.Duration) *int64 {
	if d == nil {
		return nil
	}
	us := microsUp(*d)
	return &us
}

// union merges two sorted slices that have no duplicates.
func union[T cmp.Ordered](a, b []T) []T {
	if len(b) == 0 {
		return a
	}
	out := append(slices.Clip(a), b...)
	slices.Sort(out)
	return slices.Compact(out)
}

// sortedKeys returns the keys of a map in ascending order. The result is never nil, which would be sent as NULL.
func sortedKeys[V any](set map[int64]V) []int64 {
	out := slices.AppendSeq(make([]int64, 0, len(set)), maps.Keys(set))
	slices.Sort(out)
	return out
}
