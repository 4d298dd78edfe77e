package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reload"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Config configures a scheduler. The zero value runs only the schedules that are managed at run time.
type Config struct {
	// Schedules are declared in code. Only processes that declare a schedule run its ticks, so it stops with the last of
	// them. While processes declare different versions of a definition, the newest applies.
	Schedules []Definition
	// Owner names the program, in at most 256 bytes. A program marks only its own schedules as [Removed], and cannot
	// change one that another program declares. Empty means the import path of the main package.
	Owner string
	// PollInterval is how soon the scheduler notices changes made by other processes, from 10 ms to 30 seconds. It does
	// not limit the precision of ticks. Zero means one second.
	PollInterval time.Duration
	// Logger gets likely mistakes in definitions, failures, missed ticks, pauses on failure and stalled runs that hold up ticks.
	// Nil disables logging.
	Logger *slog.Logger
}

// Scheduler manages the schedules of a schema, and runs their ticks while [Scheduler.Run] is active. It is safe for
// concurrent use. In a Citus cluster, schedules and their jobs are on the home node.
type Scheduler struct {
	startupHandle
	reloadHandle
	db      *pgdb.DB
	client  *engine.Client
	runner  *rows.Runner
	poll    time.Duration
	logger  *slog.Logger
	wakeups chan struct{}
}

// New returns a scheduler that inserts jobs with client, so that the client's insert hooks and codec apply. It performs
// no I/O. Errors: [ErrInvalid].
func New(client *engine.Client, config Config) (*Scheduler, error) {
	declared := &rows.Declarations{Owner: cmp.Or(config.Owner, programName())}
	if client == nil {
		return nil, errors.New("coppice: a scheduler needs a client")
	}
	var errs []error
	if poll := config.PollInterval; poll != 0 && (poll < 10*time.Millisecond || poll > 30*time.Second) {
		errs = append(errs, fmt.Errorf("coppice: %w: PollInterval %v is outside 10ms to 30s", ErrInvalid, poll))
	}
	if (By{Actor: declared.Owner}).Check() != nil {
		errs = append(errs, fmt.Errorf("coppice: %w: Owner is longer than %d bytes, or not text", ErrInvalid, store.MaxActorBytes))
	}
	for _, def := range config.Schedules {
		switch p, err := rows.Prepare(def, pgdb.Of(client.Store()).Cipher(), true); {
		case err != nil:
			errs = append(errs, fmt.Errorf("coppice: schedule %q: %w", clip.String(def.Name, 128), err))
		case slices.ContainsFunc(declared.Schedules, func(other *rows.Prepared) bool { return other.Name() == def.Name }):
			errs = append(errs, fmt.Errorf("coppice: %w: %q is declared twice", ErrInvalid, def.Name))
		default:
			declared.Schedules = append(declared.Schedules, p)
		}
	}
	if err := rows.CheckNeeds(declared.Schedules); err != nil {
		errs = append(errs, fmt.Errorf("coppice: %w", err))
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	s := newScheduler(client, client.Store(), declared, config)
	for _, def := range config.Schedules {
		s.warnOf(def)
	}
	return s, nil
}

// warnOf logs the likely mistakes in a valid definition.
func (s *Scheduler) warnOf(def Definition) {
	for _, warning := range rows.Warnings(def, time.Now()) {
		s.logger.Warn("coppice: "+warning, "schedule", def.Name)
	}
}

// ForStore returns a scheduler for an operator's tool. It declares nothing, and inserts jobs without hooks. If st is
// redacted, so are the Document and Error of schedules with a job in a hidden queue. A nil logger disables logging.
func ForStore(st *store.Store, logger *slog.Logger) *Scheduler {
	config := engine.ClientConfig{Schema: st.Schema(), Logger: logger, Codec: pgdb.Of(st).Cipher().Codec()}
	client, _ := engine.NewClient(st.Pool(), config) // st has passed the same checks
	return newScheduler(client, st, new(rows.Declarations), Config{Logger: logger})
}

func newScheduler(client *engine.Client, st *store.Store, declared *rows.Declarations, config Config) *Scheduler {
	db := pgdb.Of(st)
	s := &Scheduler{
		db: db, client: client, runner: &rows.Runner{DB: db, Client: engineClient{client}, Declared: declared, Due: make(chan struct{}, 1)},
		poll: cmp.Or(config.PollInterval, time.Second), logger: faultlog.Guard(config.Logger), wakeups: make(chan struct{}, 1),
	}
	s.startupHandle = bridge.NewSchedulerHandle(startup{s})
	s.reloadHandle = reload.NewHandle(s.reload)
	return s
}

// home returns the scheduler of the home node.
func (s *Scheduler) home(ctx context.Context) (*Scheduler, error) {
	node, err := cluster.Home(ctx, s.db)
	return s.on(node), err
}

// on returns the scheduler of a node. For a single server, that is s itself.
func (s *Scheduler) on(node cluster.Node) *Scheduler {
	if node.Number == 0 {
		return s
	}
	on := *s
	on.db, on.client = node.DB, bridge.On(s.client, node)
	on.runner = &rows.Runner{DB: on.db, Client: engineClient{on.client}, Declared: s.runner.Declared, Due: s.runner.Due}
	return &on
}

// programName returns a name that all builds of a program share.
func programName() string {
	name := filepath.Base(os.Args[0])
	if info, ok := debug.ReadBuildInfo(); ok && info.Path != "" && info.Path != "command-line-arguments" {
		name = info.Path
	}
	return tree.CleanText(name, store.MaxActorBytes)
}

// wake makes Run look for due schedules.
func (s *Scheduler) wake() {
	select {
	case s.wakeups <- struct{}{}:
	default:
	}
}

// flush sends the wake-ups of inserted jobs, since the program may be about to exit. Workers also poll.
func (s *Scheduler) flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = s.client.Close(ctx)
}

// engineClient implements [rows.Client].
type engineClient struct{ *engine.Client }

// Insert turns a panic in user code into an error, so that it stops only one schedule.
func (c engineClient) Insert(ctx context.Context, tx pgdb.Tx, node *tree.Node) (id tree.ID, duplicate bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	receipt, err := bridge.InTx(c.Client, tx).Insert(ctx, node)
	if held, ok := errors.AsType[*engine.DuplicateError](err); ok {
		return held.ID, true, nil
	}
	return receipt.ID, receipt.Duplicate && !receipt.Replaced, err
}

// Continue finishes a cancelled run. Like any rerun, it calls no insert hooks.
func (c engineClient) Continue(ctx context.Context, tx pgdb.Tx, run rows.Continuation) (rows.Continued, error) {
	return rerun.Continue(ctx, pgdb.Of(c.Store()), tx, run)
}

// Cancel cancels a whole tree.
func (c engineClient) Cancel(ctx context.Context, root tree.ID, by By) error {
	_, err := c.Client.Cancel(ctx, root, engine.ScopeTree, by)
	return err
}
