package api

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/ops"
)

// plaintextCheckEvery is how often a handler without keys checks whether it should have some.
const plaintextCheckEvery = time.Minute

// warnOfPlaintext logs a warning if the request is about to store a payload as plaintext among encrypted ones.
func (c *call) warnOfPlaintext(ctx context.Context) {
	checked := &c.server.plaintextCheckedAt
	last := checked.Load()
	if last != nil && time.Since(*last) < plaintextCheckEvery || !checked.CompareAndSwap(last, new(time.Now())) {
		return
	}
	if ops.LacksKeys(ctx, c.store) {
		c.server.config.Logger.WarnContext(ctx, "recent jobs are encrypted, but the API has no keys and stores payloads as plaintext; "+
			"set COPPICE_ENCRYPTION_KEYS for coppice serve, or give the store a codec", "actor", c.Actor)
	}
}
