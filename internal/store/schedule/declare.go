package schedule

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

const (
	// DeclareEvery is how often a process renews its declarations.
	DeclareEvery = 10 * time.Second
	// declarationLease is how long a declaration lasts.
	declarationLease = 40 * time.Second
	// maxVersions is how many versions of a definition keep their order.
	maxVersions = 32
)

// PipelineOwner owns the schedules of pipeline files. Its processes serve different files, so one that lacks a schedule cannot tell
// whether the file was retired or its workers are down. They mark nothing as removed, which would hide such an outage.
const PipelineOwner = "coppice work"

// Declarations are the schedules in the code of one process. They are safe for concurrent use.
type Declarations struct {
	Owner     string      // "": the process declares nothing, and removes nothing
	Schedules []*Prepared // [Runner.Redeclare] replaces them while it holds both locks

	declaring sync.Mutex // held while they are stored, so that an old version cannot follow a new one; taken before mu
	renewedAt time.Time  // the database's time of the last renewal that found all of them in effect; zero: none; guarded by declaring

	mu       sync.Mutex
	accepted map[string]bool          // the names whose ticks the process may run; guarded by mu
	starts   map[string]*pendingStart // by name; nil before Begin; guarded by mu
}

func (d *Declarations) names() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.accepted))
}

func (d *Declarations) has(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.accepted[name]
}

func (d *Declarations) setAccepted(name string, accepted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.accepted == nil {
		d.accepted = map[string]bool{}
	}
	if d.accepted[name] = true; !accepted {
		delete(d.accepted, name)
	}
}

// isDeclared reports whether a process has declared the schedule within the lease.
func (r *row) isDeclared() bool { return r.Owner != "" && r.clock.Sub(r.seenAt) < declarationLease }

const (
	// renewSQL renews the declarations that are in effect and returns their names, by schedules_pkey. It skips locked rows.
	//
	// Twenty workers with the same files would rewrite each row twenty times. A row that another process has renewed since $4, the caller's
	// last time, is therefore left as it is. If that process dies, the caller's next renewal but one is still well within the lease.
	renewSQL = `WITH declared AS MATERIALIZED (
			SELECT u.*, s.by_other FROM unnest($1::text[], $2::text[]) AS u(name, version) CROSS JOIN LATERAL (
				SELECT (version_seen_at > $4::timestamptz
					AND version_seen_at BETWEEN now() - $5::bigint * interval '1 microsecond' AND now()) IS TRUE AS by_other
				FROM {s}.schedules s WHERE ` + inEffect + ` OFFSET 0) s
		), renewed AS (
			UPDATE {s}.schedules SET version_seen_at = now(), seen_at = now() WHERE name = ANY (ARRAY(
				SELECT s.name FROM (SELECT * FROM declared WHERE NOT by_other OFFSET 0) u
				CROSS JOIN LATERAL (SELECT name FROM {s}.schedules s WHERE ` + inEffect + ` FOR UPDATE SKIP LOCKED) s))
			RETURNING name
		)
		SELECT now(), ARRAY(SELECT name FROM renewed UNION ALL SELECT name FROM declared WHERE by_other)`
	// inEffect is true if schedule s has declaration u of the owner $3.
	inEffect = `s.name = u.name AND s.version = u.version AND s.owner = $3::text AND s.removed_at IS NULL`
	// undeclaredSQL reads all of schedules_pkey, without locks.
	undeclaredSQL = `SELECT name FROM {s}.schedules WHERE name > '' AND owner = $1::text AND removed_at IS NULL
		AND seen_at < now() - $2::bigint * interval '1 microsecond'`
)

// Declare creates, updates or renews the process's schedules, and marks those as removed that its program no longer
// declares. Expired declarations of other processes count as gone only if trustExpiry is set, which it must not be just
// after an outage. refused has the errors of single schedules, which do not affect the others.
func (d *Declarations) Declare(ctx context.Context, db *pgdb.DB, trustExpiry bool) (refused []error, err error) {
	if d.Owner == "" {
		return nil, nil
	}
	if isDraining(ctx) {
		return nil, d.markSeen(ctx, db)
	}
	d.declaring.Lock()
	defer d.declaring.Unlock()
	names := pgdb.Column(d.Schedules, (*Prepared).Name)
	versions := pgdb.Column(d.Schedules, func(p *Prepared) string { return p.version })
	var renewed, undeclared []string
	var now time.Time
	err = db.Batch(ctx, pgdb.TxOptions{PoolWait: pgdb.ShortPoolWait, Timeout: stepTimeout},
		pgdb.Step{
			SQL: db.SQL(renewSQL), Args: []any{names, versions, d.Owner, orNull(d.renewedAt), DeclareEvery.Microseconds()},
			Rows: pgdb.ScanRow(&now, &renewed),
		},
		pgdb.Step{
			SQL: db.SQL(undeclaredSQL), Args: []any{d.Owner, declarationLease.Microseconds()},
			Rows: pgdb.ScanRows(&undeclared, pgx.RowTo[string]),
		})
	if err != nil {
		return nil, fmt.Errorf("declare schedules: %w", db.ExplainMissing(err))
	}
	d.renewedAt = now
	for _, p := range d.Schedules {
		var err error
		if !slices.Contains(renewed, p.Name()) {
			d.renewedAt = time.Time{} // or its own write would look like another process's
			err = d.declare(ctx, db, p, trustExpiry)
		}
		switch {
		case err == nil:
			d.setAccepted(p.Name(), true)
			d.resumeStart(p.Name())
			continue
		case errors.Is(err, ErrConflict):
			d.setAccepted(p.Name(), false)
			recordError(ctx, db, p.Name(), errors.Unwrap(err))
		case ctx.Err() != nil || pgdb.IsConnectionError(err):
			return refused, err
		}
		refused = append(refused, err)
	}
	for _, name := range undeclared {
		if trustExpiry && d.Owner != PipelineOwner && !slices.Contains(names, name) {
			if err := d.remove(ctx, db, name); err != nil && !errors.Is(err, ErrNotFound) {
				refused = append(refused, err)
			}
		}
	}
	return refused, nil
}

func (d *Declarations) declare(ctx context.Context, db *pgdb.DB, p *Prepared, trustExpiry bool) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	by := storetype.By{Actor: d.Owner, Reason: "declared in code"}
	for {
		err := modify(ctx, db, "declare", p.Name(), func(s *locked) error {
			// The list drops its oldest version when it is full. A process that has missed all those deployments must not seem new.
			if d.has(s.Name) && len(s.versions) >= maxVersions && !slices.Contains(s.versions, p.version) {
				s.versions = slices.Insert(s.versions, 0, p.version)
			}
			return s.declare(ctx, p, by, trustExpiry)
		})
		if !errors.Is(err, ErrNotFound) {
			return err
		}
		if err := create(ctx, db, p, d.Owner, by); !errors.Is(err, ErrExists) {
			return wrap(db, "declare", p.Name(), err)
		}
	}
}

// declare applies one declaration, whose owner is by.Actor. Of the versions that processes declare, the one that first
// appeared last is in effect, so the definition changes once in a rolling deployment and once in its rollback.
func (s *locked) declare(ctx context.Context, p *Prepared, by storetype.By, trustExpiry bool) error {
	owner, rank := by.Actor, slices.Index(s.versions, p.version)
	unowned := s.Owner == "" || s.removed() || trustExpiry && !s.isDeclared()
	if s.Owner != owner && !unowned && rank < 0 {
		return conflictf("both %s and %s declare it, with different definitions; that of %[1]s applies. Rename one of the schedules",
			s.Owner, owner)
	}
	if s.removed() || s.Owner != owner && unowned {
		if s.Owner, s.removedAt = owner, (time.Time{}); p.version == s.version {
			if err := s.audit(ctx, by, "schedule_update", "kind", s.Kind, "after", settingsOf(p.def), "job_changed", false); err != nil {
				return err
			}
		}
	}
	if s.seenAt = s.clock; rank < 0 {
		s.versions = append(s.versions[max(0, len(s.versions)-maxVersions+1):], p.version)
		rank = len(s.versions) - 1
	}
	expired := unowned || trustExpiry && s.clock.Sub(s.versionSeenAt) >= declarationLease
	if rank < slices.Index(s.versions, s.version) && !expired {
		return nil
	}
	s.versionSeenAt = s.clock
	return s.redefine(ctx, p, by)
}

// remove marks a schedule as removed. Its ticks stopped with the last process that declared it.
func (d *Declarations) remove(ctx context.Context, db *pgdb.DB, name string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return modify(ctx, db, "remove", name, func(s *locked) error {
		if s.Owner != d.Owner || s.removed() || s.isDeclared() {
			return pgdb.ErrRollback
		}
		s.removedAt = s.clock
		by := storetype.By{Actor: d.Owner, Reason: "no longer declared in code"}
		return s.audit(ctx, by, "schedule_remove")
	})
}
