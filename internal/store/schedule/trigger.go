package schedule

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// maxRequested is how many triggers can wait for the program that declares a schedule.
const maxRequested = 100

// Trigger runs a schedule now, or requests that if another program declares it. given has values for its params.
func (r *Runner) Trigger(ctx context.Context, name string, overlap OverlapPolicy, given map[string]string, by jobsql.By) (Run, error) {
	if err := cmp.Or(by.Check(), checkOverlap(cmp.Or(overlap, OverlapSkip))); err != nil {
		return Run{}, err
	}
	var s *step
	var triggered *run
	err := modify(ctx, r.DB, "trigger", name, func(l *locked) (err error) {
		if s = r.newStep(l); s.removed() {
			return s.errRemoved()
		}
		if triggered, err = s.request(given); err != nil {
			return err
		}
		triggered.overlap, triggered.changed = cmp.Or(overlap, s.Overlap), true
		if err := s.noteRequestedPeriod(ctx, triggered); err != nil {
			return err
		}
		detail := []any{"overlap", triggered.overlap}
		if len(given) > 0 {
			detail = append(detail, "params", slices.Sorted(maps.Keys(given)))
		}
		if err := s.audit(ctx, by, "schedule_trigger", detail...); err != nil || !r.mayRun(s.row) {
			return err
		}
		if err := s.observe(ctx); err != nil {
			return err
		}
		return s.startWaiting(ctx)
	})
	if err != nil {
		return Run{}, err
	}
	return triggered.public(), wrap(r.DB, "cancel the previous run of", name, s.afterCommit(ctx))
}

// request records a requested run, or returns the one that is already requested with the same values.
func (s *locked) request(given map[string]string) (*run, error) {
	if err := CheckGiven(s.Params, given); err != nil {
		return nil, err
	}
	var plain []byte
	if len(given) > 0 {
		plain, _ = json.Marshal(given) // strings always encode, and the keys are sorted
	}
	waiting := 0
	for _, r := range s.runs {
		if r.State != RunRequested {
			continue
		}
		if other, err := s.db.Cipher().Decrypt(GivenField(), r.given); err == nil && bytes.Equal(other, plain) {
			return r, nil
		}
		waiting++
	}
	if waiting >= maxRequested {
		return nil, conflictf("%d triggers already wait for %s, which declares it; check that it is running", waiting, s.Owner)
	}
	stored, err := s.db.Cipher().Encrypt(GivenField(), plain)
	if err != nil {
		return nil, err
	}
	r := newRun(s.now, CauseTrigger, "")
	r.given = stored
	s.record(r, RunRequested)
	return r, nil
}

// InProgress returns the runs that a trigger of the schedule would overlap. It takes no locks.
func InProgress(ctx context.Context, db *pgdb.DB, def Definition) ([]Run, error) {
	runs, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, rowToRun, runsSQL(), def.Name)
	if err != nil {
		return nil, wrap(db, "list the runs of", def.Name, err)
	}
	readElsewhere(ctx, db, runs)
	runs = slices.DeleteFunc(runs, func(r *run) bool { return !r.inProgress(def) || (r.isSpared() && def.Overlap == OverlapCancel) })
	return pgdb.Column(runs, (*run).public), nil
}
