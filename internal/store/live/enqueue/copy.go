package enqueue

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// minCopyRows is the size from which a plan without dedup keys is inserted with COPY.
const minCopyRows = 400

// copyIn allocates ids and streams the plan with COPY, which is faster than arrays but cannot handle dedup keys.
// Durations count from a time read from the database.
func copyIn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, to pgdb.Driver, in *insertion) error {
	plan := in.plan
	var clock copyClock
	const query = `SELECT now(), statement_timestamp(), array(SELECT nextval({seq}) FROM generate_series(1, $1::integer))`
	err := pgdb.QueryTx(ctx, tx, db.SQL(query), []any{int32(len(plan.Specs))}, pgdb.ScanTxRow(&clock.txStart, &clock.now, &in.ids))
	if err != nil {
		return err
	}
	in.reset()
	job := &newJob{plan: plan, ids: in.ids, link: in.link, clock: &clock}
	names, row := []string{"created_at"}, []any{clock.now}
	var values []func(*newJob) any
	for _, c := range jobColumns {
		for i := range plan.Specs {
			if c.copier.needed(job.moveTo(i)) {
				names, values = append(names, c.name), append(values, c.copier.value)
				break
			}
		}
	}
	if parked := parkedFromStart(job); parked != nil {
		isParked := func(j *newJob) any { return parked[j.index] }
		names = append(names, "parked", "followed", "tree_parked")
		values = append(values, isParked, isParked, func(j *newJob) any { return pgdb.OrNull(parked[j.index]) })
	}
	_, err = to.CopyFrom(ctx, pgx.Identifier{db.Schema(), "jobs"}, names, pgx.CopyFromSlice(len(in.ids), func(i int) ([]any, error) {
		job.moveTo(i)
		row = row[:1]
		for _, value := range values {
			row = append(row, value(job))
		}
		return row, nil
	}))
	return err
}

// moveTo makes j the job at another index of its plan.
func (j *newJob) moveTo(i int) *newJob {
	j.Spec, j.index = &j.plan.Specs[i], i
	return j
}

// copier supplies a column to COPY. The column is left out unless a job needs it, since each column has a per-row cost.
type copier struct {
	needed func(*newJob) bool
	value  func(*newJob) any
}

func always[T any](value func(*newJob) T) copier {
	return copier{func(*newJob) bool { return true }, func(j *newJob) any { return value(j) }}
}

// unless copies a column unless all jobs have the table's default.
func unless[T comparable](defaultValue T, value func(*newJob) T) copier {
	return copier{func(j *newJob) bool { return value(j) != defaultValue }, always(value).value}
}

// copyClock has the database's times, with which Go computes for COPY what an INSERT computes in SQL.
type copyClock struct {
	txStart time.Time // the transaction's start, which is the due time of jobs that may run immediately
	now     time.Time
}

func (j *newJob) isDelayed() bool { return j.runAt().After(j.clock.txStart) }

func (j *newJob) state() tree.State {
	switch {
	case j.Children > 0 || !isSealed(j.Spec):
		return tree.Waiting
	case j.isDelayed():
		return tree.Scheduled
	}
	return tree.Ready
}

// runAt is when the job is due.
func (j *newJob) runAt() time.Time {
	switch {
	case j.Delay > 0:
		return *j.after(j.Delay)
	case j.DueAt.After(j.clock.txStart):
		return j.DueAt.Truncate(time.Microsecond) // the unit of timestamptz
	}
	return j.clock.txStart
}

// after returns the time d after the insert, or nil if d is not positive.
func (j *newJob) after(d time.Duration) *time.Time {
	if d <= 0 {
		return nil
	}
	return new(j.clock.now.Add(time.Duration(pgdb.MillisUp(d)) * time.Millisecond))
}

func (j *newJob) tags() *[]string {
	if len(j.Tags) == 0 {
		return nil
	}
	return &j.Tags
}
