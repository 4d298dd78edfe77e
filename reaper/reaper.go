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

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	cronexpr "github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ErrStarted is returned by [Reaper.Start] if the reaper has already been started or stopped.
var ErrStarted = errors.New("coppice: the reaper was already started; create a new one")

// Reaper runs maintenance passes between Start and Stop. It cannot be restarted. With the store of a Citus
// cluster's coordinator, it runs them on every node.
//
// While the schema's version does not suit the program, it changes nothing. Its passes then fail with *migrations.NewerError or
// *migrations.OutdatedError.
type Reaper struct {
	db     *pgdb.DB
	config Config
	cron   *cron.Cron
	nodes  nodeReapers
	ctx    context.Context //nolint:containedctx // bounds every pass, since cron's jobs take no context; ends at Stop
	cancel context.CancelFunc

	graceOver     chan struct{} // closed once grace has elapsed after Stop; interrupted passes stop waiting
	grace         time.Duration // stopGrace, except in tests
	recordTimeout time.Duration // defaultRecordTimeout, except in tests

	hook                       *hook
	listFailures, stepFailures *faultlog.Log // failures to list bulk operations, and to execute a step
	countFailures              *faultlog.Log // failures to count the outcomes of bulk retries
	statsFailures              *faultlog.Log // failures to sample or expire statistics

	rescueMu sync.Mutex      // protects following field; held while a pass rescues
	outage   faultlog.Outage // server outage, as seen by rescues

	periods  retention.Periods // those that config sets
	declared atomic.Bool       // they have been stored

	schemaErr atomic.Pointer[error] // the last answer of checkSchema; nil: none yet

	standby atomic.Bool // the last rescue pass was left to other reapers

	rescueTimeouts int // consecutive scheduled rescue passes that timed out; they never overlap

	cascadeMu     sync.Mutex // protects following field; held while a pass terminates trees
	cascadeCursor tree.ID    // the last terminating tree that a pass reached

	purgeCursor     atomic.Pointer[string] // the last queue that a purge pass reached; nil: none
	warnedOfBacklog sync.Map               // by queue: the time.Time at which it logged that the purge is behind

	archiving       *archiverState
	warnedOfArchive atomic.Bool // it has logged that it lacks one

	errorsMu        sync.Mutex // protects following fields; held while a pass purges errors
	errorsCursor    tree.ID    // the last job whose errors a pass examined
	errorsCursorSet bool       // the cursor starts at random, or single-pass processes would never get far

	mu      sync.Mutex // protects following field
	started bool
}

// New creates a reaper. It performs no I/O. The error lists every problem in the configuration, such as invalid
// schedules and durations out of range.
func New(st *store.Store, config Config) (*Reaper, error) {
	if st == nil {
		return nil, errors.New("coppice: a reaper needs a store")
	}
	return newReaper(pgdb.Of(st), config)
}

func newReaper(db *pgdb.DB, config Config) (*Reaper, error) {
	given := config
	isDefault := map[string]bool{
		PassRescue: config.Rescue == "", PassUpkeep: config.Upkeep == "",
		// The idle passes of others say nothing about queues that only this reaper can purge.
		PassPurge: config.Upkeep+config.Purge == "" && config.Archiver == nil, PassHistory: config.Upkeep+config.History == "",
	}
	config = config.withDefaults()
	periods, errs := config.periods()
	logger := config.Logger
	r := &Reaper{
		nodes: nodeReapers{config: given}, archiving: &archiverState{turn: make(chan struct{}, 1)},
		db: db, config: config, periods: periods, hook: newHook(config.OnPass, logger),
		graceOver: make(chan struct{}), grace: stopGrace, recordTimeout: defaultRecordTimeout,
		listFailures: faultlog.New(logger, slog.LevelWarn,
			"coppice: could not list bulk operations; the next pass will try again", "coppice: bulk operations can be listed again"),
		stepFailures: faultlog.New(logger, slog.LevelWarn,
			"coppice: bulk operation step failed; it will be retried", "coppice: bulk operation steps succeed again"),
		countFailures: faultlog.New(logger, slog.LevelWarn,
			"coppice: could not count the outcomes of a bulk retry; it will be retried", "coppice: outcomes of bulk retries are counted again"),
		statsFailures: faultlog.Once(logger, slog.LevelWarn,
			"coppice: could not update statistics; jobs are not affected", "coppice: statistics are updated again"),
	}
	// Recover must be inside SkipIfStillRunning: a panic that passed through that would disable the pass forever.
	r.cron = cron.New(cron.WithLocation(config.Location), cron.WithLogger(cron.DiscardLogger),
		cron.WithChain(cron.SkipIfStillRunning(cron.DiscardLogger), cron.Recover(panicLogger{logger}), r.orOnNodes))
	reported := map[string]bool{} // invalid specs; other passes may share Upkeep's
	var rescue cron.Schedule
	for _, t := range r.tasks() {
		schedule, err := cronexpr.ParseStandard(t.spec)
		if err != nil {
			if !reported[t.spec] {
				reported[t.spec] = true
				errs = append(errs, fmt.Errorf("%s: %w", t.field, err))
			}
			continue
		}
		if t.name == PassRescue {
			rescue = schedule
		}
		switch {
		case !isDefault[t.name]:
			r.cron.Schedule(schedule, cron.FuncJob(func() { r.runScheduled(t) }))
		case t.name == PassRescue:
			r.cron.Schedule(shifted{cron.Every(minRescueInterval), randomDelay(minRescueInterval)}, r.newAdaptiveRescue(t))
		default:
			r.cron.Schedule(schedule, r.sharedPass(t, r.pauseStandby))
		}
	}
	if len(errs) > 0 {
		return nil, fmt.Errorf("coppice: reaper configuration: %w", errors.Join(errs...))
	}
	// Bulk operations run for as long as there is work, so they are not an ordinary pass.
	bulks := rescue
	if isDefault[PassRescue] {
		bulks = cron.Every(bulkPollInterval)
	}
	r.cron.Schedule(bulks, r.unlessStandby(r.runBulks))
	r.cron.Schedule(rescue, r.unlessStandby(r.runOutcomes))
	r.ctx, r.cancel = context.WithCancel(context.Background())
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
	// Other reapers need this one's retention before its first pass is due. The passes try again, and report a failure.
	r.cron.Schedule(new(atStart), cron.FuncJob(func() { _ = r.declareRetention(r.ctx) }))
	r.cron.Start()
	return nil
}

// Stop ends the schedule and interrupts running passes. It returns when they have ended, within a second at the
// latest, or with ctx's error. If the database does not respond in that time, a pass does not record its end and may
// keep its connection for some seconds more, but starts no new work. A call of OnPass may not have returned.
func (r *Reaper) Stop(ctx context.Context) error {
	r.mu.Lock()
	r.started = true // it will never start again
	if r.ctx.Err() == nil {
		r.cancel()
		time.AfterFunc(r.grace, func() { close(r.graceOver) })
	}
	r.mu.Unlock()
	if r.db != nil { // a zero Store has none
		defer lease.StopSearch(r.db) // last, because a pass may still start one
		defer r.nodes.stopSearches()
	}
	select {
	case <-r.cron.Stop().Done():
		return nil
	case <-r.graceOver: // rollbacks and notifications outlive a pass's context, and a pool may be set to delay cancellation
		return nil
	case <-ctx.Done():
		return fmt.Errorf("coppice: stop the reaper: %w", ctx.Err())
	}
}
