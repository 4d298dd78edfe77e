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

// Register validates the pipeline and registers its handlers: Work and Finalize for the kind of A, and one for the kind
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
	return errors.Join(
		engine.Work(reg, func(ctx context.Context, job *engine.Job[A]) (engine.None, error) {
			return engine.None{}, begin(ctx, known[0], job)
		}),
		engine.Finalize(reg, func(ctx context.Context, job *engine.Job[A], kids *engine.Children) (json.RawMessage, error) {
			return advance(ctx, known, job, kids)
		}),
		known.registerStages(reg))
}

// MustRegister is like [Pipeline.Register] but panics on an error.
func (p *Pipeline[A, Out]) MustRegister(reg *engine.Registry, former ...Version[A]) {
	if err := p.Register(reg, former...); err != nil {
		panic(err)
	}
}

// registerStages registers one handler for each kind of stage, which serves all versions.
func (known versions) registerStages(reg *engine.Registry) error {
	type handler struct {
		kind      string
		finalizes bool
	}
	var errs []error
	registered := map[handler]bool{}
	work := func(ctx context.Context, job *engine.Job[stageArgs]) (any, error) {
		return known.runStage(ctx, job, nil)
	}
	for _, v := range known {
		for i, s := range v.stages {
			h := handler{v.kindOf(i), s.form == merge}
			switch {
			case s.form == await:
				continue
			case registered[h]:
			case h.finalizes:
				errs = append(errs, engine.Finalize(reg, known.runStage, engine.HandlerKind(h.kind)))
			default:
				errs = append(errs, engine.Work(reg, work, engine.HandlerKind(h.kind)))
			}
			registered[h] = true
		}
	}
	return errors.Join(errs...)
}

// runStage calls the handler that the job's stage has in the version of its run.
func (known versions) runStage(ctx context.Context, job *engine.Job[stageArgs], kids *engine.Children) (any, error) {
	if v := known.find(job.Args.Version); v != nil {
		for i, s := range v.stages {
			if v.kindOf(i) == job.Kind && (s.form == merge) == (kids != nil) && s.run != nil {
				return s.run(ctx, call{job: job, kids: kids, version: v, index: i})
			}
		}
	}
	return nil, known.changed(fmt.Sprintf("other stages (version %q)", job.Args.Version))
}
