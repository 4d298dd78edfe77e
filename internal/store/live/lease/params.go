package lease

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// declareParams adds [WorkerInfo.Params] to the row of a new worker, using workers_pkey.
func declareParams(ctx context.Context, db *pgdb.DB, tx pgx.Tx, id tree.WorkerID, params map[string][]string) error {
	text, err := json.Marshal(params)
	if err == nil {
		_, err = tx.Exec(ctx, db.SQL(`UPDATE {s}.workers SET params = $2::text::jsonb WHERE id = $1::bigint`), int64(id), string(text))
	}
	return err
}

// declaredParamsSQL scans workers, without locks.
const declaredParamsSQL = `SELECT DISTINCT ARRAY(SELECT jsonb_array_elements_text(w.params -> $1::text))
	FROM {s}.workers w, (SELECT $3::text AS kind, $4::boolean AS finalizes) d
	WHERE w.expires_at > now() AND NOT w.stopping AND $2::text = ANY (w.queues) AND ` + jobsql.HasHandler

// DeclaredParams returns the names of the params in each version of a pipeline's file that a live worker could run a job with.
func DeclaredParams(ctx context.Context, db *pgdb.DB, pipeline, queue, kind string, finalizes bool) ([][]string, error) {
	lists, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[[]string], declaredParamsSQL, pipeline, queue, kind, finalizes)
	if err != nil {
		return nil, fmt.Errorf("read the params of other workers: %w", err)
	}
	return lists, nil
}
