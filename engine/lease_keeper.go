package engine

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/probe"
	"github.com/coppicehq/coppice/internal/store/live/lease"
)

// minHeartbeatTimeout is the timeout of a heartbeat when the lease has almost expired.
const minHeartbeatTimeout = 100 * time.Millisecond

// idleCheckEvery is the number of heartbeats between the checks of a worker that is idle among its peers.
const idleCheckEvery = 6

// leaseKeeper renews the worker's lease, and runs the tasks that accompany heartbeats (docs/internals/leases.md,
// Heartbeats).
type leaseKeeper struct {
	registration
	circuits      *circuitSet
	reconciler    *reconciler
	monitor       *monitor
	abandonWrites func()      // called if the lease expires while the worker is stopping
	quit          func(error) // stops the worker

	expiresAt atomic.Int64 // ns since the worker's start; 0: it has not started
	failing   atomic.Bool  // the last heartbeat failed
	renewed   trigger      // a heartbeat has succeeded; heartbeat sends, inspect receives
	beats     int64        // successful heartbeats
}

// acquire takes the first lease.
func (k *leaseKeeper) acquire(ctx context.Context) error {
	err := k.open(ctx)
	if err == nil {
		k.expiresAt.Store(int64(k.renewedAt + k.config.Lease))
	}
	return err
}

// left returns the time until the lease expires, by the worker's monotonic clock.
func (k *leaseKeeper) left() time.Duration { return k.renewedAt + k.config.Lease - k.sinceStart() }

// run renews the lease every RenewInterval until ctx ends. If that fails for a whole lease, it must assume that the
// jobs are being rescued, and cancels the handlers.
func (k *leaseKeeper) run(ctx context.Context) {
	if k.sinceStart()-k.renewedAt > k.config.RenewInterval { // a heartbeat is already due
		k.renewSoon()
	}
	ticker := time.NewTicker(k.config.RenewInterval)
	defer ticker.Stop()
	expiry := time.NewTimer(k.left())
	defer expiry.Stop()
	expired := false           // and the handlers are cancelled
	var retry <-chan time.Time // fires when a failed heartbeat is to be retried
	for failures := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-expiry.C:
			k.held.LoseAll(errLeaseExpired)
			k.requestReconcile()
			if !expired {
				probe.Of(k.client.db).LeasesLost.Add(1)
				k.config.Logger.Warn("coppice: the lease could not be renewed in time; handlers are cancelled")
			}
			expired = true
			// A reaper may extend the lease, and jobs may start, before the next heartbeat fails.
			expiry.Reset(k.config.Lease / 3)
			continue
		case <-ticker.C:
		case <-k.renew:
		case <-retry:
		}
		err := k.renewLease(ctx, expired)
		if ctx.Err() != nil {
			return
		}
		k.failing.Store(err != nil)
		if err != nil {
			k.logs.leaseFailures.Failed(err)
			k.requestReconcile() // a standby without the latest settles may take over
			wait := retryDelay(failures)
			if !expired { // the lease can still be saved
				wait = min(wait, k.config.Lease/20)
			}
			retry, failures = time.After(wait), failures+1
			continue
		}
		expired, retry, failures = false, nil, 0
		k.expiresAt.Store(int64(k.renewedAt + k.config.Lease))
		expiry.Reset(k.left())
	}
}

// renewLease makes one try to extend the lease, or to register again if the worker's row is gone.
func (k *leaseKeeper) renewLease(ctx context.Context, expired bool) error {
	requested := k.sinceStart() // conservative, because the database counts from a later moment
	timeout := k.config.heartbeatTimeout()
	if !expired { // the heartbeat must not outlast the lease that it renews
		timeout = min(timeout, max(k.left(), minHeartbeatTimeout))
	}
	held, err := k.heartbeat(ctx, timeout)
	if !held && (err == nil || pgdb.IsServerResponse(err)) { // an upgrade that needs a stop may have taken place
		err = cmp.Or(k.checkSchema(ctx), err)
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		k.client.db.ResetAfterTimeout(err)
		// Only a repeated failure with the full timeout shows an outage: the process may just have been frozen.
		if k.stopping.Load() && expired && k.failing.Load() {
			k.abandonWrites() // a large fan-out could delay the shutdown for many leases
		}
		return err
	case held:
		k.renewedAt = requested
		k.logs.leaseFailures.Recovered()
		return nil
	}
	if now := int64(k.sinceStart()); k.expiresAt.Swap(now) > now { // otherwise its expiry has been counted
		probe.Of(k.client.db).LeasesLost.Add(1)
	}
	k.held.LoseAll(ErrClaimLost)
	k.config.Logger.Warn("coppice: the lease was lost; handlers are cancelled and the worker re-registers")
	ctx, cancel := context.WithTimeout(ctx, min(k.config.Lease, k.config.callTimeout(maxTimeoutDoublings)))
	defer cancel()
	if err := k.register(ctx); err != nil {
		return err
	}
	k.fetchers.pollAll() // without a lease nothing was claimed
	return nil
}

// heartbeat updates the worker's row within the timeout, and then runs the checks that accompany heartbeats.
func (k *leaseKeeper) heartbeat(ctx context.Context, timeout time.Duration) (held bool, err error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	held, err = lease.Heartbeat(limited, k.client.db, k.ID(), k.rowCreated, k.config.Lease, k.stopping.Load(), k.circuits.Open()...)
	cancel()
	if err != nil || !held {
		return held, err
	}
	ctx, cancel = context.WithTimeout(ctx, k.config.heartbeatTimeout())
	defer cancel()
	k.applyDirectives(ctx) // first, because the calls below may wait for a connection
	k.monitor.checkCancelledHandlers()
	k.update(ctx)
	check := k.checksDue()
	if check {
		_ = k.checkSchema(ctx) // the lease is renewed until the worker has stopped
		k.fetchers.tryRefreshSettings(ctx)
		k.monitor.checkReaper(ctx)
		k.renewed.fire()
	}
	if check || k.fetchers.workersChanged.Load() {
		k.fetchers.countPeers(ctx)
	}
	return true, nil
}

// checkSchema stops the worker, and returns the reason, if the schema now has a version that it cannot use.
func (k *leaseKeeper) checkSchema(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.config.heartbeatTimeout())
	defer cancel()
	err := k.client.db.RecheckSchema(ctx)
	if err != nil {
		k.quit(err)
	}
	return err
}

// checksDue counts a heartbeat, and reports whether the checks must follow it. A worker that is idle among its peers
// mostly skips them: notifications bring it the settings, it has no claims to compare, and the peers see the same problems.
func (k *leaseKeeper) checksDue() bool {
	k.beats++
	requested := time.Duration(k.reconcileRequestedAt.Load())
	reconciling := requested != 0 && k.sinceStart() < requested+2*k.config.Lease // the reconciler needs that long
	return !k.fetchers.idleAmongPeers() || reconciling || (k.beats+int64(k.ID()))%idleCheckEvery == 0
}

// inspect runs the scans of jobs that follow heartbeats, until ctx ends. Under an old snapshot they can take longer
// than a lease, so they have a goroutine of their own.
func (k *leaseKeeper) inspect(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.renewed:
		}
		if k.reconciler.due(k.sinceStart()) {
			if err := k.reconciler.reconcile(ctx); err != nil && ctx.Err() == nil {
				k.config.Logger.Debug("coppice: could not compare claims with the database", "error", err)
			}
		}
		k.monitor.checkUnhandled(ctx)
		k.monitor.checkOtherQueues(ctx)
	}
}

// scanShare limits each scan of jobs that follows heartbeats to about 1/scanShare of the time. While an old transaction
// holds its snapshot, each scan reads the index entries of all jobs that have run since.
const scanShare = 50

// nextScanAt returns when a scan that ran from began to ended may be repeated. Times are relative to the worker's start.
func nextScanAt(began, ended time.Duration) time.Duration { return ended + scanShare*(ended-began) }
