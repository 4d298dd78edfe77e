package gate

import (
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// These statements use the primary keys.
const (
	// pastsSQL reads what [period.Past.MayHaveExpired] needs of the schedules $1. Those with dates or times count only once one has expired.
	pastsSQL = `SELECT name, covered, coalesce(expired_from, '0001-01-01 00:00Z'), coalesce(expired_through, '0001-01-01 00:00Z')
	FROM {s}.schedules WHERE name = ANY ($1::text[]) AND (expired_through IS NOT NULL
		OR (SELECT kind = 'tick' FROM {s}.periods WHERE schedule = name ORDER BY starts_at DESC LIMIT 1) IS NOT FALSE)`

	// unrecordedSQL lists those of some needs whose periods have no record, and are neither met nor about to run, by their places in the arrays.
	unrecordedSQL = `SELECT u.n - 1 FROM unnest($1::text[], $2::text[], $3::timestamptz[], $4::integer[], $5::text[], $6::text[], $7::boolean[])
		WITH ORDINALITY AS u(upstream, kind, starts_at, position, value, step, own, n)
	WHERE CASE WHEN (SELECT true FROM {s}.periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (u.upstream, u.starts_at, u.position, u.kind)) IS NULL
		THEN (SELECT NOT ` + needs.Met + ` AND NOT EXISTS (SELECT FROM ` + standing.Requests + `)
			FROM jsonb_populate_record(NULL::{s}.need_edges, to_jsonb(u)) e) END`
)

// coveredPeriod is one period of a need.
type coveredPeriod struct {
	needs.Declared
	needed period.Period
}

// readExpiredNeeds finds the needs that no record can meet any more. Only a new tree can have one, since a period does not expire while
// a step that needs it may yet start.
func (r *reader) readExpiredNeeds(ctx context.Context) error {
	declared, byPlace := needsOf(pgdb.Without(r.cases, func(c *runCase) bool { return c.Path.isInPlace() }))
	covered, err := r.perhapsExpired(ctx, declared)
	covered = pgdb.Without(covered, func(p coveredPeriod) bool { return byPlace[place{p.Need.Schedule, p.needed.Key}] != nil })
	if err != nil || len(covered) == 0 {
		return err
	}
	args := []any{
		pgdb.Column(covered, func(p coveredPeriod) string { return p.Need.Schedule }),
		pgdb.Column(covered, func(p coveredPeriod) string { return string(p.needed.Kind) }),
		pgdb.Column(covered, func(p coveredPeriod) time.Time { return p.needed.Start }),
		pgdb.Column(covered, func(p coveredPeriod) int32 { return int32(p.needed.Position) }),
		pgdb.Column(covered, func(p coveredPeriod) string { return p.needed.Value }),
		pgdb.Column(covered, func(p coveredPeriod) string { return p.Need.Step }),
		pgdb.Column(covered, func(p coveredPeriod) bool { return p.Need.Schedule == p.Schedule }),
	}
	var i int
	return r.query(ctx, unrecordedSQL, args, []any{&i}, func() {
		p := covered[i]
		for _, c := range byPlace.having(p.Declared) {
			c.addExpiredNeed(p.Step, tree.StepRef{Schedule: p.Need.Schedule, Step: p.Need.Step, Period: p.needed.Value})
		}
	})
}

// perhapsExpired returns the periods that some needs cover, if their schedules may have forgotten them.
func (r *reader) perhapsExpired(ctx context.Context, declared []needs.Declared) (covered []coveredPeriod, err error) {
	if len(declared) == 0 {
		return nil, nil
	}
	pasts := map[string]*period.Past{}
	var name string
	var past period.Past
	names := pgdb.SortedUnique(pgdb.Column(declared, func(d needs.Declared) string { return d.Need.Schedule }))
	targets := []any{&name, &past.Covered, &past.Expired[0], &past.Expired[1]}
	if err := r.query(ctx, pastsSQL, []any{names}, targets, func() { pasts[name] = new(past) }); err != nil {
		return nil, err
	}
	declared = pgdb.Without(declared, func(d needs.Declared) bool { return pasts[d.Need.Schedule] == nil })
	if len(declared) == 0 {
		return nil, nil
	}
	err = needs.EachCovered(ctx, r.db, r.tx, declared, func(d needs.Declared, p period.Period) {
		if pasts[d.Need.Schedule].MayHaveExpired(p) {
			covered = append(covered, coveredPeriod{d, p})
		}
	})
	return covered, err
}

func (c *runCase) addExpiredNeed(step string, needed tree.StepRef) {
	if c.expiredNeeds == nil {
		c.expiredNeeds = map[string][]tree.StepRef{}
	}
	if !slices.Contains(c.expiredNeeds[step], needed) {
		c.expiredNeeds[step] = append(c.expiredNeeds[step], needed)
	}
}
