package decision

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// currentRoot is the tree of dismissed job p. A restore that detaches an ancestor updates only the history.
const currentRoot = `coalesce((SELECT root_id FROM {s}.history WHERE id = p.id LIMIT 1), p.root_id)`

// sinceSQL reads, for the dismissed jobs $1, whether a parent counted each, whether that parent and the dependents are as they were,
// and its dead children. A missing signal step changes its parent's tolerance for good. It uses the primary keys, history_id and
// dead_jobs_tree, and takes no locks.
var sinceSQL = `WITH entries AS MATERIALIZED (
		SELECT id, ` + currentRoot + ` AS root_id, parent_id, kind, child_key, counted_in_round, parent_started_at, dependents
		FROM (SELECT d.*` + each(dismissedTable) + `) p
	), ` + deadletter.DependentsSQL + `
	SELECT d.id, d.counted_in_round IS NOT NULL,
		(p.round = d.counted_in_round AND (p.started_at IS NULL OR p.started_at = d.parent_started_at)
			AND (d.kind <> '` + tree.SignalKind + `' OR p.on_dead = 'proceed') AND d.dependents = ` + deadletter.DependentsOfD + `) IS TRUE,
		(SELECT count(*) FROM {s}.dead_jobs c WHERE c.root_id = d.root_id AND c.parent_id = d.id)
	FROM entries d LEFT JOIN LATERAL (
		SELECT round, started_at, on_dead FROM {s}.jobs WHERE id = d.parent_id AND (state <> 'running' AND closing IS NULL) IS TRUE
		UNION ALL SELECT round, started_at, on_dead FROM {s}.dead_jobs WHERE id = d.parent_id
		UNION ALL SELECT round, started_at, on_dead FROM {s}.dismissed_jobs WHERE id = d.parent_id LIMIT 1) p ON true`

// returnSQL moves the dismissed jobs $1 and their children's results back. It clears bulk_id, because that operation has counted the
// death. It uses the primary keys and history_id; all jobs are locked.
var returnSQL = `WITH entries AS (
		DELETE FROM {s}.dismissed_jobs d USING (SELECT unnest($1::bigint[]) AS id) u WHERE d.id = ANY (ARRAY[u.id]) RETURNING d.*
	), ` + deadletter.NoteDismissalsSQL + `, ended AS (
		DELETE FROM {s}.history h USING entries g WHERE h.id = ANY (ARRAY[g.id])
	), saved_results AS (
		DELETE FROM {s}.dismissed_results r USING entries g WHERE r.parent_id = ANY (ARRAY[g.id]) RETURNING r.*
	), returned_results AS (
		INSERT INTO {s}.results (` + deadletter.ResultColumns + `) SELECT ` + deadletter.ResultColumns + ` FROM saved_results
	)
	INSERT INTO {s}.dead_jobs (` + jobsql.JobColumns + `, ` + deadletter.DeadColumns + `)
	SELECT ` + jobsql.JobColumnsWith(map[string]string{"root_id": currentRoot, "bulk_id": `NULL`}) + `, ` + deadletter.DeadColumns + ` FROM entries p`

// expiredSQL counts the dismissed jobs $1 that a purge may remove as soon as they are dead letters again. It takes no locks.
var expiredSQL = `SELECT count(*)` + each(dismissedTable) + `WHERE NOT d.kept AND NOT ` + deadletter.Undecided + ` AND ` + deadletter.PastRetention

// Undismiss returns dismissed jobs to the dead-letter queue, unless their trees have acted on the dismissal.
func Undismiss(ctx context.Context, db *pgdb.DB, r Request, by storetype.By) (Result, error) {
	return operation{action: endstate.Undismiss, table: dismissedTable, decide: decideUndismiss, apply: applyUndismiss}.run(ctx, db, r, by)
}

// decideUndismiss accepts the entries with which every counter is right again.
func decideUndismiss(ctx context.Context, b *batch) error {
	counted, unchanged, deadChildren := map[int64]bool{}, map[int64]bool{}, map[int64]int{}
	var id int64
	var isCounted, isUnchanged bool
	var n int
	err := b.query(ctx, sinceSQL, pgdb.ScanEach([]any{&id, &isCounted, &isUnchanged, &n}, func() {
		counted[id], unchanged[id], deadChildren[id] = isCounted, isUnchanged, n
	}), b.ids())
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(b.entries) { // children first: a dismissed parent still counts these as dead
		if !counted[e.id] && deadChildren[e.id] == e.dead {
			deadChildren[e.parent]++
		}
	}
	returning := map[int64]bool{}
	b.refuse(func(e entry) (deadletter.RefusedBecause, int64) {
		switch {
		case counted[e.id] && (!unchanged[e.id] || e.producer), !counted[e.id] && e.parentState != "":
			return deadletter.RefusedActedOn, e.parent
		case deadChildren[e.id] != e.dead:
			return deadletter.RefusedRelatives, 0
		case counted[e.id] && e.parentState == "" && !returning[e.parent]:
			return deadletter.RefusedRelatives, e.parent
		}
		returning[e.id] = true
		return "", 0
	})
	b.countParents(func(e entry) bool { return counted[e.id] })
	return b.query(ctx, expiredSQL, pgdb.ScanTxRow(&b.Expired), b.ids())
}

// changesParentSQL reports whether the dismissal of one of the dead letters $1 changes its parent for good, which [decideUndismiss] refuses.
// It uses the primary keys, and takes no locks.
var changesParentSQL = sync.OnceValue(func() string {
	changed := func(table string) string {
		return `SELECT d.optional OR d.producer OR ` + jobsql.ToleratesDeadRows() + ` OR d.kind = '` + tree.SignalKind + `' AND p.on_dead <> 'proceed'
			FROM {s}.` + table + ` p WHERE p.id = d.parent_id`
	}
	return `SELECT coalesce(bool_or((` + changed("jobs") + ` UNION ALL ` + changed(deadTable) + ` LIMIT 1)), false)
		FROM (SELECT ` + jobsql.LeavingColumns + each(deadTable) + `) d WHERE (d.parent_id IN (SELECT unnest($1::bigint[]))) IS NOT TRUE`
})

// predictDismissal says what follows a dismissal, and whether that rules out an undismiss.
func predictDismissal(ctx context.Context, b *batch) (err error) {
	if b.Affected, err = deadletter.AffectedByRemoval(ctx, b.db, b.tx, b.ids()); err != nil {
		return err
	}
	if b.Final = b.Affected.Starts+b.Affected.Cancelled+b.Affected.Started > 0; b.Final {
		return nil
	}
	return b.query(ctx, changesParentSQL(), pgdb.ScanTxRow(&b.Final), b.ids())
}

func applyUndismiss(ctx context.Context, b *batch) error {
	if err := b.db.ExecTx(ctx, b.tx, returnSQL, b.ids()); err != nil {
		return err
	}
	return deadletter.ReturnToParents(ctx, b.db, b.tx, "cancelled", b.ids(), b.parents, b.counts)
}
