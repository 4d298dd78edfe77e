package schedule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/store/storetype"
)

const (
	definitionColumns = `(cron, zone, start_at, end_at, jitter_us, on_missed, window_us, pace, on_overlap, pause_on_failure,
		kind, queues, job, version, params, continue_on_failure, descriptions`
	definitionValues = `($2::text, $3::text, $4::timestamptz, $5::timestamptz, $6::bigint, $7::text, $8::bigint, $9::float8, $10::text,
		$11::boolean, $12::text, $13::text[], $14::text::json, $15::text, $16::text::json, $17::boolean, $18::text::jsonb`

	// createSQL waits only for a concurrent insert of the same name.
	createSQL = `INSERT INTO {s}.schedules ` + definitionColumns + `, name, cursor_at) VALUES ` + definitionValues + `, $1::text, now())
		ON CONFLICT (name) DO NOTHING RETURNING ` + lockColumns
	// redefineSQL updates the locked row by schedules_pkey.
	redefineSQL = `UPDATE {s}.schedules SET ` + definitionColumns + `, updated_at) = ` + definitionValues + `, now()) WHERE name = $1::text`
	// deleteSQL deletes the locked row and its runs, by their primary keys.
	deleteSQL = `WITH runs AS (DELETE FROM {s}.schedule_runs WHERE schedule = $1::text),
		waiting AS (DELETE FROM {s}.waiting_runs WHERE schedule = $1::text) DELETE FROM {s}.schedules WHERE name = $1::text`
)

// args returns the parameters of createSQL and redefineSQL.
func (p *Prepared) args() []any {
	d := p.def
	var declared []byte
	if len(d.Params) > 0 {
		declared, _ = json.Marshal(d.Params) // they consist of strings
	}
	return []any{
		d.Name, d.Cron, d.Zone, orNull(d.Start), orNull(d.End), pgdb.MicrosUp(d.Jitter), string(d.Missed), pgdb.MicrosUp(d.Window), d.Pace,
		string(d.Overlap), d.PauseOnFailure, p.kind, p.queues, string(d.Document), p.version, pgdb.OrNull(string(declared)),
		d.ContinueOnFailure, pgdb.OrNull(p.descriptions),
	}
}

// Create adds a schedule that is managed at run time.
func Create(ctx context.Context, db *pgdb.DB, def scheduletype.Definition, by storetype.By) error {
	if err := by.Check(); err != nil {
		return err
	}
	p, err := Prepare(def, db.Cipher(), false)
	if err == nil {
		err = create(ctx, db, p, "", by)
	}
	return wrap(db, "create", def.Name, err)
}

// create inserts a schedule. Errors: [ErrExists].
func create(ctx context.Context, db *pgdb.DB, p *Prepared, owner string, by storetype.By) error {
	return pgdb.Pipeline(ctx, db, txOptions(), func(tx pgdb.Tx) error {
		s, err := insert(ctx, db, tx, p, owner, by)
		if err != nil {
			return err
		}
		s.plan()
		return s.save(ctx)
	})
}

// insert adds the row of a schedule, which the caller must plan and save.
func insert(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, p *Prepared, owner string, by storetype.By) (*locked, error) {
	if owner == "" { // a program's schedules are checked together, since the stored ones may be about to change
		if err := checkStoredNeeds(ctx, db, tx, p); err != nil {
			return nil, err
		}
	}
	s, err := lock(ctx, db, tx, createSQL, p.args()...)
	if errors.Is(err, ErrNotFound) {
		return nil, ErrExists
	} else if err != nil {
		return nil, err
	}
	s.hasNeeds = p.hasNeeds
	if owner != "" {
		s.Owner, s.versions, s.versionSeenAt, s.seenAt = owner, []string{p.version}, s.clock, s.clock
	}
	if p.def.Paused {
		s.PausedAt, s.PausedBy, s.Note = s.now, by.Actor, "created paused"
	}
	return s, s.audit(ctx, by, "schedule_create", "kind", p.kind, "after", settingsOf(p.def))
}

// Update changes a schedule that is managed at run time.
func Update(ctx context.Context, db *pgdb.DB, name string, edit func(*scheduletype.Definition) error, by storetype.By) error {
	return UpdateSeen(ctx, db, name, time.Time{}, edit, by)
}

// UpdateSeen is [Update] with [CheckSeen], under the schedule's lock.
func UpdateSeen(ctx context.Context, db *pgdb.DB, name string, seen time.Time, edit func(*scheduletype.Definition) error, by storetype.By) error {
	if err := by.Check(); err != nil {
		return err
	}
	return modify(ctx, db, "update", name, func(s *locked) error {
		if err := CheckSeen(seen, s.UpdatedAt); err != nil {
			return err
		}
		return s.update(ctx, edit, by)
	})
}

// CheckSeen returns a [jobsql.ErrEditConflict] if the author of an edit saw another UpdatedAt than the schedule has. Zero stands for any.
func CheckSeen(seen, updatedAt time.Time) error {
	if seen.IsZero() || seen.Equal(updatedAt) {
		return nil
	}
	return fmt.Errorf("%w: the schedule has changed since it was read, last at %s; read it again",
		jobsql.ErrEditConflict, updatedAt.UTC().Format(time.RFC3339Nano))
}

func (s *locked) update(ctx context.Context, edit func(*scheduletype.Definition) error, by storetype.By) (err error) {
	if s.Owner != "" {
		return conflictf("it is declared in the code of %s; change it there, or pause it", s.Owner)
	}
	def := s.Definition
	def.Params = slices.Clone(def.Params) // the audit log needs the old ones
	if def.Document, err = s.document(ctx); err != nil {
		return err
	}
	described, err := s.descriptions(ctx)
	if err != nil {
		return err
	}
	described.addTo(&def)
	stored := def.Document
	if err := edit(&def); err != nil {
		return err
	}
	described.dropRemovedSteps(&def)
	if def.Name != s.Name {
		return invalidf("a schedule cannot be renamed; create another and delete this one")
	}
	p, err := Prepare(def, s.db.Cipher(), false)
	if err == nil && (def.Job != nil || !slices.Equal(def.Document, stored)) {
		err = checkStoredNeeds(ctx, s.db, s.tx, p)
	}
	if err != nil {
		return err
	}
	return s.redefine(ctx, p, by)
}

// redefine replaces the definition if it differs. The new one has no ticks in the past, except for those that are
// pending under the same expression and zone.
func (s *locked) redefine(ctx context.Context, p *Prepared, by storetype.By) error {
	if p.version == s.version {
		return nil
	}
	described, err := s.descriptions(ctx)
	if err != nil {
		return err
	}
	before, err := s.document(ctx)
	if err != nil {
		return err
	}
	p = s.keepPeriodParam(p)
	if err := s.db.ExecTx(ctx, s.tx, redefineSQL, p.args()...); err != nil {
		return err
	}
	if err := period.FollowDefinition(ctx, s.db, s.tx, s.Name, period.KindOf(s.Params), period.KindOf(p.def.Params)); err != nil {
		return err
	}
	s.UpdatedAt = s.clock
	switch {
	case !sameTicks(p.def, s.Definition):
		reason := SkipMissed
		if s.paused() {
			reason = SkipPaused
		}
		s.skipPending(reason)
		s.covered = s.covered.through(s.now)
	case s.timing != nil:
		if tick := s.timing.next(s.cursor); tick.IsZero() || tick.After(s.now) {
			s.cursor = latest(s.cursor, s.now)
		} else {
			s.cursor = tick.Add(-time.Microsecond)
		}
	}
	old := settingsOf(s.Definition)
	oldOverlap := s.Overlap
	s.Definition, s.Kind, s.Queues, s.version, s.Error, s.ErrorAt = p.def, p.kind, p.queues, p.version, "", time.Time{}
	s.hasNeeds = p.hasNeeds
	oldTiming := s.timing
	s.timing, s.timingErr = newTiming(p.def)
	s.adaptBacklog(oldOverlap)
	s.keepQueuedPeriods(oldTiming)
	s.notePassedOver(oldTiming)
	detail := []any{"kind", p.kind, "before", old, "after", settingsOf(p.def), "job_changed", string(before) != string(p.def.Document)}
	if described.encode() != p.descriptions {
		detail = append(detail, "descriptions_changed", true)
	}
	return s.audit(ctx, by, "schedule_update", detail...)
}

// Delete deletes a schedule and its runs.
func Delete(ctx context.Context, db *pgdb.DB, name string, by storetype.By) error {
	if err := by.Check(); err != nil {
		return err
	}
	return modify(ctx, db, "delete", name, func(s *locked) error {
		if err := s.checkDelete(); err != nil {
			return err
		}
		if err := s.db.ExecTx(ctx, s.tx, deleteSQL, name); err != nil {
			return err
		}
		if err := period.Forget(ctx, db, s.tx, name); err != nil {
			return err
		}
		return s.audit(ctx, by, "schedule_delete", "kind", s.Kind, "before", settingsOf(s.Definition))
	})
}

func (s *locked) checkDelete() error {
	if s.isDeclared() && s.Owner == PipelineOwner {
		return conflictf("a worker declares this pipeline, and would create it again; pause it, or remove its file, reload or restart "+
			"the workers, and wait %s", declarationLease)
	}
	if s.isDeclared() {
		return conflictf("it is declared in the code of %s, which would create it again; remove it there, or pause it", s.Owner)
	}
	return nil
}

// Pause pauses a schedule, with by.Reason as the note.
func Pause(ctx context.Context, db *pgdb.DB, name string, by storetype.By) error {
	if err := by.Check(); err != nil {
		return err
	}
	return modify(ctx, db, "pause", name, func(s *locked) error { return s.pause(ctx, by) })
}

func (s *locked) pause(ctx context.Context, by storetype.By) error {
	if !s.paused() {
		s.PausedAt = s.now
	}
	s.PausedBy, s.Note = by.Actor, by.Reason
	s.backfill.setPaused(true)
	if queued := s.queuedAhead(); queued != nil && queued.Cause == CauseTick {
		s.skip(queued, SkipPaused, 0)
	}
	if period.KindOf(s.Params) != period.ByTick { // the periods that were due before the pause are missing during it
		s.skipLeading(SkipPaused, func(tick time.Time) bool { return s.timing.isDue(tick, s.PausedAt) })
	}
	return s.audit(ctx, by, "schedule_pause")
}

// Resume lifts a pause, and skips the ticks that fell into it.
func Resume(ctx context.Context, db *pgdb.DB, name string, by storetype.By) error {
	if err := by.Check(); err != nil {
		return err
	}
	return modify(ctx, db, "resume", name, func(s *locked) error {
		if !s.paused() {
			return pgdb.ErrRollback
		}
		lifted, err := pauses.OfSchedule(ctx, db, s.tx, name)
		if err != nil {
			return err
		}
		if err := db.ExecTx(ctx, s.tx, lostPauseSQL, name, nil); err != nil { // it is meant to run
			return err
		}
		for _, r := range s.runs { // failures so far must not pause it again
			if r.current != r.State {
				r.setState(r.current)
			}
		}
		s.skipPending(SkipPaused)
		s.PausedAt, s.PausedBy, s.Note = time.Time{}, "", ""
		s.backfill.setPaused(false)
		return s.audit(ctx, by, "schedule_resume", "lifted", lifted)
	})
}

func (s *locked) errRemoved() error {
	return conflictf("it was removed from the code of %s", s.Owner)
}
