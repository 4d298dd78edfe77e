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

// HasLivePages is true if a live job of a tree has yet to read its last page. It uses jobs_paging.
func HasLivePages(root string) string {
	return `EXISTS (SELECT FROM {s}.jobs WHERE root_id = ` + root + ` AND more_pages)`
}

// ReadMorePages reports whether a tree has no total, because its root or a live job has not read its last page. It also uses dead_jobs_pkey
// and history_id.
func ReadMorePages(ctx context.Context, db *pgdb.DB, root tree.ID) (more bool, err error) {
	query := `SELECT ` + HasLivePages(`$1::bigint`) + ` OR (SELECT more_pages FROM {s}.dead_jobs WHERE id = $1::bigint
		UNION ALL SELECT more_pages FROM {s}.history WHERE id = $1::bigint LIMIT 1) IS TRUE`
	read := pgdb.Step{SQL: db.SQL(query), Args: []any{int64(root)}, Rows: pgdb.ScanRow(&more)}
	if err := db.Batch(ctx, pgdb.TxOptions{}, read); err != nil {
		return false, fmt.Errorf("look for the paged jobs of tree %d: %w", root, err)
	}
	return more, nil
}
