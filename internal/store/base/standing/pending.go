package standing

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Rule 3: work that was asked for is pending at once, whichever command asked.
//
// An operator repeats four days of orders, and then the same days of a report that needs them. The first backfill inserts one day at a
// time, so the records still show three days as completed, and the report would be built on them again. Those days therefore count as
// pending from the moment of the request, and the later repair waits for them. Tonight's regular report does not, because a backfill
// can take days: it uses what stands, and becomes outdated later.
//
// Needs are decided in the database, so the requests are defined there, by pending_requests in migrations/functions/pending.sql.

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

// WatchesRequest is true for a row of need_checks that is there only because its run waits for a request. A request can end without
// any change to a run, so release_needs has such a run examined again every 30 seconds.
const WatchesRequest = `(due_at > statement_timestamp() AND root_id IS NOT NULL AND NOT doubtful)`

// withdrawnSQL reads the end of need_checks_pkey, and locks only new rows.
const withdrawnSQL = `INSERT INTO {s}.need_checks (root_id) SELECT root_id FROM {s}.need_checks WHERE ` + WatchesRequest

// RequestWithdrawn spares the waiting runs that delay. The caller has dropped a request, or a part of one, without running it.
func RequestWithdrawn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	return db.ExecTx(ctx, tx, withdrawnSQL)
}
