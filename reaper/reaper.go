package reaper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/coppicehq/coppice/internal/faultlog"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Defaults of a reaper.
const (
	DefaultRescue = "@every 10s"
	DefaultUpkeep = "* * * * *" // once a minute

	DefaultKeepErrors = 30 * 24 * time.Hour
	DefaultKeepAudit  = 400 * 24 * time.Hour
	DefaultKeepIdle   = 30 * 24 * time.Hour
)

// passLimit bounds one pass in time: a database that hangs must not stop the schedule for ever.
const passLimit = time.Minute

// Config configures a reaper. The zero value is fit for use.
type Config struct {
	// Rescue is when jobs of dead workers are taken back, and bulk operations on dead letters carried on
	// that no other process works on. It is a cron spec of five fields, or a descriptor such as "@every
	// 10s"; "": DefaultRescue, but once the reaper has seen a lease under 30 s, jobs are taken back every third of
	// that lease, at most once a second. After a worker's death its jobs come back within one lease and one such
	// interval. Where there was no pass for five minutes workers log that nobody takes back the jobs of the
	// dead, and after ten "coppice doctor" notes that no reaper runs: a schedule as rare as that alarms people.
	Rescue string
	// Upkeep is when partitions of the history are created, parked jobs that were left behind are freed, and
	// rows of idle queues are removed; "": DefaultUpkeep.
	Upkeep string
	// Purge is when dead letters past their queue's retention are removed, at most store.PurgeLimit of a
	// queue a pass; "": with Upkeep. The passes of Purge and History are limited so that one a minute keeps
	// up. To purge at night only, call [Reaper.Drain] then. "@every 24h" counts from Start, and never comes in a program that
	// starts anew each day: name an hour, as in "30 3 * * *".
	Purge string
	// History is when finished jobs past their retention are removed, and old errors and rows of the audit;
	// "": with Upkeep.
	History string
	// Location is the time zone of the specs; nil: UTC. On days on which its clocks change what is to come at an hour comes once: behind the
	// gap, or the first time.
	Location *time.Location

	// KeepErrors is how long the error of an attempt is kept, counted from the attempt, once its job is in
	// no table any more. Errors of live, dead and finished jobs always stay. nil: DefaultKeepErrors; zero:
	// for ever.
	KeepErrors *time.Duration
	// KeepAudit is how long rows of the audit, and finished bulk operations, are kept; nil:
	// DefaultKeepAudit; zero: for ever.
	KeepAudit *time.Duration
	// KeepIdle is how long the row of a queue is kept that has no workers, live jobs, dead letters or
	// settings; nil: DefaultKeepIdle; zero: for ever. The queue's next worker creates the row again.
	KeepIdle *time.Duration

	// OnPass is called after every pass with its result, for one pass at a time; nil: not called. The pass waits
	// for it, but no longer than ten seconds: that it hangs is logged, and it hears of no other pass until it
	// returns. It is not called if the result could not be written to the database. A panic in it is logged.
	OnPass func(store.Pass)
	// Logger; nil: logs nothing.
	Logger *slog.Logger
}

// ErrStarted refuses a second start: a reaper lives once.
var ErrStarted = errors.New("coppice: the reaper was started before; make a new one")

// Reaper runs the passes. It lives once: Start, then Stop.
type Reaper struct {
	store  *store.Store
	config Config
	cron   *cron.Cron
	ctx    context.Context //nolint:containedctx // of every pass: cron's functions take none; ends at Stop
	cancel context.CancelFunc

	over           chan struct{} // closed grace after Stop: interrupted passes wait for nothing any more
	grace, noteFor time.Duration // stopGrace and noteLimit, but for tests

	bulkFailures, stepFailures *faultlog.Log // bulk operations are not found; a step of one fails

	hookFailures *faultlog.Log // OnPass hangs
	telling      chan struct{} // cap 1: holds a value while OnPass runs
	hanging      atomic.Bool   // it has not returned in time
	patience     time.Duration // hookLimit, but for tests

	rescuing sync.Mutex      // protects following field; held for as long as a pass rescues
	outage   faultlog.Outage // of the server's, to rescues

	closing    sync.Mutex // protects following field; held for as long as a pass closes trees
	closedUpTo tree.ID    // the last tree that a pass swept

	purgedUpTo atomic.Pointer[string] // the last queue whose dead letters a pass came to; nil: none

	looking    sync.Mutex // protects following fields; held for as long as a pass purges errors
	errorsUpTo tree.ID    // the last job whose errors a pass looked at
	looked     bool       // one did. The first begins anywhere: a process that does a single pass, again and again, would never come far

	mu      sync.Mutex // protects following fields
	started bool
}

// New makes a reaper. It does no I/O. Errors: everything that is wrong with the configuration, at once:
// specs that cannot be read, durations out of range.
func New(st *store.Store, config Config) (*Reaper, error) {
	if st == nil {
		return nil, fmt.Errorf("coppice: a reaper needs a store")
	}
	byLeases := config.Rescue == ""
	if byLeases {
		config.Rescue = DefaultRescue
	}
	if config.Upkeep == "" {
		config.Upkeep = DefaultUpkeep
	}
	if config.Purge == "" {
		config.Purge = config.Upkeep
	}
	if config.History == "" {
		config.History = config.Upkeep
	}
	var wrong []error
	for _, keep := range []struct {
		field    string
		d        **time.Duration
		standard time.Duration
	}{{"KeepErrors", &config.KeepErrors, DefaultKeepErrors}, {"KeepAudit", &config.KeepAudit, DefaultKeepAudit}, {"KeepIdle", &config.KeepIdle, DefaultKeepIdle}} {
		if *keep.d == nil {
			*keep.d = &keep.standard
		}
		d := **keep.d
		if *keep.d = &d; d < 0 || d > tree.MaxDuration {
			wrong = append(wrong, fmt.Errorf("%s: %v is outside 0 to %v", keep.field, d, tree.MaxDuration))
		}
	}
	if config.Location == nil {
		config.Location = time.UTC
	}
	config.Logger = faultlog.Guard(config.Logger)
	r := &Reaper{store: st, config: config, telling: make(chan struct{}, 1), patience: hookLimit, over: make(chan struct{}), grace: stopGrace, noteFor: noteLimit}
	r.hookFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: a reaper's OnPass hangs; passes go on without it", "coppice: a reaper's OnPass returns again")
	r.bulkFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: bulk operations on dead letters cannot be looked for; the next pass will try again",
		"coppice: bulk operations on dead letters are looked for again")
	r.stepFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: a step of a bulk operation failed; it will be tried again",
		"coppice: steps of bulk operations succeed again")
	r.ctx, r.cancel = context.WithCancel(context.Background())
	quiet := cron.DiscardLogger
	// Recover is the inner one: a panic that got through SkipIfStillRunning would have the pass skipped for ever.
	r.cron = cron.New(cron.WithLocation(config.Location), cron.WithLogger(quiet),
		cron.WithChain(cron.SkipIfStillRunning(quiet), cron.Recover(panics{config.Logger})))
	unread := map[string]bool{} // specs; that of Upkeep may be that of others too
	var rescue cron.Schedule
	for _, p := range r.passes() {
		when, err := schedule(p.spec)
		if err != nil {
			if !unread[p.spec] {
				unread[p.spec] = true
				wrong = append(wrong, fmt.Errorf("%s: %w", p.field, err))
			}
			continue
		}
		var job cron.Job = cron.FuncJob(func() { r.run(p) })
		if p.name == PassRescue {
			if rescue = when; byLeases {
				when, job = cron.Every(paceTick), r.paced(p)
			}
		}
		r.cron.Schedule(when, job)
	}
	if len(wrong) > 0 {
		r.cancel()
		return nil, fmt.Errorf("coppice: reaper configuration: %w", errors.Join(wrong...))
	}
	// It goes on for as long as there is something to do, so it is no pass of the others' kind.
	r.cron.Schedule(rescue, cron.FuncJob(r.runBulks))
	return r, nil
}

// Start starts the schedule. Errors: [ErrStarted].
func (r *Reaper) Start() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.started {
		return ErrStarted
	}
	r.started = true
	r.cron.Start()
	return nil
}

// Stop ends the schedule and interrupts the passes that run. It returns when they have ended, within a second at the latest, or with
// ctx's error. If the database does not answer in that time, a pass does not record its end and may keep its connection for some seconds more, but
// starts no new work. A call of OnPass may not have returned.
func (r *Reaper) Stop(ctx context.Context) error {
	r.mu.Lock()
	r.started = true // it will never start again
	if r.ctx.Err() == nil {
		r.cancel()
		time.AfterFunc(r.grace, func() { close(r.over) })
	}
	r.mu.Unlock()
	select {
	case <-r.cron.Stop().Done():
		return nil
	case <-r.over: // rollbacks and hints outlive a pass's context, and a pool may be configured to delay cancellation
		return nil
	case <-ctx.Done():
		return fmt.Errorf("coppice: stop the reaper: %w", ctx.Err())
	}
}
