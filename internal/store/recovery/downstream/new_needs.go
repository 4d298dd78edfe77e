package downstream

import (
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/offset"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

const (
	// mentionsSQL lists the schedules that may need one of the schedules $1. It reads all schedules.
	mentionsSQL = `SELECT name FROM (SELECT name, job::text FROM {s}.schedules WHERE removed_at IS NULL OFFSET 0) c
		WHERE strpos(job, '"needs"') > 0 AND EXISTS (SELECT FROM unnest($1::text[]) AS u(name) WHERE strpos(job, to_json(u.name)::text) > 0)`

	// ranWithoutSQL lists the periods in which a step completed without one of its present needs, from the period that includes a
	// time. It uses the primary keys.
	ranWithoutSQL = `SELECT u.n, p.starts_at, p.position, p.kind, p.value, p.tick
		FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::timestamptz[]) WITH ORDINALITY AS u(schedule, name, upstream, step, since, n)
		CROSS JOIN LATERAL (SELECT * FROM {s}.periods WHERE schedule = u.schedule AND starts_at >= coalesce((
			SELECT starts_at FROM {s}.periods WHERE schedule = u.schedule AND starts_at <= u.since ORDER BY starts_at DESC LIMIT 1), u.since) OFFSET 0) p
		WHERE (SELECT true FROM {s}.period_steps s WHERE root_id = p.root_id AND name = u.name AND state = 'completed'
			AND (SELECT true FROM {s}.need_edges WHERE job_id = s.job_id AND (upstream = u.upstream AND step = u.step) IS TRUE LIMIT 1) IS NULL LIMIT 1)`
)

// work is a step in a period. Without a name, it is the whole run.
type work struct {
	key
	step string
}

// hasNewNeed reports whether the definition, which may be nil, gives a step a need that is not among the encoded ones.
func (d *definition) hasNewNeed(name, encoded string) bool {
	if d == nil {
		return false
	}
	isNew := false
	for _, spec := range d.steps {
		if nameOf(spec) != name {
			continue
		}
		had, _ := period.DecodeNeeds(encoded) // invalid ones count as none
		isNew = slices.ContainsFunc(spec.Needs(), func(need tree.Need) bool {
			return !slices.ContainsFunc(had, func(old tree.Need) bool { return old.Schedule == need.Schedule && old.Step == need.Step })
		})
		if !isNew { // steps without keys may share a name
			break
		}
	}
	return isNew
}

// readOlderUsers finds the steps that now need the runs of the given ones, but completed without those needs, and so have no edges.
func (r *reader) readOlderUsers(ctx context.Context, steps []*step) error {
	declared, err := r.readDeclared(ctx, steps)
	if err != nil || declared == nil {
		return err
	}
	var schedules, names, upstreams, needed []string
	var starts []time.Time
	for _, d := range declared {
		since := r.olderSince[d.Need.Schedule].AddDate(0, 0, -1) // dates and times differ by the zone
		to, _ := offset.Parse(d.Need.To)                         // the need was checked
		schedules = append(schedules, d.Schedule)
		names = append(names, d.Step)
		upstreams = append(upstreams, d.Need.Schedule)
		needed = append(needed, d.Need.Step)
		starts = append(starts, since.Add(min(since.Sub(to.Add(since)), 0)))
	}
	var older []needs.Declared
	var n int
	var p period.Period
	scan := pgdb.ScanEach([]any{&n, &p.Start, &p.Position, &p.Kind, &p.Value, &p.Tick}, func() {
		d := declared[n-1]
		d.Period = p
		d.Period.Start = p.Start.UTC()
		older = append(older, d)
	})
	err = pgdb.QueryTx(ctx, r.tx, r.db.SQL(ranWithoutSQL), []any{schedules, names, upstreams, needed, starts}, scan)
	if err != nil || older == nil {
		return err
	}
	return needs.EachCovered(ctx, r.db, r.tx, older, func(d needs.Declared, covered period.Period) {
		w := work{key{schedule: d.Need.Schedule, Key: covered.Key}, d.Need.Step}
		r.users[w] = append(r.users[w], user{key: key{schedule: d.Schedule, Key: d.Period.Key}, step: d.Step, released: true})
	})
}

// readDeclared returns the present needs that name the schedules of some steps, unless their older users are known that far back.
func (r *reader) readDeclared(ctx context.Context, steps []*step) (declared []needs.Declared, _ error) {
	var upstreams []string
	for _, s := range steps {
		if since, known := r.olderSince[s.run.schedule]; s.run.hasPeriod() && (!known || s.run.Start.Before(since)) {
			r.olderSince[s.run.schedule] = s.run.Start
			upstreams = append(upstreams, s.run.schedule)
		}
	}
	if upstreams == nil {
		return nil, nil
	}
	var names []string
	var next string
	err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(mentionsSQL), []any{upstreams}, pgdb.ScanEach([]any{&next}, func() { names = append(names, next) }))
	if err != nil {
		return nil, err
	}
	names = pgdb.SortedUnique(append(names, upstreams...)) // a need of the previous period names no schedule
	if err := r.readDefinitions(ctx, names); err != nil {
		return nil, err
	}
	for _, name := range pgdb.Without(names, func(name string) bool { return r.definitions[name] == nil }) {
		for _, spec := range r.definitions[name].steps {
			for _, need := range spec.Needs() {
				if need.Previous {
					need.Schedule = name
					need.Step = nameOf(spec)
				}
				if slices.Contains(upstreams, need.Schedule) {
					declared = append(declared, needs.Declared{Schedule: name, Step: nameOf(spec), Need: need})
				}
			}
		}
	}
	return declared, nil
}
