package attempt

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// warnSQL uses jobs_pkey and audit_tree, without locks. Concurrent jobs may therefore each add the same warning.
const warnSQL = `INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason)
	SELECT root_id, id, 'warning', queue, 'coppice', $2::text FROM {s}.jobs j WHERE id = $1::bigint
		AND (SELECT true FROM {s}.audit a WHERE a.root_id = j.root_id AND a.action = 'warning' AND a.reason = $2::text LIMIT 1) IS NULL`

// Warn adds a warning to the tree of a live job, unless the tree has it already. The text is stored as plaintext.
func Warn(ctx context.Context, db *pgdb.DB, job tree.ID, text string) error {
	if err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(warnSQL), Args: []any{int64(job), text}}); err != nil {
		return fmt.Errorf("record a warning of job %d: %w", job, err)
	}
	return nil
}

// Warnings returns the first ten warnings of a tree. It uses audit_tree, without locks.
func Warnings(ctx context.Context, db *pgdb.DB, root tree.ID) ([]string, error) {
	texts, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[string],
		`SELECT reason FROM {s}.audit WHERE root_id = $1::bigint AND action = 'warning' GROUP BY reason ORDER BY min(id) LIMIT 10`, int64(root))
	if err != nil {
		return nil, fmt.Errorf("read the warnings of tree %d: %w", root, err)
	}
	return texts, nil
}

// jobWarning is a warning about one job. Its JSON is the detail of the audit row, which only rows of release 0.6.0 have.
type jobWarning struct {
	Text  string `json:"-"`
	Round int    `json:"round,omitempty"`
	Error string `json:"error,omitempty"` // the application's; it is kept apart from Text, so that a hidden queue can hide it
}

func (w jobWarning) String() string {
	text := w.Text
	if w.Round > 0 {
		text = fmt.Sprintf("in round %d, %s", w.Round, text)
	}
	if w.Error != "" {
		text += ": " + w.Error
	}
	return text
}

// jobWarningsSQL uses audit_tree, without locks.
var jobWarningsSQL = `SELECT reason, coalesce((` + jobsql.RedactJSON("a.detail", "a.queue") + `)::text, '{}') FROM {s}.audit a
	WHERE root_id BETWEEN $1::bigint AND $1::bigint AND job_id = $2::bigint AND action = 'warning' ORDER BY root_id DESC, id DESC LIMIT 10`

// JobWarnings returns the latest ten warnings of a job, newest first.
func JobWarnings(ctx context.Context, db *pgdb.DB, root, job tree.ID) ([]string, error) {
	read := func(row pgx.CollectableRow) (string, error) {
		var w jobWarning
		var detail string
		err := row.Scan(&w.Text, &detail)
		_ = json.Unmarshal([]byte(detail), &w) // that of a hidden queue is not an object
		return w.String(), err
	}
	texts, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, read, jobWarningsSQL, int64(root), int64(job))
	if err != nil {
		return nil, fmt.Errorf("read the warnings of job %d: %w", job, err)
	}
	return texts, nil
}
