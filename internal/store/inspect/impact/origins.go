// Package impact maps origins to impacts, and reads how a subject is affected by its jobs.
// The rules are in docs/reference/jobs.md, Impact.
//
//   - origins.go: the mapping
//   - subject.go: the impact on a subject
package impact

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// CheckOrigin returns an error if an origin's name is invalid.
func CheckOrigin(origin string) error {
	if err := validate.Kind(origin); err != nil {
		return fmt.Errorf("coppice: origin %w", err)
	}
	return nil
}

// Mapping reads the impacts of all mapped origins, scanning origins_pkey. It takes no locks.
func Mapping(ctx context.Context, db *pgdb.DB) (map[string]tree.Impact, error) {
	impacts := map[string]tree.Impact{}
	err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: db.SQL(`SELECT name, impact FROM {s}.origins ORDER BY name`),
		Rows: func(rows pgx.Rows) error {
			var origin string
			var impact tree.Impact
			return pgdb.ScanEach([]any{&origin, &impact}, func() { impacts[origin] = impact })(rows)
		},
	})
	if err != nil {
		return nil, fmt.Errorf("read the impacts of origins: %w", err)
	}
	return impacts, nil
}

// setSQL upserts origins in array order, using origins_pkey, and audits those that it changes.
const setSQL = `WITH changed AS (
	INSERT INTO {s}.origins AS o (name, impact) SELECT unnest($1::text[]), unnest($2::text[])
	ON CONFLICT (name) DO UPDATE SET impact = excluded.impact WHERE o.impact <> excluded.impact
	RETURNING name, impact
)
INSERT INTO {s}.audit (action, actor, reason, detail)
SELECT 'impact_set', $3::text, $4::text,
	json_build_object('origin', c.name, 'before', (SELECT impact FROM {s}.origins WHERE name = c.name), 'after', c.impact)
FROM changed c`

// Set maps origins to impacts in one statement, and leaves other origins as they are. Locks: the origins' rows, by name.
func Set(ctx context.Context, db *pgdb.DB, impacts map[string]tree.Impact, by storetype.By) error {
	if err := by.Check(); err != nil {
		return err
	}
	origins := slices.Sorted(maps.Keys(impacts))
	values := make([]string, len(origins))
	for i, origin := range origins {
		if err := CheckOrigin(origin); err != nil {
			return err
		}
		if err := impacts[origin].Check(); err != nil {
			return fmt.Errorf("coppice: origin %q: %w", origin, err)
		}
		values[i] = string(impacts[origin])
	}
	err := db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts},
		pgdb.Step{SQL: db.SQL(setSQL), Args: []any{origins, values, by.Actor, pgdb.OrNull(by.Reason)}})
	if err != nil {
		return fmt.Errorf("set the impacts of origins: %w", db.ExplainMissing(err))
	}
	return nil
}

// deleteSQL removes and audits one origin, using origins_pkey.
const deleteSQL = `WITH deleted AS (DELETE FROM {s}.origins WHERE name = $1::text RETURNING name, impact)
INSERT INTO {s}.audit (action, actor, reason, detail)
SELECT 'impact_delete', $2::text, $3::text, json_build_object('origin', name, 'before', impact, 'after', NULL) FROM deleted
RETURNING true`

// Delete removes an origin from the mapping, and reports whether it was mapped. Locks: the origin's row.
func Delete(ctx context.Context, db *pgdb.DB, origin string, by storetype.By) (found bool, err error) {
	if err := CheckOrigin(origin); err != nil {
		return false, err
	}
	if err := by.Check(); err != nil {
		return false, err
	}
	err = db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts},
		pgdb.Step{SQL: db.SQL(deleteSQL), Args: []any{origin, by.Actor, pgdb.OrNull(by.Reason)}, Rows: pgdb.ScanFound(&found)})
	if err != nil {
		return false, fmt.Errorf("delete the impact of origin %q: %w", origin, err)
	}
	return found, nil
}
