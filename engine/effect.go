package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// EffectClass says whether a step may be repeated. Any value other than [ReadOnly] and [Idempotent] counts
// as [Once].
type EffectClass string

// The classes of effects.
const (
	// Once marks a step that must not be repeated. Its start and its result are recorded.
	Once EffectClass = "once"
	// Idempotent marks a step that may be repeated. Nothing is recorded.
	Idempotent EffectClass = "idempotent"
	// ReadOnly marks a step that changes nothing. Nothing is recorded.
	ReadOnly EffectClass = "read_only"
)

// Effect runs a step of a handler that acts on the outside world, such as charging a card. ctx must be the handler's
// context or derived from it. The name identifies the step within the job and must not contain ", ".
//
// Before a step of class [Once] a marker is written to the job, and is on disk before f begins. If f returns
// no error, its result is recorded and the step is done: later attempts get the same result, and do not run
// f.
//
// If the attempt ends in any other way, it is unknown whether the step took effect, and the job goes to the dead-letter
// queue as [tree.ReasonEffectInFlight] instead of being retried. That includes errors of any kind (even [Snooze],
// [Skip], [Cancel] and [FanOut]), panics, timeouts, a shutdown and the death of the worker. There are two exceptions: if f
// returns [NotDone], the step did not happen and the job is retried as usual; and if the handler returns nil, the job
// completes.
//
// A database that is restored from a backup, or whose standby takes over without synchronous replication, may have
// forgotten the marker: the step then runs again.
//
// Steps of the other classes just run f.
//
// Errors before f runs: an invalid name; [ErrClaimLost], a [*StopError] or another cause of the context ending; a
// database error. Errors after that: the error from f, or a result that cannot be stored. The result is limited to
// [tree.MaxCheckpointBytes] of JSON.
func Effect[R any](ctx context.Context, class EffectClass, name string, f func(ctx context.Context) (R, error)) (R, error) {
	if class == ReadOnly || class == Idempotent {
		return f(ctx)
	}
	var result R
	job := JobFrom(ctx)
	if bridge.InBatch(ctx) || job != nil && job.attempt != nil && job.attempt.batch != nil {
		return result, fmt.Errorf("coppice: the once-only effect %q is %w", name, errInBatch)
	}
	if job == nil || job.runner == nil {
		return result, fmt.Errorf("coppice: the step %q has no job: its context is not that of a handler", name)
	}
	if err := job.undecrypted.err(); err != nil { // the step could act on incomplete input
		return result, err
	}
	earlier, done, err := job.beginStep(ctx, name)
	if err != nil {
		return result, err
	}
	if done {
		if err := job.decodePayload(payload.Step(job.Kind, name), earlier, &result); err != nil {
			return result, fmt.Errorf("coppice: decode the result of the step %q of job %d: %w", name, job.ID, err)
		}
		return result, nil
	}
	result, err = f(ctx)
	if err != nil && !saysNotDone(err, isNotDone) {
		return result, err
	}
	var raw []byte
	if err == nil {
		if raw, err = job.encode(result); err == nil && raw != nil {
			err = validate.JSON(raw, tree.MaxCheckpointBytes)
		}
		if err == nil {
			raw, err = job.cipher().Encrypt(payload.Step(job.Kind, name), raw)
		}
		if err != nil { // the step was done, but later attempts could not get its result
			return result, fmt.Errorf("coppice: the step %q was done, but its result cannot be kept: %w", name, err)
		}
	}
	if endErr := job.endStep(name, err == nil, raw); endErr != nil {
		return result, errors.Join(err, endErr)
	}
	return result, err
}

// Effect is like the function [Effect], for steps without a result.
func (j *JobInfo) Effect(ctx context.Context, class EffectClass, name string, f func(ctx context.Context) error) error {
	_, err := Effect(context.WithValue(ctx, jobKey{}, j), class, name, func(ctx context.Context) (None, error) { return None{}, f(ctx) })
	return err
}

// NotDone marks an error after which once-only work has certainly not happened, as when the server refused the connection, so that
// the work may be tried again. It is for a [Once] step, and for the handler of a once-only job ([tree.Once], [tree.OnceFor]), where
// an error without it makes a dead letter that waits for an operator's decision. In other jobs it has no effect.
//
// It may wrap [RetryAfter] or [Fatal], and may itself be wrapped. It does not count if it is joined with an error that lacks it.
// A once-only job that returns the NotDone of one of its steps says that nothing has happened outside its steps.
func NotDone(err error) error { return &notDoneError{err} }

type notDoneError struct{ err error }

func (e *notDoneError) Error() string {
	if e.err == nil {
		return "the work was not done"
	}
	return e.err.Error()
}

func (e *notDoneError) Unwrap() error { return e.err }

// steps tracks the once-only effects of an attempt that have begun and are not known to have succeeded.
type steps struct {
	writing  sync.Mutex // serializes the database writes; protects names
	names    []string
	inFlight atomic.Pointer[string] // names, joined, for readers that must not block; nil: none
}

// set replaces the steps in flight. The caller must hold writing.
func (s *steps) set(names []string) {
	s.names = names
	if len(names) == 0 {
		s.inFlight.Store(nil)
		return
	}
	joined := strings.Join(names, validate.StepSeparator)
	s.inFlight.Store(&joined)
}

// beginStep writes the step's marker. It retries until ctx ends, because a write whose response was lost may have
// committed. If an earlier attempt completed the step, it returns the recorded result.
func (j *JobInfo) beginStep(ctx context.Context, name string) (earlier []byte, done bool, err error) {
	if err := validate.Step(name); err != nil {
		return nil, false, fmt.Errorf("coppice: the name of a step %w", err)
	}
	j.steps.writing.Lock()
	defer j.steps.writing.Unlock()
	if slices.Contains(j.steps.names, name) {
		return nil, false, fmt.Errorf("coppice: the step %q was already started in this attempt, and its outcome is unknown", name)
	}
	names := append(slices.Clip(j.steps.names), name)
	var begun attempt.StepStatus
	for try := 0; ; try++ {
		if err := context.Cause(ctx); err != nil {
			if try > 0 { // remove any marker from an earlier try, or the step would appear to have been interrupted
				_ = j.recordStepEnd(name, j.steps.names, false, nil,
					"coppice: a once-only step did not start, but may be recorded as started")
			}
			return nil, false, err
		}
		limited, cancel := context.WithTimeout(ctx, j.runner.config.callTimeout(try))
		begun, err = j.runner.store.BeginStep(limited, j.runner.ID(), j.fence, name, j.inFlightText(names))
		cancel()
		if err == nil {
			if try > 0 {
				j.runner.logs.stepFailures.Recovered()
			}
			break
		}
		if pgdb.IsRejected(err) || pgdb.IsPoolClosed(err) {
			return nil, false, err
		}
		j.client.db.ResetAfterTimeout(err)
		j.runner.logs.stepFailures.Failed(err, "job_id", int64(j.ID), "kind", j.Kind, "step", name)
		_ = backoff.Sleep(ctx, retryDelay(try))
	}
	switch {
	case !begun.Held:
		j.runner.held.Lose(j.fence)
		return nil, false, ErrClaimLost
	case begun.Asked != nil:
		j.runner.held.Apply([]control.Directive{*begun.Asked}, stopError)
		return nil, false, stopError(*begun.Asked)
	case begun.Done:
		return begun.Result, true, nil
	case begun.Full:
		return nil, false, fmt.Errorf("coppice: the step %q is one too many: the results of the job's steps take %d bytes; "+
			"make steps jobs of their own",
			name, tree.MaxStepsBytes)
	}
	j.steps.set(names)
	return nil, false, nil
}

// endStep removes the step's marker and, if done is true, records its result.
func (j *JobInfo) endStep(name string, done bool, result []byte) error {
	j.steps.writing.Lock()
	defer j.steps.writing.Unlock()
	names := slices.DeleteFunc(slices.Clone(j.steps.names), func(n string) bool { return n == name })
	err := j.recordStepEnd(name, names, done, result, "coppice: a once-only step has ended, and that could not be recorded")
	if err == nil {
		j.steps.set(names)
	}
	return err
}

// recordStepEnd records the end of a step and leaves only the steps in inFlight marked. It retries for the length of a lease,
// regardless of the handler's context, because the step's outcome is lost unless it is written now. If it fails, it
// logs message.
func (j *JobInfo) recordStepEnd(name string, inFlight []string, done bool, result []byte, message string) error {
	w := j.runner
	deadline := w.sinceStart() + w.config.Lease
	for try := 0; ; try++ {
		ctx, cancel := context.WithTimeout(context.Background(), w.config.callTimeout(try))
		held, err := w.store.EndStep(ctx, w.ID(), j.fence, name, j.inFlightText(inFlight), done, result)
		completed := err == nil && !held && len(w.withoutEnded(ctx, j.fence)) == 0 // by CompleteTx, inside the step
		cancel()
		switch {
		case err == nil && held:
			return nil
		case err == nil && completed:
			return nil
		case err == nil:
			w.held.Lose(j.fence)
			j.logStep(message, name, ErrClaimLost)
			return ErrClaimLost
		case pgdb.IsRejected(err) || pgdb.IsPoolClosed(err) || w.sinceStart() > deadline:
			j.logStep(message, name, err)
			return err
		}
		w.client.db.ResetAfterTimeout(err)
		time.Sleep(retryDelay(try)) // back off
	}
}

func (j *JobInfo) logStep(message, name string, err error) {
	j.runner.config.Logger.LogAttrs(context.Background(), slog.LevelWarn, message,
		append(j.LogAttrs(), slog.String("step", name), slog.String("error", err.Error()))...)
}
