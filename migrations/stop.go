package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// ErrWorkersRunning is wrapped by the error of a migration that needs a stop, if the lease of any worker is live. That error names
// the workers. The schema is unchanged, and they go on working.
var ErrWorkersRunning = errors.New("workers are running")

// workersRunningCode is the SQLSTATE with which a migration's check refuses. Its message begins with that of ErrWorkersRunning.
const workersRunningCode = "55W01"

// workerCheck returns the check for live workers of a migration that needs a stop, and nothing for any other.
func (s script) workerCheck() string {
	_, rest, _ := strings.Cut(s.up, "-- The check for live workers.\n")
	check, _, _ := strings.Cut(rest, "-- End of the check.")
	return withoutBlocks(check)
}

// earlyCheck returns the first check for live workers on the way from one version to another, or nothing. Every way to upgrade runs it
// first, so that a refusal leaves the schema at its version, and holds up no worker. It takes no locks, so the migration checks again.
func earlyCheck(files fs.FS, schema string, from, to int64) (string, error) {
	for _, s := range sources(files) {
		if s.version <= from || s.version > to {
			continue
		}
		parsed, err := s.script(schema)
		if check := parsed.workerCheck(); err != nil || check != "" {
			return check, err
		}
	}
	return "", nil
}

// CheckStopped returns a wrapped [ErrWorkersRunning] if [Migrator.Up] would now refuse for that reason. It changes nothing. Use it
// to check several databases before you migrate any. Any other error is one of [Migrator.Version], except that a schema may be missing.
func (m *Migrator) CheckStopped(ctx context.Context) error {
	have, err := m.Version(ctx)
	if isEmpty(err) {
		return nil
	}
	if err != nil {
		return err
	}
	db, closeAll := m.open()
	defer closeAll()
	return m.checkStopped(ctx, db, have, math.MaxInt64)
}

// checkStopped runs the early check on the way from one version to another.
func (m *Migrator) checkStopped(ctx context.Context, db *sql.DB, from, to int64) error {
	if from == 0 {
		return nil
	}
	check, err := earlyCheck(m.files, m.schema, from, to)
	if err != nil || check == "" {
		return err
	}
	_, err = db.ExecContext(ctx, check) // the statements of one query share a transaction
	return explainRefusal(err)
}

// explainRefusal replaces the server's error for live workers, and goose's around it, with a wrapped [ErrWorkersRunning].
func explainRefusal(err error) error {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == workersRunningCode {
		return fmt.Errorf("%w%s", ErrWorkersRunning, strings.TrimPrefix(pg.Message, ErrWorkersRunning.Error()))
	}
	return err
}
