package schedule

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// retireSQL takes the version in effect out of the order of versions, in those of the schedules $1 that have another than $2, unless a
// live worker serves the pipeline with another digest than $3 and is not among $4. It uses schedules_pkey, scans workers, and skips
// locked rows.
const retireSQL = `UPDATE {s}.schedules SET versions = array_remove(versions, version) WHERE name = ANY (ARRAY(
	SELECT s.name FROM unnest($1::text[], $2::text[], $3::text[]) AS u(name, version, digest) CROSS JOIN LATERAL (
		SELECT name FROM {s}.schedules s WHERE s.name = u.name AND s.owner = '` + PipelineOwner + `' AND s.version <> u.version
			AND NOT EXISTS (SELECT FROM {s}.workers w WHERE w.expires_at > now() AND NOT w.stopping AND (w.id = ANY ($4::bigint[])) IS NOT TRUE
				AND '` + params.RootKindPrefix + `' || u.name = ANY (w.kinds || w.finalizes)
				AND w.file_digests[array_position(w.pipelines, u.name)] IS DISTINCT FROM u.digest)
		FOR UPDATE SKIP LOCKED) s))`

// RetireUnserved prepares the declaration of pipeline files with some digests, by name. Where no worker has the version that is in effect
// any more, the declaration then replaces it at once, even if it is an earlier one. The crashed workers do not count.
func RetireUnserved(ctx context.Context, db *pgdb.DB, declared []scheduletype.Definition, digests map[string]string, crashed []int64) error {
	var names, versions, ownDigests []string
	for _, def := range declared {
		if p, err := Prepare(def, db.Cipher(), true); err == nil { // the declaration reports the error
			names = append(names, def.Name)
			versions = append(versions, p.version)
			ownDigests = append(ownDigests, digests[def.Name])
		}
	}
	if err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(retireSQL), Args: []any{names, versions, ownDigests, crashed}}); err != nil {
		return fmt.Errorf("retire the definitions that no worker has: %w", db.ExplainMissing(err))
	}
	return nil
}

// OldestUnfinishedRun returns the start of the oldest run of a schedule that is live or dead, or zero. It uses period_runs_period, without
// locks.
func OldestUnfinishedRun(ctx context.Context, db *pgdb.DB, name string) (time.Time, error) {
	return pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[time.Time], `SELECT coalesce(min(started_at), '0001-01-01 00:00Z')
		FROM {s}.period_runs WHERE schedule = $1::text AND state IN ('running', 'stalled', 'dead')`, name)
}
