package storetest

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// Day returns the record of a date, whose tick is at 04:00 UTC on the next day.
func Day(schedule, date string, state period.State) period.Record {
	start, _ := time.Parse(time.DateOnly, date)
	r := period.Record{Schedule: schedule, State: state}
	r.Period = period.Period{Key: period.Key{Kind: period.ByDate, Start: start}, Value: date, Tick: start.Add(28 * time.Hour)}
	if state == period.Skipped {
		r.Reason = "missed"
	}
	return r
}

const (
	seedPeriodSQL = `WITH p AS (
		INSERT INTO {s}.periods (schedule, kind, starts_at, position, value, tick, state, reason, root_id, expected, missing,
			given_up_at, given_up_by, given_up_why)
		VALUES ($1, $2::text, $3, $4, $5, $6, $7::text, nullif($8, ''),
			coalesce(nullif($9::bigint, 0), CASE WHEN $7::text NOT IN ('skipped', 'queued') THEN nextval({seq}) END), $2::text <> 'tick', $10,
			$11, nullif($12, ''), nullif($13, '')) RETURNING *)
	INSERT INTO {s}.period_runs (root_id, schedule, kind, starts_at, position, value, tick, state, cause, started_at, ended_at, partial, dismissed)
	SELECT root_id, schedule, kind, starts_at, p.position, value, tick, state, $14, $15, $16, $17, $18 FROM p WHERE root_id IS NOT NULL`
	seedStepSQL = `INSERT INTO {s}.period_steps (root_id, job_id, name, state, by_operator, reused, started_at, ended_at, children, failed_children)
		VALUES ($1, coalesce(nullif($2::bigint, 0), nextval({seq})), $3, $4, $5, $6, $7, $8, $9, $10)`
)

// SeedPeriods stores records whose trees have expired. Runs and steps without IDs get new ones.
func SeedPeriods(t testing.TB, db *pgdb.DB, records []period.Record, steps ...period.Step) {
	t.Helper()
	var batch []pgdb.Step
	for _, r := range records {
		batch = append(batch, pgdb.Step{SQL: db.SQL(seedPeriodSQL), Args: []any{
			r.Schedule, string(r.Kind), r.Start, r.Position, r.Value, r.Tick, string(r.State), r.Reason, int64(r.Root), r.Missing,
			pgdb.OrNull(r.GivenUpAt), r.GivenUpBy, r.GivenUpWhy, cmp.Or(r.Cause, "tick"), cmp.Or(r.StartedAt, r.Tick), pgdb.OrNull(r.EndedAt),
			r.Partial, r.Withheld,
		}})
	}
	for _, s := range steps {
		batch = append(batch, pgdb.Step{SQL: db.SQL(seedStepSQL), Args: []any{
			int64(s.Root), int64(s.Job), s.Name, string(s.State), s.ByOperator, s.Reused, pgdb.OrNull(s.StartedAt), pgdb.OrNull(s.EndedAt),
			s.Children, s.FailedChildren,
		}})
	}
	require.NoError(t, db.Batch(t.Context(), pgdb.AdHoc(), batch...))
}
