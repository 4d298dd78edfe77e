package decision

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrNoReason is returned for a dismissal without a reason.
var ErrNoReason = errors.New("a dismissal needs a reason")

// dismissSQL moves the dead letters $1 to dismissed_jobs, and records them in the history as cancelled by $4 for the reason $5. The
// parents $2 count $3 children each as cancelled, and triggers apply their policies. It uses the primary keys; all jobs are locked.
var dismissSQL = sync.OnceValue(func() string {
	return `WITH entries AS (
		DELETE FROM {s}.dead_jobs d USING (SELECT unnest($1::bigint[]) AS id) u WHERE d.id = ANY (ARRAY[u.id])
		RETURNING d.*, (d.parent_id IN (SELECT unnest($2::bigint[]))) IS TRUE AS counted
	), ` + deadletter.StoreDismissedSQL(`$4::text`, `$5::text`) + `, ended AS (
		INSERT INTO {s}.history (` + jobsql.JobColumns + `, worker_id, app_version, state, dedup_key, actor, error, dismissed)
		SELECT ` + jobsql.JobColumnsWith(map[string]string{
		"meta": jobsql.EndedMeta, "bulk_id": `NULL`,
	}) + `, worker_id, app_version, 'cancelled', dropped_key, $4::text, 'dismissed: ' || $5::text, true FROM entries p
	), deleted_results AS (
		DELETE FROM {s}.results r USING entries g WHERE g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
	), ` + deadletter.LeaveParentsSQL("cancelled", `$2::bigint[], $3::integer[]`) + `
	INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key, outcome)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key, 'cancelled' FROM entries WHERE counted AND child_key IS NOT NULL`
})

// Dismiss takes dead letters out of the dead-letter queue, and keeps them as evidence. Errors: [ErrNoReason].
func Dismiss(ctx context.Context, db *pgdb.DB, r Request, by storetype.By) (Result, error) {
	if !r.DryRun && strings.TrimSpace(by.Reason) == "" {
		return Result{}, ErrNoReason
	}
	apply := func(ctx context.Context, b *batch) error {
		return db.ExecTx(ctx, b.tx, dismissSQL(), b.ids(), b.parents, b.counts, by.Actor, by.Reason)
	}
	return operation{action: endstate.Dismiss, table: deadTable, decide: decideDismiss, apply: apply, predict: predictDismissal}.run(ctx, db, r, by)
}

func decideDismiss(ctx context.Context, b *batch) (err error) {
	b.refuse(func(e entry) (deadletter.RefusedBecause, int64) {
		if e.pending > 0 {
			return deadletter.RefusedLiveChildren, 0
		}
		if f := b.trees[e.root].ObstacleToResuming(); f != nil && e.parentState == tree.Waiting {
			return deadletter.RefusedRelatedRun, int64(f.Tree)
		}
		return "", 0
	})
	leaving := pgdb.SetOf(b.ids())
	for _, e := range b.entries {
		b.Orphans += e.dead
		if leaving[e.parent] {
			b.Orphans--
		}
	}
	b.countParents(func(e entry) bool { return e.parentState != "" && !leaving[e.parent] })
	if b.FailureJobs, err = onfailure.AfterRemoval(ctx, b.db, b.tx, b.ids()); err != nil {
		return err
	}
	b.Finalizers, b.Cancelled, err = deadletter.CountAffected(ctx, b.db, b.tx, b.ids())
	return err
}

// deleteSQL removes every record of the dismissed jobs $1, which are locked. It uses the primary keys, history_id and job_errors_job.
const deleteSQL = `WITH u AS (SELECT unnest($1::bigint[]) AS id),
	ended AS (DELETE FROM {s}.history h USING u WHERE h.id = ANY (ARRAY[u.id])),
	errors AS (DELETE FROM {s}.job_errors e USING u WHERE e.job_id = ANY (ARRAY[u.id])),
	logs AS (DELETE FROM {s}.job_logs l USING u WHERE l.job_id = ANY (ARRAY[u.id])),
	saved AS (DELETE FROM {s}.dismissed_results r USING u WHERE r.parent_id = ANY (ARRAY[u.id])),
	entries AS (DELETE FROM {s}.dismissed_jobs d USING u WHERE d.id = ANY (ARRAY[u.id]) RETURNING d.id, d.root_id, d.meta),
	` + deadletter.NoteDismissalsSQL + ` SELECT`

// Delete permanently removes dismissed jobs. Their trees do not change.
func Delete(ctx context.Context, db *pgdb.DB, r Request, by storetype.By) (Result, error) {
	acceptAll := func(context.Context, *batch) error { return nil }
	return deletion(acceptAll).run(ctx, db, r, by)
}

// deletion is the operation that deletes the dismissed jobs that decide leaves in a batch.
func deletion(decide func(context.Context, *batch) error) operation {
	apply := func(ctx context.Context, b *batch) error { return b.db.ExecTx(ctx, b.tx, deleteSQL, b.ids()) }
	return operation{action: "delete", table: dismissedTable, decide: decide, apply: apply}
}

// Dismissal says when, by whom and why a job was dismissed.
type Dismissal struct {
	ID            tree.ID
	At            time.Time
	Actor, Reason string
}

// Dismissals returns the dismissals of those jobs that have one, in the same order. It takes no locks.
func Dismissals(ctx context.Context, db *pgdb.DB, ids []tree.ID) ([]Dismissal, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[Dismissal],
		`SELECT d.id, dismissed_at, dismissed_by, dismissed_why`+each(dismissedTable), pgdb.Bigints(ids))
	if err != nil {
		return nil, fmt.Errorf("read dismissals: %w", err)
	}
	return found, nil
}

// Dismissed is a dismissed dead letter. dlq.Dismissal documents the fields.
type Dismissed struct {
	Entry deadletter.DeadRow
	At    time.Time
	By    storetype.By
}

// List is [deadletter.List] for dismissed entries. It ignores Quick.
func List(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter, p deadletter.Page) (list []Dismissed, next string, err error) {
	page, err := p.Parse()
	if err != nil {
		return nil, "", err
	}
	entries, last, err := deadletter.DeadLetters(ctx, db, deadletter.OfDismissed(f), page)
	if err != nil {
		return nil, "", err
	}
	ids := pgdb.Column(entries, func(e deadletter.DeadRow) tree.ID { return e.ID })
	dismissals, err := Dismissals(ctx, db, ids)
	for _, d := range dismissals {
		list = append(list, Dismissed{Entry: entries[slices.Index(ids, d.ID)], At: d.At, By: storetype.By{Actor: d.Actor, Reason: d.Reason}})
	}
	return list, deadletter.FormatCursor(last, p.OldestFirst), err
}
