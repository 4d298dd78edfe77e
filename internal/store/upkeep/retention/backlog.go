package retention

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/tree"
)

// The names of the data that expires by the settings of queues. The rest is named by its [Records].
const (
	historyData = "history"
	deadData    = "dead_letters"
	logData     = "logs"
)

// dataName returns the name under which the records are reported. The size of the queues is that of all, not only of the idle ones.
func (r Records) dataName() string {
	if r == Idle {
		return "queues"
	}
	return string(r)
}

// The number of rows that a backlog examines. The smaller is for rows that cost a lookup in each partition of the history.
const (
	backlogRows       = 10_000
	costlyBacklogRows = 1_000
)

// Backlog is the part of some data that is past its retention and still stored.
type Backlog struct {
	Overdue    int64         // rows that a reaper can delete
	OverdueFor time.Duration // since the oldest of them became due
	Held       []Held
	AtLeast    bool // not all rows were examined
	Estimated  bool // the counts are from a sample
}

// expired returns the number of overdue and held rows.
func (b *Backlog) expired() int64 {
	n := b.Overdue
	for _, h := range b.Held {
		n += h.Rows
	}
	return n
}

// Held counts the expired rows that stay for one reason.
type Held struct {
	Reason string
	Rows   int64
	Bytes  int64     // known only for the history
	Trees  []tree.ID // that hold the most history
}

// Explanation says why the rows stay, and what releases them.
func (h Held) Explanation() string {
	return map[string]string{
		"dead_letters": `the tree has dead letters; retry, dismiss or delete those, or set "coppice reaper retention --keep-held-history"`,
		"kept":         `kept as evidence by "coppice dlq keep"`,
		"undecided":    "the job's once-only work may have happened, and nobody has decided yet",
		"retry":        `an unfinished retry or rerun has selected the tree; see "coppice bulk list"`,
		"children":     "a parent stays until its live and dead children are gone",
		"archive":      "the queue requires archiving, so only a reaper with an archive purges it",
		"export":       `the queue requires archiving; use "coppice dlq export --dismissed", then "coppice dlq delete --dismissed"`,
		"floor":        "the queue's retention floor has not passed",
		"tree":         "the tree is live, dead or in the history, and a retry or rerun must not repeat a dismissed job",
		"job":          "the job is still live, dead or in the history",
		"in_use":       "an unfinished tree, a pause or a canary still depends on the record",
		"on_hold":      "an operator has put a job of the run on hold",
	}[h.Reason]
}

// Each statement below examines a limited number $1 of the rows of some data, for a retention of $2 microseconds, and takes no locks.
// For each row it returns how long ago it became due, what holds it back or NULL, and whether it is the last that could be examined.
//
// Held rows may stay forever, and so become the oldest. To keep them from hiding overdue rows, a statement looks for those separately,
// and skips the held ones as the purge does.
const (
	lastExamined = `row_number() OVER () = $1::integer`

	// deadBacklogSQL reads dead_jobs_due, and dead_jobs_queue for the held ones. The queues with a retention share twice the limit. It
	// does not take $2.
	deadBacklogSQL = `SELECT r.before - d.since,
			coalesce(d.held_by, CASE WHEN r.archive THEN 'archive' END), d.n = r.cap
		FROM (SELECT name, archive, now() - (` + deadletter.DeadRetention + `) AS before,
				least($1::integer, 2 * $1::integer / count(*) OVER () + 1) AS cap
			FROM {s}.queues q WHERE dead_retention IS NOT NULL) r
		CROSS JOIN LATERAL (
			SELECT *, row_number() OVER () AS n FROM (` + deadWithHolder + `
				WHERE NOT kept AND (queue, ` + deadletter.RetainedSince + `) > (r.name, '-infinity')
					AND (` + deadHeldBy + ` IS NULL OR queue <> r.name OR ` + deadletter.RetainedSince + ` >= r.before) ORDER BY queue, since, id LIMIT r.cap) due
			UNION ALL SELECT * FROM (
				SELECT *, row_number() OVER () FROM (` + deadWithHolder + `
					WHERE (queue, failed_at) > (r.name, '-infinity') ORDER BY queue, failed_at, id LIMIT r.cap) oldest
			) numbered WHERE held_by IS NOT NULL
		) d WHERE d.queue = r.name`
	deadWithHolder = `SELECT queue, ` + deadletter.RetainedSince + ` AS since, ` + deadHeldBy + ` AS held_by FROM {s}.dead_jobs d`
	deadHeldBy     = `CASE WHEN d.kept THEN 'kept' WHEN ` + deadletter.Undecided + ` THEN 'undecided'
		WHEN ` + deadletter.AwaitsRetry + ` THEN 'retry' WHEN d.pending + d.dead > 0 THEN 'children' END`

	// dismissedBacklogSQL uses dismissed_jobs_failed and the primary key.
	dismissedBacklogSQL = `SELECT * FROM (
			SELECT ` + cutoff + ` - dismissed_at,
				coalesce(` + decision.Protection + `, CASE WHEN ` + decision.TreeCanRun + ` THEN 'tree' END) AS held_by, ` + lastExamined + `
			FROM (SELECT * FROM {s}.dismissed_jobs d WHERE ` + decision.Expired + ` ORDER BY failed_at, id LIMIT $1::integer) d
		) oldest WHERE held_by IS NOT NULL
		UNION ALL SELECT ` + cutoff + ` - (SELECT dismissed_at FROM {s}.dismissed_jobs WHERE id = due.id), NULL, ` + lastExamined + `
		FROM (` + decision.PurgeableSQL + `) due (id)`

	// These scan small tables, or as expiredRunsSQL says.
	idleBacklogSQL = `SELECT ` + cutoff + ` - idle_since, NULL, ` + lastExamined + `
		FROM {s}.queues WHERE idle_since < ` + cutoff + ` LIMIT $1::integer`
	tokenBacklogSQL = `SELECT ` + cutoff + ` - ` + tokenEnded + `, NULL, ` + lastExamined + `
		FROM {s}.api_tokens WHERE ` + tokenEnded + ` < ` + cutoff + ` LIMIT $1::integer`
	runBacklogSQL = `SELECT ` + cutoff + ` - since, held_by, ` + lastExamined + `
		FROM (` + expiredRunsSQL + ` ORDER BY held_by NULLS FIRST, since LIMIT $1::integer) r`

	// auditBacklogSQL uses audit_at. Its parameters are swapped, as auditNeeded requires.
	auditBacklogSQL = `SELECT late, 'in_use', row_number() OVER () = $2::integer
		FROM (` + expiredAudit + ` ORDER BY at LIMIT $2::integer) a WHERE ` + auditNeeded + `
		UNION ALL SELECT late, NULL, row_number() OVER () = $2::integer
		FROM (` + expiredAudit + ` AND ` + auditNeeded + ` IS NOT TRUE ORDER BY at LIMIT $2::integer) due`
	expiredAudit = `SELECT *, now() - $1::bigint * interval '1 microsecond' - at AS late FROM {s}.audit a
		WHERE at < now() - $1::bigint * interval '1 microsecond'`
)

// attemptBacklogSQL is such a statement for errors or logs, by their index of job ids. They are due a day after their job has gone.
// Nothing records when that was, so it assumes the longest retention of finished jobs that has passed.
//
// Their purge takes up to a day to get past the held rows. If most of the oldest rows are held, the statement therefore examines as many
// again, at 100 evenly spaced job ids after them.
func attemptBacklogSQL(table, at string) string {
	rows := `SELECT ctid, job_id, now() - ` + at + ` - interval '1 day' - greatest($2::bigint * interval '1 microsecond',
		(SELECT max(history_retention) FROM settings WHERE history_retention < now() - ` + at + `)) AS late FROM {s}.` + table
	const heldBy = `CASE WHEN late > interval '0' THEN coalesce((SELECT 'job' FROM {s}.jobs WHERE id = e.job_id),
		(SELECT 'job' FROM {s}.dead_jobs WHERE id = e.job_id), (SELECT 'job' FROM {s}.history WHERE id = e.job_id LIMIT 1)) END`
	return `WITH settings AS MATERIALIZED (SELECT DISTINCT history_retention FROM {s}.queues),
		oldest AS MATERIALIZED (
			SELECT job_id, late, ` + heldBy + ` AS held_by, ` + lastExamined + ` AS capped FROM (` + rows + ` ORDER BY job_id LIMIT $1::integer) e
		), rest AS MATERIALIZED (
			SELECT max(job_id) AS after, (SELECT max(job_id) FROM {s}.` + table + `) - max(job_id) AS width
			FROM oldest HAVING count(held_by) > $1::integer / 2
		)
		SELECT late, held_by, capped FROM oldest
		UNION ALL SELECT late, ` + heldBy + `, true FROM (
			SELECT DISTINCT s.* FROM rest, generate_series(0, 99) i, LATERAL (` + rows + `
				WHERE job_id > after + (i / 100.0 * width)::bigint ORDER BY job_id LIMIT $1::integer / 100) s) e`
}

// count returns the step that adds up the due rows of one of those statements.
func (b *Backlog) count(db *pgdb.DB, rows string, args ...any) pgdb.Step {
	var h Held
	var late int64
	var capped bool
	read := pgdb.ScanEach([]any{&h.Reason, &h.Rows, &late, &capped}, func() {
		b.AtLeast = b.AtLeast || capped
		if h.Reason == "" {
			b.Overdue, b.OverdueFor = h.Rows, time.Duration(late)
		} else {
			b.Held = append(b.Held, h)
		}
	})
	return pgdb.Step{
		SQL: db.SQL(`SELECT coalesce(held_by, ''), count(*), ` + pgdb.Nanos("max(late)") + `, bool_or(capped)
			FROM (` + rows + `) e (late, held_by, capped) WHERE late > interval '0' GROUP BY 1 ORDER BY 1`),
		Args: args,
		Rows: func(rows pgx.Rows) error {
			*b = Backlog{} // the batch may be repeated
			return read(rows)
		},
	}
}

// backlogRecords lists the records whose backlog is reported.
func backlogRecords() []Records { return []Records{Audit, Errors, Idle, Dismissed, Tokens, LocalRuns} }

// ReadBacklogs returns the backlog of all data that can expire, by name. The server cancels a count after the timeout.
func ReadBacklogs(ctx context.Context, db *pgdb.DB, timeout time.Duration) (map[string]*Backlog, error) {
	periods, err := ReadPeriods(ctx, db)
	if err != nil {
		return nil, err
	}
	all := map[string]*Backlog{deadData: {}, logData: {}}
	steps := []pgdb.Step{
		pgdb.CancelAfter(timeout),
		all[deadData].count(db, deadBacklogSQL, int32(backlogRows)),
		all[logData].count(db, attemptBacklogSQL("job_logs", "updated_at"), int32(costlyBacklogRows), pgdb.MicrosUp(tree.DefaultHistoryRetention)),
	}
	for _, of := range backlogRecords() {
		all[of.dataName()] = &Backlog{}
		if keep := periods[of].Effective(); keep > 0 {
			steps = append(steps, all[of.dataName()].countRecords(db, of, keep))
		}
	}
	if err := db.Batch(ctx, pgdb.TxOptions{}, steps...); err != nil {
		return nil, fmt.Errorf("count expired rows: %w", err)
	}
	h, err := ReadHistoryBacklog(ctx, db)
	all[historyData] = &Backlog{Overdue: h.OverdueRows, OverdueFor: h.OverdueFor, Estimated: !h.Exact}
	if h.HeldRows > 0 {
		all[historyData].Held = []Held{{"dead_letters", h.HeldRows, h.HeldBytes, h.HeldTrees}}
	}
	if h.RerunRows > 0 {
		all[historyData].Held = append(all[historyData].Held, Held{Reason: "retry", Rows: h.RerunRows})
	}
	return all, err
}
