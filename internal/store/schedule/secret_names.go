package schedule

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// SecretName is a variable that a worker's file lists in "secrets".
type SecretName struct {
	Name  string
	Owner string // such as "pipeline sales"; "": only files that a reload has refused list it
}

// secretNamesSQL scans workers, and reads all of schedules_pkey and kind_secrets_pkey, without locks.
const secretNamesSQL = `SELECT name, coalesce(min(owner COLLATE "C"), '') FROM (
	SELECT unnest(secret_names) AS name, 'worker ' || id AS owner FROM {s}.workers
	UNION ALL SELECT unnest(refused_secret_names), NULL FROM {s}.workers
	UNION ALL SELECT unnest(secret_names), 'pipeline ' || name FROM {s}.schedules
		WHERE name > '' AND secret_names IS NOT NULL AND (name = ANY ($1::text[])) IS NOT TRUE
	UNION ALL SELECT name, 'kind ' || kinds[1] FROM {s}.kind_secrets WHERE name > '' AND (kinds && $2::text[]) IS NOT TRUE) n GROUP BY name`

// SecretNames returns the secrets in the files of all workers, and in the last file of each pipeline and kind, whose workers may
// be down. It leaves out the last files of the caller's own pipelines and kinds, which the caller has replaced.
func SecretNames(ctx context.Context, db *pgdb.DB, pipelines, kinds []string) ([]SecretName, error) {
	names, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[SecretName], secretNamesSQL, pipelines, kinds)
	if err != nil {
		return nil, fmt.Errorf("list the names of secrets: %w", db.ExplainMissing(err))
	}
	return names, nil
}

const (
	// forgetNamesSQL reads all of kind_secrets_pkey, and locks the rows that it deletes.
	forgetNamesSQL = `DELETE FROM {s}.kind_secrets WHERE name > '' AND kinds && $1::text[] AND (name = ANY ($2::text[])) IS NOT TRUE`

	// noteNameSQL locks one row, by kind_secrets_pkey, unless it is up to date.
	noteNameSQL = `INSERT INTO {s}.kind_secrets (name, kinds) SELECT $1::text, $2::text[]
		WHERE NOT EXISTS (SELECT FROM {s}.kind_secrets WHERE name = $1::text AND kinds = $2::text[])
		ON CONFLICT (name) DO UPDATE SET kinds = excluded.kinds`
)

// NoteKindSecrets records the secrets in a load's files of kinds. Only the first call deletes those that the files no longer list,
// so that a worker with old files does not undo a later load.
func NoteKindSecrets(ctx context.Context, db *pgdb.DB, load *Load) error {
	options := pgdb.TxOptions{PoolWait: pgdb.ShortPoolWait}
	names := slices.Sorted(maps.Keys(load.KindsBySecret))
	if len(load.Kinds) > 0 && !load.forgotSecrets {
		if err := db.Batch(ctx, options, pgdb.Step{SQL: db.SQL(forgetNamesSQL), Args: []any{load.Kinds, names}}); err != nil {
			return fmt.Errorf("delete the names of former secrets: %w", err)
		}
		load.forgotSecrets = true
	}
	for _, name := range names {
		if err := db.Batch(ctx, options, pgdb.Step{SQL: db.SQL(noteNameSQL), Args: []any{name, load.KindsBySecret[name]}}); err != nil {
			return fmt.Errorf("record the name of a secret: %w", err)
		}
	}
	return nil
}
