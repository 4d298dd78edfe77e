package signals

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// keep stores a signal in the metadata of the locked job that expects it. That column moves with the row,
// so the signal survives a death and a restore, and ends with the job.
func (s session) keep(ctx context.Context, j job, m message, at *time.Time) error {
	stored, err := json.Marshal(m)
	if err != nil {
		return err
	}
	j.meta[reserved.EarlyPrefix+m.Name] = string(stored)
	if err := s.writeMeta(ctx, j); err != nil {
		return err
	}
	const action = "signal_early"
	return s.audit(ctx, j.id, action, m, at)
}

// writeMeta updates a locked job, using jobs_pkey.
func (s session) writeMeta(ctx context.Context, j job) error {
	text, err := json.Marshal(j.meta)
	if err != nil {
		return err
	}
	return s.db.ExecTx(ctx, s.tx, `UPDATE {s}.jobs SET meta = $2::text::json WHERE id = $1::bigint`, int64(j.id), string(text))
}

// Children is a plan that is added to an existing job.
type Children struct {
	Parent tree.ID
	Plan   *tree.Plan
	// IDOf returns the id of a spec, or 0 if it was left out. Only [Expecting.Deliver] calls it.
	IDOf func(int) tree.ID
}

// Expecting lists, for each parent, the locked jobs that may have kept signals for its new steps, the nearest first.
type Expecting map[tree.ID][]int64

// all returns the jobs in ascending order.
func (x Expecting) all() []int64 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(x))...))))
}

// expectingSQL lists job $1 and its live ancestors, if they expect any signal.
const expectingSQL = ancestorsSQL + `
SELECT id, meta::text FROM path WHERE ` + jobsql.MayExpect + ` ORDER BY id DESC`

// lockExpectingSQL locks and reads the jobs $1 in that order, using jobs_pkey.
const lockExpectingSQL = `SELECT j.* FROM unnest($1::bigint[]) AS u(job) CROSS JOIN LATERAL (
	SELECT ` + jobColumns + `, '' AS reason, false AS blocked FROM {s}.jobs WHERE id = u.job FOR UPDATE) j`

// HasSteps reports whether a plan has steps that wait for signals.
func HasSteps(plan *tree.Plan) bool {
	for i := range plan.Specs {
		if awaitedBy(&plan.Specs[i]) != "" {
			return true
		}
	}
	return false
}

// LockExpecting locks the parents and their ancestors, if they expect the signal of a new step. Call it before locking the
// parents. It runs no statement if there are no such steps.
func LockExpecting(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, added ...Children) (Expecting, error) {
	added = slices.DeleteFunc(slices.Clone(added), func(c Children) bool { return !HasSteps(c.Plan) })
	if len(added) == 0 {
		return nil, nil
	}
	x := Expecting{}
	return x, pgdb.WithFixedPlan(ctx, tx, func() error {
		for _, c := range added {
			names := pgdb.SetOf(pgdb.Column(pgdb.Pointers(c.Plan.Specs), awaitedBy))
			var id int64
			var meta string
			err := pgdb.Queue(ctx, tx, db.SQL(expectingSQL), []any{int64(c.Parent)}, pgdb.ScanEach([]any{&id, &meta}, func() {
				var j job
				_ = json.Unmarshal([]byte(meta), &j.meta) // it may have been edited with SQL
				if slices.ContainsFunc(j.expected(), func(name string) bool { return name != "" && names[name] }) {
					x[c.Parent] = append(x[c.Parent], id)
				}
			}))
			if err != nil {
				return err
			}
		}
		if err := pgdb.Flush(ctx, tx); err != nil || len(x) == 0 {
			return err
		}
		return db.ExecTx(ctx, tx, lockExpectingSQL, x.all())
	})
}

// Deliver gives the kept signals to the new steps, once their parents are locked and count them.
func (x Expecting) Deliver(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, added ...Children) (e Effects, err error) {
	if len(x) == 0 {
		return e, nil
	}
	s := session{db, tx}
	err = pgdb.WithFixedPlan(ctx, tx, func() error {
		jobs, err := s.jobs(ctx, lockExpectingSQL, x.all()) // only now, since a fan-out changes its job's metadata
		if err != nil {
			return err
		}
		due := x.take(jobs, added)
		// Write them all, changed or not, so that a sender whose snapshot misses the new steps fails to serialize.
		for _, j := range jobs {
			if err := s.writeMeta(ctx, j); err != nil {
				return err
			}
		}
		for _, step := range slices.Sorted(maps.Keys(due)) {
			if err := s.deliver(ctx, step, due[step], new(time.Time), &e); err != nil {
				return fmt.Errorf("deliver the signal %q: %w", due[step].Name, err)
			}
		}
		return pgdb.Flush(ctx, tx)
	})
	return e, err
}

// take removes each new step's signal from the nearest of the jobs that has kept one, and returns the signals by step.
func (x Expecting) take(jobs []job, added []Children) map[tree.ID]message {
	metas, due := map[int64]map[string]string{}, map[tree.ID]message{}
	for _, j := range jobs {
		metas[int64(j.id)] = j.meta
	}
	for _, c := range added {
		for i := range c.Plan.Specs {
			m := message{Name: awaitedBy(&c.Plan.Specs[i])}
			if m.Name == "" || c.IDOf(i) == 0 {
				continue
			}
			for _, id := range x[c.Parent] {
				if stored, ok := metas[id][reserved.EarlyPrefix+m.Name]; ok && json.Unmarshal([]byte(stored), &m) == nil {
					delete(metas[id], reserved.EarlyPrefix+m.Name)
					due[c.IDOf(i)] = m
					break
				}
			}
		}
	}
	return due
}
