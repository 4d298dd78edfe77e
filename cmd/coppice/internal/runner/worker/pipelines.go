package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// actor names the command in the audit log, and as the owner of the schedules that it declares.
const actor = schedules.PipelineOwner

// pipelineCheckInterval is how often a worker looks for jobs of removed steps, which an older copy of its file may still insert.
const pipelineCheckInterval = time.Minute

func onBehalfOf(file *pipelinefile.File) storetype.By {
	return storetype.By{Actor: actor, Reason: "it serves the pipeline " + file.Name}
}

// prepareSchedules returns the schedules that the worker declares, and sets up the pipelines that have never been served.
func (r *workRun) prepareSchedules(ctx context.Context, st *store.Store, config *setup) (declared []schedule.Definition, _ error) {
	db := pgdb.Of(st)
	var taken []error
	for _, file := range config.pipelines {
		stored, err := schedule.ForStore(st, nil).Get(ctx, file.Name)
		managed := err == nil && stored.Owner == ""
		unknown := err != nil && !errors.Is(err, schedule.ErrNotFound) // the home node is down
		if errors.Is(err, schedule.ErrNotFound) {
			err = r.onNodes(ctx, db, func(db *pgdb.DB) error { return keepAllLogs(ctx, db, file) })
		}
		if err != nil && !isNodeDown(ctx, db, err) {
			return nil, err
		}
		def := file.Definition()
		_, invalid := schedules.Prepare(def, db.Cipher(), true)
		switch {
		case file.Schedule == nil && (managed || unknown): // a declaration would stop the ticks that an operator has set
		case file.Schedule == nil && invalid != nil:
			r.Hint("note: only coppice tree insert can start %s, because a schedule cannot hold it: %v", file.Name, invalid)
		case managed && stored.Kind != file.RootKind():
			taken = append(taken,
				fmt.Errorf("the schedule %s exists, and inserts jobs of kind %q; rename the pipeline, or delete that schedule", file.Name, stored.Kind))
		default:
			declared = append(declared, def)
		}
	}
	return declared, errors.Join(taken...)
}

// keepAllLogs makes a pipeline's own queue keep the logs of successful steps too, as a local run does, unless it has a setting.
func keepAllLogs(ctx context.Context, db *pgdb.DB, file *pipelinefile.File) error {
	settings, err := queues.ReadSettings(ctx, db, []string{file.Name})
	if err == nil && settings[file.Name].KeepLogs == "" {
		_, err = queues.KeepLogs(ctx, db, file.Name, queues.LogsAll, onBehalfOf(file))
	}
	return err
}

// isNodeDown reports whether an error is that of one node of a cluster, without which the worker can start.
func isNodeDown(ctx context.Context, db *pgdb.DB, err error) bool {
	is, _ := cluster.Is(ctx, db)
	return is && cluster.IsDown(err)
}

func (r *workRun) onNodes(ctx context.Context, db *pgdb.DB, f func(*pgdb.DB) error) error {
	_, err := gather(ctx, db, r.nodes, func(db *pgdb.DB) ([]struct{}, error) { return nil, f(db) })
	return err
}

// checkPipelines sets the limits of the steps, until that has succeeded on every node, and warns of removed steps.
func (r *workRun) checkPipelines(ctx context.Context, db *pgdb.DB) (err error) {
	config := r.config.Load()
	if len(config.pipelines) == 0 {
		return nil
	}
	if !r.limitsSet {
		files := r.beginLimits(config)
		err = r.onNodes(ctx, db, func(db *pgdb.DB) error {
			if err := setLimits(ctx, db, files, r.limitsFrom); err != nil {
				return err
			}
			return liftLimits(ctx, db, files, config)
		})
		r.limitsSet = err == nil
		if r.limitsSet {
			r.limitsOf = map[string]string{}
			for _, file := range config.pipelines {
				r.limitsOf[file.Name] = file.Digest
			}
		}
	}
	return errors.Join(err, r.warnOfRemovedSteps(ctx, db))
}

// watchPipelines repeats [workRun.checkPipelines] until ctx ends.
func (r *workRun) watchPipelines(ctx context.Context) {
	failures := faultlog.New(r.logger, slog.LevelWarn, "coppice: could not check the jobs of the pipelines; trying again", "")
	for backoff.Sleep(ctx, pipelineCheckInterval) == nil {
		r.changing.Lock()
		err := r.checkPipelines(ctx, pgdb.Of(r.service.Client().Store()))
		r.changing.Unlock()
		if err != nil && ctx.Err() == nil {
			failures.Failed(err)
		}
	}
}

// beginLimits returns the files whose limits must be written, and marks their pipelines' limits as unknown. It leaves out those
// that have not changed, because another worker may have a newer version.
func (r *workRun) beginLimits(config *setup) (files []*pipelinefile.File) {
	for _, file := range config.pipelines {
		if r.limitsOf[file.Name] != file.Digest {
			delete(r.limitsOf, file.Name)
			files = append(files, file)
		}
	}
	return files
}

// setLimits sets the limits of max_running, and changes no rate. At a reload, old has the previous files, and an operator's limit
// stays unless the file's value has changed. Otherwise old is nil.
func setLimits(ctx context.Context, db *pgdb.DB, files []*pipelinefile.File, old *setup) error {
	before := map[string]int{}
	var own []string
	if old != nil {
		for _, file := range old.pipelines {
			for key, limit := range file.Limits() {
				before[key] = limit.MaxRunning
			}
		}
		var err error
		if own, err = backlog.LimitsSetBy(ctx, db, actor, "", nil); err != nil {
			return err
		}
	}
	for _, file := range files {
		for key, limit := range file.Limits() {
			if before[key] == limit.MaxRunning && !slices.Contains(own, key) {
				continue
			}
			if err := claim.SetMaxRunning(ctx, db, key, limit.MaxRunning, onBehalfOf(file)); err != nil {
				return err
			}
		}
	}
	return nil
}

// liftLimits deletes the limits that another version of a file has left. It deletes none that an operator has set, or that a step
// names as its "limit".
func liftLimits(ctx context.Context, db *pgdb.DB, files []*pipelinefile.File, config *setup) error {
	var used []string
	for _, file := range config.pipelines {
		used = append(used, file.LimitKeys()...)
	}
	for _, file := range files {
		unused, err := backlog.LimitsSetBy(ctx, db, actor, file.Name+":", used)
		if err != nil {
			return err
		}
		for _, key := range unused {
			if err := claim.LiftMaxRunning(ctx, db, key, onBehalfOf(file)); err != nil {
				return err
			}
		}
	}
	return nil
}

// warnOfRemovedSteps names the steps that live runs have and the worker's files lack, each once.
func (r *workRun) warnOfRemovedSteps(ctx context.Context, db *pgdb.DB) error {
	config := r.config.Load()
	var prefixes []string
	known := append(config.kindNames(), r.removedKinds...)
	for _, file := range config.pipelines {
		prefixes, known = append(prefixes, file.Name+":"), append(known, file.KindNames()...)
	}
	found, err := gather(ctx, db, r.nodes, func(db *pgdb.DB) ([]backlog.UnknownKind, error) {
		return backlog.UnknownKinds(ctx, db, prefixes, known)
	})
	for _, removed := range found {
		r.removedKinds = append(r.removedKinds, removed.Kind)
		pipeline, step, _ := strings.Cut(removed.Kind, ":")
		r.Hint("warning: the file of %s has no step %q, but live runs have %s of it, first in tree %d; "+
			"they wait for a worker whose file has the step, or until you run coppice tree cancel %[4]d",
			pipeline, step, human.Plural(removed.Jobs, "job"), removed.FirstTree)
	}
	return err
}

// addConditionHook installs a hook when the first file needs it, since it has a cost for every job and cannot be removed.
func (r *workRun) addConditionHook(config *setup) {
	if r.hasConditionHook || !slices.ContainsFunc(config.pipelines, (*pipelinefile.File).HasConditions) {
		return
	}
	r.hasConditionHook = true
	r.service.Client().AddHooks(engine.Hooks{OnOutcome: func(o engine.Outcome) {
		for _, file := range r.config.Load().pipelines {
			if cmp.Or(file.StepOf(o.Job.Kind), file.InnerOf(o.Job.Kind)) != nil && file.HasConditions() {
				file.Hooks().OnOutcome(o)
			}
		}
	}})
}

// runCounter remembers when the schedules of the worker's pipelines last started a run.
type runCounter struct {
	started   int64
	changedAt time.Time
}

// expectsRun reports whether a pipeline has started a run since the last call, or its backfill or its missed ticks are about to.
// Those start one run after another, so there are moments in between without any job.
func (r *workRun) expectsRun(ctx context.Context, seen *runCounter, horizon time.Duration) (bool, error) {
	var started int64
	var pause time.Duration // that the slowest pace puts between two runs
	for i, file := range r.config.Load().pipelines {
		if i == 0 {
			_, _ = r.service.Scheduler().RunDue(ctx) // the running scheduler logs the same errors
		}
		s, err := r.service.Scheduler().Get(ctx, file.Name)
		if err != nil && !errors.Is(err, schedule.ErrNotFound) {
			return false, err
		}
		started += s.RunsStarted
		pace, behind := s.Pace, s.Lag > 0
		if b := s.Backfill; b != nil && b.FinishedAt.IsZero() && !b.Paused {
			pace, behind = b.Pace, true
		}
		if behind && pace > 0 && 1/pace <= horizon.Seconds() {
			pause = max(pause, time.Second+time.Duration(float64(time.Second)/pace))
		}
	}
	if started != seen.started {
		*seen = runCounter{started, time.Now()}
		return true, nil
	}
	return time.Since(seen.changedAt) < pause, nil
}
