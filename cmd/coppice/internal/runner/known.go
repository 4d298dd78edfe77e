package runner

import (
	"context"
	"encoding/json"
)

// Known is what the caller of a [Handler] already knows about its job. What it leaves empty is read from the database.
type Known struct {
	Key    string                     // among its siblings
	Inputs map[string]json.RawMessage // the results of all its dependencies, which have all completed
}

type knownKey struct{}

// WithKnown returns the context for the handler of the job that known describes.
func WithKnown(ctx context.Context, known Known) context.Context {
	return context.WithValue(ctx, knownKey{}, known)
}

// KnownFrom returns what was passed to [WithKnown], or the zero value.
func KnownFrom(ctx context.Context) Known {
	known, _ := ctx.Value(knownKey{}).(Known)
	return known
}
