package pgdb

import (
	"context"
	"time"
)

// A handler may hold a transaction while it reads results, saves progress or inserts a job. Once every connection of the pool is in such a
// transaction, those calls would wait for each other forever. So they wait only briefly, and then share a few connections outside the pool.

type handlerKey struct{}

// ForHandler returns a context for the calls of a handler, which may itself hold a connection of the pool.
func ForHandler(ctx context.Context) context.Context {
	if IsForHandler(ctx) {
		return ctx
	}
	return context.WithValue(ctx, handlerKey{}, true)
}

// IsForHandler reports whether ctx comes from [ForHandler].
func IsForHandler(ctx context.Context) bool { return ctx.Value(handlerKey{}) != nil }

// fullPoolWait is how long a handler's call waits for a full pool. It keeps a pool that is merely busy from opening more connections.
const fullPoolWait = 100 * time.Millisecond

// handlerPoolWait returns the PoolWait of a handler's call that has none.
func (db *DB) handlerPoolWait() time.Duration {
	switch {
	case !db.PoolExhausted(): // a shorter wait could interrupt a ping or a login
		return ShortPoolWait
	case db.spares.hasIdle(): // so that a loop of calls waits only once
		return time.Nanosecond
	}
	return fullPoolWait
}
