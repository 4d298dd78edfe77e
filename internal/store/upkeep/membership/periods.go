package membership

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// The records of periods move with their schedules, but a run in progress stays on the former home node. Triggers keep its rows there
// true, and the new home node copies them until the run has ended.

// copyRecords replaces the rows of a table that meet a condition with those of another node.
func copyRecords(ctx context.Context, from *pgdb.DB, to pgx.Tx, table, condition string) error {
	if _, err := to.Exec(ctx, from.SQL(`DELETE FROM {s}.`+table)+` WHERE `+condition); err != nil {
		return err
	}
	return cluster.CopyRows(ctx, from, to, `SELECT array_agg(t)::text FROM {s}.`+table+` t WHERE `+condition,
		`INSERT INTO {s}.`+table+` SELECT * FROM unnest($1::text::{s}.`+table+`[])`)
}

const ofNeedSteps = `job_id IN (SELECT job_id FROM {s}.need_steps WHERE root_id IN (`

// copyRuns copies runs with their steps and edges in batches, by their primary keys.
func copyRuns(ctx context.Context, from *pgdb.DB, to pgx.Tx, roots []int64) error {
	for batch := range slices.Chunk(roots, 1000) {
		ids := strings.Join(pgdb.Column(batch, func(id int64) string { return strconv.FormatInt(id, 10) }), ",")
		for _, table := range []string{"period_runs", "period_steps", "need_steps"} {
			if err := copyRecords(ctx, from, to, table, `root_id IN (`+ids+`)`); err != nil {
				return err
			}
		}
		if err := copyRecords(ctx, from, to, "need_edges", from.SQL(ofNeedSteps)+ids+`))`); err != nil {
			return err
		}
	}
	return nil
}

// copyPeriods copies all records.
func copyPeriods(ctx context.Context, from *pgdb.DB, to pgx.Tx) error {
	names, err := pgdb.QueryAll(ctx, from, pgdb.AdHoc(), pgx.RowTo[string], `SELECT name FROM {s}.schedules`)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := copyRecords(ctx, from, to, "periods", `schedule = `+pgdb.QuoteLiteral(name)); err != nil {
			return err
		}
	}
	roots, err := pgdb.QueryAll(ctx, from, pgdb.AdHoc(), pgx.RowTo[int64], `SELECT root_id FROM {s}.period_runs`)
	if err != nil {
		return err
	}
	return copyRuns(ctx, from, to, roots)
}

// These statements use the primary keys.
const (
	periodsOfRuns = ` FROM {s}.period_runs r
		WHERE (p.schedule, p.starts_at, p.position, p.kind, p.root_id) = (r.schedule, r.starts_at, r.position, r.kind, r.root_id)`
	// movedRunsSQL locks, in order, the unfinished periods whose trees have ids between the two in $1.
	movedRunsSQL = `SELECT p.root_id FROM {s}.periods p WHERE p.state IN ('running', 'stalled', 'dead') AND p.reason IS NULL
		AND EXISTS (SELECT` + periodsOfRuns + ` AND r.root_id >= ($1::bigint[])[1] AND r.root_id < ($1::bigint[])[2])
		ORDER BY p.schedule, p.starts_at, p.position, p.kind FOR UPDATE`
	// abandonRunsSQL records that the runs $1 will never complete.
	abandonRunsSQL = `WITH steps AS (
			UPDATE {s}.period_steps SET state = 'cancelled' WHERE root_id = ANY ($1::bigint[]) AND state IN ('pending', 'stalled')
		) UPDATE {s}.period_runs SET state = 'cancelled' WHERE root_id = ANY ($1::bigint[]) AND state IN ('running', 'stalled', 'dead')`
	followRunsSQL = `UPDATE {s}.periods p SET state = r.state, changed_at = now()` + periodsOfRuns + `
		AND r.root_id = ANY ($1::bigint[]) AND p.state <> r.state`
	// checkNeedsSQL does for the copied runs $1 what triggers do for others: it has them examined, and the runs that need them.
	checkNeedsSQL = `INSERT INTO {s}.need_checks (root_id, doubtful)
		SELECT root_id, true FROM {s}.period_runs WHERE root_id = ANY ($1::bigint[]) AND has_needs
		UNION SELECT s.root_id, true FROM {s}.period_runs r JOIN {s}.need_edges e ON (e.upstream, e.starts_at) = (r.schedule, r.starts_at)
		JOIN {s}.need_steps s USING (job_id) WHERE r.root_id = ANY ($1::bigint[])`
)

// followRuns brings the periods whose trees are on a node up to date. from is nil if that node is lost. If it is leaving, its
// unfinished runs count as cancelled.
func followRuns(ctx context.Context, home, from *pgdb.DB, number int, leaving bool) error {
	return home.Transact(ctx, pgdb.AdHoc(), func(tx pgx.Tx) error {
		roots, err := home.QueryIDsTx(ctx, pgdb.PgxTx(tx), movedRunsSQL, []int64{cluster.FirstID(number), cluster.FirstID(number + 1)})
		if err != nil || len(roots) == 0 {
			return err
		}
		if from != nil {
			known, err := from.QueryIDs(ctx, `SELECT root_id FROM {s}.period_runs WHERE root_id = ANY ($1::bigint[])`, roots)
			if err != nil {
				return err
			}
			if err := copyRuns(ctx, from, tx, known); err != nil {
				return err
			}
		}
		if leaving {
			if _, err := tx.Exec(ctx, home.SQL(abandonRunsSQL), roots); err != nil {
				return err
			}
		}
		if _, err := tx.Exec(ctx, home.SQL(followRunsSQL), roots); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, home.SQL(checkNeedsSQL), roots)
		return err
	})
}

// FollowMovedRuns records what has become of the runs that were in progress when db became the home node. Elsewhere it does nothing.
func FollowMovedRuns(ctx context.Context, db *pgdb.DB) error {
	coordinator := cluster.Coordinator(db)
	if coordinator == nil {
		return nil
	}
	nodes, _ := cluster.Known(coordinator)
	if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Home && n.DB.Pool() == db.Pool() }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the periods stay locked while another node is read
	defer cancel()
	for _, n := range nodes {
		if n.Home {
			continue
		}
		if err := followRuns(ctx, db, n.DB, n.Number, false); err != nil {
			return fmt.Errorf("read the scheduled runs that are left on node %d: %w", n.Number, err)
		}
	}
	return nil
}

// endMovedRuns is the last [FollowMovedRuns] for a node that is being retired.
func endMovedRuns(ctx context.Context, home, n Node, lost bool) error {
	switch {
	case home.Contents == nil: // it may be lost too
		return nil
	case lost:
		return followRuns(ctx, home.DB, nil, n.Number, true)
	}
	return followRuns(ctx, home.DB, n.DB, n.Number, true)
}
