package startgate

import "context"

// Keys are a job's group and limit. "" means none.
type Keys struct{ Group, Limit string }

type keysKey struct{}

// WithKeys returns the context of a handler whose job was claimed with these keys.
func WithKeys(ctx context.Context, keys Keys) context.Context {
	return context.WithValue(ctx, keysKey{}, keys)
}

// KeysOf returns the keys of [WithKeys], and whether the context has any.
func KeysOf(ctx context.Context) (Keys, bool) {
	keys, ok := ctx.Value(keysKey{}).(Keys)
	return keys, ok
}

// KeysError is returned by a handler whose job must not start until it has other keys. The job returns to its queue with these, and
// with its attempt.
type KeysError struct{ Keys Keys }

func (*KeysError) Error() string { return "the job returns to its queue, to wait for its step's limit" }
