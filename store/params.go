package store

// column collects one property of a batch as an array parameter.
func column[R, T any](batch []R, f func(R) T) []T {
	out := make([]T, len(batch))
	for i, row := range batch {
		out[i] = f(row)
	}
	return out
}

// sparse is column for a property whose zero value is sent as NULL. If no row has it the whole array is NULL, which
// costs nothing to send or to read: unnest pads it with NULLs to the length of the arrays beside it.
func sparse[R any, T comparable](batch []R, f func(R) T) []T {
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

// pointers lets column and sparse go through large structs without copying them.
func pointers[T any](values []T) []*T {
	out := make([]*T, len(values))
	for i := range values {
		out[i] = &values[i]
	}
	return out
}
