package claim

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// rereadSQL returns what a claim did, for those of its jobs that the worker still holds. It uses jobs_pkey and takes no locks.
const rereadSQL = `SELECT h.* FROM unnest($1::bigint[], $2::bigint[]) AS b(id, seq) CROSS JOIN LATERAL (
	SELECT ` + claimedColumns + `, coalesce(j.group_key, ''), coalesce(j.limit_key, '') ` + stillHeld + ` OFFSET 0) h`

// Reread returns the jobs of an earlier claim from a queue that the worker still holds, in the given order.
func Reread(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, queue string, fences []jobsql.Fence) (jobs []Claim, err error) {
	ids, seqs := jobsql.FenceArrays(fences)
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgdb.Step{
		SQL: db.SQL(rereadSQL), Args: []any{ids, seqs, int64(worker)},
		Rows: func(rows pgx.Rows) error {
			jobs = nil
			return scanClaims(rows, &Request{Queue: queue}, true, &jobs)
		},
	})
	if err != nil {
		return nil, fmt.Errorf("read %d claimed jobs: %w", len(fences), err)
	}
	return jobs, nil
}

// Running is a claim without its payloads, tags and counts, read when its attempt has ended.
type Running struct {
	Claim
	TreeLimited bool   // its tree limits its running jobs
	Terminating bool   // it was asked to stop
	InFlight    string // its once-only effects in flight
	TracedMeta  []byte // its metadata, if that may have a trace context
}

// runningSQL uses jobs_pkey and takes no locks.
const runningSQL = `SELECT b.n, h.* FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY AS b(id, seq, n) CROSS JOIN LATERAL (
	SELECT j.root_id, coalesce(j.parent_id, 0), j.kind, j.queue, j.attempt, j.max_attempts, j.round, ` + policyColumns + `,
		coalesce(j.group_key, ''), coalesce(j.limit_key, ''), j.tree_limit IS NOT NULL, j.closing IS NOT NULL, j.ctid,
		coalesce(j.effect, ''), CASE WHEN ` + jobsql.MayHaveTrace + ` THEN j.meta::text END ` + stillHeld + ` OFFSET 0) h`

// LookUp returns what it takes to settle each claim, for a caller that did not keep it. A stale claim has the ID 0.
func LookUp(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, fences []jobsql.Fence) (jobs []Running, err error) {
	ids, seqs := jobsql.FenceArrays(fences)
	read := func(rows pgx.Rows) error {
		jobs = make([]Running, len(fences))
		var n int
		var j Running
		var p policy
		_, err := pgx.ForEachRow(rows, []any{
			&n, (*int64)(&j.RootID), (*int64)(&j.ParentID), &j.Kind, &j.Queue, &j.Attempt, &j.MaxAttempts, &j.Round,
			&p.timeout, &p.age, &p.base, &p.limit, &p.factor, &p.jitter, &p.keep, &j.Keys.Group, &j.Keys.Limit, &j.TreeLimited, &j.Terminating,
			&j.Location, &j.InFlight, &j.TracedMeta,
		}, func() error {
			j.Fence = fences[n-1]
			jobs[n-1] = j
			p.apply(&jobs[n-1].Claim)
			return nil
		})
		return err
	}
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, PoolWait: pgdb.ShortPoolWait},
		pgdb.Step{SQL: db.SQL(runningSQL), Args: []any{ids, seqs, int64(worker)}, Rows: read})
	if err != nil {
		return nil, fmt.Errorf("look up %d claims: %w", len(fences), err)
	}
	return jobs, nil
}
