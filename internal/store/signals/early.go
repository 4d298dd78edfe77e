package signals

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// keep stores a signal in the metadata of the locked job that expects it. Every release moves that column with the row,
// so the signal survives a death and a restore, and ends with the job.
func (s session) keep(ctx context.Context, j job, m message) (time.Time, error) {
	stored, err := json.Marshal(m)
	if err != nil {
		return time.Time{}, err
	}
	j.meta[EarlyPrefix+m.Name] = string(stored)
	if err := s.writeMeta(ctx, j); err != nil {
		return time.Time{}, err
	}
	const action = "signal_early"
	return s.audit(ctx, j.id, action, m)
}

// writeMeta updates a locked job, using jobs_pkey.
func (s session) writeMeta(ctx context.Context, j job) error {
	text, err := json.Marshal(j.meta)
	if err != nil {
		return err
	}
	return s.db.ExecTx(ctx, s.tx, `UPDATE {s}.jobs SET meta = $2::text::json WHERE id = $1::bigint`, int64(j.id), string(text))
}

// Expecting holds the locked jobs that may have kept signals for the steps of a plan, in ascending order.
type Expecting struct{ jobs []job }

// expectingSQL lists job $1 and its live ancestors, if they expect any signal.
const expectingSQL = ancestorsSQL + `
SELECT id, 0, 0, false, '', meta::text, '', false FROM path WHERE ` + mayExpect + ` ORDER BY id`

// lockExpectingSQL locks and reads the jobs $1 in that order, using jobs_pkey.
const lockExpectingSQL = `SELECT j.* FROM unnest($1::bigint[]) AS u(job) CROSS JOIN LATERAL (
	SELECT ` + jobColumns + `, '' AS reason, false AS blocked FROM {s}.jobs WHERE id = u.job FOR UPDATE) j`

// LockExpecting locks the parent and its ancestors, if they expect the signal of a step in the plan. Call it before
// locking the parent. It runs no statement for a plan without such steps.
func LockExpecting(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID, plan *tree.Plan) (Expecting, error) {
	var names map[string]bool
	for i := range plan.Specs {
		if name := awaitedBy(&plan.Specs[i]); name != "" {
			if names == nil {
				names = map[string]bool{}
			}
			names[name] = true
		}
	}
	if names == nil {
		return Expecting{}, nil
	}
	s := session{db, tx}
	var jobs []job
	err := pgdb.WithFixedPlan(ctx, tx, func() (err error) {
		jobs, err = s.jobs(ctx, expectingSQL, int64(parent))
		jobs = only(jobs, func(j *job) bool {
			return slices.ContainsFunc(j.expected(), func(name string) bool { return names[name] })
		})
		if err == nil && len(jobs) > 0 {
			jobs, err = s.jobs(ctx, lockExpectingSQL, pgdb.Column(jobs, func(j job) int64 { return int64(j.id) }))
		}
		return err
	})
	return Expecting{jobs}, err
}

// Deliver gives the kept signals to the new steps of a plan, once their parent is locked and counts them. idOf returns the
// id of a spec, or 0 if it was left out.
func (x Expecting) Deliver(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, idOf func(int) tree.ID) (e Effects, err error) {
	if len(x.jobs) == 0 {
		return e, nil
	}
	s := session{db, tx}
	err = pgdb.WithFixedPlan(ctx, tx, func() error {
		for i := range plan.Specs {
			m := message{Name: awaitedBy(&plan.Specs[i])}
			if m.Name == "" || idOf(i) == 0 || !x.take(&m) {
				continue
			}
			if _, err := s.deliver(ctx, idOf(i), m, &e); err != nil {
				return fmt.Errorf("deliver the signal %q: %w", m.Name, err)
			}
		}
		// Write them all, changed or not, so that a sender whose snapshot misses the new steps fails to serialize.
		for _, j := range x.jobs {
			if err := s.writeMeta(ctx, j); err != nil {
				return err
			}
		}
		return nil
	})
	return e, err
}

// take removes the signal with m's name from the nearest job that has kept one, and fills in m.
func (x Expecting) take(m *message) bool {
	for _, j := range slices.Backward(x.jobs) {
		if stored, ok := j.meta[EarlyPrefix+m.Name]; ok && json.Unmarshal([]byte(stored), m) == nil {
			delete(j.meta, EarlyPrefix+m.Name)
			return true
		}
	}
	return false
}
