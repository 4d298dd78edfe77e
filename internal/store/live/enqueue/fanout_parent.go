package enqueue

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// parentJob is a job that fans out, during one try of the transaction.
type parentJob struct {
	fence    jobsql.Fence
	progress *Progress // nil: unchanged
	page     *Page     // nil: the job is not paged
	*insertion

	inCallersTx bool

	// lockParents sets the following fields and the link, if the claim is valid.
	locked               bool
	location             string // of its row
	queue                string
	keys                 jobsql.Keys
	stopped, lastAttempt bool
	skippedBefore        int64 // the skippedHash of its previous fan-out

	waits bool // set by suspendParents
}

// accepted reports whether nothing has ruled out the fan-out so far.
func (p *parentJob) accepted() bool { return p.locked && !p.stopped && !p.refused() }

// isFinalizer reports whether the job may have children already.
func (p *parentJob) isFinalizer() bool { return p.link.round > 1 }

// noProgress reports whether a finalizer would run again with nothing new. Children that are all duplicates are progress unless
// the previous round had the same ones, because a job may page through work that is already done. A page always has a new cursor.
func (p *parentJob) noProgress() bool {
	if p.page != nil {
		return false
	}
	return p.made.Roots == 0 && p.isFinalizer() && p.plan.SealBy == 0 && (p.plan.Roots == 0 || p.skippedHash() == p.skippedBefore)
}

// skippedHash identifies the dedup keys of a fan-out whose children were all skipped, in any order. It is zero for other fan-outs.
func (p *parentJob) skippedHash() (sum int64) {
	if p.made.Roots > 0 {
		return 0
	}
	for i := range p.plan.Specs {
		if s := &p.plan.Specs[i]; s.Parent < 0 {
			hash := sha256.Sum256([]byte(s.DedupKey))
			sum += int64(binary.BigEndian.Uint32(hash[:]))
		}
	}
	return sum
}

func (p *parentJob) newFraction() *float32 {
	if p.progress == nil || p.page != nil {
		return nil
	}
	return &p.progress.Fraction
}

// newCheckpoint returns the checkpoint to store, if any. It is escaped to ASCII, which every database encoding accepts.
func (p *parentJob) newCheckpoint() *string {
	if p.progress == nil {
		return nil
	}
	return pgdb.OrNull(pgdb.EscapeNonASCII(string(p.progress.Checkpoint)))
}

// result describes the fan-out after the commit, with further queues to wake. It is nil if the job was not locked.
func (p *parentJob) result(woken []string) *FanOutResult {
	switch {
	case !p.locked:
		return nil
	case p.stopped:
		return &FanOutResult{Stopped: true}
	case p.refused():
		return &FanOutResult{Refusal: fmt.Errorf("fan out from job %d: %w", p.fence.ID, p.refusal)}
	}
	out := &FanOutResult{Made: p.made.Roots, Found: len(p.existing), Woken: p.made.Queues()}
	switch {
	case !p.waits:
		out.Woken = []string{p.queue}
	case jobsql.HasKeys(p.keys):
		out.Woken = append(out.Woken, p.queue)
	}
	out.Woken = append(out.Woken, woken...)
	return out
}

// lockedColumns are what a fan-out reads of its job.
func lockedColumns() string {
	return `ctid::text, root_id, round + 1, hold_below, ` + parentBulk + `, queue, coalesce(group_key, ''), coalesce(limit_key, ''),
		closing IS NOT NULL OR effect IS NOT NULL, attempt >= max_attempts, coalesce(skipped_hash, 0), ` + inheritedColumns
}

// lockParentsText locks and reads the jobs whose fences are valid, using jobs_pkey. worker_id + 0 rules out jobs_running.
func lockParentsText(lock string) string {
	return `SELECT u.n, p.* FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY AS u(job, seq, n) CROSS JOIN LATERAL (
	SELECT ` + lockedColumns() + `
	FROM {s}.jobs WHERE id = u.job AND claim_seq = u.seq AND worker_id + 0 = $3::bigint ` + lock + `) AS p`
}

var (
	// lockParentsSQL is for one job. It waits for the lock.
	lockParentsSQL = lockParentsText(`FOR UPDATE`)
	// lockFreeParentsSQL waits for no row, so the jobs may be in any order.
	lockFreeParentsSQL = lockParentsText(`FOR UPDATE SKIP LOCKED`)
)

// lockParents queues a statement of lockParentsText. Of several requests for one job, only the first gets the lock.
func lockParents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, worker tree.WorkerID, parents []*parentJob) error {
	ids, seqs := jobsql.FenceArrays(pgdb.Column(parents, func(p *parentJob) jobsql.Fence { return p.fence }))
	seen := make(map[int64]bool, len(ids))
	var n int
	var r parentJob
	var link parentLink
	return pgdb.Queue(ctx, tx, db.SQL(text), []any{ids, seqs, int64(worker)}, pgdb.ScanEach([]any{
		&n, &r.location, &link.root, &link.round, &link.held, &link.bulk, &r.queue, &r.keys.Group, &r.keys.Limit, &r.stopped, &r.lastAttempt,
		&r.skippedBefore, &link.inherited, &link.treeLimit, &link.level, &link.requires.all, &link.requires.steps,
	}, func() {
		p, id := parents[n-1], ids[n-1]
		r.inCallersTx, r.page = p.inCallersTx, p.page
		r.fence, r.progress, r.insertion, r.locked, link.parent = p.fence, p.progress, p.insertion, !seen[id], id
		*p, *p.link, seen[id] = r, link, true
	}))
}

// suspendParentsSQL starts a new round of the locked jobs at the locations $1. A running job has no unsettled children, so only the
// new ones are pending. A step that only adds its rows has recorded no start, so that a crash does not use its attempt.
const suspendParentsSQL = `UPDATE {s}.jobs j SET worker_id = NULL, round = j.round + 1, started_at = coalesce(j.started_at, now()),
	attempt = CASE WHEN b.no_progress THEN j.attempt ELSE 0 END, restores = CASE WHEN b.no_progress THEN j.restores ELSE 0 END,
	meta = ` + jobsql.MetaAfterFanOut + `, skipped_hash = nullif(b.skipped_hash, 0), fanned_out_in_tx = coalesce(nullif($8::boolean, false), j.fanned_out_in_tx),
	steps = ` + jobsql.StepsAfterFanOut + `, max_suspects = NULL, pending = j.pending + b.children, progress = coalesce(b.progress, j.progress),
	checkpoint = coalesce(b.checkpoint::json, j.checkpoint), round_checkpoint = coalesce(b.checkpoint::json, j.checkpoint),
	sealed = b.seal_ms IS NULL, seal_by = statement_timestamp() + b.seal_ms * interval '1 millisecond',
	state = CASE WHEN j.pending + b.children > 0 OR b.seal_ms IS NOT NULL THEN 'waiting'
		WHEN j.run_at > now() THEN 'scheduled' ELSE 'ready' END
FROM unnest($1::text[]::tid[], $2::integer[], $3::bigint[], $4::boolean[], $5::real[], $6::text[], $7::bigint[])
	WITH ORDINALITY AS b(location, children, seal_ms, no_progress, progress, checkpoint, skipped_hash, n)
WHERE j.ctid = b.location
RETURNING b.n, j.state = 'waiting'`

// suspendParents queues the statements that make locked jobs wait for their new children, and write their unpark requests.
func suspendParents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parents []*parentJob) error {
	var n int
	var waits bool
	err := pgdb.Queue(ctx, tx, db.SQL(suspendParentsSQL), []any{
		pgdb.Column(parents, func(p *parentJob) string { return p.location }),
		pgdb.Column(parents, func(p *parentJob) int32 { return int32(p.made.Roots) }),
		pgdb.SparseColumn(parents, func(p *parentJob) *int64 { return orNullMillis(max(p.plan.SealBy, 0)) }),
		pgdb.Column(parents, (*parentJob).noProgress),
		pgdb.SparseColumn(parents, (*parentJob).newFraction),
		pgdb.SparseColumn(parents, (*parentJob).newCheckpoint),
		pgdb.Column(parents, (*parentJob).skippedHash),
		parents[0].inCallersTx, // such a fan-out is written alone
	}, pgdb.ScanEach([]any{&n, &waits}, func() { parents[n-1].waits = waits }))
	if err != nil {
		return err
	}
	var keyed []*settle.Outcome
	var queues []string
	var roots []int64
	for _, p := range parents {
		if !jobsql.HasKeys(p.keys) {
			continue
		}
		if keyed = append(keyed, &settle.Outcome{Fence: p.fence, Queue: p.queue, Keys: p.keys}); p.link.level > 0 {
			queues, roots = append(queues, p.queue), append(roots, p.link.root)
		}
	}
	steps := settle.UnparkSteps(db, keyed)
	if roots != nil {
		steps = append(steps, settle.UnparkRootsStep(db, queues, roots))
	}
	return pgdb.ExecSteps(ctx, tx, steps)
}
