package joblog

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/sweep"
)

// A log that never arrives looks like an attempt that logged nothing. A failure records the difference with its error
// (jobsql.LogsKept). Other attempts have no such row, so they get one in expected_logs before their outcome is written.

// Expected is an attempt that has logged something, and has not failed.
type Expected struct {
	jobsql.Fence
	Interrupted bool // queues keep its log like that of a failure
}

// expectPoolWait is short, because the caller may be a handler whose own transaction occupies the pool.
const expectPoolWait = 10 * time.Millisecond

// expectSQL inserts in the order of expected_logs_pkey, and locks no job.
const expectSQL = `INSERT INTO {s}.expected_logs (job_id, claim_seq)
SELECT u.id, u.seq FROM unnest($1::bigint[], $2::bigint[], $3::boolean[]) AS u(id, seq, interrupted) CROSS JOIN LATERAL ` + jobSQL + ` j
WHERE CASE ` + keepSQL + ` WHEN 'all' THEN true WHEN 'none' THEN false ELSE u.interrupted END
ORDER BY u.id, u.seq ON CONFLICT DO NOTHING`

// Expect records the attempts whose logs their queues keep. It does not wait for the disk, because the commit of the outcomes follows.
// It ignores an error that another try would repeat, since a log must not keep a job from ending.
func Expect(ctx context.Context, db *pgdb.DB, attempts ...Expected) error {
	if len(attempts) == 0 {
		return nil
	}
	ids, seqs := jobsql.FenceArrays(pgdb.Column(attempts, func(e Expected) jobsql.Fence { return e.Fence }))
	interrupted := pgdb.Column(attempts, func(e Expected) bool { return e.Interrupted })
	err := db.Batch(ctx, pgdb.TxOptions{Commit: pgdb.AsyncCommit, PoolWait: expectPoolWait},
		pgdb.Step{SQL: db.SQL(expectSQL), Args: []any{ids, seqs, interrupted}})
	if err == nil || pgdb.IsRejected(err) || pgdb.IsPermissionDenied(err) {
		return nil
	}
	return fmt.Errorf("record the attempts that have logs: %w", err)
}

// arrivedSQL is true if the log of row el is stored, and otherwise null. It uses job_logs_pkey.
const arrivedSQL = `(SELECT true FROM {s}.job_logs al WHERE al.job_id = el.job_id AND al.claim_seq = el.claim_seq)`

// Missing is the condition that an expected log of the job with the given id has not arrived. It uses expected_logs_pkey.
func Missing(id string) string {
	return `EXISTS (SELECT FROM {s}.expected_logs el WHERE el.job_id = ` + id + ` AND ` + arrivedSQL + ` IS NULL OFFSET 0)`
}

// purgeExpectedSQL scans $3 rows after ($1, $2), by expected_logs_pkey. It deletes, SKIP LOCKED, those whose log has arrived, whose job
// is gone, or whose job has $4 logs and so counts as incomplete anyway. It returns the last row and the number scanned.
const purgeExpectedSQL = `WITH seen AS MATERIALIZED (
	SELECT job_id AS id, claim_seq AS seq FROM {s}.expected_logs WHERE (job_id, claim_seq) > ($1::bigint, $2::bigint)
	ORDER BY job_id, claim_seq LIMIT $3::integer
), deleted AS (
	DELETE FROM {s}.expected_logs WHERE ctid = ANY (ARRAY(SELECT d.ctid FROM seen u CROSS JOIN LATERAL (
		SELECT ctid FROM {s}.expected_logs el WHERE el.job_id = u.id AND el.claim_seq = u.seq AND coalesce(` + arrivedSQL + `,
			(SELECT true FROM ` + jobSQL + ` j) IS NULL OR (SELECT count(*) FROM {s}.job_logs WHERE job_id = u.id AND NOT discarded) >= $4::integer)
		FOR UPDATE SKIP LOCKED) d))
) SELECT id, seq, count(*) OVER () FROM seen ORDER BY id DESC, seq DESC LIMIT 1`

// purgeExpected continues the scan of the last call, unless all is set.
func (p *purger) purgeExpected(ctx context.Context, db *pgdb.DB, all bool) error {
	if all {
		p.expected = jobsql.Fence{}
	}
	extra, err := sweep.Chunks(ctx, db, "expected_logs")
	if err != nil {
		return err
	}
	for i := 0; all || i < fullChunks+extra; i++ {
		var last jobsql.Fence
		var seen int
		err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
			SQL: db.SQL(purgeExpectedSQL), Args: []any{int64(p.expected.ID), p.expected.Seq, int32(pgdb.PurgeChunk), int32(MaxAttempts)},
			Rows: pgdb.ScanRow(&last.ID, &last.Seq, &seen),
		})
		if err != nil || seen < pgdb.PurgeChunk {
			p.expected = jobsql.Fence{}
			return err
		}
		p.expected = last
	}
	return nil
}
