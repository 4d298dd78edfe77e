package lease

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// lostColumns determine the outcome of a running job whose worker is lost.
const lostColumns = `id, claim_seq, coalesce(parent_id, 0), round, attempt >= max_attempts OR on_lost = 'dead_letter', closing IS NOT NULL,
	queue, coalesce(group_key, ''), coalesce(limit_key, ''), coalesce(effect, ''), started_at IS NULL, ahead AND lost = 0,
	max_attempts > 1 AND on_lost <> 'dead_letter' AND ` + jobsql.MaxSuspects + ` IS DISTINCT FROM 0`

// lostJob is a row of lostColumns.
type lostJob struct {
	outcome                                      settle.Outcome // only the fields that identify the job
	step                                         string
	noRetry, terminating, notStarted, prefetched bool
	mayBeSpared                                  bool // it may run twice, and has not had its turn alone
}

func rowToLostJob(row pgx.CollectableRow) (j lostJob, err error) {
	o := &j.outcome
	err = row.Scan(&o.ID, &o.Seq, &o.ParentID, &o.Round, &j.noRetry, &j.terminating,
		&o.Queue, &o.Keys.Group, &o.Keys.Limit, &j.step, &j.notStarted, &j.prefetched, &j.mayBeSpared)
	return j, err
}

// loss describes how jobs lost their worker.
type loss struct {
	worker       tree.WorkerID
	running      int  // how many jobs it may have been running; with more than one, none is known to be the cause
	knownStarted bool // the handlers of prefetched jobs have started
}

// count raises running to what a batch of the worker's jobs shows. A full batch may be followed by any number.
func (l *loss) count(jobs []lostJob, full bool) {
	n := 0
	for i := range jobs {
		if full || !jobs[i].notStarted {
			n++
		}
	}
	if full {
		n++
	}
	l.running = max(l.running, n)
}

// outcomes decides what becomes of jobs.
func (l *loss) outcomes(jobs []lostJob) []*settle.Outcome {
	return pgdb.Column(jobs, func(j lostJob) *settle.Outcome {
		o := &j.outcome
		o.End, o.Outcome, o.Error = settle.Retry, tree.OutcomeLost, l.errorOf(&j)
		switch {
		case j.terminating:
			o.End = settle.Stopped
		case j.step != "":
			o.End, o.Reason = settle.Dead, tree.ReasonEffectInFlight
		case j.notStarted, j.prefetched && !l.knownStarted && !j.noRetry: // not started, or possibly not; the next claim records the start
			o.End, o.Outcome, o.Error = settle.Released, "", ""
		case j.noRetry && j.mayBeSpared && l.running > 1:
			o.End = settle.Released
		case j.noRetry:
			o.End, o.Reason = settle.Dead, tree.ReasonLost
		}
		return o
	})
}

// errorOf returns the error of a lost job. Without a lease, a worker that is frozen or cut off looks like a dead one. So the bank may have
// no payment when an operator looks, and get it a minute later.
func (l *loss) errorOf(j *lostJob) string {
	if j.step == "" {
		return fmt.Sprintf("worker %d died: its lease ran out while it held the job", l.worker)
	}
	return fmt.Sprintf("the lease of worker %d ran out", l.worker) + j.doubt()
}

// doubt returns the end of the error of a job whose once-only work or effect was in flight, or else "".
func (j *lostJob) doubt() string {
	switch named, isOnce := jobsql.CutOnceEffect(j.step); {
	case named != "":
		return fmt.Sprintf(", in the middle of the step %q", named) + settle.MayStillRun
	case isOnce:
		return ", so its once-only work may have happened" + settle.MayStillRun
	}
	return ""
}

// lockLost locks the rows that provisional outcomes need, then decides the outcome of each job that the worker still
// holds (jobs_pkey). It decides under the locks because a worker that was only frozen may start a
// job until then. It returns pgdb.ErrTreeChanged if a job must now end but its parent is not locked, or if its completion has begun.
func lockLost(ctx context.Context, db *pgdb.DB, tx pgx.Tx, l *loss, provisional []*settle.Outcome) ([]*settle.Outcome, error) {
	if len(provisional) == 0 {
		return nil, nil
	}
	if _, err := tx.Exec(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait}.Settings()); err != nil {
		return nil, err
	}
	if err := settle.LockTx(ctx, db, tx, provisional); err != nil {
		return nil, err
	}
	rows, err := tx.Query(ctx, db.SQL(`SELECT `+lostColumns+` FROM {s}.jobs
		WHERE id = ANY ($1::bigint[]) AND worker_id + 0 = $2::bigint ORDER BY id`), idsOf(provisional), int64(l.worker))
	if err != nil {
		return nil, err
	}
	jobs, err := pgx.CollectRows(rows, rowToLostJob)
	l.count(jobs, false)
	outcomes := l.outcomes(jobs)
	_, locked := settle.LockOrder(provisional)
	if _, needed := settle.LockOrder(outcomes); err == nil && len(pgdb.Union(locked, needed)) > len(locked) {
		err = pgdb.ErrTreeChanged
	}
	if err == nil {
		err = confirmRescueLocks(ctx, db, tx, outcomes)
	}
	return outcomes, err
}

// countLossSQL counts the loss of worker $2, which ran $4 jobs, on its locked jobs $1 (jobs_pkey), and returns the started ones that
// have lost $3 workers. From its second loss, a job that ran beside others gets an eighth of the company. A smaller divisor would
// take more crashes to find the cause, and a larger one would slow down jobs that were only evicted twice.
const countLossSQL = `WITH counted AS (
	UPDATE {s}.jobs SET lost = lost + 1, max_suspects = CASE
		WHEN lost = 0 THEN NULL
		WHEN started_at IS NULL OR $4::integer <= 1 THEN max_suspects
		WHEN max_suspects <= 1 THEN 0
		ELSE greatest(least(max_suspects, $4::integer) / 8, 1) END
	WHERE id = ANY ($1::bigint[]) AND worker_id = $2::bigint RETURNING id, lost, started_at
) SELECT id FROM counted WHERE lost >= $3::integer AND started_at IS NOT NULL ORDER BY id`

// txRescue is the result of one transaction of a rescue. Its deaths are reported after the commit.
type txRescue struct {
	storetype.Rescued
	deaths settle.Deaths
}

func (r *txRescue) jobs() int { return r.Retried + r.DeadLettered + r.Stopped }

// writeLost writes the outcomes from lockLost, as a settle of the dead worker would have.
func writeLost(ctx context.Context, db *pgdb.DB, tx pgx.Tx, l *loss, outcomes []*settle.Outcome) (r txRescue, err error) {
	if len(outcomes) == 0 {
		return r, nil
	}
	rows, err := tx.Query(ctx, db.SQL(countLossSQL), idsOf(outcomes), int64(l.worker), int32(SuspectAfter), int32(l.running))
	if err != nil {
		return r, err
	}
	if r.Suspects, err = pgx.CollectRows(rows, pgx.RowTo[tree.ID]); err != nil {
		return r, err
	}
	settled, err := settle.WriteTx(ctx, db, tx, l.worker, outcomes)
	if err != nil {
		return r, err
	}
	r.Closing, r.Ended, r.deaths = settled.Closing, settled.Ended, settled.Deaths
	// Wake every job's queue, since a limited queue now has free capacity.
	r.Woken = pgdb.Union(settled.Woken, pgdb.Column(outcomes, func(o *settle.Outcome) string { return o.Queue }))
	for _, o := range outcomes {
		switch o.End {
		case settle.Dead:
			r.DeadLettered++
		case settle.Stopped:
			r.Stopped++
		default:
			r.Retried++
		}
	}
	return r, nil
}

func idsOf(outcomes []*settle.Outcome) []int64 {
	return pgdb.Column(outcomes, func(o *settle.Outcome) int64 { return int64(o.ID) })
}

// DiesIfRescued reports whether [RescueJob] would make a job a dead letter now. It uses jobs_pkey, without locks.
func DiesIfRescued(ctx context.Context, db *pgdb.DB, id tree.ID) (bool, error) {
	jobs, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, rowToLostJob,
		`SELECT `+lostColumns+` FROM {s}.jobs WHERE id = $1::bigint AND (state = 'running') IS TRUE`, int64(id))
	if err != nil {
		return false, fmt.Errorf("read job %d: %w", id, err)
	}
	return len(jobs) > 0 && (&loss{knownStarted: true}).outcomes(jobs)[0].End == settle.Dead, nil
}
