package bridge

import "context"

type batchKey struct{}

// WithBatch marks the context of a batch handler's call, which belongs to no single job.
func WithBatch(ctx context.Context) context.Context { return context.WithValue(ctx, batchKey{}, true) }

// InBatch reports whether ctx derives from [WithBatch].
func InBatch(ctx context.Context) bool { return ctx.Value(batchKey{}) != nil }
