package migrations

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Querier is the connection that [Check] needs. *pgxpool.Pool, *pgx.Conn and
// pgx.Tx implement it.
type Querier interface {
	// QueryRow runs a query that returns one row, as in pgx.
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// Check reports whether this program can use the tables in schema: they are at
// [Latest], or at a later version that declares itself compatible with it. It is
// cheap enough to run at every start, and writes nothing. It accepts a database that was built from a schema dump.
//
// Errors: *[MissingError], *[OutdatedError], *[NewerError], *[TakenError], *[LostError] or *[CoordinatorError] if it cannot;
// a wrapped [ErrSchemaName] if the name is invalid; any other error comes from
// the server. Inside a transaction, any error leaves it aborted.
func Check(ctx context.Context, db Querier, schema string) error {
	return check(ctx, db, schema, Latest())
}

// check is [Check] for a program that was built for version want.
func check(ctx context.Context, db Querier, schema string, want int64) error {
	if err := ValidSchema(schema); err != nil {
		return err
	}
	have, err := version(ctx, db, schema)
	if err != nil {
		return err
	}
	switch {
	case have < want:
		return &OutdatedError{Schema: schema, Have: have, Want: want}
	case have > want:
		return checkNewer(ctx, db, schema, have, want)
	}
	return nil
}

// version returns the version that schema is at, or *[MissingError], *[TakenError] or *[LostError].
func version(ctx context.Context, db Querier, schema string) (int64, error) {
	// Reads the whole version table, one row per migration; no locks. This mode
	// leaves no prepared statement behind, which PgBouncer in transaction mode could not
	// keep. The simple protocol would leave none either, but pgx rejects it where
	// standard_conforming_strings is off.
	sql := `SELECT coalesce(max(version_id), (` + declaredVersionSQL(schema) + `), 0), to_regclass($1::text) IS NOT NULL
		FROM ` + versionTable(schema) + ` WHERE is_applied`
	var have int64
	var installed bool
	sequence := pgx.Identifier{schema, "job_ids"}.Sanitize() // every version has it
	err := db.QueryRow(ctx, sql, pgx.QueryExecModeExec, sequence).Scan(&have, &installed)
	if isUndefined(err) {
		// Without a version table, the schema counts as missing unless Coppice's sequence exists.
		row := db.QueryRow(ctx, `SELECT to_regclass($1::text) IS NOT NULL`, pgx.QueryExecModeExec, sequence)
		if row.Scan(&installed) != nil || !installed {
			return 0, explainMissing(ctx, db, schema)
		}
	} else if err != nil {
		return 0, fmt.Errorf("read the version of schema %q: %w", schema, err)
	}
	switch {
	case have > 0 && !installed:
		return 0, &TakenError{Schema: schema}
	case have == 0 && installed:
		return 0, &LostError{Schema: schema}
	}
	return have, nil
}

// isUndefined reports whether err means that a table or its schema does not exist.
func isUndefined(err error) bool {
	var pg *pgconn.PgError
	const undefinedTable, invalidSchemaName = "42P01", "3F000"
	return errors.As(err, &pg) && (pg.Code == undefinedTable || pg.Code == invalidSchemaName)
}
