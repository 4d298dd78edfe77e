package rekey

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// KeyUse counts the payloads that one key encrypts in one table.
type KeyUse struct {
	KeyID    string // "": plaintext
	Table    string
	Payloads int64
}

// Usage counts the payloads of each key and table, ordered by both. It reads the whole tables in one statement, so that it
// cannot miss a job that moves between them. It takes no locks.
func Usage(ctx context.Context, db *pgdb.DB) ([]KeyUse, error) {
	var parts []string
	for _, p := range places() {
		parts = append(parts, `SELECT k.key, '`+p.table+`' AS place, count(*)
			FROM {s}.`+p.table+` r CROSS JOIN LATERAL (`+p.keysSQL()+`) k GROUP BY k.key`)
	}
	text := `SELECT * FROM (` + strings.Join(parts, " UNION ALL ") + `) u ORDER BY key COLLATE "C", place COLLATE "C"`
	uses, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgx.RowToStructByPos[KeyUse], text)
	if err != nil {
		return nil, fmt.Errorf("count payloads by key: %w", err)
	}
	return uses, nil
}
