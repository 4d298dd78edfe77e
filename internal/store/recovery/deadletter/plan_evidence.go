package deadletter

import (
	"context"
	"encoding/json"
	"maps"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/tree"
)

// This file reads what [FindDifferences] compares.

// maxComparedCheckpoint is the size in bytes of the largest checkpoint whose content is compared.
const maxComparedCheckpoint = 4 << 10

// evidenceLimits bounds what is read from one node.
type evidenceLimits struct{ jobs, logBytes int }

// evidence describes the selected dead letters, or a random sample of them.
type evidence struct {
	jobs      []*examinedJob
	more      bool                      // it is a sample
	completed map[string][]completedRun // by schedule, latest first
	inputs    map[int64]runInput        // of those runs and the jobs' own, by root
}

// examinedJob is one of those dead letters.
type examinedJob struct {
	id, root tree.ID
	kind     string
	started  bool
	isParent bool
	schedule string
	tick     *time.Time

	superseded bool // its tree is, which the plan says already

	hasCheckpoint, checkpointUnreadable bool
	checkpoint                          string // as JSON; "": none, unreadable or too large

	logBytes       int
	logs           []string // of each attempt
	silent         bool     // if it has no log, that is because it wrote none
	logsSkipped    bool     // they were beyond the limit
	logsUnreadable bool     // they are hidden or encrypted
}

// pool joins the evidence of several nodes. Those that failed are nil.
func pool(nodes []*evidence) *evidence {
	all := &evidence{completed: map[string][]completedRun{}, inputs: map[int64]runInput{}}
	for _, e := range nodes {
		if e != nil {
			all.jobs, all.more = append(all.jobs, e.jobs...), all.more || e.more
			maps.Copy(all.completed, e.completed)
			maps.Copy(all.inputs, e.inputs)
		}
	}
	return all
}

// readEvidence samples f's matches by the hashes of their ids. The newest would not do: the jobs that an outage interrupts die first.
func readEvidence(ctx context.Context, db *pgdb.DB, f DeadFilter, limits evidenceLimits) (*evidence, error) {
	var ids []tree.ID
	sample := func() sq.Sqlizer {
		return f.withQueueAndTimes(f.selectFrom("d.id")).OrderBy("hashint8(d.id)").Suffix("LIMIT ?", limits.jobs+1)
	}
	if err := readDead(ctx, db, &f, false, sample, pgdb.ScanRows(&ids, pgx.RowTo[tree.ID])); err != nil {
		return nil, err
	}
	e := &evidence{}
	return e, db.Read(ctx, func(tx pgx.Tx) error {
		*e = evidence{more: len(ids) > limits.jobs, completed: map[string][]completedRun{}}
		_, err := tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.FixedPlan}.Settings())
		if err == nil {
			err = e.readJobs(ctx, db, pgdb.PgxTx(tx), ids[:min(len(ids), limits.jobs)])
		}
		if err == nil {
			err = e.readLogs(ctx, db, pgdb.PgxTx(tx), limits.logBytes)
		}
		if err == nil {
			err = e.readRuns(ctx, db, pgdb.PgxTx(tx))
		}
		return err
	})
}

// readJobs uses dead_jobs_pkey, queues_pkey, job_errors_job and job_logs_pkey.
func (e *evidence) readJobs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID) error {
	value := func(field string) sq.Sqlizer { return knownField(field).Value(where.DeadJobs, "d") }
	f := byIDs(ids)
	q := f.selectFrom("d.id", "d.root_id", "d.kind", "d.attempt > 0", "d.round > 0", "d.checkpoint IS NOT NULL").
		Column("d.lost = 0 AND NOT EXISTS (SELECT FROM {s}.queues WHERE name = d.queue AND (hidden OR keep_logs = 'none') OFFSET 0)"+
			" AND NOT "+jobsql.FailedWithoutLog("d.id")).
		Column("(SELECT coalesce(sum(least(size, ?)), 0)::bigint FROM {s}.job_logs WHERE job_id = d.id AND NOT discarded)", joblog.MaxBytes).
		Column(sq.Expr("coalesce((?) #>> '{}', '')", value("schedule"))).
		Column(sq.Expr("((?) #>> '{}')::timestamptz", value("tick"))).
		Column(sq.Expr("d.checkpoint IS NOT NULL AND (?)", knownField("checkpoint").Unknown(where.DeadJobs, "d"))).
		Column(sq.Expr("coalesce(CASE WHEN octet_length(d.checkpoint::text) <= ? THEN (?)::text END, '')", maxComparedCheckpoint, value("checkpoint")))
	return queryBuilt(ctx, db, tx, q, pgdb.EachRow(func(row pgdb.RowScanner) error {
		j := &examinedJob{}
		e.jobs = append(e.jobs, j)
		return row.Scan(&j.id, &j.root, &j.kind, &j.started, &j.isParent, &j.hasCheckpoint, &j.silent, &j.logBytes, &j.schedule, &j.tick,
			&j.checkpointUnreadable, &j.checkpoint)
	}))
}

// examinedLogsSQL reads the logs of dead letters, each in order, and NULL for those of hidden queues. It uses the primary keys.
const examinedLogsSQL = `SELECT u.id, CASE WHEN q.hidden IS NOT TRUE THEN l.log::text END FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT (SELECT hidden FROM {s}.queues WHERE name = d.queue) FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) q
	CROSS JOIN LATERAL (SELECT log FROM {s}.job_logs WHERE job_id = u.id AND NOT discarded ORDER BY claim_seq) l`

// readLogs reads the logs of the first jobs, until they exceed a number of bytes.
func (e *evidence) readLogs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, budget int) error {
	wanted := map[int64]*examinedJob{}
	for _, job := range e.jobs {
		if job.logsSkipped = budget < 0; !job.logsSkipped && job.logBytes > 0 {
			wanted[int64(job.id)], budget = job, budget-job.logBytes
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	var id int64
	var stored []byte
	return pgdb.QueryTx(ctx, tx, db.SQL(examinedLogsSQL), []any{pgdb.SortedKeys(wanted)}, pgdb.ScanEach([]any{&id, &stored}, func() {
		var text joblog.Text
		if job := wanted[id]; json.Unmarshal(stored, &text) == nil { // an encrypted log is an array
			job.logs = append(job.logs, text.Head+"\n"+text.Tail)
		} else {
			job.logsUnreadable = true
		}
	}))
}
