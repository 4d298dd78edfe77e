package enqueue

import (
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// parentJob is a job that fans out, during one try of the transaction.
type parentJob struct {
	fence  jobsql.Fence
	sealBy time.Duration // positive if the job stays open
	plan   *tree.Plan    // the children; once they are inserted, only the new ones

	// lockParents sets the following fields, if the claim is valid.
	locked               bool
	link                 parentLink
	queue                string
	keys                 jobsql.Keys
	stopped, lastAttempt bool

	waits bool // set by suspendParents
}

func newParentJob(f jobsql.Fence, plan *tree.Plan) *parentJob {
	return &parentJob{fence: f, sealBy: plan.SealBy, plan: plan, link: parentLink{parent: int64(f.ID)}}
}

// isFinalizer reports whether the job may have children already.
func (p *parentJob) isFinalizer() bool { return p.link.round > 1 }

// noProgress reports whether a finalizer would run again with nothing new.
func (p *parentJob) noProgress() bool { return p.plan.Roots == 0 && p.isFinalizer() && p.sealBy == 0 }

// result describes a fan-out that was written.
func (p *parentJob) result() *FanOutResult {
	out := &FanOutResult{Made: p.plan.Roots, Woken: p.plan.Queues()}
	switch {
	case !p.waits:
		out.Woken = []string{p.queue}
	case jobsql.HasKeys(p.keys):
		out.Woken = append(out.Woken, p.queue)
	}
	return out
}

// lockParentsText locks and reads the jobs whose fences are valid, using jobs_pkey. worker_id + 0 rules out jobs_running.
func lockParentsText(lock string) string {
	return `SELECT u.n, p.* FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY AS u(job, seq, n) CROSS JOIN LATERAL (
	SELECT root_id, round + 1, hold_below, coalesce(bulk_id, 0), queue, coalesce(group_key, ''), coalesce(limit_key, ''),
		closing IS NOT NULL OR effect IS NOT NULL, attempt >= max_attempts, ` + inheritedColumns + `
	FROM {s}.jobs WHERE id = u.job AND claim_seq = u.seq AND worker_id + 0 = $3::bigint ` + lock + `) AS p`
}

var (
	// lockParentsSQL is for one job. It waits for the lock.
	lockParentsSQL = lockParentsText(`FOR UPDATE`)
	// lockFreeParentsSQL waits for no row, so the jobs may be in any order.
	lockFreeParentsSQL = lockParentsText(`FOR UPDATE SKIP LOCKED`)
)

// lockParents returns the step that runs a statement of lockParentsText.
func lockParents(db *pgdb.DB, text string, worker tree.WorkerID, parents []*parentJob) pgdb.Step {
	ids, seqs := jobsql.FenceArrays(pgdb.Column(parents, func(p *parentJob) jobsql.Fence { return p.fence }))
	return pgdb.Step{SQL: db.SQL(text), Args: []any{ids, seqs, int64(worker)}, Rows: func(rows pgx.Rows) error {
		for _, p := range parents {
			p.locked = false
		}
		var n int
		var r parentJob
		return pgdb.ScanEach([]any{
			&n, &r.link.root, &r.link.round, &r.link.held, &r.link.bulk, &r.queue, &r.keys.Group, &r.keys.Limit,
			&r.stopped, &r.lastAttempt, &r.link.subject, &r.link.origin, &r.link.share, &r.link.treeLimit, &r.link.level,
			&r.link.requires.all, &r.link.requires.steps,
		}, func() {
			p := parents[n-1]
			r.fence, r.sealBy, r.plan, r.link.parent, r.locked = p.fence, p.sealBy, p.plan, p.link.parent, true
			*p = r
		})(rows)
	}}
}

// suspendParentsSQL starts a new round of locked jobs, using jobs_pkey. A running job has no unsettled children, so only the
// new ones are pending.
const suspendParentsSQL = `UPDATE {s}.jobs j SET worker_id = NULL, round = j.round + 1,
	attempt = CASE WHEN b.no_progress THEN j.attempt ELSE 0 END, restores = CASE WHEN b.no_progress THEN j.restores ELSE 0 END,
	meta = ` + jobsql.MetaAfterFanOut + `,
	steps = NULL, max_suspects = NULL, round_checkpoint = j.checkpoint, pending = j.pending + b.children,
	sealed = b.seal_ms IS NULL, seal_by = statement_timestamp() + b.seal_ms * interval '1 millisecond',
	state = CASE WHEN j.pending + b.children > 0 OR b.seal_ms IS NOT NULL THEN 'waiting'
		WHEN j.run_at > now() THEN 'scheduled' ELSE 'ready' END
FROM unnest($1::bigint[], $2::integer[], $3::bigint[], $4::boolean[]) WITH ORDINALITY AS b(id, children, seal_ms, no_progress, n)
WHERE j.id = ANY (ARRAY[b.id])
RETURNING b.n, j.state = 'waiting'`

// suspendParents returns the steps that make locked jobs wait for their new children, and write their unpark requests.
func suspendParents(db *pgdb.DB, parents []*parentJob) []pgdb.Step {
	suspend := pgdb.Step{SQL: db.SQL(suspendParentsSQL), Args: []any{
		pgdb.Column(parents, func(p *parentJob) int64 { return p.link.parent }),
		pgdb.Column(parents, func(p *parentJob) int32 { return int32(p.plan.Roots) }),
		pgdb.SparseColumn(parents, func(p *parentJob) *int64 { return orNullMillis(max(p.sealBy, 0)) }),
		pgdb.Column(parents, (*parentJob).noProgress),
	}, Rows: func(rows pgx.Rows) error {
		var n int
		var waits bool
		return pgdb.ScanEach([]any{&n, &waits}, func() { parents[n-1].waits = waits })(rows)
	}}
	var keyed, limited []*settle.Outcome
	for _, p := range parents {
		if !jobsql.HasKeys(p.keys) {
			continue
		}
		o := &settle.Outcome{Fence: p.fence, Queue: p.queue, Keys: p.keys}
		if keyed = append(keyed, o); p.link.level > 0 {
			limited = append(limited, o)
		}
	}
	return append(append([]pgdb.Step{suspend}, settle.UnparkSteps(db, keyed)...), settle.UnparkTreeSteps(db, limited)...)
}
