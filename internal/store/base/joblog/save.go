package joblog

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// The statuses of a log's attempt.
const (
	Running     = "running"
	Failed      = "failed"
	Interrupted = "interrupted" // by a cancellation, a shutdown or the loss of its worker
	Snoozed     = "snoozed"
	OK          = "ok"
)

// MaxAttempts is how many logs a job keeps: its first, and the newest others.
const MaxAttempts = 25

// Field is the field of a log for encryption.
func Field(kind string) payload.Field { return payload.Field{Type: "log", Kind: kind} }

// Entry is the whole log of an attempt so far.
type Entry struct {
	jobsql.Fence
	Worker         tree.WorkerID
	Version        string // of the application; "": that in the worker's row, which a stopping worker deletes before its last logs
	Kind           string
	Attempt, Round int
	Status         string
	Log            Text
	Keep           bool // queues keep it like the log of a failure, whatever its status
}

// jobSQL selects job u.id in any state, using jobs_pkey, dead_jobs_pkey and history_id.
const jobSQL = `(
	SELECT state, queue, kind, claim_seq, worker_id, attempt, NULL::timestamptz AS ended_at FROM {s}.jobs WHERE id = u.id
	UNION ALL SELECT state, queue, kind, claim_seq, worker_id, attempt, failed_at FROM {s}.dead_jobs WHERE id = u.id
	UNION ALL SELECT state, queue, kind, claim_seq, worker_id, attempt, finished_at FROM {s}.history WHERE id = u.id LIMIT 1)`

// keepSQL is the setting of job j's queue, by queues_pkey.
const keepSQL = `coalesce((SELECT keep_logs FROM {s}.queues WHERE name = j.queue), 'failed')`

// saveSQL locks logs in the order of job_logs_pkey, and no job. A write that is repeated or overtaken changes nothing.
var saveSQL = `INSERT INTO {s}.job_logs AS l (job_id, claim_seq, worker_id, size, attempt, round, status, kind, log, discarded, app_version)
SELECT DISTINCT ON (u.id, u.seq) u.id, u.seq, u.worker, u.size, u.attempt, u.round, u.status, u.kind, u.log::json, k.discarded,
	coalesce(nullif(u.version, ''), ` + jobsql.WorkerVersion("u.worker") + `)
FROM unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::bigint[], $5::integer[], $6::integer[], $7::text[], $8::text[], $9::text[],
	$10::boolean[], $11::text[]) AS u(id, seq, worker, size, attempt, round, status, kind, log, keep, version)
CROSS JOIN LATERAL ` + jobSQL + ` j
CROSS JOIN LATERAL (SELECT CASE ` + keepSQL + ` WHEN 'all' THEN false WHEN 'none' THEN true
	ELSE u.status IN ('ok', 'snoozed') AND NOT u.keep END AS discarded OFFSET 0) k
WHERE NOT k.discarded OR (SELECT true FROM {s}.job_logs WHERE job_id = u.id AND claim_seq = u.seq)
ORDER BY u.id, u.seq, u.status = 'running', u.size DESC
ON CONFLICT (job_id, claim_seq) DO UPDATE
SET size = excluded.size, status = excluded.status, log = excluded.log, discarded = excluded.discarded, updated_at = now()
WHERE l.status = 'running' AND l.worker_id = excluded.worker_id AND (l.size < excluded.size OR excluded.status <> 'running')`

// trimSQL deletes the logs of the jobs $1 between the first and the newest $2. It uses job_logs_pkey, and SKIP LOCKED.
const trimSQL = `DELETE FROM {s}.job_logs WHERE ctid = ANY (ARRAY(
	SELECT l.ctid FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
		SELECT ctid FROM {s}.job_logs WHERE job_id = u.id
			AND claim_seq <= (SELECT claim_seq FROM {s}.job_logs WHERE job_id = u.id AND NOT discarded
				ORDER BY claim_seq DESC OFFSET $2::integer LIMIT 1)
			AND claim_seq > (SELECT min(claim_seq) FROM {s}.job_logs WHERE job_id = u.id AND NOT discarded)
		FOR UPDATE SKIP LOCKED) l))`

// yieldSQL ends a wait for a lock before it can deadlock with a delete, or keep a connection from outcomes.
const yieldSQL = `set_config('lock_timeout', '100ms', true)`

// Save stores the logs that their queues keep, unless their jobs are gone. A log that cannot be encrypted does not stop the
// others.
func Save(ctx context.Context, db *pgdb.DB, entries []Entry) (failed error) {
	var ids, seqs, workers, sizes []int64
	var attempts, rounds []int32
	var statuses, kinds, logs, versions []string
	var keeps []bool
	for _, e := range entries {
		log, err := validate.Encode(e.Log)
		if err == nil {
			log, err = db.Cipher().Encrypt(Field(e.Kind), log)
		}
		if err != nil {
			failed = err
			continue
		}
		ids, seqs, workers = append(ids, int64(e.ID)), append(seqs, e.Seq), append(workers, int64(e.Worker))
		sizes, attempts, rounds = append(sizes, e.Log.Size()), append(attempts, int32(e.Attempt)), append(rounds, int32(e.Round))
		statuses, kinds, logs = append(statuses, e.Status), append(kinds, e.Kind), append(logs, string(log))
		keeps, versions = append(keeps, e.Keep), append(versions, e.Version)
	}
	if len(ids) == 0 {
		return failed
	}
	save := func(logs []string) error {
		return db.Batch(ctx, pgdb.TxOptions{Set: yieldSQL, PoolWait: pgdb.ShortPoolWait},
			pgdb.Step{SQL: db.SQL(saveSQL), Args: []any{ids, seqs, workers, sizes, attempts, rounds, statuses, kinds, logs, keeps, versions}},
			pgdb.Step{SQL: db.SQL(trimSQL), Args: []any{ids, int32(MaxAttempts - 1)}})
	}
	err := save(logs)
	if pgdb.IsUnencodable(err) {
		err = save(pgdb.Column(logs, pgdb.EscapeNonASCII))
	}
	if err = errors.Join(err, failed); err != nil {
		return fmt.Errorf("save job logs: %w", err)
	}
	return nil
}

// ownSQL returns the kinds of the claims that worker $3, of the queues $4, may have held. It takes no locks.
const ownSQL = `SELECT u.n, j.kind FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY AS u(id, seq, n)
CROSS JOIN LATERAL ` + jobSQL + ` j
WHERE j.queue = ANY ($4::text[]) AND (u.seq < j.claim_seq OR u.seq = j.claim_seq AND coalesce(j.worker_id, $3::bigint) = $3::bigint)`

// SaveRemote is [Save] for what a remote worker has sent, without Worker and Kind. A log may follow its outcome, so the worker
// need not hold the claim. It ignores jobs in other queues, future claims, and those known to be another worker's.
func SaveRemote(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, queues []string, entries []Entry) error {
	ids, seqs := jobsql.FenceArrays(pgdb.Column(entries, func(e Entry) jobsql.Fence { return e.Fence }))
	type claim struct {
		N    int
		Kind string
	}
	own, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[claim], ownSQL, ids, seqs, int64(worker), queues)
	if err != nil {
		return fmt.Errorf("save job logs: %w", err)
	}
	return Save(ctx, db, pgdb.Column(own, func(c claim) Entry {
		e := entries[c.N-1]
		e.Worker, e.Kind, e.Log = worker, c.Kind, e.Log.Within(HeadBytes, TailBytes)
		return e
	}))
}
