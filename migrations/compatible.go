package migrations

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// declaration is the comment that every migration after the first puts on the version table. A comment needs no
// privilege to read, so a role that was granted its tables before the migration can still start.
const declaration = "Coppice schema version %d; oldest program version %d"

// checkNewer returns *[NewerError] unless the schema, which is at version have, declares that a program built for
// version want can use it.
func checkNewer(ctx context.Context, db Querier, schema string, have, want int64) error {
	var comment string
	// Reads pg_description by its index; no locks.
	err := db.QueryRow(ctx, `SELECT coalesce(obj_description($1::text::regclass, 'pg_class'), '')`,
		pgx.QueryExecModeExec, versionTable(schema)).Scan(&comment)
	if err != nil {
		return fmt.Errorf("read which programs can use schema %q: %w", schema, err)
	}
	newer := &NewerError{Schema: schema, Have: have, Want: want}
	var declared, oldest int64
	// A declaration of an earlier version says nothing about this one. One of a later version, left by a migration
	// that is still running, is at least as strict.
	if _, err := fmt.Sscanf(comment, declaration, &declared, &oldest); err != nil || declared < have {
		return newer
	}
	if newer.Oldest = oldest; oldest > want {
		return newer
	}
	return nil
}
