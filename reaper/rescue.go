package reaper

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/probe"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/groups"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/store/upkeep/membership"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store/storetype"
)

// rescueLimit is the maximum number of jobs that one transaction rescues from one dead worker.
const rescueLimit = 1_000

// cascadePageSize limits the overdue jobs that a pass examines, and the terminating trees per page. cascadePages
// limits the pages per pass.
const (
	cascadePageSize = 500
	cascadePages    = 10
)

// How many jobs of each queue without a worker the passes examine to find groups.
const (
	rescueGroupDepth = 1_000
	upkeepGroupDepth = 100_000
)

func (r *Reaper) rescue(ctx context.Context, _ *DrainOptions) (result, error) {
	rescued, err := r.rescueJobs(ctx)
	probe.Of(r.db).RescuedWorkers.Add(int64(rescued.Workers))
	probe.Of(r.db).RescuedJobs.Add(int64(rescued.Retried + rescued.DeadLettered + rescued.Stopped))
	if rescued.Retried+rescued.DeadLettered+rescued.Workers > 0 {
		r.config.Logger.Warn("coppice: rescued the jobs of dead workers",
			"workers", rescued.Workers, "retried", rescued.Retried, "dead", rescued.DeadLettered)
	}
	if n := len(rescued.Suspects); n > 0 {
		r.config.Logger.Warn("coppice: several workers have died on the same jobs; these jobs may be crashing them",
			"jobs", n, "sample", rescued.Suspects[:min(n, 10)])
	}
	done, terminateErr := r.terminateTrees(ctx)
	_, resumeErr := schedule.ReleaseNextRuns(ctx, r.db) // their schedule may have no scheduler, or an older one
	unparked, unparkErr := claim.PassOnUnservedCapacity(ctx, r.db)
	completed, groupsErr := groups.Complete(ctx, r.db, groups.Search{Depth: rescueGroupDepth})
	woken := slices.Concat(done.Woken, rescued.Woken, unparked)
	if ended := append(done.Ended, rescued.Ended...); len(ended) > 0 {
		err = errors.Join(err, notify.JobsEnded(ctx, r.db, ended))
	}
	if len(woken) > 0 {
		woken = slices.Compact(slices.Sorted(slices.Values(woken)))
		err = errors.Join(err, notify.Wake(ctx, r.db, woken))
	}
	rows := rescued.Retried + rescued.DeadLettered + rescued.Stopped + control.CountEnded(done) + completed
	return result{int64(rows), woken}, errors.Join(err, terminateErr, resumeErr, unparkErr, groupsErr, r.declareRetention(ctx))
}

// observeLatency records how long the first statement of a rescue pass took, since that is the one that blocks during
// a silent network outage.
func (r *Reaper) observeLatency(d time.Duration) {
	r.rescueMu.Lock()
	defer r.rescueMu.Unlock()
	r.outage.Waited(d)
}

// recordOutage makes the next pass extend leases first, even though it will have new connections and see no problem.
func (r *Reaper) recordOutage() {
	r.rescueMu.Lock()
	defer r.rescueMu.Unlock()
	r.outage.Record(false)
}

// rescueJobs rescues the jobs of dead workers. After an outage it extends the leases first, because the workers probably
// could not reach the server either.
func (r *Reaper) rescueJobs(ctx context.Context) (rescued storetype.Rescued, err error) {
	r.rescueMu.Lock()
	defer r.rescueMu.Unlock()
	if r.outage.Duration() > 0 {
		if err := lease.ExtendLeases(ctx, r.db, r.outage.Duration); err != nil {
			return rescued, err
		}
	}
	rescued, err = lease.Rescue(ctx, r.db, rescueLimit)
	r.outage.Record(err == nil || pgdb.IsServerResponse(err))
	return rescued, err
}

// terminateTrees terminates jobs past their deadline or seal deadline, and continues cascades that others left unfinished.
func (r *Reaper) terminateTrees(ctx context.Context) (done storetype.Swept, err error) {
	r.cascadeMu.Lock()
	defer r.cascadeMu.Unlock()
	if control.NothingToSweep(ctx, r.db) {
		r.cascadeCursor = 0
		return done, nil
	}
	done, err = control.TerminateOverdue(ctx, r.db, cascadePageSize)
	err = errors.Join(err, control.EvaluateConditions(ctx, r.db))
	for range cascadePages {
		roots, next, listErr := control.TerminatingTrees(ctx, r.db, r.cascadeCursor, cascadePageSize)
		cascaded, unfinished, cascadeErr := control.CascadeMany(ctx, r.db, roots)
		done.Add(cascaded)
		err = errors.Join(err, listErr, cascadeErr)
		for _, root := range unfinished {
			cascaded, cascadeErr := control.Cascade(ctx, r.db, root)
			done.Add(cascaded)
			if err = errors.Join(err, cascadeErr); ctx.Err() != nil {
				return done, err
			}
			r.cascadeCursor = root // so that no tree is starved, however many there are
		}
		if r.cascadeCursor = next; next == 0 {
			break
		}
	}
	if done.Cancelled+done.DeadLettered > 0 {
		r.config.Logger.Info("coppice: terminated jobs", "cancelled", done.Cancelled, "dead", done.DeadLettered)
	}
	return done, err
}

func (r *Reaper) upkeep(ctx context.Context, _ *DrainOptions) (result, error) {
	created, err := retention.EnsurePartitions(ctx, r.db)
	if created > 0 {
		r.config.Logger.Debug("coppice: created history partitions", "partitions", created)
	}
	woken, unparkErr := claim.Unpark(ctx, r.db, rescueLimit)
	if len(woken) > 0 {
		r.config.Logger.Warn("coppice: jobs were parked although their group or limit had free capacity; they can be claimed again",
			"queues", woken)
		unparkErr = errors.Join(unparkErr, notify.Wake(ctx, r.db, woken))
	}
	completed, groupsErr := groups.Complete(ctx, r.db, groups.Search{Depth: upkeepGroupDepth})
	keep, keepErr := r.keep(ctx, retention.Idle)
	removed, removeErr := queues.RemoveIdle(ctx, r.db, keep)
	_, foldErr := deadletter.FoldTallies(ctx, r.db)
	err = errors.Join(err, unparkErr, groupsErr, keepErr, removeErr, foldErr, endstate.PurgeRecords(ctx, r.db))
	err = errors.Join(err, deadletter.ForgetSelections(ctx, r.db), retention.PurgeCarried(ctx, r.db), schedule.CancelSupersededRuns(ctx, r.db))
	err = errors.Join(err, membership.FollowMovedRuns(ctx, r.db))
	r.updateStats(ctx, err)
	return result{int64(created + removed + completed), woken}, err
}
