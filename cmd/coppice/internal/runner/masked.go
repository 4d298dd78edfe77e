package runner

import (
	"context"
	"encoding/json"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/engine"
)

// Masked gives a handler the secrets of the process, through [secret.From], and masks its errors. Every handler gets all secrets,
// because every program inherits the worker's variables.
//
// A handler must itself mask any text that it cuts, since a part of a secret would not be found here.
func Masked(h Handler, secrets *secret.Masker) Handler {
	return func(ctx context.Context, job *Job, kids *engine.Children) (json.RawMessage, error) {
		result, err := h(context.WithValue(secret.With(ctx, secrets), jobKey{}, job), job, kids)
		if engine.Failed(err) {
			err = secrets.MaskError(err)
		}
		return result, err
	}
}
