package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/engine"
)

// redactedKey is the context key of an attempt's *atomic.Pointer[string], which names a secret that [Redact] has masked.
type redactedKey struct{}

// Masked gives a handler the secrets of the process, through [secret.From], and masks its errors. Every handler gets all secrets,
// because every program inherits the worker's variables. It also passes the result to [Redact], and warns of what that has changed.
//
// A handler must itself mask any text that it cuts, since a part of a secret would not be found here.
func Masked(h Handler, secrets *secret.Masker) Handler {
	return func(ctx context.Context, job *Job, kids *engine.Children) (json.RawMessage, error) {
		var redacted atomic.Pointer[string]
		ctx = context.WithValue(secret.With(ctx, secrets), redactedKey{}, &redacted)
		ctx = context.WithValue(ctx, jobKey{}, job)
		result, err := h(ctx, job, kids)
		if engine.Failed(err) {
			err = secrets.MaskError(err)
		}
		result = Redact(ctx, result)
		if name := redacted.Load(); name != nil {
			Warn(ctx, job, fmt.Sprintf("the output of %s contained the secret %s, which is stored as [redacted]; "+
				"let the program that needs it read the variable, or if it is no secret, remove it from that file and reload; then rerun the job",
				job.Kind, *name))
		}
		return result, err
	}
}

// Redact masks the secrets of refused files, which fail no job, in JSON that a handler is about to store: a result, a child, a row or
// a checkpoint. Outside a [Masked] handler it changes nothing.
func Redact(ctx context.Context, value json.RawMessage) json.RawMessage {
	redacted, inHandler := ctx.Value(redactedKey{}).(*atomic.Pointer[string])
	if !inHandler {
		return value
	}
	masked, name := secret.From(ctx).MaskRefused(value)
	if name == "" {
		return value
	}
	redacted.Store(&name)
	if !json.Valid(masked) { // the secret was a number
		masked, _ = json.Marshal(string(masked)) // a string cannot fail
	}
	return masked
}
