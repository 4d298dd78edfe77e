package queues

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Ensure creates the rows of queues that have none, in ascending order of name, using queues_pkey.
func Ensure(ctx context.Context, db *pgdb.DB, tx pgx.Tx, names []string) error {
	if pgdb.InTestTx(db) { // parallel tests would wait for each other's uncommitted rows
		return nil
	}
	names = slices.Sorted(slices.Values(names))
	_, err := tx.Exec(ctx, db.SQL(`
		INSERT INTO {s}.queues (name) SELECT q FROM unnest($1::text[]) AS q ORDER BY q COLLATE "C"
		ON CONFLICT (name) DO NOTHING`), names)
	return err
}

// Settings are the settings of a queue that its workers need.
type Settings struct {
	KeepHistory time.Duration // how long finished jobs are kept; zero: not at all
	Paused      bool          // nothing is claimed from it
	KeepLogs    string        // "all" or "none"; "": those of failed attempts
	Fair        bool          // its slots are divided among shares
}

// ReadSettings reads the settings of queues. A queue without a row has the defaults.
func ReadSettings(ctx context.Context, db *pgdb.DB, names []string) (map[string]Settings, error) {
	out := make(map[string]Settings, len(names))
	for _, n := range names {
		if err := validate.Queue(n); err != nil {
			return nil, fmt.Errorf("coppice: queue %w", err)
		}
		out[n] = Settings{KeepHistory: tree.DefaultHistoryRetention}
	}
	read := func(rows pgx.Rows) error {
		var name, logs string
		var keep *int64
		var paused, fair bool
		return pgdb.ScanEach([]any{&name, &keep, &paused, &logs, &fair}, func() {
			q := out[name]
			q.Paused, q.KeepLogs, q.Fair = paused, logs, fair
			if keep != nil {
				q.KeepHistory = time.Duration(*keep)
			}
			out[name] = q
		})(rows)
	}
	// It uses queues_pkey and takes no locks.
	err := pgdb.Poll(ctx, db, pgdb.AdHoc(), pgdb.Step{SQL: db.SQL(`
		SELECT name, ` + pgdb.Nanos("history_retention") + `, paused_at IS NOT NULL, coalesce(keep_logs, ''), fair FROM {s}.queues
		WHERE name = ANY ($1::text[])`), Args: []any{names}, Rows: read})
	if err != nil {
		return nil, fmt.Errorf("read queues: %w", err)
	}
	return out, nil
}
