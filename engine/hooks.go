package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/hookqueue"
	"github.com/coppicehq/coppice/internal/store/base/probe"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	// eventBytes is the estimated size of an event, or of one job in it, apart from its texts.
	eventBytes = 512
	// hookFlushTimeout is how long a shutdown waits for hooks.
	hookFlushTimeout = 5 * time.Second
)

// Hooks are functions that a client calls as jobs are inserted and end. Install them with [Client.AddHooks]. Any field
// may be nil, and then costs nothing.
//
// BeforeInsert is part of the insert, and Middleware of the attempt. All others only observe: they are called after the
// database has answered, on a goroutine of their own, one call at a time for each Hooks value. They cannot delay or change
// a job. A panic is logged, and the next call is made as usual.
//
// Observers are called at most once per event, in the process that caused it. An event is lost if that process dies
// before the call, if the response to a commit is lost, or if about 64 MiB of events are already waiting for the
// same Hooks value, which is logged. Use them for metrics, logs and notifications. Work that must happen belongs in a
// finalizer, or in a job that is inserted in the same transaction.
type Hooks struct {
	// BeforeInsert is called before jobs are written, after they were validated. It may change them with
	// [Insertion.Apply]. An error or a panic refuses the whole insert: the caller gets the error, or, in a fan-out, the
	// attempt fails with it. The insert waits for the call, and concurrent inserts make concurrent calls.
	//
	// ctx is the caller's. In a fan-out it has the values of the handler's context, and ends after the worker's lease time.
	// The returned context, if not nil, is passed to later hooks of this insert, including AfterInsert.
	BeforeInsert func(ctx context.Context, in *Insertion) (context.Context, error)
	// AfterInsert reports the end of every insert that passed validation, whether it succeeded or not. ctx has the
	// values of the context from BeforeInsert, and is never cancelled. If in.InTx is set, the caller may still roll back.
	// After a refusal by an earlier set of hooks, it is called although this set's BeforeInsert was not.
	AfterInsert func(ctx context.Context, in *Insertion, result InsertResult)

	// Middleware wraps every attempt of the client's workers, outside [WorkerConfig.Middleware]. [Client.AddHooks] calls it
	// once, and panics if it returns nil.
	Middleware Middleware

	// OnOutcome reports how an attempt on one of the client's workers ended, once the database has recorded or refused it.
	OnOutcome func(Outcome)
	// OnDeadLetter reports a job that moved to the dead-letter queue through this client: by one of its workers, by one
	// of its methods, or by a reaper or dlq.Letters that uses [Client.Store]. A rescue or a missed seal deadline is thus
	// reported by the process whose reaper found it.
	OnDeadLetter func(DeadLetter)
	// OnStall reports a finalizer that has begun to wait for a dead child, so that its tree cannot finish until the dead
	// letter is retried or deleted. It is called where OnDeadLetter is called for that child.
	OnStall func(Stall)
	// OnPass gets what reaper.Config.OnPass gets, from every reaper that uses [Client.Store].
	OnPass func(Pass)
}

// Pass is the record of a reaper's pass. Its Took field is never nil in a hook.
type Pass = storetype.Pass

// DeadLetter describes a job that has just moved to the dead-letter queue.
type DeadLetter struct {
	ID       tree.ID
	RootID   tree.ID
	ParentID tree.ID // 0: a root
	Kind     string
	Queue    string
	Attempt  int // attempts used; 0 if it never ran
	Tags     []string
	Meta     map[string]string
	Reason   tree.Reason
	Error    string    // as stored, also for a hidden queue
	FailedAt time.Time // by the database's clock
}

// Stall describes a finalizer that a dead child has just blocked. A tree can have several. More deaths under a finalizer
// that is already stalled are not reported as stalls, nor is a finalizer that a retry restores in that state.
type Stall struct {
	ID     tree.ID // the finalizer
	RootID tree.ID
	Kind   string
	Queue  string
	Child  DeadLetter // the child that blocked it; the first, if several died together
}

// AddHooks installs sets of hooks on the client and its workers, after those already installed. They apply to inserts and
// attempts that begin afterwards, and cannot be removed. [Client.Close] and [Worker.Stop] wait up to five seconds for
// calls that are still queued.
func (c *Client) AddHooks(hooks ...Hooks) {
	c.hooks.mu.Lock()
	defer c.hooks.mu.Unlock()
	next := *c.hooks.load()
	for _, h := range hooks {
		next.sets = append(slices.Clip(next.sets), &hookSet{Hooks: h, queue: hookqueue.New(c.logger, probe.Of(c.db))})
		if h.Middleware != nil {
			c.hooks.last = cmp.Or(c.hooks.last, &c.hooks.first).extend(h.Middleware)
		}
		next.inserts = next.inserts || h.BeforeInsert != nil || h.AfterInsert != nil
		next.outcomes = next.outcomes || h.OnOutcome != nil
		if h.OnOutcome != nil || h.OnDeadLetter != nil || h.OnStall != nil { // an outcome may turn out to be a death
			settle.ObserveDeaths(c.db, c.hooks.reportDeaths)
		}
		if h.OnPass != nil {
			retention.ObservePasses(c.db, c.hooks.reportPass)
		}
	}
	c.hooks.installed.Store(&next)
}

// clientHooks holds a client's hooks.
type clientHooks struct {
	mu        sync.Mutex // serializes changes
	installed atomic.Pointer[installedHooks]
	none      installedHooks
	attempts  attemptFeed
	first     middlewareLink
	last      *middlewareLink // nil: first
}

// installedHooks is never changed once it is stored.
type installedHooks struct {
	sets              []*hookSet
	inserts, outcomes bool // some set has such a hook
}

type hookSet struct {
	Hooks
	queue *hookqueue.Queue
}

func (h *clientHooks) load() *installedHooks {
	if installed := h.installed.Load(); installed != nil {
		return installed
	}
	return &h.none
}

func (h *clientHooks) observesOutcomes() bool { return h.load().outcomes || h.attempts.observed() }

func (h *clientHooks) reportDeaths(deaths []settle.Death) {
	for _, set := range h.load().sets {
		stalled := map[tree.ID]bool{}
		for _, d := range deaths {
			size := eventBytes + len(d.Error)
			for key, value := range d.Meta {
				size += len(key) + len(value)
			}
			if set.OnDeadLetter != nil {
				set.queue.Add("OnDeadLetter", size, func() { set.OnDeadLetter(newDeadLetter(&d)) })
			}
			if set.OnStall != nil && d.Stalled && !stalled[d.ParentID] {
				stalled[d.ParentID] = true
				set.queue.Add("OnStall", size, func() {
					set.OnStall(Stall{ID: d.ParentID, RootID: d.RootID, Kind: d.ParentKind, Queue: d.ParentQueue, Child: newDeadLetter(&d)})
				})
			}
		}
	}
}

func newDeadLetter(d *settle.Death) DeadLetter {
	return DeadLetter{
		ID: d.ID, RootID: d.RootID, ParentID: d.ParentID, Kind: d.Kind, Queue: d.Queue, Attempt: d.Attempt,
		Tags: slices.Clone(d.Tags), Meta: maps.Clone(d.Meta), Reason: d.Reason, Error: d.Error, FailedAt: d.FailedAt,
	}
}

func (h *clientHooks) reportPass(pass Pass) {
	for _, set := range h.load().sets {
		if set.OnPass != nil {
			own := pass
			own.Queues, own.Took = slices.Clone(pass.Queues), new(*pass.Took)
			set.queue.Add("OnPass", eventBytes+len(own.Error), func() { set.OnPass(own) })
		}
	}
}

// flush waits for the calls that are queued now, until ctx ends or hookFlushTimeout has passed.
func (h *clientHooks) flush(ctx context.Context) error {
	sets := h.load().sets
	if len(sets) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, hookFlushTimeout)
	defer cancel()
	for _, set := range sets {
		if err := set.queue.Flush(ctx); err != nil {
			return err
		}
	}
	return h.attempts.queue.Flush(ctx)
}
