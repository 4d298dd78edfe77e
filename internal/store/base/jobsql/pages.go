package jobsql

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// PagePosition is the checkpoint of a paged job: the cursor of its next page, or that it has read the last.
type PagePosition struct {
	Cursor json.RawMessage `json:"cursor,omitempty"`
	Last   bool            `json:"last,omitempty"`
}

// HasMorePages is true if a tree has no total, because its root or a live job has not read its last page. It uses jobs_paging, dead_jobs_pkey
// and history_id.
func HasMorePages(root string) string {
	return `(EXISTS (SELECT FROM {s}.jobs WHERE root_id = ` + root + ` AND more_pages)
		OR (SELECT more_pages FROM {s}.dead_jobs WHERE id = ` + root + `
			UNION ALL SELECT more_pages FROM {s}.history WHERE id = ` + root + ` LIMIT 1) IS TRUE)`
}

// ReadMorePages evaluates [HasMorePages] for a tree.
func ReadMorePages(ctx context.Context, db *pgdb.DB, root tree.ID) (more bool, err error) {
	read := pgdb.Step{SQL: db.SQL(`SELECT ` + HasMorePages(`$1::bigint`)), Args: []any{int64(root)}, Rows: pgdb.ScanRow(&more)}
	if err := db.Batch(ctx, pgdb.TxOptions{}, read); err != nil {
		return false, fmt.Errorf("look for the paged jobs of tree %d: %w", root, err)
	}
	return more, nil
}
