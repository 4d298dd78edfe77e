// Package groups completes jobs of the kind [tree.GroupKind] where no worker does (docs/internals/dependencies.md). It claims
// and settles them as a worker would, so holds, pauses and limits apply.
package groups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/live/stats"
	"github.com/coppicehq/coppice/tree"
)

const (
	batchSize = 1_000
	leaseTime = 30 * time.Second
	// maxTime ends a call that keeps finding groups, so that it does not delay a reaper's other work.
	maxTime        = 2 * time.Second
	cleanupTimeout = 5 * time.Second
)

// Outcome completes a claimed group. queueKeepsHistory applies unless the job has a retention of its own.
func Outcome(c *claim.Claim, queueKeepsHistory bool) settle.Outcome {
	o := failure.OutcomeOf(c, settle.Completed)
	if o.Keep = queueKeepsHistory; c.KeepFor != nil {
		o.Keep = *c.KeepFor > 0
	}
	return o
}

// Search says where to look for groups.
type Search struct {
	Depth  int32 // how many jobs to examine at the front of each queue, since no index has the kind; 0: all
	Served bool  // also in queues whose workers would complete them
}

// queuesIn returns a query for the queues with a due group in the partial index with this predicate and order. It skips from
// queue to queue. $1 and $2 are the [Search].
func queuesIn(index, due, order string) string {
	return `(WITH RECURSIVE names AS (
		(SELECT queue FROM {s}.jobs WHERE ` + index + ` ORDER BY queue, ` + order + ` LIMIT 1)
		UNION ALL
		SELECT (SELECT queue FROM {s}.jobs WHERE ` + index + ` AND queue > n.queue ORDER BY queue, ` + order + ` LIMIT 1)
		FROM names n WHERE n.queue IS NOT NULL
	) SELECT queue FROM (
		SELECT queue FROM names n WHERE NOT EXISTS (SELECT FROM {s}.queues WHERE name = n.queue AND paused_at IS NOT NULL)
			AND ($2::boolean OR n.queue NOT IN (SELECT unnest(queues) FROM {s}.workers
				WHERE expires_at > now() AND NOT stopping AND kinds || finalizes <> '{}')) OFFSET 0
	) q WHERE EXISTS (SELECT FROM (
		SELECT kind FROM {s}.jobs WHERE queue = q.queue AND ` + index + due + ` ORDER BY ` + order + ` LIMIT nullif($1::integer, 0)
	) front WHERE ` + jobsql.IsGroup + `))`
}

const ready, queueOrder = `state = 'ready' AND NOT held AND `, `priority, run_at, id`

// findSQL uses jobs_ready, jobs_keyed and jobs_scheduled, without locks.
var findSQL = sync.OnceValue(func() string {
	return queuesIn(ready+`group_key IS NULL AND limit_key IS NULL`, ``, queueOrder) +
		` UNION ` + queuesIn(ready+`(group_key IS NOT NULL OR limit_key IS NOT NULL) AND NOT parked`, ``, queueOrder) +
		` UNION ` + queuesIn(`state = 'scheduled' AND NOT held`, ` AND run_at <= now()`, `run_at, id`) + ` ORDER BY 1`
})

// Complete completes the due groups that the search finds, and those that become ready as a result, for a few seconds at most.
// It wakes workers and waiters, and leaves cascades to the reaper. It returns how many it completed, even with an error.
func Complete(ctx context.Context, db *pgdb.DB, search Search) (completed int, err error) {
	began := time.Now()
	clock := func() time.Time { return began.Add(time.Since(began)) } // the counter converts it to the database's
	s := sweep{db: db, again: true, stats: stats.Counter{Clock: clock}}
	for err == nil && s.again && time.Since(began) < maxTime {
		var names []string
		names, err = pgdb.PollAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[string], findSQL(), search.Depth, search.Served)
		if s.again = false; len(names) > 0 {
			err = s.round(ctx, names)
		}
	}
	if s.completed > 0 {
		_ = s.stats.Flush(ctx, db) // statistics never affect jobs
	}
	if err != nil {
		err = fmt.Errorf("complete groups: %w", err)
	}
	return s.completed, err
}

// sweep is a call of [Complete] in progress.
type sweep struct {
	db        *pgdb.DB
	stats     stats.Counter
	completed int
	again     bool // the last round changed something
}

// round registers a worker without handlers, and completes one batch in each queue. What it claims and cannot settle is rescued.
func (s *sweep) round(ctx context.Context, names []string) error {
	settings, err := queues.ReadSettings(ctx, s.db, names)
	if err != nil {
		return err
	}
	worker, _, err := lease.Register(ctx, s.db, lease.WorkerInfo{Name: "reaper", PID: os.Getpid(), Queues: names, Lease: leaseTime})
	if err != nil {
		return err
	}
	for _, queue := range names {
		err = errors.Join(err, s.batch(ctx, worker, queue, settings[queue].KeepHistory > 0))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	return errors.Join(err, lease.Unregister(ctx, s.db, worker))
}

func (s *sweep) batch(ctx context.Context, worker tree.WorkerID, queue string, keepsHistory bool) error {
	kinds := claim.WithGroup(nil)
	got, _, err := claim.Jobs(ctx, s.db, claim.Request{
		WorkerID: worker, Queue: queue, WorkKinds: kinds, FinalizeKinds: kinds, Limit: batchSize, Promote: true,
	}, claim.Hints{Untimed: true})
	if err != nil {
		return err
	}
	s.again = s.again || len(got.Jobs) > 0 || got.More || got.Promoted > 0
	woken := got.Woken
	if len(got.Jobs) > 0 {
		outcomes := pgdb.Column(pgdb.Pointers(got.Jobs), func(c *claim.Claim) settle.Outcome { return Outcome(c, keepsHistory) })
		var result *settle.Result
		if result, err = settle.Settle(ctx, s.db, worker, outcomes); err != nil {
			return err
		}
		s.completed += len(outcomes) - len(result.Lost)
		s.stats.Claimed(queue, got.Jobs)
		s.stats.Settled(outcomes, result.Lost)
		var freed []string
		freed, err = claim.PassOnCapacity(ctx, s.db, queue)
		if woken = pgdb.Union(woken, append(freed, result.Woken...)); len(result.Ended) > 0 {
			err = errors.Join(err, notify.JobsEnded(ctx, s.db, result.Ended))
		}
	}
	if len(woken) > 0 {
		err = errors.Join(err, notify.Wake(ctx, s.db, woken))
	}
	return err
}
