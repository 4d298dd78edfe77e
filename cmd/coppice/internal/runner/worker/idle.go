package worker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/groups"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

const (
	idleInterval = 100 * time.Millisecond
	// explainWaitAfter is how long a worker without running jobs waits for one job before it says so.
	explainWaitAfter = 3 * time.Second
)

// workCounts counts the attempts of this process.
type workCounts struct{ running, completed, dead, cancelled, retries atomic.Int64 }

func (c *workCounts) hooks(kinds *sync.Map) engine.Hooks {
	return engine.Hooks{
		Middleware: func(next engine.Next) engine.Next {
			return func(ctx context.Context, job *engine.JobInfo) error {
				c.running.Add(1)
				defer c.running.Add(-1)
				return next(ctx, job)
			}
		},
		OnOutcome: func(o engine.Outcome) {
			if o.Job.Kind == tree.GroupKind { // not all of them pass through the worker
				return
			}
			switch o.Status {
			case engine.StatusCompleted, engine.StatusSkipped:
				c.completed.Add(1)
			case engine.StatusCancelled:
				c.cancelled.Add(1)
			case engine.StatusRetrying:
				c.retries.Add(1)
			}
		},
		OnDeadLetter: func(d engine.DeadLetter) { // also for jobs that die with their parent, or are found by the reaper
			if _, own := kinds.Load(d.Kind); own {
				c.dead.Add(1)
			}
		},
	}
}

// runUntilIdle runs the service until nothing is left for it, and returns a summary.
func (r *workRun) runUntilIdle(ctx context.Context, horizon time.Duration) (*view.WorkSummary, error) {
	var counts workCounts
	client, began := r.service.Client(), time.Now()
	client.AddHooks(counts.hooks(&r.kinds))
	db := pgdb.Of(client.Store())
	if err := r.reap(ctx); err != nil && ctx.Err() == nil {
		r.logger.Warn("coppice: could not finish the reaper's passes", "error", err)
	}
	if _, err := r.service.Scheduler().RunDue(ctx); err != nil && ctx.Err() == nil { // or the worker could be idle before their runs exist
		r.logger.Warn("coppice: could not start every scheduled run that is due", "error", err)
	}
	var fault error
	err := r.run(ctx, ", until idle", func(ctx context.Context) error {
		err := r.waitUntilIdle(ctx, db, horizon, &counts.running)
		if errors.As(err, new(*startgate.LastingError)) { // the summary must still say what is left
			fault = err
			return nil
		}
		return err
	})
	summary := view.WorkSummary{
		Completed: counts.completed.Load(), Dead: counts.dead.Load(), Cancelled: counts.cancelled.Load(), Retries: counts.retries.Load(),
		ElapsedSeconds: time.Since(began).Seconds(), Interrupted: ctx.Err() != nil, Left: []view.WorkLeft{},
	}
	if err != nil && !summary.Interrupted {
		return nil, err
	}
	if err == nil {
		var left []backlog.Left
		left, err = gather(ctx, db, r.nodes, func(db *pgdb.DB) ([]backlog.Left, error) { return backlog.FindLeft(ctx, db, *r.scope.Load()) })
		for _, group := range left {
			summary.Left = append(summary.Left, view.WorkLeft(group))
		}
	}
	return &summary, errors.Join(err, fault)
}

// scopeOf returns the jobs that a worker waits for, given its first queues. It leaves out those that only share their name with a
// kind that a pipeline fans out to.
func scopeOf(config *setup, queues map[string]engine.QueueConfig) *backlog.Scope {
	scope := &backlog.Scope{
		Kinds: config.kindNames(), Queues: slices.Sorted(maps.Keys(config.Queues)),
		ChildQueues: slices.Collect(maps.Keys(queues)), ChildKinds: map[string]string{},
	}
	for _, file := range config.pipelines {
		for _, kind := range file.Kinds {
			scope.ChildKinds[kind.Name] = file.Name
		}
	}
	return scope
}

// reap runs the reaper's passes, since the process may end before the first is due, and no job should start past its deadline.
func (r *workRun) reap(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var done atomic.Bool
	passes, err := reaper.New(r.service.Client().Store(), reaper.Config{Archiver: r.Archiver, Logger: r.logger, OnPass: func(p reaper.Pass) {
		if p.Name == reaper.PassRescue && p.Rows > 0 { // one pass ends a bounded number of overdue jobs
			done.Store(false)
		}
	}})
	for passes != nil && !done.Swap(true) { // also after an error, such as a full archive
		err = passes.Pass(ctx)
	}
	return err
}

// waitUntilIdle returns when the database has nothing for the worker to run or wait for. It asks only while no handler runs.
// It gives up with a [*startgate.LastingError] if only jobs are left that the worker cannot start.
func (r *workRun) waitUntilIdle(ctx context.Context, db *pgdb.DB, horizon time.Duration, running *atomic.Int64) error {
	failures := faultlog.New(r.logger, slog.LevelWarn, "coppice: could not check for remaining jobs; trying again", "")
	var awaited, explained backlog.Awaited
	var since time.Time
	var scheduled runCounter
	var bulks bulkDriver
	var stuckRuns int // retried runs that waited for their turn when the last check found no job
	for {
		began := time.Now()
		if running.Load() > 0 {
			since = began
		} else {
			limited, cancel := context.WithTimeout(ctx, time.Minute)
			scope := r.scope.Load()
			var runs atomic.Int64
			advancing, bulkErr := bulks.advance(limited, db, r.nodes) // first, so that the jobs of an operation's last step are found
			jobs, err := gather(limited, db, r.nodes, func(db *pgdb.DB) ([]*backlog.Awaited, error) {
				if _, err := groups.Complete(limited, db, groups.Search{Served: true}); err != nil && ctx.Err() == nil {
					failures.Failed(err)
				}
				waiting, resumeErr := schedule.ReleaseNextRuns(limited, db)
				runs.Add(int64(waiting))
				job, err := backlog.FindAwaited(limited, db, *scope, horizon)
				return []*backlog.Awaited{job}, errors.Join(err, resumeErr)
			})
			job, waitingRuns := cmp.Or(jobs...), int(runs.Load())
			err = errors.Join(err, bulkErr)
			if job != nil { // an operation may be waiting for it
				bulks.renew()
			}
			expected := job == nil && advancing
			if job == nil && err == nil && !expected {
				expected, err = r.expectsRun(limited, &scheduled, horizon)
			}
			var fault error
			if job != nil && err == nil {
				fault = r.onlyObstacle(limited, db, horizon)
			}
			cancel()
			switch {
			case ctx.Err() != nil, expected:
			case len(r.flags.hangups) > 0, r.reloading.Load(), r.scope.Load() != scope: // new files may have work
			case err != nil:
				failures.Failed(err)
			case job == nil && (waitingRuns == 0 || waitingRuns == stuckRuns):
				for _, b := range bulks.left {
					r.Hint("bulk operation %d has not ended; see coppice bulk show %[1]d", b)
				}
				return nil
			case job == nil: // the run before them may have just ended
				stuckRuns = waitingRuns
			case fault != nil:
				return fault
			case *job != awaited:
				awaited, since, stuckRuns = *job, began, 0
			case awaited != explained && time.Since(since) > explainWaitAfter:
				explained = awaited
				r.explainWait(job)
			}
		}
		if err := backoff.Sleep(ctx, min(max(idleInterval, 10*time.Since(began)), 10*time.Second)); err != nil {
			return err
		}
	}
}

// onlyObstacle returns the fault that has kept jobs from starting for as long as the horizon, if nothing else is left to wait for.
func (r *workRun) onlyObstacle(ctx context.Context, db *pgdb.DB, horizon time.Duration) (fault error) {
	scope := *r.scope.Load()
	scope.Unstartable, fault = r.probes.cannotStart(horizon)
	if fault == nil {
		return nil
	}
	others, err := gather(ctx, db, r.nodes, func(db *pgdb.DB) ([]*backlog.Awaited, error) {
		job, err := backlog.FindAwaited(ctx, db, scope, horizon)
		return []*backlog.Awaited{job}, err
	})
	if err == nil && cmp.Or(others...) == nil {
		return fault
	}
	return nil
}

func (r *workRun) explainWait(job *backlog.Awaited) {
	state := job.State
	switch tree.State(state) {
	case backlog.Open:
		state = "open to more children until it is sealed"
	case tree.Running:
		state = "running on another worker, or on one that has crashed"
	case tree.Scheduled:
		state = "delayed or waiting for a retry"
	}
	r.Hint("waiting for job %d (%s), which is %s; see coppice job explain %d", job.ID, human.OneLine(job.Kind, 60), state, job.ID)
}
