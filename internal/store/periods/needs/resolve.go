package needs

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// step is a live step whose edges are missing or may be wrong.
type step struct {
	job, root      int64
	name, schedule string
	needs          []tree.Need
	period         period.Period // without a kind, the run has other params than the period with this value
	settled        []int32       // the needs whose edges are all met or waived, which a new definition does not change
	nextNumber     int
}

// unresolvedSQL uses need_steps_run and the primary keys, without locks.
const unresolvedSQL = `SELECT s.job_id, s.root_id, s.name, s.declared, r.schedule, coalesce(r.kind, ''), r.starts_at, coalesce(r.position, 0),
		r.named, r.tick,
		ARRAY(SELECT need FROM {s}.need_edges e WHERE job_id = s.job_id AND s.resolved_for = r.named AND need >= 0
			GROUP BY need HAVING NOT bool_or(` + Unmet + `)),
		(SELECT coalesce(max(number) + 1, 0) FROM {s}.need_edges WHERE job_id = s.job_id)
	FROM unnest($1::bigint[]) AS u(root)
	CROSS JOIN LATERAL (SELECT *, coalesce(value, named_value, '') AS named FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
	CROSS JOIN LATERAL (SELECT * FROM {s}.need_steps s WHERE root_id = u.root AND NOT resolved AND released_at IS NULL
		AND (SELECT true FROM {s}.jobs WHERE id = s.job_id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = s.job_id LIMIT 1) OFFSET 0) s`

func readUnresolved(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (steps []step, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(unresolvedSQL), []any{roots}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var s step
		var declared string
		var start *time.Time
		err := row.Scan(&s.job, &s.root, &s.name, &declared, &s.schedule, &s.period.Kind, &start, &s.period.Position, &s.period.Value,
			&s.period.Tick, &s.settled, &s.nextNumber)
		if err != nil {
			return err
		}
		s.period.Start = orZero(start)
		s.needs, err = period.DecodeNeeds(declared)
		steps = append(steps, s)
		return err
	}))
	return steps, err
}

// edgeRow is a new row of need_edges.
type edgeRow struct {
	Job           int64       `json:"job_id"`
	Number        int         `json:"number"`
	Need          int         `json:"need"`
	Upstream      string      `json:"upstream"`
	Step          string      `json:"step"`
	Own           bool        `json:"own"`
	TimeoutMillis int64       `json:"timeout_ms,omitzero"`
	Kind          period.Kind `json:"kind,omitzero"`
	Start         *time.Time  `json:"starts_at,omitzero"`
	Position      *int        `json:"position,omitzero"`
	Value         string      `json:"value,omitzero"`
	Tick          time.Time   `json:"tick,omitzero"`
	Problem       string      `json:"problem,omitzero"`
}

// in returns the edge for a period.
func (e edgeRow) in(p period.Period) edgeRow {
	e.Kind = p.Kind
	e.Start = &p.Start
	e.Position = &p.Position
	e.Value = p.Value
	e.Tick = p.Tick.UTC()
	return e
}

// edges returns the edges of the step's needs that are not settled.
func (s *step) edges(all timetables) (rows []edgeRow) {
	add := func(row edgeRow) {
		row.Number = s.nextNumber + len(rows)
		rows = append(rows, row)
	}
	for i, need := range s.needs {
		if slices.Contains(s.settled, int32(i)) {
			continue
		}
		row := edgeRow{Job: s.job, Need: i, Upstream: need.Schedule, Step: need.Step, TimeoutMillis: pgdb.MillisUp(need.Timeout)}
		if need.Previous {
			row.Upstream = s.schedule
			row.Step = s.name
		}
		row.Own = row.Upstream == s.schedule
		periods, err := all.periods(s, need, row.Upstream)
		if err != nil {
			row.Problem = err.Error()
			add(row)
			continue
		}
		for _, p := range slices.Concat(all.beforeStart(s, need, row.Upstream), periods) {
			add(row.in(p))
		}
	}
	return rows
}

// stepRow is a step in storeSQL.
type stepRow struct {
	Job     int64   `json:"job"`
	Value   string  `json:"value"`
	Settled []int32 `json:"settled"`
}

// storeSQL replaces the unsettled edges of the steps $1 with $2. An edge that stays the same keeps its waiver. It uses the primary keys.
const storeSQL = `WITH steps AS MATERIALIZED (
		SELECT * FROM json_to_recordset($1::text::json) AS u(job bigint, value text, settled integer[])
	), resolved AS (
		UPDATE {s}.need_steps s SET resolved = true, resolved_for = u.value FROM steps u WHERE s.job_id = ANY (ARRAY[u.job])
	), dropped AS (
		DELETE FROM {s}.need_edges e USING steps u WHERE e.job_id = ANY (ARRAY[u.job]) AND (e.need = ANY (u.settled)) IS NOT TRUE RETURNING e.*
	), waived AS MATERIALIZED (
		SELECT * FROM dropped WHERE waived_at IS NOT NULL
	) INSERT INTO {s}.need_edges (job_id, number, need, upstream, step, own, timeout_ms, kind, starts_at, position, value, tick, problem,
		waived_at, waived_by, waived_why)
	SELECT e.job_id, e.number, e.need, e.upstream, e.step, e.own, e.timeout_ms, e.kind, e.starts_at, e.position, e.value, e.tick, e.problem,
		w.waived_at, w.waived_by, w.waived_why
	FROM json_populate_recordset(NULL::{s}.need_edges, $2::text::json) e LEFT JOIN waived w USING (job_id, need, kind, starts_at, position)`

// resolve gives the steps of runs their edges. A commit in a new period cannot see these before tx ends, and tx cannot lock that
// period, so the runs are checked once more afterward.
func resolve(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) error {
	steps, err := readUnresolved(ctx, db, tx, roots)
	if err != nil || len(steps) == 0 {
		return err
	}
	all, err := readTimetables(ctx, db, tx, steps)
	if err != nil {
		return err
	}
	edges := []edgeRow{}
	for i := range steps {
		edges = append(edges, steps[i].edges(all)...)
	}
	edgesJSON, err := json.Marshal(edges)
	if err != nil {
		return err
	}
	stepsJSON, _ := json.Marshal(pgdb.Column(steps, func(s step) stepRow { return stepRow{s.job, s.period.Value, s.settled} })) // it has no times
	if err := db.ExecTx(ctx, tx, storeSQL, string(stepsJSON), string(edgesJSON)); err != nil {
		return err
	}
	return Check(ctx, db, tx, pgdb.Column(steps, func(s step) int64 { return s.root })...)
}
