package schedule

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// OncePipeline is a declared pipeline with once-only steps.
type OncePipeline struct {
	Name     string
	Steps    []string // the once-only ones
	Document []byte
	Path     string // as in [File]
}

// oncePipelinesSQL reads all of schedules_pkey, without locks.
const oncePipelinesSQL = `SELECT name, steps, job::text, coalesce(file_path, '')
	FROM {s}.schedules, {s}.once_steps({name}, name) AS steps WHERE name > '' AND owner = '` + PipelineOwner + `' AND steps <> '{}' ORDER BY name`

// OncePipelines returns the pipelines whose stored definitions have once-only steps.
func OncePipelines(ctx context.Context, db *pgdb.DB) ([]OncePipeline, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowToStructByPos[OncePipeline], oncePipelinesSQL)
	if err != nil {
		return nil, fmt.Errorf("list the pipelines with once-only steps: %w", db.ExplainMissing(err))
	}
	return found, nil
}
