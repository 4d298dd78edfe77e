package standing

import (
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Suppose that a report was built on Monday's orders, and that someone then triggers the orders for Monday with mode=full. If that run
// has replaced the figures, the report is wrong, but we cannot tell. The step is therefore only "possibly outdated". That is a note: it
// holds nothing back, and does not spread to what was built on the report.
//
// The note is computed from the times. It ends when the step starts again or an operator accepts it, since both are later than the
// trigger's work. A once-only step that finds its work done has not started again. If the period's own run follows, the step is plainly
// outdated instead.

// FromPossiblyOutdated selects such edges e, with their steps s, their current runs r, and the run m that may have repeated what they used.
// It examines each needed schedule's newest 1,000 runs without a period, if they have a named_value. It uses
// period_runs_period, need_edges_upstream and the primary keys.
const FromPossiblyOutdated = `FROM (SELECT name FROM {s}.schedules c WHERE name > '' AND params IS NOT NULL
		AND (SELECT true FROM {s}.need_edges WHERE upstream = c.name ORDER BY starts_at LIMIT 1) OFFSET 0) needed
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs
		WHERE schedule = needed.name AND starts_at IS NULL AND maybe_same ORDER BY root_id + 0 DESC LIMIT 1000) m
	CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges e WHERE ` + period.NeedsNamedPeriod + ` AND outdated_at IS NULL OFFSET 0) e
	CROSS JOIN LATERAL (SELECT * FROM {s}.need_steps s WHERE job_id = e.job_id AND root_id <> m.root_id AND released_at IS NOT NULL
		AND (SELECT greatest(CASE WHEN NOT (once AND state = 'skipped') THEN started_at END, s.released_at, e.waived_at) FROM {s}.period_steps
				WHERE root_id = s.root_id AND job_id = s.job_id AND state IN ('completed', 'skipped'))
			< (SELECT CASE WHEN count(*) = 0 AND e.step = '' AND m.state = 'completed' THEN m.ended_at
					ELSE max(ended_at) FILTER (WHERE NOT reused AND state <> 'skipped' AND (state = 'completed' OR started_at IS NOT NULL)) END
				FROM {s}.period_steps WHERE root_id = m.root_id AND e.step IN ('', name)) OFFSET 0) s
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs r WHERE root_id = s.root_id AND coalesce((SELECT p.root_id = r.root_id AND p.given_up_at IS NULL
		FROM {s}.periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)),
		` + period.CurrentWithoutPeriod + `) OFFSET 0) r`

// PossiblyOutdated is a step, and a period that it used which may have run again since.
type PossiblyOutdated struct {
	tree.StepRef
	Queue                                  string // the first of its schedule
	Upstream, UpstreamStep, UpstreamPeriod string
	Start                                  time.Time // of that period
	Edge                                   int32
	By                                     tree.ID // the latest run that may have repeated the work
	Failed                                 bool    // that run waits for a retry
	Hidden                                 bool    // Upstream has queues that the reader may not see
	Once                                   bool    // the step is once-only in its run or in the definition, so no repair repeats it
}

// Input returns the need, for an acceptance.
func (p PossiblyOutdated) Input() *Input {
	return &Input{
		StepRef: tree.StepRef{Schedule: p.Upstream, Step: p.UpstreamStep, Period: p.UpstreamPeriod},
		User:    &Work{StepRef: p.StepRef}, Start: &p.Start, Edge: &Edge{Job: p.Job, Number: p.Edge},
	}
}

const possiblyOutdatedSQL = `SELECT r.schedule, coalesce(r.value, r.named_value, ''), s.name, s.job_id, s.root_id, c.queues[1],
		m.schedule, e.step, e.value, e.starts_at, e.number, max(m.root_id), (array_agg(m.state IN ('stalled', 'dead') ORDER BY m.root_id DESC))[1],
		(SELECT queues <@ $1::text[] FROM {s}.schedules WHERE name = m.schedule) IS FALSE,
		s.name = ANY ({s}.once_steps({name}, r.schedule))
			OR (SELECT once FROM {s}.period_steps WHERE root_id = s.root_id AND job_id = s.job_id) IS TRUE ` + FromPossiblyOutdated + `
	CROSS JOIN LATERAL (SELECT queues FROM {s}.schedules WHERE name = r.schedule AND removed_at IS NULL OFFSET 0) c
	WHERE (c.queues <@ $1::text[]) IS NOT FALSE GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11 ORDER BY 2, 4, 11`

// ReadPossiblyOutdated returns a step that lists them for the schedules in some queues, or in all if that is nil, oldest first. It takes no locks.
func ReadPossiblyOutdated(db *pgdb.DB, queues []string, into *[]PossiblyOutdated) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(possiblyOutdatedSQL), Args: []any{queues}, Rows: pgdb.ScanRows(into, pgx.RowToStructByPos[PossiblyOutdated])}
}
