package standing

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Value names the periods of a schedule that share a value of its date or time param.
type Value struct{ Schedule, Value string }

// MaybeRun is a trigger or an insert that may have done the work of a period. Only the operator can tell.
type MaybeRun struct {
	Schedule, Value string
	Root            tree.ID
	State           period.State
	HasPeriod       bool     // it is an insert into a schedule without ticks, which meets needs even so
	Steps           []string // those that it has completed, without reused and skipped ones
}

// maybeSameSQL lists the newest such runs of the schedules $1 that may name the values $2, whose dates and times start at $3 and $4.
// A run from 0.4.0 or earlier may have no recorded value, so it adds the root's args and the name of the param. Those may be encrypted,
// so no migration can record it. It uses period_runs_period, the primary keys and history_id, without locks.
const maybeSameSQL = `SELECT r.schedule, coalesce(r.value, r.named_value, ''), r.root_id, r.state, r.kind IS NOT NULL,
		ARRAY(SELECT name FROM {s}.period_steps WHERE root_id = r.root_id AND state = 'completed' AND NOT reused ORDER BY job_id),
		coalesce(old.kind, ''), old.args::text, coalesce(old.param, '')
	FROM (SELECT schedule, array_agg(value) AS named, array_agg(day) || array_agg(moment) AS starts
		FROM unnest($1::text[], $2::text[], $3::timestamptz[], $4::timestamptz[]) AS u(schedule, value, day, moment) GROUP BY schedule) u
	CROSS JOIN LATERAL (SELECT * FROM (
		SELECT * FROM {s}.period_runs WHERE schedule = u.schedule AND starts_at IS NULL AND (named_value IS NULL OR named_value = ANY (u.named))
		UNION ALL SELECT * FROM {s}.period_runs r WHERE schedule = u.schedule AND starts_at = ANY (u.starts)
		) r WHERE ` + period.MaybeSame + ` ORDER BY root_id + 0 DESC LIMIT 1000) r
	LEFT JOIN LATERAL (SELECT j.*, (SELECT p ->> 'name' FROM {s}.schedules, json_array_elements(params) p
			WHERE name = r.schedule AND coalesce(p ->> 'date', p ->> 'time') <> '' LIMIT 1) AS param
		FROM (SELECT kind, args FROM {s}.jobs WHERE id = r.root_id UNION ALL SELECT kind, args FROM {s}.dead_jobs WHERE id = r.root_id
			UNION ALL SELECT kind, args FROM {s}.history WHERE id = r.root_id LIMIT 1) j
		WHERE r.kind IS NULL AND r.named_value IS NULL OFFSET 0) old ON true
	ORDER BY r.root_id DESC`

// ReadMaybeSame returns the runs that only may be the work of some periods, newest first, and at most 1,000 for each schedule.
func ReadMaybeSame(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, values []Value) (runs []MaybeRun, err error) {
	if len(values) == 0 {
		return nil, nil
	}
	args := []any{
		pgdb.Column(values, func(v Value) string { return v.Schedule }), pgdb.Column(values, func(v Value) string { return v.Value }),
		pgdb.Column(values, func(v Value) time.Time { return period.Named(period.ByDate, v.Value).Start }),
		pgdb.Column(values, func(v Value) time.Time { return period.Named(period.ByTime, v.Value).Start }),
	}
	wanted := pgdb.SetOf(values)
	err = pgdb.QueryTx(ctx, tx, db.SQL(maybeSameSQL), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var r MaybeRun
		var kind, param string
		var stored []byte
		err := row.Scan(&r.Schedule, &r.Value, &r.Root, &r.State, &r.HasPeriod, &r.Steps, &kind, &stored, &param)
		var fields map[string]any
		if stored != nil && db.Cipher().Decode(payload.Args(kind), stored, &fields) == nil {
			r.Value, _ = fields[param].(string)
		}
		if r.Value != "" && wanted[Value{r.Schedule, r.Value}] {
			runs = append(runs, r)
		}
		return err
	}))
	if err != nil {
		return nil, fmt.Errorf("list the runs that may be the same work: %w", err)
	}
	return runs, nil
}
