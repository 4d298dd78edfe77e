package schedule

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// With the option downstream, a bulk operation inserts the runs of many schedules. This is what it needs of them.

// Lock locks a schedule, if it exists. That must come before any lock on a job.
func Lock(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string) error {
	return db.ExecTx(ctx, tx, lockSchedulesSQL, []string{name})
}

// DocumentFor returns the tree that a backfill of a period would insert. It uses schedules_pkey. Errors: [ErrInvalid], and
// payload.ErrDecrypt if that takes keys.
func DocumentFor(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string, p period.Period) (*treedoc.Job, error) {
	s := &step{locked: &locked{db: db, tx: tx}}
	text := `SELECT ` + rowColumns + `, job::text FROM {s}.schedules WHERE name = $1::text`
	err := pgdb.QueryTx(ctx, tx, db.SQL(text), []any{name}, pgdb.EachRow(func(from pgdb.RowScanner) (err error) {
		s.row, err = scanRow(from, &s.job)
		return err
	}))
	if err != nil {
		return nil, err
	}
	if s.row == nil {
		return nil, ErrNotFound
	}
	if s.timing, err = newTiming(s.Definition); err != nil {
		return nil, err
	}
	if p.Kind != s.calendar().Kind() {
		return nil, invalidf("its date or time param was added, removed or replaced")
	}
	r := newRun(p.Tick, CauseBackfill, "")
	r.period = &p
	job, err := s.documentOf(ctx, r)
	if errors.Is(err, errParamsUnfit) {
		return nil, invalidf("%w", err)
	}
	return job, err
}

// TakeTurn holds a run that tx has inserted, if another run of its locked schedule is in progress.
func TakeTurn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID) error {
	runs, err := FindRestoredRuns(ctx, db, tx, []int64{int64(root)}, false)
	if err != nil {
		return err
	}
	for i := range runs {
		runs[i].inProgress = false // its jobs are live, but it has had no turn
	}
	return RecordTurns(ctx, db, tx, Turns{}.Assign(runs, []tree.ID{root}))
}
