package cli

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/rekey"
	"github.com/coppicehq/coppice/store"
)

// warnOfPlaintext warns if the command would store a payload as plaintext among encrypted ones. Call it before storing one.
func (a *App) warnOfPlaintext(ctx context.Context, st *store.Store) {
	if rekey.LacksKeys(ctx, pgdb.Of(st)) {
		a.hint("warning: recent jobs are encrypted, but %s is not set, so payloads are stored as plaintext", keysEnv)
	}
}
