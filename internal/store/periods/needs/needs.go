// Package needs releases the steps that need steps of other runs (docs/internals/needs.md). checks.go takes the runs that
// need_checks lists, resolve.go gives their steps edges, release.go starts or ends the steps, and waive.go and accept.go have the operator's
// decisions. skipped.go extends a need of the previous period over skipped steps, and timetables.go reads which periods a schedule has.
package needs

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// These conditions are for a row e of need_edges.
const (
	// Met is true if what the edge needs stands or was skipped, and no repair of it is unfinished.
	Met = `({s}.need_state({name}, e)).met`
	// Unmet is true if the edge keeps its step from starting.
	Unmet = `(e.waived_at IS NULL AND NOT ` + Met + `)`
	// Outdated is true if the step, row s of need_steps, was released before what it needs ran again.
	Outdated = `(e.outdated_at IS NOT NULL AND s.released_at IS NOT NULL)`
)

// Edge is one period of one need of a step.
type Edge struct {
	Job            tree.ID
	Number         int
	Need           int    // the index among the declared needs
	Upstream, Step string // an empty step means the whole run
	period.Period
	Problem string // why there is no period
}

// String names what is needed, as in "orders:load for 2026-03-02".
func (e Edge) String() string {
	text := tree.Need{Schedule: e.Upstream, Step: e.Step}.String()
	if e.Value != "" {
		text += " for " + e.Value
	}
	return text
}

// edgesSQL uses need_edges_pkey, without locks. The rest of a condition follows it.
const edgesSQL = `SELECT number, need, upstream, step, coalesce(kind, ''), starts_at, coalesce(e.position, 0), coalesce(value, ''), tick,
	coalesce(problem, '') FROM {s}.need_edges e WHERE job_id = $1::bigint AND `

// readEdges returns the edges of a step that meet a condition.
func readEdges(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, job tree.ID, condition string) (edges []Edge, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(edgesSQL+condition+` ORDER BY number`), []any{int64(job)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		e := Edge{Job: job}
		var start, tick *time.Time
		err := row.Scan(&e.Number, &e.Need, &e.Upstream, &e.Step, &e.Kind, &start, &e.Position, &e.Value, &tick, &e.Problem)
		e.Start = orZero(start)
		e.Tick = orZero(tick)
		edges = append(edges, e)
		return err
	}))
	return edges, err
}

func orZero(at *time.Time) time.Time {
	if at == nil {
		return time.Time{}
	}
	return at.UTC()
}
