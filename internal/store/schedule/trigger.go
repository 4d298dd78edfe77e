package schedule

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// maxRequested is how many triggers can wait for the program that declares a schedule.
const maxRequested = 100

// TriggerOptions has the fields of the public type with that name.
type TriggerOptions struct {
	Overlap scheduletype.OverlapPolicy // "": that of the schedule
	Params  map[string]string          // the values that differ from the defaults
	DryRun  bool                       // only assess the run
	Strict  bool                       // refuse if there is a finding, or the run is skipped
	Allow   tree.Allow                 // the findings that do not stop it
}

// Trigger runs a schedule now, or requests that if another program declares it.
func (r *Runner) Trigger(ctx context.Context, name string, o TriggerOptions, by storetype.By) (scheduletype.Run, error) {
	if err := cmp.Or(by.Check(), checkOverlap(cmp.Or(o.Overlap, OverlapSkip))); err != nil {
		return scheduletype.Run{}, err
	}
	var s *step
	var triggered *run
	var findings []tree.Finding
	err := modify(ctx, r.DB, "trigger", name, func(l *locked) (err error) {
		if s = r.newStep(l); s.removed() {
			return s.errRemoved()
		}
		if triggered, err = s.request(o.Params); err != nil {
			return err
		}
		triggered.overlap, triggered.changed = cmp.Or(o.Overlap, s.Overlap), true
		if findings, err = s.assessTrigger(ctx, triggered, o); err != nil {
			return err
		}
		if err := gate.Strict(o.Strict, findings, ""); err != nil || o.DryRun {
			return cmp.Or(err, pgdb.ErrRollback)
		}
		if err := gate.Stop(findings); err != nil {
			return conflictf("%w", err)
		}
		if err := s.noteRequestedPeriod(ctx, triggered); err != nil {
			return err
		}
		detail := []any{"overlap", triggered.overlap}
		if len(o.Params) > 0 {
			detail = append(detail, "params", slices.Sorted(maps.Keys(o.Params)))
		}
		if len(o.Allow) > 0 {
			detail = append(detail, "allow", o.Allow)
		}
		if err := s.audit(ctx, by, "schedule_trigger", detail...); err != nil || !r.mayRun(s.row) {
			return err
		}
		if err := s.observe(ctx); err != nil {
			return err
		}
		if err := s.startWaiting(ctx); err != nil {
			return err
		}
		return CheckNotSkipped(triggered.Run, o.Strict) // the error rolls the trigger back
	})
	if err != nil || o.DryRun {
		return scheduletype.Run{Preview: scheduletype.Preview{Findings: findings}}, err
	}
	out := triggered.public()
	out.Preview.Findings = findings
	return out, wrap(r.DB, "cancel the previous run of", name, s.afterCommit(ctx))
}

// PreviewTrigger returns the findings of a trigger with some params. It takes no locks.
func PreviewTrigger(ctx context.Context, db *pgdb.DB, name string, given map[string]string) ([]tree.Finding, error) {
	l, err := snapshot(ctx, db, name)
	if err != nil {
		return nil, err
	}
	s := &step{locked: l}
	r, err := s.request(given)
	if err != nil {
		return nil, err
	}
	r.overlap = s.Overlap
	return s.assessTrigger(ctx, r, TriggerOptions{Params: given})
}

// assessTrigger returns the findings of a trigger that is not yet saved. The schedule is locked, so the later of two finds the other.
func (s *step) assessTrigger(ctx context.Context, r *run, o TriggerOptions) ([]tree.Finding, error) {
	if err := o.Allow.Check(); err != nil {
		return nil, invalidf("%w", err)
	}
	record, err := s.recordOf(ctx, r)
	if err := cmp.Or(err, s.findIdlePeers(ctx, r)); err != nil {
		return nil, err
	}
	isBusy := len(r.idlePeers) > 0 || slices.ContainsFunc(s.runs, func(other *run) bool { return other.inProgress(s.Definition) })
	intent := gate.IntentOf(record)
	intent.Asked = gate.Request{Allow: o.Allow, NamesRun: true}
	intent.TakesTurn = o.Overlap == OverlapAllow || (isBusy && r.overlap != OverlapAllow)
	intent.Params = o.Params
	intent.Replaces = r.overlap == OverlapCancel
	assessed, err := gate.Assess(ctx, s.db, s.tx, intent)
	return assessed.Findings(), err
}

// CheckNotSkipped fails a strict trigger whose run was skipped.
func CheckNotSkipped(r scheduletype.Run, strict bool) error {
	return gate.Strict(strict && r.State == RunSkipped, nil, "the run was skipped ("+string(r.Reason)+")")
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
func InProgress(ctx context.Context, db *pgdb.DB, def scheduletype.Definition) ([]scheduletype.Run, error) {
	runs, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, rowToRun, runsSQL(), def.Name)
	if err != nil {
		return nil, wrap(db, "list the runs of", def.Name, err)
	}
	readElsewhere(ctx, db, runs)
	runs = slices.DeleteFunc(runs, func(r *run) bool { return !r.inProgress(def) || (r.isSpared() && def.Overlap == OverlapCancel) })
	return pgdb.Column(runs, (*run).public), nil
}
