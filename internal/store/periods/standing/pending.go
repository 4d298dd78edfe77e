package standing

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Rule 3: work that was asked for is pending at once, whichever command asked.
//
// An operator repeats four days of orders, and then the same days of a report that needs them. The first backfill inserts one day at a
// time, so the records still show three days as completed, and the report would be built on them again. Those days therefore count as
// pending from the moment of the request, and the later repair waits for them. Tonight's regular report does not, because a backfill
// can take days: it uses what stands, and becomes outdated later.
//
// Needs are decided in the database, so the requests are defined there, by pending_requests in migrations/schema/25_pending.sql.

// PendingSource says in which form work is pending.
type PendingSource string

// The sources. All but the first have no tree yet.
const (
	PendingRun        PendingSource = "run"        // a tree that has neither ended nor stalled, even if it only waits for needs
	PendingTick       PendingSource = "tick"       // a queued tick
	PendingTrigger    PendingSource = "trigger"    // a requested or queued trigger
	PendingBackfill   PendingSource = "backfill"   // a backfill that has yet to reach the period
	PendingBulkRerun  PendingSource = "bulk_rerun" // a bulk rerun that has yet to reach its tree
	PendingDownstream PendingSource = "downstream" // the same, with the option downstream
)

// These FROM items list the requests for what row e of need_edges needs. Their columns are source, bulk and paused.
const (
	// Requests has all of them.
	Requests = `{s}.pending_requests({name}, e, false)`
	// AwaitedRequests has those for which the edge's step waits, even if the needed step has completed before.
	AwaitedRequests = `{s}.pending_requests({name}, e, true)`
)

// PendingWork is an unfinished run of a period, or a request for one.
type PendingWork struct {
	Source PendingSource
	Tree   tree.ID // of a run
	Idle   bool    // the run only waits for needs
	Bulk   int64   // of a bulk rerun or a downstream repair
	Paused bool    // the backfill or bulk operation is paused
}

// pendingSQL lists the pending work of periods, by their places in the arrays. It uses period_runs_period and the primary keys,
// without locks.
const pendingSQL = `SELECT u.n - 1, w.* FROM unnest($1::text[], $2::text[], $3::timestamptz[], $4::integer[], $5::text[])
		WITH ORDINALITY AS u(upstream, kind, starts_at, position, value, n)
	CROSS JOIN LATERAL (
		SELECT 'run', root_id, (SELECT idle FROM {s}.waiting_runs WHERE root_id = r.root_id) IS TRUE, 0::bigint, false FROM {s}.period_runs r
		WHERE (r.schedule, r.starts_at, r.position, r.kind) = (u.upstream, u.starts_at, u.position, u.kind) AND state = 'running'
		UNION ALL SELECT 'tick', 0, false, 0, false FROM {s}.periods p
		WHERE (p.schedule, p.starts_at, p.position, p.kind) = (u.upstream, u.starts_at, u.position, u.kind) AND state = 'queued'
		UNION ALL SELECT source, 0, false, coalesce(bulk, 0), paused
		FROM jsonb_populate_record(NULL::{s}.need_edges, to_jsonb(u) || '{"step": ""}') e, ` + Requests + ` OFFSET 0) w
	ORDER BY 1, 3, 5`

// ReadPending returns the pending work of each period, in one statement. periods[i] is a period of schedules[i]. A caller that is carrying
// out a request finds that request too.
func ReadPending(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedules []string, periods []period.Period) ([][]PendingWork, error) {
	if len(periods) == 0 {
		return nil, nil
	}
	args := []any{
		schedules,
		pgdb.Column(periods, func(p period.Period) string { return string(p.Kind) }),
		pgdb.Column(periods, func(p period.Period) time.Time { return p.Start }),
		pgdb.Column(periods, func(p period.Period) int32 { return int32(p.Position) }),
		pgdb.Column(periods, func(p period.Period) string { return p.Value }),
	}
	found := make([][]PendingWork, len(periods))
	var i int
	var w PendingWork
	targets := []any{&i, &w.Source, &w.Tree, &w.Idle, &w.Bulk, &w.Paused}
	return found, pgdb.QueryTx(ctx, tx, db.SQL(pendingSQL), args, pgdb.ScanEach(targets, func() { found[i] = append(found[i], w) }))
}

// requestedStepsSQL lists the steps of current runs that a request is going to repeat, with an empty name for a run without steps. To ask
// about every period would take too long, so it first narrows them down by the source. A backfill without the option rerun repeats
// no completed step, and those of the schedules $1 do not count. It reads all of schedules_pkey, schedule_runs_pkey and rerun_bulks_open,
// and uses the other primary keys, without locks.
const requestedStepsSQL = `SELECT DISTINCT r.root_id, r.step FROM (
		SELECT 'backfill', p.root_id FROM {s}.schedules c CROSS JOIN LATERAL (SELECT root_id FROM {s}.periods WHERE schedule = c.name
			AND starts_at BETWEEN (c.backfill #>> '{plan,remaining,0,first,Start}')::timestamptz
				AND (c.backfill #>> '{plan,remaining,-1,last,Start}')::timestamptz OFFSET 0) p
		WHERE c.name > '' AND (c.backfill ->> 'rerun')::boolean AND (c.name = ANY ($1::text[])) IS NOT TRUE
		UNION SELECT 'trigger', p.root_id FROM {s}.schedule_runs t
		CROSS JOIN LATERAL (SELECT root_id FROM {s}.periods WHERE schedule = t.schedule AND value = t.period_value OFFSET 0) p
		WHERE t.schedule > '' AND t.cause = 'trigger' AND t.state IN ('requested', 'queued')
		UNION SELECT 'bulk_rerun', unnest(l.ids) FROM {s}.rerun_bulks b
		CROSS JOIN LATERAL (SELECT ids FROM {s}.job_bulk_entries WHERE bulk_id = b.id OFFSET 0) l
		WHERE b.id > 0 AND b.finished_at IS NULL AND NOT b.filter::jsonb ? 'downstream') AS asked(source, root)
	CROSS JOIN LATERAL (SELECT root_id, schedule AS upstream, starts_at, position, kind, value, coalesce(s.name, '') AS step FROM {s}.period_runs r
		LEFT JOIN LATERAL (SELECT name FROM {s}.period_steps WHERE root_id = r.root_id OFFSET 0) s ON true WHERE root_id = asked.root OFFSET 0) r
	WHERE (SELECT true FROM jsonb_populate_record(NULL::{s}.need_edges, to_jsonb(r)) e, ` + Requests + ` q WHERE q.source = asked.source LIMIT 1)`

// Foreseen is work that stands now, but that a request is going to repeat or to outdate.
type Foreseen struct {
	*Work
	Requested bool // it is to be repeated itself, so later repairs wait for it
}

// ReadForeseen applies rule 2 to the repeats that have no tree yet, and returns the steps in the order of their jobs.
//
// Suppose that a backfill has yet to reach Monday's orders. Monday's report is not outdated so far, and nobody has asked to repeat it, so
// a rerun of the export that needs it would start at once, on figures that are about to be replaced. A downstream repair does not
// count, because it has asked for all that it outdates. Nor do the backfills of the schedules in own, which the caller is carrying out.
func ReadForeseen(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, own []string) ([]Foreseen, error) {
	var repeated []stepName
	var s stepName
	err := pgdb.QueryTx(ctx, tx, db.SQL(requestedStepsSQL), []any{own}, pgdb.ScanEach([]any{&s.root, &s.name}, func() {
		repeated = append(repeated, s, stepName{root: s.root})
	}))
	if err != nil || repeated == nil {
		return nil, err
	}
	x := newSearch(db, tx)
	if _, err := x.readRuns(ctx, pgdb.Column(repeated, func(s stepName) tree.ID { return s.root }), allRuns); err != nil {
		return nil, err
	}
	starts := slices.Concat(pgdb.Column(repeated, x.named)...)
	if err := x.eachEdge(ctx, usersSQL, usersArgs(repeated, false), func(_ tree.ID, in *Input) { starts = append(starts, in.User) }); err != nil {
		return nil, err
	}
	if err := x.follow(ctx, starts); err != nil {
		return nil, err
	}
	var found []Foreseen
	isRepeated := pgdb.SetOf(repeated)
	for s := range x.uses {
		found = append(found, Foreseen{s, isRepeated[stepName{s.Tree, s.Step}]})
	}
	slices.SortFunc(found, func(a, b Foreseen) int { return cmp.Compare(a.Job, b.Job) })
	return found, nil
}

// WatchesRequest is true for a row of need_checks that is there only because its run waits for a request. A request can end without
// any change to a run, so release_needs has such a run examined again every 30 seconds.
const WatchesRequest = `(due_at > statement_timestamp() AND root_id IS NOT NULL AND NOT doubtful)`

// withdrawnSQL reads the end of need_checks_pkey, and locks only new rows.
const withdrawnSQL = `INSERT INTO {s}.need_checks (root_id) SELECT root_id FROM {s}.need_checks WHERE ` + WatchesRequest

// RequestWithdrawn spares the waiting runs that delay. The caller has dropped a request, or a part of one, without running it.
func RequestWithdrawn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	return db.ExecTx(ctx, tx, withdrawnSQL)
}
