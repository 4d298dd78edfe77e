// Package fair divides a worker's slots among the shares of a fair queue (docs/internals/fair.md). It only chooses which jobs
// package claim tries first, and changes no rows itself.
//
//   - scheduler.go: the steps of a claim. due.go first makes due jobs ready.
//   - survey.go finds shares with ready jobs, and tracking.go does so while that is slow.
//   - plan.go divides a claim among them.
//   - held.go counts the worker's jobs and orders those that wait for a slot. remote.go counts those of remote workers.
//   - successors.go keeps a slot for the next job of a group or limit.
package fair

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// minSpare and maxSpare bound the jobs that a claim is offered beyond those that it wants, in case some cannot start.
const minSpare, maxSpare = 16, 1_000

// key identifies a share. Each priority is divided separately.
type key struct {
	priority int16
	share    int64
}

// sample is what a search has seen of a share's ready jobs.
type sample struct {
	key
	first jobsql.Position // without an ID and a RunAt if the search did not begin at the first job
	jobs  int
	more  bool // there may be further jobs
	keyed bool // some may be keyed
}

// share is the state of a share on this worker.
type share struct {
	sample       // the latest; without jobs if the share is not known to have any
	order  int64 // in which the shares became known

	running int
	waiting []*claim.Claim // for a slot
	place   int            // in Scheduler.next, while jobs are waiting
	since   time.Duration  // when the first job started
	mean    time.Duration  // run time, moving average; 0: no job has ended
	turn    time.Duration  // the reading of Scheduler.clock at which the others will have used as much time
}

func (sh *share) held() int { return sh.running + len(sh.waiting) }

// Scheduler is the state of one worker for one fair queue. The zero value is ready to use. Its methods are safe for concurrent
// use, but claims must not overlap.
type Scheduler struct {
	// Slots is the number of the worker's slots. Jobs beyond them go to the quicker shares. Zero: there are no such jobs.
	Slots int
	// Go runs a slow search in the background. If it is nil, a claim waits for the search.
	Go func(func(context.Context))

	begin  sync.Once
	origin time.Time // of elapsed

	rotation rotation
	tracking tracking
	spare    int
	limited  bool        // a job with a limit has been claimed
	used     atomic.Bool // a job has started; other queues never take the lock
	keeping  atomic.Bool // see IsKeepingSlots

	mu      sync.Mutex // protects following fields and the shares
	shares  map[key]*share
	runs    map[*claim.Claim]run
	created int64
	next    startOrder
	rivals  int                       // shares known to have ready jobs
	clock   time.Duration             // the time that each share would have used under an equal division
	mean    time.Duration             // run time in all shares, moving average
	slow    []*share                  // see findSlowLocked
	kept    *share                    // the last to keep a slot
	keptAt  time.Duration             // when it did
	parents map[tree.ID]time.Duration // when one of their children last ended; nil unless shares are tracked
}

// elapsed returns the time since its first call. The scheduler's times are such readings.
func (s *Scheduler) elapsed() time.Duration {
	s.begin.Do(func() {
		s.origin = time.Now()
	})
	return time.Since(s.origin)
}

// SetSlots changes Slots between claims, since a node's part of them varies.
func (s *Scheduler) SetSlots(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Slots = n
}

// Sender makes a claim.
type Sender func(context.Context, claim.Request) (*claim.Result, error)

// Claim claims jobs in fair order through send. It leaves in r the request that it sent last. Pass the jobs to [Scheduler.Add].
// After an error, the result lists the queues to wake for the steps that have committed.
func (s *Scheduler) Claim(ctx context.Context, db *pgdb.DB, r *claim.Request, send Sender) (*claim.Result, error) {
	var promoted claim.Result
	if s.limited || s.IsKeepingSlots() { // a survey does not see parked jobs
		promoted.Woken, _ = claim.PassOnCapacity(ctx, db, r.Queue) // after an error, the claim does it
	}
	lookedAt := s.tracking.lookedAt
	found, err := s.find(ctx, db, r)
	if err == nil && found.due {
		if err := promote(ctx, *r, send, &promoted); err != nil {
			return &promoted, err
		}
		if promoted.Promoted > 0 {
			s.tracking.lookedAt = lookedAt // the jobs became due since then
			found, err = s.find(ctx, db, r)
		}
	}
	if err != nil {
		return &promoted, fmt.Errorf("find the shares of queue %q: %w", r.Queue, err)
	}
	offered := s.plan(r, found)
	got, err := send(ctx, *r)
	if err != nil {
		return &promoted, err
	}
	s.limited = s.limited || slices.ContainsFunc(got.Jobs, func(j claim.Claim) bool { return j.Keys.Limit != "" && j.Keys.Limit != jobsql.TreeOnlyKey })
	if carryOver(got, &promoted); r.Quotas == nil {
		return got, nil
	}
	if len(got.Jobs) >= got.Asked || got.QueueLimited && !r.OffersKeyed() && len(got.Jobs) < certain(r.Quotas, offered) {
		s.spare -= s.spare / 8
		return got, nil
	}
	s.spare = min(4*max(s.spare, minSpare), maxSpare)
	// Filling the claim in queue order would give the slots to the oldest share.
	if got.More = len(got.Jobs) > 0 || changed(ctx, db, r, offered); got.More || got.QueueLimited {
		return got, nil
	}
	// Nothing was claimed or parked, so the jobs are locked or the worker may not claim. An ordinary claim finds any others,
	// and knows when to try again.
	r.Quotas = nil
	rest, err := send(ctx, *r)
	if err != nil {
		return got, err
	}
	carryOver(rest, got)
	return rest, nil
}

// certain returns how many of the jobs in the quotas are known to exist.
func certain(quotas []claim.Quota, offered []sample) (n int) {
	for i := range quotas {
		n += min(len(quotas[i].Ranks), offered[i].jobs)
	}
	return n
}

// changed reports whether any of the shares has another first job by now. It leaves an error for the next claim to meet.
func changed(ctx context.Context, db *pgdb.DB, r *claim.Request, before []sample) bool {
	before = slices.DeleteFunc(before, func(b sample) bool { return b.first.ID == 0 })
	var now []sample
	err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}, recountStep(db, r, before, 1, &now))
	return err == nil && !slices.EqualFunc(before, now, func(a, b sample) bool { return a.first.ID == b.first.ID })
}

// shareLocked returns the state of a share, which it creates if necessary.
func (s *Scheduler) shareLocked(k key) *share {
	sh := s.shares[k]
	if sh == nil {
		if s.shares == nil {
			s.shares, s.runs = map[key]*share{}, map[*claim.Claim]run{}
		}
		s.created++
		sh = &share{sample: sample{key: k}, order: s.created, turn: s.clock}
		s.shares[k] = sh
	}
	return sh
}

// recordLocked merges samples into what is known of their shares, and returns these, each once.
func (s *Scheduler) recordLocked(samples []sample) []*share {
	shares, listed := make([]*share, 0, len(samples)), make(map[*share]bool, len(samples))
	for _, seen := range samples {
		sh := s.shareLocked(seen.key)
		if sh.jobs == 0 || seen.first.Compare(sh.first) < 0 {
			sh.first = seen.first
		}
		sh.jobs, sh.more, sh.keyed = max(sh.jobs, seen.jobs), sh.more || seen.more, sh.keyed || seen.keyed
		if !listed[sh] {
			shares, listed[sh] = append(shares, sh), true
		}
	}
	return shares
}

// pruneLocked counts the shares with ready jobs, and forgets those that a new share would equal.
func (s *Scheduler) pruneLocked() {
	s.rivals = 0
	for k, sh := range s.shares {
		if sh.jobs > 0 {
			s.rivals++
		} else if sh.held() == 0 && sh.turn <= s.clock {
			delete(s.shares, k)
		}
	}
}
