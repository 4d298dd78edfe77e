package jobsql

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// HiddenError refuses an export that would hold [Hidden] in place of a queue's data. Such a file looks complete, and may be all that
// remains once the jobs are deleted.
type HiddenError struct{ Queue string }

func (e *HiddenError) Error() string {
	return fmt.Sprintf("queue %q is hidden, so the export would lack its args, results and errors", clip.String(e.Queue, 60))
}

// Withheld lists the queues whose data a DB redacts.
type Withheld []string

// ReadWithheld returns the hidden queues if db is redacted, and otherwise none. It scans queues, and takes no locks.
func ReadWithheld(ctx context.Context, db *pgdb.DB) (Withheld, error) {
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], `SELECT name FROM {s}.queues WHERE {redact} AND hidden ORDER BY name`)
	if err != nil {
		return nil, fmt.Errorf("list hidden queues: %w", err)
	}
	return names, nil
}

// Refuse returns a [*HiddenError] if one of the queues is withheld.
func (w Withheld) Refuse(queues ...string) error {
	for _, queue := range queues {
		if slices.Contains(w, queue) {
			return &HiddenError{queue}
		}
	}
	return nil
}

// Among returns the withheld queues that a filter's list admits. A nil list admits all.
func (w Withheld) Among(queues []string) []string {
	return slices.DeleteFunc(slices.Clone(w), func(queue string) bool { return queues != nil && !slices.Contains(queues, queue) })
}
