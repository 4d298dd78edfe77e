package pipeline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// Version is a [*Pipeline] for args A, whatever its output.
type Version[A tree.Args] interface {
	version() (*version, error)
}

// Register validates the pipeline and registers its handlers: Work and Finalize for the kind of A, and those for the kind
// of each stage. Errors: as for [engine.Work], or an invalid stage.
//
// A run keeps the stages that it began with. If stages were added, removed, renamed or reordered since, its jobs fail
// with [ErrChanged] unless that version is among former. New runs always use p.
func (p *Pipeline[A, Out]) Register(reg *engine.Registry, former ...Version[A]) error {
	var known versions
	for _, given := range append([]Version[A]{p}, former...) {
		if given == nil {
			return errors.New("coppice: register a pipeline: a former version is nil")
		}
		v, err := given.version()
		if err == nil && known.find(v.id) != nil {
			err = fmt.Errorf("two versions have the stages %q; rename a stage that changed", v.layout)
		}
		if err != nil {
			return fmt.Errorf("coppice: register the pipeline of %T: %w", *new(A), err)
		}
		known = append(known, v)
	}
	policies := new(policyReader)
	return errors.Join(
		engine.Work(reg, func(ctx context.Context, job *engine.Job[A]) (engine.None, error) {
			return engine.None{}, begin(ctx, policies, known[0], job)
		}),
		engine.Finalize(reg, func(ctx context.Context, job *engine.Job[A], kids *engine.Children) (json.RawMessage, error) {
			return advance(ctx, policies, known, job, kids)
		}),
		known.registerStages(reg))
}

// MustRegister is like [Pipeline.Register] but panics on an error.
func (p *Pipeline[A, Out]) MustRegister(reg *engine.Registry, former ...Version[A]) {
	if err := p.Register(reg, former...); err != nil {
		panic(err)
	}
}

// registerStages registers the handlers for each kind of stage, which serve all versions.
func (known versions) registerStages(reg *engine.Registry) error {
	var errs []error
	works, finalizes := map[string]bool{}, map[string]bool{}
	work := func(ctx context.Context, job *engine.Job[stageArgs]) (any, error) {
		if err := job.Args.readInput(ctx); err != nil {
			return nil, err
		}
		return known.runStage(ctx, job, nil)
	}
	for _, v := range known {
		for i, s := range v.stages {
			kind := v.kindOf(i)
			if s.form != await && !works[kind] {
				works[kind], errs = true, append(errs, engine.Work(reg, work, engine.HandlerKind(kind)))
			}
			if s.form == merge && !finalizes[kind] {
				finalizes[kind], errs = true, append(errs, engine.Finalize(reg, known.runStage, engine.HandlerKind(kind)))
			}
		}
	}
	return errors.Join(errs...)
}

// runStage calls the handler that the job's stage has in the version of its run.
func (known versions) runStage(ctx context.Context, job *engine.Job[stageArgs], kids *engine.Children) (any, error) {
	if v := known.find(job.Args.Version); v != nil {
		for i, s := range v.stages {
			if v.kindOf(i) == job.Kind && (s.form == merge || kids == nil) && s.run != nil {
				return s.run(ctx, call{job: job, kids: kids, version: v, index: i})
			}
		}
	}
	return nil, known.changed(fmt.Sprintf("other stages (version %q)", job.Args.Version))
}
