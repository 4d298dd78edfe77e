package claim

import (
	"context"
	"math"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// SetMaxRunning is [SetLimit] for the number of running jobs alone. The key keeps its rate, which somebody else may have set.
func SetMaxRunning(ctx context.Context, db *pgdb.DB, key string, maxRunning int, by storetype.By) error {
	if err := (Limit{MaxRunning: maxRunning}).Check(); err != nil {
		return err
	}
	changed, err := changeLimit(ctx, db, key, maxRunning, by, "limit_set", `
		INSERT INTO {s}.limits AS l (key, max_running, burst, tokens, rate_lowered_at) VALUES ($1::text, $2::integer, 1, 1, clock_timestamp())
		ON CONFLICT (key) DO UPDATE SET max_running = $2::integer WHERE l.max_running IS DISTINCT FROM $2::integer`, int32(maxRunning))
	if changed && err == nil {
		outwaitAdmissions(ctx, db, keyExceededSQL, key, int32(maxRunning), false)
	}
	return err
}

// LiftMaxRunning undoes [SetMaxRunning]. It deletes the key's limit unless that has a rate. Locks: as [SetLimit].
func LiftMaxRunning(ctx context.Context, db *pgdb.DB, key string, by storetype.By) error {
	deleted, err := changeLimit(ctx, db, key, math.MaxInt32, by, "limit_delete", `DELETE FROM {s}.limits WHERE key = $1::text AND rate IS NULL`)
	if deleted || err != nil {
		return err
	}
	_, err = changeLimit(ctx, db, key, MaxLimitRunning, by, "limit_set",
		`UPDATE {s}.limits SET max_running = NULL WHERE key = $1::text AND rate IS NOT NULL AND max_running IS NOT NULL`)
	return err
}
