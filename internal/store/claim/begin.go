package claim

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// beginSQL records the start of running jobs, using jobs_pkey, driven by the batch, with SKIP LOCKED. It returns false
// for skipped jobs.
const beginSQL = `
WITH free AS MATERIALIZED (
	SELECT j.id FROM unnest($1::bigint[], $2::bigint[]) AS b(id, seq)
	CROSS JOIN LATERAL (SELECT j.id ` + stillHeld + ` FOR UPDATE SKIP LOCKED) j
), begun AS (
	UPDATE {s}.jobs j SET started_at = now() FROM free f WHERE j.id = ANY (ARRAY[f.id]) RETURNING j.id, j.claim_seq
)
SELECT id, claim_seq, true FROM begun
UNION ALL
SELECT b.id, b.seq, false FROM unnest($1::bigint[], $2::bigint[]) AS b(id, seq)
CROSS JOIN LATERAL (SELECT ` + stillHeld + `) j WHERE b.id NOT IN (SELECT id FROM free)`

// stillHeld selects the job of claim b if the claim is still valid.
const stillHeld = `FROM {s}.jobs j WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint`

// Begin records that the handlers of the given claims are about to start. It is required for claims with MustBegin set.
// If their worker is lost before Begin, they return to their queue without consuming an attempt; after Begin, the loss
// consumes an attempt or dead-letters them.
//
// held maps valid claims to true and omits stale ones. False means that another transaction has locked the job: nothing
// was recorded, and Begin must be called again. The record is on disk when Begin returns. The call is safe to repeat.
// Locks: the jobs, SKIP LOCKED.
func Begin(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, claims []jobsql.Fence) (held map[jobsql.Fence]bool, err error) {
	ids, seqs := jobsql.FenceArrays(claims)
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Commit: pgdb.DurableCommit}, pgdb.Step{
		SQL: db.SQL(beginSQL), Args: []any{ids, seqs, int64(worker)},
		Rows: func(rows pgx.Rows) error {
			held = make(map[jobsql.Fence]bool, len(claims))
			var f jobsql.Fence
			var begun bool
			_, err := pgx.ForEachRow(rows, []any{&f.ID, &f.Seq, &begun}, func() error {
				held[f] = begun
				return nil
			})
			return err
		},
	})
	if err != nil {
		return nil, fmt.Errorf("begin %d jobs: %w", len(claims), err)
	}
	return held, nil
}
