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

// Default values for [Config].
const (
	DefaultRescue = "@every 10s"
	DefaultUpkeep = "* * * * *" // once a minute

	DefaultKeepErrors = 30 * 24 * time.Hour
	DefaultKeepAudit  = 400 * 24 * time.Hour
	DefaultKeepIdle   = 30 * 24 * time.Hour
)

// passLimit is the timeout of one pass, so that a hung database does not stop the schedule forever.
const passLimit = time.Minute

// answerLimit is the timeout for one transaction of a scheduled rescue pass, so that a dead connection does not delay
// rescues for passLimit. It is well above the time that such a transaction waits for locks. It doubles with each
// consecutive pass that exceeds it, up to a factor of eight, because the server may just be slow.
const answerLimit = 10 * time.Second

// Config configures a reaper. The zero value is ready to use.
//
// Schedules are five-field cron specs or descriptors such as "@every 10s". A schedule that never fires, or
// fires more than once a second, is rejected.
type Config struct {
	// Rescue is the schedule for rescuing the jobs of dead workers, enforcing deadlines, and resuming bulk
	// operations that no other process is executing. A dead worker's jobs are rescued within one lease plus one
	// interval.
	//
	// Empty means DefaultRescue, except that when the reaper sees a lease shorter than 30 s, it rescues jobs every
	// third of that lease, at most once a second.
	//
	// Avoid long intervals. After five minutes without a pass, workers warn about unrescued jobs; after ten,
	// "coppice doctor" reports that no reaper is running.
	Rescue string
	// Upkeep is the schedule for creating history partitions, unblocking jobs whose group or limit has free
	// capacity, and removing idle queues. Empty means DefaultUpkeep.
	Upkeep string
	// Purge is the schedule for removing expired dead letters, at most store.PurgeLimit per queue per pass. Empty
	// means the Upkeep schedule.
	//
	// Purge and History passes do a bounded amount of work, sized for one pass a minute. To purge only at night,
	// call [Reaper.Drain] at that time. "@every 24h" counts from Start and never fires in a program that restarts
	// daily; use a time of day, such as "30 3 * * *".
	Purge string
	// History is the schedule for removing expired finished jobs, errors and audit rows. Empty means the Upkeep
	// schedule.
	History string
	// Location is the time zone of the schedules. Nil means UTC. Across a daylight saving change, a pass set for a
	// time of day runs once: after the gap if that time is skipped, or at its first occurrence if it is repeated.
	Location *time.Location

	// KeepErrors is how long an attempt's error is kept, counted from the attempt. Errors are never removed while
	// their job is live, dead or in the history. Nil means DefaultKeepErrors; zero means forever.
	KeepErrors *time.Duration
	// KeepAudit is how long audit rows and finished bulk operations are kept. Nil means DefaultKeepAudit; zero
	// means forever.
	KeepAudit *time.Duration
	// KeepIdle is how long to keep the row of a queue that has no workers, live jobs, dead letters or settings.
	// The queue's next worker recreates the row. Nil means DefaultKeepIdle; zero means forever.
	KeepIdle *time.Duration

	// OnPass, if not nil, is called with the result of every pass that could be recorded in the database. Calls
	// never overlap. A pass waits up to ten seconds for the call; after that a warning is logged, and later passes
	// are not reported until the call returns. Panics are recovered and logged.
	OnPass func(store.Pass)
	// Logger receives the reaper's log output. Nil disables logging.
	Logger *slog.Logger
}

// ErrStarted is returned by [Reaper.Start] if the reaper has already been started or stopped.
var ErrStarted = errors.New("coppice: the reaper was already started; create a new one")

// Reaper runs maintenance passes between Start and Stop. It cannot be restarted.
type Reaper struct {
	store  *store.Store
	config Config
	cron   *cron.Cron
	ctx    context.Context //nolint:containedctx // of every pass: cron's functions take none; ends at Stop
	cancel context.CancelFunc

	over           chan struct{} // closed once grace has elapsed after Stop; interrupted passes stop waiting
	grace, noteFor time.Duration // stopGrace and noteLimit, except in tests

	bulkFailures, stepFailures *faultlog.Log // failures to list bulk operations, and to execute a step

	hookFailures *faultlog.Log // OnPass hangs
	telling      chan struct{} // cap 1: holds a value while OnPass runs
	hanging      atomic.Bool   // it has not returned in time
	patience     time.Duration // hookLimit, except in tests

	rescuing sync.Mutex      // protects following field; held for as long as a pass rescues
	outage   faultlog.Outage // server outage, as seen by rescues

	unanswered int // consecutive scheduled rescue passes that timed out; they never overlap

	closing    sync.Mutex // protects following field; held for as long as a pass closes trees
	closedUpTo tree.ID    // the last tree that a pass swept

	purgedUpTo atomic.Pointer[string] // the last queue that a purge pass reached; nil: none

	looking    sync.Mutex // protects following fields; held for as long as a pass purges errors
	errorsUpTo tree.ID    // the last job whose errors a pass looked at
	looked     bool       // errorsUpTo is set; it starts at random, or single-pass processes would never get far

	mu      sync.Mutex // protects following fields
	started bool
}

// New creates a reaper. It performs no I/O. The error lists every problem in the configuration, such as invalid
// schedules and durations out of range.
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
	r.bulkFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: could not list bulk operations on dead letters; the next pass will try again",
		"coppice: bulk operations on dead letters can be listed again")
	r.stepFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: a step of a bulk operation failed; it will be tried again",
		"coppice: steps of bulk operations succeed again")
	r.ctx, r.cancel = context.WithCancel(context.Background())
	quiet := cron.DiscardLogger
	// Recover must be innermost: a panic that passed through SkipIfStillRunning would disable the pass forever.
	r.cron = cron.New(cron.WithLocation(config.Location), cron.WithLogger(quiet),
		cron.WithChain(cron.SkipIfStillRunning(quiet), cron.Recover(panics{config.Logger})))
	unread := map[string]bool{} // invalid specs already reported; other passes may share Upkeep's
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
	// Bulk operations run for as long as there is work, so they are not an ordinary pass.
	r.cron.Schedule(rescue, cron.FuncJob(r.runBulks))
	return r, nil
}

// Start begins running passes on their schedules, in the background. Errors: [ErrStarted].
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

// Stop ends the schedule and interrupts the passes that run. It returns when they have ended, within a second at the
// latest, or with ctx's error. If the database does not answer in that time, a pass does not record its end and may
// keep its connection for some seconds more, but starts no new work. A call of OnPass may not have returned.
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
	case <-r.over: // rollbacks and hints outlive a pass's context, and a pool may be set to delay cancellation
		return nil
	case <-ctx.Done():
		return fmt.Errorf("coppice: stop the reaper: %w", ctx.Err())
	}
}
