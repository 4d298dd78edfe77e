package summary

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// missingPeriods is a row of missingPeriodsSQL: a schedule that has missing periods, or is overdue.
type missingPeriods struct {
	standing.MissingPeriods

	Queue          string
	Overdue        bool
	Oldest, Newest string
	Periods        []string // the first 31
	Unattended     bool     // no run, backfill, trigger or repair is going to make one of them up

	unhandled int64 // of Count: those without a record, because no scheduler has handled their ticks
}

// missingPeriodsSQL reads the first entries of schedules_pkey, and their entries in periods_attention. It reads runs and steps by
// their primary keys, and uses history_id. It looks for requests only at both ends of a long list: a backfill goes oldest first, so its
// failures are at one end, and the periods that went missing after its plan at the other.
const missingPeriodsSQL = `SELECT s.name, s.has_backfill, m.n, m.live, m.failed, m.dismissed, m.partly_done, m.failed_runs,
	s.queues[1], s.overdue, m.oldest, m.newest, m.periods, EXISTS (
		SELECT FROM ((` + idlePeriodsSQL + ` ORDER BY starts_at LIMIT 100) UNION ALL (` + idlePeriodsSQL + ` ORDER BY starts_at DESC LIMIT 100)) p
		WHERE (SELECT true FROM jsonb_populate_record(NULL::{s}.need_edges, to_jsonb(p)) e, ` + standing.Requests + ` WHERE NOT paused LIMIT 1) IS NULL)
FROM (SELECT name, queues, (` + jobsql.ScheduleOverdue + `) IS TRUE AS overdue,
		` + jobsql.HasUnfinishedBackfill + ` AS has_backfill FROM {s}.schedules c
	WHERE removed_at IS NULL AND ($1::text[] IS NULL OR queues <@ $1::text[]) ORDER BY name LIMIT $2::integer) s
CROSS JOIN LATERAL (
	SELECT count(*) AS n, count(*) FILTER (WHERE state IN ('queued', 'running')) AS live, count(*) FILTER (WHERE failed) AS failed,
		count(CASE WHEN state = 'cancelled' AND (SELECT dismissed FROM {s}.period_runs WHERE root_id = p.root_id) THEN (
			SELECT true FROM {s}.period_steps WHERE root_id = p.root_id
			HAVING bool_or(state = 'dismissed' OR (state = 'cancelled' AND children > 0)) IS NOT FALSE) END) AS dismissed,
		count(*) FILTER (WHERE partly_done) AS partly_done, (array_agg(root_id ORDER BY starts_at) FILTER (WHERE failed))[:10] AS failed_runs,
		coalesce(min(value), '') AS oldest, coalesce(max(value), '') AS newest, (array_agg(value ORDER BY starts_at))[:31] AS periods
	FROM (SELECT *, state IN ('stalled', 'dead') AND reason IS NULL AS failed,
		CASE WHEN state = 'cancelled' AND (SELECT true FROM {s}.history WHERE id = p.root_id LIMIT 1) IS NULL
			AND (SELECT NOT ` + period.IsWithheld + ` FROM {s}.period_runs r WHERE root_id = p.root_id) THEN (
			SELECT true FROM {s}.period_steps WHERE root_id = p.root_id HAVING bool_or(state = 'completed')
				OR (SELECT other_children AND NOT undone FROM {s}.period_runs WHERE root_id = p.root_id)) END AS partly_done
		FROM {s}.periods p WHERE schedule = s.name AND missing OFFSET 0) p) m
WHERE m.n > 0 OR s.overdue`

// idlePeriodsSQL selects the missing periods of schedule s that have no run in progress, in the shape of a need for all their steps.
const idlePeriodsSQL = `SELECT schedule AS upstream, starts_at, position, kind, value, '' AS step FROM {s}.periods
	WHERE schedule = s.name AND missing AND state NOT IN ('queued', 'running')`

// addUnhandled adds the periods whose ticks are overdue.
func addUnhandled(ctx context.Context, db *pgdb.DB, schedules []missingPeriods) error {
	overdue := map[string]*missingPeriods{}
	for i, m := range schedules {
		if m.Overdue {
			overdue[m.Schedule] = &schedules[i]
		}
	}
	if len(overdue) == 0 {
		return nil
	}
	var summaries []period.Summary
	err := db.Batch(ctx, pgdb.TxOptions{PoolWait: pgdb.ShortPoolWait}, period.ReadSummaries(db, slices.Collect(maps.Keys(overdue)), 0, &summaries))
	for _, s := range summaries {
		m := overdue[s.Schedule]
		m.unhandled = int64(s.Overdue)
		m.Count += m.unhandled
	}
	return err
}

func missingProblems(schedules []missingPeriods) (problems []Problem) {
	for _, m := range schedules {
		if m.Count > 0 {
			problems = append(problems, m.problem())
		}
	}
	return problems
}

func (m missingPeriods) problem() Problem {
	p := Problem{
		Type: MissingPeriods, NeedsAttention: true, Schedule: m.Schedule, Queue: m.Queue, Count: Count{N: m.Count},
		Text:    fmt.Sprintf("schedule %s has %s", m.Schedule, human.Plural(m.Count, "missing period")),
		details: Details{Periods: m.Periods, failed: m.FailedRuns}, underRepair: !m.Unattended && m.unhandled == 0,
	}
	switch {
	case m.unhandled > 0: // the records do not have the whole range
	case m.Oldest == m.Newest:
		p.Text += ": " + m.Oldest
	case m.Count == 2:
		p.Text += ": " + m.Oldest + " and " + m.Newest
	default:
		p.Text += " between " + m.Oldest + " and " + m.Newest
	}
	if m.Failed > 0 {
		p.Text += "; " + human.Inflect(m.Failed, "has failed and needs", "have failed and need") + " a retry"
	}
	if m.Dismissed > 0 {
		p.Text += "; " + human.Inflect(m.Dismissed, "has", "have") + " a dismissed job"
	}
	if m.PartlyDone > 0 {
		p.Text += "; " + human.Inflect(m.PartlyDone, "is", "are") + " partly done and too old to continue, so a rerun repeats completed steps"
	}
	if m.Live > 0 {
		p.Text += "; " + human.Inflect(m.Live, "is", "are") + " being made up"
	}
	if m.HasBackfill {
		p.Text += "; a backfill is in progress"
	}
	p.Command, p.details.trees = m.Advice()
	if len(p.details.trees) == 1 {
		p.details.Remedies = []tree.Remedy{{Action: tree.RemedyRetry, Tree: p.details.trees[0]}}
	}
	return p
}
