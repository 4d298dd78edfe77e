package stats

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

const (
	maxPoints     = 1_500
	defaultPoints = 200 // at most, if the filter has no step
	maxSeries     = 20
)

// Filter selects statistics. Package store documents the fields of this and the next type.
type Filter struct {
	Range   time.Duration
	Step    time.Duration
	Queues  []string
	ByQueue bool
}

// Result is the result of [Read].
type Result struct {
	Step   time.Duration
	Points []storetype.StatsPoint
	Queues map[string][]storetype.StatsPoint
}

func (f Filter) withDefaults() (Filter, error) {
	f.Range = cmp.Or(f.Range, time.Hour)
	for _, minutes := range []int{1, 5, 15, 60, 6 * 60, 24 * 60} {
		if step := time.Duration(minutes) * time.Minute; f.Step == 0 && f.Range <= defaultPoints*step && (minutes >= 60 || f.Range <= MinuteRetention) {
			f.Step = step
		}
	}
	switch {
	case f.Range < time.Minute || f.Range > HourRetention:
		return f, fmt.Errorf("%w: the range must be between a minute and 90 days", jobsql.ErrBadFilter)
	case f.Step <= 0 || f.Step > HourRetention || f.Step%time.Minute != 0:
		return f, fmt.Errorf("%w: the step must be a whole number of minutes, up to 90 days", jobsql.ErrBadFilter)
	case f.Range > MinuteRetention && f.Step%time.Hour != 0:
		return f, fmt.Errorf("%w: for a range of over 48 hours, the step must be a whole number of hours", jobsql.ErrBadFilter)
	case f.Range > maxPoints*f.Step:
		return f, fmt.Errorf("%w: the range has more than %d steps; use a longer step", jobsql.ErrBadFilter, maxPoints)
	}
	for _, queue := range f.Queues {
		if err := jobsql.CheckSearchTerm("queue", queue); err != nil {
			return f, err
		}
	}
	return f, nil
}

// readSQL combines the rows of $1 minutes from $2 on into steps of $3 minutes (queue_stats_pkey). It returns the total of the
// queues $4, under the name "", and the $5 busiest of them. It takes no locks.
const readSQL = `WITH steps AS MATERIALIZED (
	SELECT queue, date_bin($3::integer * interval '1 minute', starts_at, 'epoch') AS at, sum(completed) AS completed, sum(failed) AS failed,
		sum(dead) AS dead, sum(claimed) AS claimed, sum(wait_sum) AS wait_sum, max(wait_max) AS wait_max, max(ready) AS ready,
		max(scheduled) AS scheduled, max(running) AS running, max(oldest_ready) AS oldest_ready, bool_or(capped) AS capped
	FROM {s}.queue_stats
	WHERE minutes = $1::integer AND starts_at >= $2::timestamptz AND ($4::text[] IS NULL OR queue = '' OR queue = ANY ($4::text[]))
	GROUP BY 1, 2
), busiest AS (
	SELECT queue FROM steps WHERE queue <> '' GROUP BY queue ORDER BY sum(claimed) + max(ready) DESC, queue LIMIT $5::integer
)
SELECT series, at, sum(completed)::bigint, sum(failed)::bigint, sum(dead)::bigint, sum(claimed)::bigint,
	(least(sum(wait_sum) / greatest(sum(claimed), 1), 9e9) * 1e9)::bigint, (least(max(wait_max), 9e9) * 1e9)::bigint,
	sum(ready)::bigint, sum(scheduled)::bigint, sum(running)::bigint, (max(oldest_ready) * 1e9)::bigint,
	bool_or(queue = ''), bool_or(capped)
FROM (SELECT '' AS series, * FROM steps UNION ALL SELECT queue, * FROM steps WHERE queue IN (SELECT queue FROM busiest)) u
GROUP BY series, at ORDER BY series, at`

// Read returns a point for every step of a range that ends with the current step.
func Read(ctx context.Context, db *pgdb.DB, f Filter) (Result, error) {
	f, err := f.withDefaults()
	if err != nil {
		return Result{}, err
	}
	step := int32(f.Step / time.Minute)
	current, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[time.Time],
		`SELECT date_bin($1::integer * interval '1 minute', now(), 'epoch')`, step)
	if err != nil {
		return Result{}, err
	}
	empty := make([]storetype.StatsPoint, (f.Range+f.Step-1)/f.Step)
	for i := range empty {
		empty[i].At = current.Add(time.Duration(i+1-len(empty)) * f.Step)
	}
	var minutes, series int32 = 1, 0
	if step%60 == 0 {
		minutes = 60
	}
	if f.ByQueue {
		series = maxSeries
	}
	type found struct {
		Series string
		storetype.StatsPoint
	}
	rows, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.JoinPlan}, pgx.RowToStructByPos[found], readSQL,
		minutes, empty[0].At, step, f.Queues, series)
	out := Result{Step: f.Step, Points: slices.Clone(empty), Queues: map[string][]storetype.StatsPoint{}}
	for _, r := range rows { // the total comes first
		switch i := int(r.At.Sub(empty[0].At) / f.Step); {
		case i >= len(empty): // a new step has begun
		case r.Series == "":
			out.Points[i], empty[i].Sampled = r.StatsPoint, r.Sampled
		default:
			if out.Queues[r.Series] == nil {
				out.Queues[r.Series] = slices.Clone(empty)
			}
			r.Sampled = empty[i].Sampled
			out.Queues[r.Series][i] = r.StatsPoint
		}
	}
	return out, err
}
