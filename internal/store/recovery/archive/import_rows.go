package archive

import (
	"context"
	"math/rand/v2"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// copyRows writes the rows of the letters, and those of their attempts and logs.
func (m *importer) copyRows(ctx context.Context) error {
	var attempts, logs [][]any
	for _, l := range m.letters {
		l.claimSeq = int64(len(l.Logs)) + rand.Int64N(1e12) // as the column's default, with room below for the logs
		for _, a := range l.Attempts {
			attempts = append(attempts, []any{
				l.id, l.root, pgdb.OrNull(a.Worker), a.At, a.Attempt, a.Round, clean(a.Outcome), clean(a.Error), pgdb.OrNull(clean(a.Stack)),
				pgdb.OrNull(clean(a.Version)),
			})
		}
		for i, g := range l.Logs {
			logs = append(logs, []any{
				l.id, l.claimSeq - int64(len(l.Logs)-1-i), 0, max(len(g.Text), 1), g.At, g.Attempt, g.Round, false, clean(g.Status), g.Kind, []byte(g.Stored),
				pgdb.OrNull(clean(g.Version)),
			})
		}
	}
	var values []any
	letters := pgx.CopyFromSlice(len(m.letters), func(i int) ([]any, error) {
		values = m.letters[i].appendTo(append(values[:0], m.now))
		return values, nil
	})
	for _, table := range []struct {
		name, columns string
		rows          pgx.CopyFromSource
		empty         bool
	}{
		{"dead_jobs", importedColumns(), letters, false},
		{"job_errors", "job_id root_id worker_id at attempt round outcome error stack app_version", pgx.CopyFromRows(attempts), attempts == nil},
		{"job_logs", "job_id claim_seq worker_id size updated_at attempt round discarded status kind log app_version", pgx.CopyFromRows(logs), logs == nil},
	} {
		if table.empty {
			continue
		}
		if _, err := m.tx.CopyFrom(ctx, pgx.Identifier{m.db.Schema(), table.name}, strings.Fields(table.columns), table.rows); err != nil {
			return err
		}
	}
	return nil
}

// clean removes what PostgreSQL cannot store from a text that is only shown.
func clean(text string) string {
	if validate.Text(text) == nil {
		return text
	}
	return tree.CleanText(text, len(text))
}

const letterColumns = `id root_id parent_id claim_seq created_at run_at failed_at state kind queue child_key reason fingerprint error
	args checkpoint steps meta tags dropped_key kept app_version`

// importedColumns lists the columns of dead_jobs that an import writes.
func importedColumns() string {
	return "imported_at " + letterColumns + " " + strings.Join(settingColumns(), " ")
}

// appendTo appends the values of letterColumns and settingColumns.
func (l *letter) appendTo(values []any) []any {
	s, key := l.Options.settings, l.Key
	if l.mayHaveCompleted() {
		s.Effect = new(withOnceMarker(s.Effect))
	}
	if l.fate == becomesRoot {
		s.ParentRound, key = nil, nil
	}
	var tags any
	if len(l.Tags) > 0 {
		tags = l.Tags
	}
	return s.appendTo(append(values,
		l.id, l.root, l.parent, l.claimSeq, l.createdAt, l.createdAt, l.FailedAt, string(tree.Dead), l.Kind, l.Queue, key, l.Reason, clean(l.Fingerprint),
		pgdb.OrNull(clean(l.Error)), []byte(l.Args), []byte(l.Checkpoint), []byte(l.Steps), []byte(l.Meta), tags, l.DroppedKey, l.Kept, l.Version))
}

// withOnceMarker returns the effects in flight of an undecided job.
func withOnceMarker(effects *string) string {
	switch {
	case effects == nil:
		return reserved.OnceEffect
	case strings.HasPrefix(*effects, reserved.OnceEffect):
		return *effects
	}
	return reserved.OnceEffect + validate.StepSeparator + *effects
}
