package lease

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Reloader is a worker that reloads its files at a signal, with the outcome of its last reload.
type Reloader struct {
	ID     tree.WorkerID
	PID    int
	ReadAt time.Time // see [Files]
	Errors []string  // nil if it serves the files that it read then
}

// reloadersSQL scans workers, without locks. A worker that drains ignores the signal.
const reloadersSQL = `SELECT id, pid, files_read_at, reload_errors FROM {s}.workers
	WHERE host = $1::text AND files_read_at IS NOT NULL AND expires_at > now() AND NOT stopping ORDER BY id`

// Reloaders returns the live workers of a host that were started with --reload.
func Reloaders(ctx context.Context, db *pgdb.DB, host string) ([]Reloader, error) {
	workers, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[Reloader], reloadersSQL, tree.CleanText(host, tree.MaxKindBytes))
	if err != nil {
		return nil, fmt.Errorf("list the workers that can reload: %w", err)
	}
	return workers, nil
}
