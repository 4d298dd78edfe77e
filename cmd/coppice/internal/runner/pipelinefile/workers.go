package pipelinefile

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/startgate"
)

// ForWorkers returns a file whose runs are shared among workers.
func ForWorkers(path string, p *workconfig.Pipeline) (*File, error) {
	if p.Name == "" {
		return nil, fmt.Errorf(`%s: a pipeline needs a "name" to run on workers, as in name: sales; without one, use coppice run`, path)
	}
	f := &File{Pipeline: p}
	for _, s := range f.allSteps() {
		if err := s.CheckPlaces(); err != nil {
			return nil, fmt.Errorf("%s: %w", s.Position, err)
		}
	}
	return f, nil
}

// Read is [ForWorkers] for a process that only starts runs, and so needs none of the file's programs and variables.
func Read(path string) (*File, error) {
	p, err := workconfig.ReadPipeline(path)
	if err != nil {
		return nil, err
	}
	f, err := ForWorkers(path, p)
	return f, p.MaskError(err)
}

// BeforeInsert is [File.BeforeInsert] of the file with which the job that fans out has begun, even if a reload has replaced it.
func BeforeInsert(ctx context.Context, in *engine.Insertion) (context.Context, error) {
	if f, ok := startgate.FileFrom(ctx).(*File); ok {
		return f.BeforeInsert(ctx, in)
	}
	return ctx, nil
}

// Definition returns the pipeline's schedule. If the file has none, it is one without ticks, which can only be triggered.
func (f *File) Definition() schedule.Definition {
	def := schedule.Definition{Cron: schedule.Manual, Zone: f.Zone, Overlap: schedule.OverlapAllow, ContinueOnFailure: true}
	if f.Schedule != nil {
		def = *f.Schedule
	}
	def.Name, def.Document, def.Params = f.Name, encode(f.Tree(nil)), f.Params
	def.Description = f.Description
	def.StepDescriptions = map[string]string{}
	for _, s := range f.allSteps() {
		if s.Description != "" {
			def.StepDescriptions[s.FullName()] = s.Description
		}
	}
	return def
}

// OwnKindNames returns the kinds that have the pipeline's name in them: those of its root and its steps.
func (f *File) OwnKindNames() []string {
	names := []string{f.RootKind()}
	for _, s := range f.allSteps() {
		names = append(names, s.Kind.Name)
	}
	return names
}

// KindNames returns those, and the kinds that programs fan out to.
func (f *File) KindNames() []string {
	names := f.OwnKindNames()
	for _, kind := range f.Kinds {
		names = append(names, kind.Name)
	}
	return names
}

// QueueNames returns the queues of a new run, sorted.
func (f *File) QueueNames() []string {
	names := []string{*f.queue(nil)}
	for _, s := range f.allSteps() {
		names = append(names, *f.queue(s.Job.Queue))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
