package remote

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/fair"
	"github.com/coppicehq/coppice/tree"
)

// ErrChanged means that another request has changed or locked the worker's row since it was read. Read it again.
var ErrChanged = errors.New("the worker has changed")

// TooLargeError means that a claim was rolled back because only its first Fit jobs are within the size limit.
type TooLargeError struct{ Fit int }

func (e *TooLargeError) Error() string { return fmt.Sprintf("only %d jobs fit into a response", e.Fit) }

// recordSQL replaces the record of the last claim, if that is still $2, using workers_pkey. It skips a locked row, because
// its transaction has locked jobs.
const recordSQL = `UPDATE {s}.workers
SET claim_cursor = $3::text, claim_queue = $4::text, claim_ids = $5::bigint[], claim_seqs = $6::bigint[], claim_at = now()
WHERE id = (SELECT id FROM {s}.workers
	WHERE id = $1::bigint AND coalesce(claim_cursor, '') = $2::text AND NOT stopping FOR UPDATE SKIP LOCKED)`

// Claim is [claim.Jobs] for a worker that has received the claim w.Cursor, or holds none of its jobs. It records the jobs
// in the same transaction, and returns the new cursor if there are any. Their payloads take at most maxBytes, unless there
// is only one. After [ErrChanged] and [*TooLargeError], nothing was claimed. It leaves in r the request that it sent.
func Claim(ctx context.Context, db *pgdb.DB, w *Worker, r *claim.Request, maxBytes int) (got *claim.Result, cursor string, err error) {
	r.WorkerID, r.MaxBytes, r.Promote = w.ID, maxBytes, true
	r.WorkKinds, r.FinalizeKinds = claim.WithGroup(w.Kinds), claim.WithGroup(w.Finalizes)
	cursor = w.Cursor
	record := func(conn *pgx.Conn, jobs []claim.Claim) error {
		size := 0
		for i := range jobs {
			if size += Size(&jobs[i]); jobs[i].Dropped || i > 0 && size > maxBytes {
				return &TooLargeError{Fit: max(i, 1)}
			}
		}
		cursor = rand.Text()[:13]
		ids, seqs := jobsql.FenceArrays(Fences(jobs))
		tag, err := conn.Exec(ctx, db.SQL(recordSQL), int64(w.ID), w.Cursor, cursor, r.Queue, ids, seqs)
		if err == nil && tag.RowsAffected() == 0 {
			return ErrChanged
		}
		return err
	}
	send := func(ctx context.Context, r claim.Request) (*claim.Result, error) {
		got, _, err := claim.Jobs(ctx, db, r, claim.Hints{Untimed: true, SkipBlocked: true, Record: record})
		return got, err
	}
	if slices.Contains(w.Fair, r.Queue) {
		got, err = fair.ClaimRemote(ctx, db, r, &cursor, send)
	} else {
		got, err = send(ctx, *r)
	}
	return got, cursor, err
}

// KeepsHistory reports whether the row of one of the worker's jobs goes to the history.
func (w *Worker) KeepsHistory(c *claim.Claim) bool {
	if c.KeepFor != nil {
		return *c.KeepFor > 0
	}
	return !slices.Contains(w.NoHistory, c.Queue)
}

// Size returns the bytes of a job's payloads and tags.
func Size(c *claim.Claim) int {
	size := len(c.Args) + len(c.Meta) + len(c.Checkpoint)
	for _, tag := range c.Tags {
		size += len(tag)
	}
	return size
}

// Fences returns the fences of claims.
func Fences(jobs []claim.Claim) []jobsql.Fence {
	fences := make([]jobsql.Fence, len(jobs))
	for i := range jobs {
		fences[i] = jobs[i].Fence
	}
	return fences
}

// Unacked is a claim that a worker is not known to have received.
type Unacked struct {
	Jobs      []jobsql.Fence // it may no longer hold them
	Abandoned bool           // they will not be sent again, and must be released
}

// The statements about an unacknowledged claim lock the worker's row, by workers_pkey, and no other.
const (
	ofClaim = ` WHERE id = $1::bigint AND claim_cursor = $2::text AND claim_ids IS NOT NULL
RETURNING claim_ids, claim_seqs, claim_at IS NULL`

	resendSQL  = `UPDATE {s}.workers SET claim_at = CASE WHEN claim_at IS NOT NULL THEN now() END` + ofClaim
	abandonSQL = `UPDATE {s}.workers SET claim_at = CASE WHEN claim_at > now() - (expires_at - beat_at) THEN claim_at END` + ofClaim
	ackSQL     = `UPDATE {s}.workers SET claim_ids = NULL, claim_seqs = NULL` + ofClaim
)

// Resend returns the claim w.Cursor, and records that it is being sent again unless it has been abandoned. It returns no
// jobs if the claim has been acknowledged or replaced.
func Resend(ctx context.Context, db *pgdb.DB, w *Worker) (Unacked, error) {
	return updateClaim(ctx, db, w, resendSQL)
}

// AbandonIfOld returns the claim w.Cursor, like [Resend]. It abandons the claim if it was last sent a lease ago.
func AbandonIfOld(ctx context.Context, db *pgdb.DB, w *Worker) (Unacked, error) {
	return updateClaim(ctx, db, w, abandonSQL)
}

// Ack forgets the jobs of the claim w.Cursor, which the worker has received or no longer holds.
func Ack(ctx context.Context, db *pgdb.DB, w *Worker) error {
	_, err := updateClaim(ctx, db, w, ackSQL)
	return err
}

func updateClaim(ctx context.Context, db *pgdb.DB, w *Worker, sql string) (out Unacked, err error) {
	var ids, seqs []int64
	err = db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts, PoolWait: pgdb.ShortPoolWait},
		pgdb.Step{SQL: db.SQL(sql), Args: []any{int64(w.ID), w.Cursor}, Rows: pgdb.ScanRow(&ids, &seqs, &out.Abandoned)})
	if err != nil {
		return Unacked{}, fmt.Errorf("update the last claim of worker %d: %w", w.ID, err)
	}
	for i := range min(len(ids), len(seqs)) {
		out.Jobs = append(out.Jobs, jobsql.Fence{ID: tree.ID(ids[i]), Seq: seqs[i]})
	}
	return out, nil
}

// withheldSQL uses jobs_pkey and queues_pkey, and takes no locks.
const withheldSQL = `SELECT u.id, u.seq FROM unnest($1::bigint[], $2::bigint[]) AS u(id, seq) CROSS JOIN LATERAL (
	SELECT j.closing IS NOT NULL OR j.on_lost <> 'dead_letter' AND j.effect IS NULL
		AND (j.held OR EXISTS (SELECT FROM {s}.queues q WHERE q.name = j.queue AND q.paused_at IS NOT NULL)) AS withheld
	FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j WHERE j.withheld`

// Withheld returns the jobs of a claim that must not be sent again, because they have been asked to stop, held or paused
// since. The first response may have arrived after all, so a hold or pause leaves alone a job that must not run twice.
func Withheld(ctx context.Context, db *pgdb.DB, jobs []jobsql.Fence) ([]jobsql.Fence, error) {
	ids, seqs := jobsql.FenceArrays(jobs)
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[jobsql.Fence], withheldSQL, ids, seqs)
	if err != nil {
		return nil, fmt.Errorf("read the stop requests and holds of %d jobs: %w", len(jobs), err)
	}
	return found, nil
}

// startableSQL uses jobs_pkey and queues_pkey, and takes no locks.
const startableSQL = `SELECT u.id, u.seq, j.unstarted, j.is_once FROM unnest($1::bigint[], $2::bigint[]) AS u(id, seq) CROSS JOIN LATERAL (
	SELECT j.started_at IS NULL AS unstarted, j.once_ms IS NOT NULL AS is_once,
		j.claim_seq = u.seq AND j.worker_id = $3::bigint AND j.closing IS NULL AND NOT j.held
		AND NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = j.queue AND q.paused_at IS NOT NULL) AS startable
	FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j WHERE j.startable`

// Start returns the jobs that the worker may run now, and durably records the starts that their claims left out. It omits jobs
// that are stale, asked to stop, held, paused or over a limit, and those whose start cannot be recorded without waiting. It leaves
// the once-only jobs that have yet to start to package once, and returns them as unchecked.
// Locks: as [claim.Start].
func Start(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, jobs []jobsql.Fence) (started, unchecked []jobsql.Fence, err error) {
	type row struct {
		jobsql.Fence
		Unstarted, IsOnce bool
	}
	ids, seqs := jobsql.FenceArrays(jobs)
	rows, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowToStructByPos[row],
		startableSQL, ids, seqs, int64(worker))
	if err != nil {
		return nil, nil, fmt.Errorf("check whether %d jobs may start: %w", len(jobs), err)
	}
	over, err := claim.OverLimit(ctx, db, jobs, 0)
	if err != nil {
		return nil, nil, err
	}
	var pending []jobsql.Fence
	for _, r := range slices.DeleteFunc(rows, func(r row) bool { return over[r.Fence] }) {
		switch {
		case !r.Unstarted:
			started = append(started, r.Fence)
		case r.IsOnce:
			unchecked = append(unchecked, r.Fence)
		default:
			pending = append(pending, r.Fence)
		}
	}
	if len(pending) == 0 {
		return started, unchecked, nil
	}
	got, err := claim.Start(ctx, db, worker, pending)
	if err != nil {
		return nil, nil, err
	}
	return append(started, slices.DeleteFunc(pending, func(f jobsql.Fence) bool { return got[f].Verdict != claim.Started })...), unchecked, nil
}

// detailsSQL uses jobs_pkey and takes no locks.
const detailsSQL = `SELECT u.id, coalesce(j.child_key, ''), j.on_lost = 'dead_letter', j.suspect FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT j.child_key, j.on_lost, ` + jobsql.MaxSuspects + ` IS NOT NULL AS suspect
	FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j
WHERE j.child_key IS NOT NULL OR j.on_lost = 'dead_letter' OR j.suspect`

// Detail is what a server needs to send a job, besides its claim.
type Detail struct {
	Key        string
	DiesIfLost bool
	Suspect    bool
}

// Details returns the details of those jobs that have any. It sends no statement if their claims show that none has. A claim that
// is resent cannot show that, because its start may have been recorded.
func Details(ctx context.Context, db *pgdb.DB, jobs []claim.Claim, resent bool) (map[tree.ID]Detail, error) {
	var ids []int64
	for i := range jobs {
		if jobs[i].ParentID != 0 || jobs[i].MustBegin || resent {
			ids = append(ids, int64(jobs[i].ID))
		}
	}
	details := map[tree.ID]Detail{}
	if ids == nil {
		return details, nil
	}
	read := func(rows pgx.Rows) error {
		var id int64
		var detail Detail
		_, err := pgx.ForEachRow(rows, []any{&id, &detail.Key, &detail.DiesIfLost, &detail.Suspect}, func() error {
			details[tree.ID(id)] = detail
			return nil
		})
		return err
	}
	err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgdb.Step{SQL: db.SQL(detailsSQL), Args: []any{ids}, Rows: read})
	if err != nil {
		return nil, fmt.Errorf("read the details of %d jobs: %w", len(ids), err)
	}
	return details, nil
}
