// Package startgate lets the handlers of a pipeline file tell their worker when a program starts, without adding to the API of
// package engine. A job with one attempt then uses it if, and only if, its program has started. See docs/internals/programs.md,
// Steps with one attempt.
package startgate

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Settings describe a handler that calls [Pass] before it does anything that must not be repeated.
type Settings struct {
	// Local is set for "coppice run", for which somebody is waiting. A shutdown then returns the attempt, and a lasting fault
	// of the machine fails the job.
	Local bool

	// Root is set for the handler that ends a run on workers. It has no program, but waits for a missing key as a step does.
	// Its death would start the failure job of a run whose steps have all completed.
	Root bool

	// Rows says what a step's own job does, apart from its rows, which have the same kind.
	Rows Rows
	// Once is set for a once-only step of a row. No definition lists such steps, so the worker makes a job once-only if it was inserted before
	// the file said so.
	Once bool

	// The worker publishes these, so that one whose file lacks a param can leave a job to it.
	Pipeline string
	Params   []string // the names

	// File is the version of the pipeline's file that the handler belongs to. Hooks need it, since a job may outlast a reload.
	File any
}

// Rows says which calls of a step's handler do work that may have to happen once.
type Rows uint8

// The values of Rows.
const (
	NoRows        Rows = iota // the step runs its program
	CollectsRows              // it lists its rows, and then only collects their results
	FinalizesRows             // it lists its rows, and then runs a program
)

type fileKey struct{}

// WithFile adds [Settings.File] to the context of an attempt.
func WithFile(ctx context.Context, file any) context.Context {
	return context.WithValue(ctx, fileKey{}, file)
}

// FileFrom returns the [Settings.File] of an attempt or its fan-out, or nil.
func FileFrom(ctx context.Context) any { return ctx.Value(fileKey{}) }

// Options is embedded in the options of a handler.
type Options struct {
	Gate *Settings // nil: the handler does not call Pass
}

func (o *Options) options() *Options { return o }

// Option returns the engine.HandlerOption that applies settings. That type is O.
func Option[O ~func(T), T interface{ options() *Options }](settings Settings) O {
	return func(o T) { o.options().Gate = &settings }
}

// Gate is the worker's side of [Pass] and [Started].
type Gate interface {
	// Pass records the start.
	Pass(context.Context) error
	// Started ends the fault of the job's kind.
	Started()
}

type gateKey struct{}

// With returns the context of a handler whose job has a gate.
func With(ctx context.Context, gate Gate) context.Context {
	return context.WithValue(ctx, gateKey{}, gate)
}

// Pass records that the job's program is about to start. After an error it must not start, and the handler must return that
// error. Only the handler's goroutine may call Pass. It does nothing the second time, or for a job without a gate.
func Pass(ctx context.Context) error {
	if gate, ok := ctx.Value(gateKey{}).(Gate); ok {
		return gate.Pass(ctx)
	}
	return nil
}

// Started tells the worker that the program is running, so that any fault that kept it from starting is over.
func Started(ctx context.Context) {
	if gate, ok := ctx.Value(gateKey{}).(Gate); ok {
		gate.Started()
	}
}

// ErrOtherWorker is returned by a handler that leaves its job to other workers, however many attempts the job has.
var ErrOtherWorker = errors.New("the job is left to another worker")

// JobError marks an error before [Pass] as the job's own, so that it uses the attempt. Other errors there count as the worker's.
type JobError struct{ Err error }

func (e *JobError) Error() string { return e.Err.Error() }
func (e *JobError) Unwrap() error { return e.Err }

// WorkerError marks an error after [Pass] as the worker's: the program has certainly not started.
type WorkerError struct{ Err error }

func (e *WorkerError) Error() string { return e.Err.Error() }
func (e *WorkerError) Unwrap() error { return e.Err }

// UnclearError marks an outcome that does not say whether once-only work has happened, although that of a handler would.
type UnclearError struct{ Err error }

func (e *UnclearError) Error() string { return e.Err.Error() }
func (e *UnclearError) Unwrap() error { return e.Err }

// LastingError is part of a worker's health while it keeps failing to start the jobs of a kind.
type LastingError struct {
	Kind     string
	For      time.Duration // from the first failure to the latest
	Cause    string
	AllKinds []string // that have a lasting fault; the other fields describe the oldest
}

func (e *LastingError) Error() string {
	return fmt.Sprintf("the worker cannot start jobs of kind %s: %s", e.Kind, e.Cause)
}
