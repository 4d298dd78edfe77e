package schedule

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/internal/nodes"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/migrations"
)

const (
	// passGap separates passes that did work, and lockedGap those that found a due schedule locked.
	passGap   = 10 * time.Millisecond
	lockedGap = 100 * time.Millisecond
	// recheckGap separates the checks of the schema's version.
	recheckGap = time.Second
	// A schedule that fails is tried again after a delay between these.
	minRetry = time.Second
	maxRetry = 30 * time.Second
	// maxSteps is the number of schedules that Run handles at once, if that leaves half of the pool to others.
	maxSteps = 8
)

// RunDue declares the schedules of the configuration, handles each schedule that is due once, and returns how many runs
// it started. It suits tests and programs that are started periodically. Paced ticks may remain. A schedule that fails
// does not stop the others, and the errors are joined. It also releases the steps whose needs are met.
func (s *Scheduler) RunDue(ctx context.Context) (started int, err error) {
	startup{s}.Begin()
	home, err := s.home(ctx)
	if err != nil {
		return 0, err
	}
	return home.runDue(ctx)
}

func (s *Scheduler) runDue(ctx context.Context) (started int, err error) {
	failures, err := s.runner.Declared.Declare(ctx, s.db, true)
	if err != nil {
		return 0, err
	}
	pending, err := s.runner.Pending(ctx, 0)
	if slices.Contains(pending, rows.Pending{}) { // a run that only waits must be known as such before the next tick
		failures = append(failures, s.runner.ReleaseNeeds(ctx))
		pending, err = s.runner.Pending(ctx, 0)
	}
	var hasNeeds bool
	for _, p := range pending {
		if p.Name != "" && (p.In == 0 || p.Watching) && ctx.Err() == nil {
			result, err := s.step(ctx, p.Name, true)
			started, failures = started+len(result.Started), append(failures, err)
			hasNeeds = hasNeeds || result.HasNeeds
		}
	}
	if hasNeeds && ctx.Err() == nil {
		failures = append(failures, s.runner.ReleaseNeeds(ctx))
	}
	s.flush(ctx)
	return started, errors.Join(append(failures, err, ctx.Err())...)
}

// step handles one schedule, and logs what happened.
func (s *Scheduler) step(ctx context.Context, name string, force bool) (rows.Result, error) {
	result, err := s.runner.Step(ctx, name, force)
	for _, run := range result.Started {
		s.logger.DebugContext(ctx, "coppice: started a scheduled run",
			"schedule", name, "scheduled_at", run.ScheduledAt, "cause", run.Cause, "job_id", int64(run.JobID))
	}
	if result.Missed > 0 {
		s.logger.WarnContext(ctx, "coppice: skipped missed ticks of a schedule", "schedule", name, "ticks", result.Missed)
	}
	for _, run := range result.Stalled {
		s.logger.WarnContext(ctx, "coppice: a schedule starts no more runs until its stalled tree is retried or cancelled",
			"schedule", name, "scheduled_at", run.ScheduledAt, "root_id", int64(run.JobID))
	}
	if result.Paused != "" {
		s.logger.WarnContext(ctx, "coppice: paused a schedule after a failure", "schedule", name, "note", result.Paused)
	}
	return result, err
}

// Run declares the schedules of the configuration and runs ticks until ctx ends, then returns nil. It outlasts database
// outages and failing schedules, which it logs. It returns an error only if the pool is closed, if the schema is unusable
// when it starts, or if it later gets a version that this program cannot use.
func (s *Scheduler) Run(ctx context.Context) error {
	startup{s}.Begin()
	if err := s.run(ctx); !nodes.IsCoordinator(err) {
		return err
	}
	following, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	serve := func(ctx context.Context, node cluster.Node) {
		if err := s.on(node).run(ctx); err != nil {
			fail(node.Wrap(err))
		}
	}
	failures := faultlog.New(s.logger, slog.LevelWarn, "coppice: cannot run schedules", "")
	for {
		switch err := cluster.Follow(following, s.db, func(node cluster.Node) bool { return node.Home }, serve); {
		case ctx.Err() != nil:
			return nil
		case following.Err() != nil, pgdb.IsPoolClosed(err):
			return cmp.Or(context.Cause(following), err)
		case err != nil:
			failures.Failed(err)
		}
		_ = backoff.Sleep(following, minRetry)
	}
}

// run is Run on one server.
func (s *Scheduler) run(ctx context.Context) error {
	l := &loop{
		Scheduler: s, retries: map[string]retry{},
		outages:  faultlog.New(s.logger, slog.LevelWarn, "coppice: cannot run schedules", "coppice: schedules are running again"),
		failures: faultlog.Events(s.logger, slog.LevelError, "coppice: a schedule failed", 10),
	}
	defer l.failures.Flush()
	defer s.flush(context.WithoutCancel(ctx))
	defer l.startReleaser(ctx)()
	for {
		wait, err := l.pass(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			l.outages.Recovered()
		case pgdb.IsPoolClosed(err), pgdb.IsWrongVersion(err), l.checkedAt.IsZero() && hasNoTables(err):
			return err
		default:
			l.outages.Failed(err)
			l.interruptedAt, wait = time.Now(), backoff.Jitter(min(s.poll, minRetry))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.wakeups:
			clear(l.retries) // the change may have fixed a schedule
		case <-s.runner.Due:
		case <-time.After(wait):
		}
	}
}

func hasNoTables(err error) bool {
	return errors.As(err, new(*migrations.MissingError)) || errors.As(err, new(*migrations.CoordinatorError))
}

// loop is the state of one call of Run.
type loop struct {
	*Scheduler
	outages, failures *faultlog.Log
	checkedAt         time.Time // when the schema was last checked
	declaredAt        time.Time
	interruptedAt     time.Time        // when the database may last have been out of reach
	retries           map[string]retry // by schedule; local, because other hosts may succeed
	needsDue          chan struct{}    // wakes the releaser
}

type retry struct {
	at       time.Time
	failures int
}

// pass handles the schedules that are due, and returns the time until the next pass.
func (l *loop) pass(ctx context.Context) (time.Duration, error) {
	if l.checkedAt.IsZero() {
		if err := l.db.CheckSchema(ctx); err != nil {
			return 0, err
		}
		l.checkedAt, l.interruptedAt = time.Now(), time.Now() // it cannot know whether an outage has just ended
	}
	if err := l.declare(ctx); err != nil {
		return 0, err
	}
	pending, err := l.runner.Pending(ctx, l.poll)
	if err != nil || len(pending) > 0 {
		err = cmp.Or(l.recheckSchema(ctx), err)
	}
	if err != nil {
		return 0, err
	}
	maps.DeleteFunc(l.retries, func(_ string, r retry) bool { return time.Since(r.at) > 2*maxRetry })
	wait := min(l.poll, rows.DeclareEvery)
	var due []string
	for _, p := range pending {
		switch in := max(p.In, time.Until(l.retries[p.Name].at)); {
		case in > 0:
			wait = min(wait, in)
		case p.Name == "":
			l.wakeReleaser()
			wait = min(wait, lockedGap) // a release often leads to another
		default:
			due = append(due, p.Name)
		}
	}
	if len(due) == 0 {
		return wait, nil
	}
	gap, err := l.stepTogether(ctx, due)
	return min(wait, gap), err
}

// stepTogether handles schedules concurrently, since a step mostly waits for round trips. It returns the time until the next pass.
func (l *loop) stepTogether(ctx context.Context, names []string) (time.Duration, error) {
	results, errs := make([]rows.Result, len(names)), make([]error, len(names))
	var steps sync.WaitGroup
	var declareErr error
	slots := make(chan struct{}, min(max(l.db.Pool().Stat().MaxConns()/2, 1), maxSteps))
	for i, name := range names {
		slots <- struct{}{}
		if declareErr = l.declare(ctx); declareErr != nil || ctx.Err() != nil { // a long pass must not let the declarations expire
			break
		}
		steps.Go(func() {
			defer func() { <-slots }()
			results[i], errs[i] = l.step(ctx, name, false)
		})
	}
	steps.Wait()
	gap := lockedGap
	for i, name := range names {
		switch err := errs[i]; {
		case ctx.Err() != nil || pgdb.IsPoolClosed(err):
			return 0, cmp.Or(err, ctx.Err())
		case cluster.IsDrained(err) && l.homeHasMoved(ctx):
			return l.poll, nil
		case err != nil:
			n := l.retries[name].failures
			if pgdb.IsConnectionError(err) { // probably an outage, which the next pass finds
				n = 0
			}
			l.failures.Failed(err, "schedule", name)
			l.retries[name] = retry{time.Now().Add(backoff.Delay(minRetry, maxRetry, n)), n + 1}
			gap = passGap
		case results[i].Handled:
			delete(l.retries, name)
			gap = passGap
		}
	}
	return gap, declareErr
}

// homeHasMoved asks the coordinator whether another node is now the home node. If so, Run continues there.
func (l *loop) homeHasMoved(ctx context.Context) bool {
	coordinator := cluster.Coordinator(l.db)
	if coordinator == nil || cluster.Refresh(ctx, coordinator) != nil {
		return false
	}
	home, err := cluster.Home(ctx, coordinator)
	return err == nil && home.DB.Pool() != l.db.Pool()
}

// recheckSchema precedes work, because a scheduler holds no lease, and so does not keep an upgrade from taking place.
func (l *loop) recheckSchema(ctx context.Context) error {
	if time.Since(l.checkedAt) < recheckGap {
		return nil
	}
	l.checkedAt = time.Now()
	return l.db.RecheckSchema(ctx)
}

// declare renews the declarations if it is time to.
func (l *loop) declare(ctx context.Context) error {
	if time.Since(l.declaredAt) < rows.DeclareEvery {
		return nil
	}
	if err := l.recheckSchema(ctx); err != nil {
		return err
	}
	if !l.declaredAt.IsZero() && time.Since(l.declaredAt) > 3*rows.DeclareEvery {
		l.interruptedAt = time.Now()
	}
	// After an outage, other processes need time to renew theirs.
	refused, err := l.runner.Declared.Declare(ctx, l.db, time.Since(l.interruptedAt) > 2*rows.DeclareEvery)
	for _, err := range refused {
		l.failures.Failed(err)
	}
	if err == nil {
		l.declaredAt = time.Now()
	}
	return err
}
