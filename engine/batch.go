package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// defaultBatchWait is the default of [BatchConfig.Wait].
const defaultBatchWait = 50 * time.Millisecond

// BatchConfig says how a worker collects jobs for [WorkBatch].
type BatchConfig struct {
	// Size is the most jobs in one call, at least 1. Each job occupies a slot, so [NewWorker] refuses a size that exceeds
	// [QueueConfig.MaxRunning] in all of the worker's queues.
	Size int
	// Wait is the longest time that a job waits for its batch to fill, up to tree.MaxDuration. Zero means 50 ms.
	Wait time.Duration
	// Calls is the most calls of the handler that one worker makes at a time. Zero means that only the slots limit them.
	Calls int
}

// BatchResult is what a [Work] handler would return for one job of a batch.
type BatchResult[R any] struct {
	Value R     // the job's result, if Err is nil
	Err   error // a failure, or a decision such as [Fatal], [Snooze], [Cancel], [Skip] or [FanOut]
}

// BatchResults has the outcome of each job of a call, by id. A job without an entry fails its attempt. Other ids are ignored.
type BatchResults[R any] map[tree.ID]BatchResult[R]

// WorkBatch is like [Work], for a handler that takes several jobs in one call. Each job has its own attempts, outcome, log and
// parent, and passes through middleware and its guard before it joins a batch. See docs/reference/batches.md.
//
// If f returns an error or panics, every job of the call fails its attempt. [Snooze] and [RetryAfter] apply to each job. [Fatal],
// [Cancel], [Skip] and [FanOut] are ordinary failures there, unless the call had only one job. To isolate a bad job, the size halves
// with each attempt, and a job runs alone if a failure or crash would dead-letter it: with tree.MaxAttempts(1), it always does.
//
// ctx ends with the jobs' timeout, which starts with the call, or when the contexts of all its jobs have ended. It has the values
// of the first job's context, but [JobFrom] returns nil. Use [JobInfo.Inputs] instead of [Input]. [Once] steps, [CompleteTx] and [FanOutTx]
// return an error.
//
// Errors: [ErrRegistered], or an invalid kind, option or configuration.
func WorkBatch[A tree.Args, R any](
	reg *Registry, config BatchConfig, f func(ctx context.Context, jobs []*Job[A]) (BatchResults[R], error), options ...HandlerOption,
) error {
	if reg == nil || f == nil {
		return errNilRegistration
	}
	batch := &batchHandler{BatchConfig: config, call: func(ctx context.Context, members []*batchMember) error {
		jobs := make([]*Job[A], len(members))
		for i, m := range members {
			jobs[i] = m.job.(*Job[A])
		}
		results, err := f(ctx, jobs)
		if err != nil {
			if len(members) == 1 { // it may be the job's fan-out
				members[0].encode(nil, err)
				return nil
			}
			return err
		}
		for _, m := range members {
			result, ok := results[m.attempt.claim.ID]
			if !ok {
				result.Err = errNoBatchResult
			}
			m.encode(result.Value, result.Err)
		}
		return nil
	}}
	options = append(slices.Clip(options), func(o *handlerOptions) { o.batch = batch })
	return add(reg, options, func(ctx context.Context, job *Job[A], _ *Children) (any, error) {
		key := ""
		if keyOf, ok := job.attempt.handler.options.batchKey.(func(*Job[A]) string); ok {
			key = keyOf(job)
		}
		return job.attempt.batch.join(ctx, job, key)
	}, &reg.work)
}

// MustWorkBatch is like [WorkBatch] but panics on an error.
func MustWorkBatch[A tree.Args, R any](
	reg *Registry, config BatchConfig, f func(ctx context.Context, jobs []*Job[A]) (BatchResults[R], error), options ...HandlerOption,
) {
	if err := WorkBatch(reg, config, f, options...); err != nil {
		panic(err)
	}
}

// BatchKey lets jobs share a call of a [WorkBatch] handler only if f returns the same value for them, such as a tenant. A must be the
// handler's args type.
func BatchKey[A tree.Args](f func(job *Job[A]) string) HandlerOption {
	return func(o *handlerOptions) { o.batchKey = f }
}

var (
	errNoBatchResult = errors.New("the batch handler returned no result for this job")
	errInBatch       = errors.New("not available in a batch handler; register the kind with engine.Work")
)

// batchHandler is a batch handler with its types erased.
type batchHandler struct {
	BatchConfig
	call func(context.Context, []*batchMember) error // sets the value and error of each member
}

// checkBatch lists what is wrong with the batch settings of a handler of A.
func checkBatch[A tree.Args](o *handlerOptions) (errs []error) {
	if _, err := optionFunc[func(*Job[A]) string]("the batch key", o.batchKey); err != nil {
		errs = append(errs, err)
	}
	b := o.batch
	if b == nil {
		if o.batchKey != nil {
			errs = append(errs, errors.New("BatchKey applies only to WorkBatch"))
		}
		return errs
	}
	if b.Size < 1 {
		errs = append(errs, fmt.Errorf("batch: Size: %d is less than 1", b.Size))
	}
	if b.Wait < 0 || b.Wait > tree.MaxDuration {
		errs = append(errs, fmt.Errorf("batch: Wait: %v is outside 0 to %v", b.Wait, tree.MaxDuration))
	}
	if b.Calls < 0 {
		errs = append(errs, fmt.Errorf("batch: Calls: %d is negative", b.Calls))
	}
	return errs
}

// checkBatchSizes refuses batches that could fill in none of a worker's queues.
func (s handlerSet) checkBatchSizes(queues map[string]QueueConfig) (err error) {
	slots := 0
	for _, q := range queues {
		slots = max(slots, q.MaxRunning)
	}
	for _, kind := range sortedKeys(s.work) {
		if h := s.work[kind]; h.name == kind && h.options.batch != nil && h.options.batch.Size > slots {
			err = errors.Join(err, fmt.Errorf("coppice: a batch of %q needs %d slots, but no queue has more than %d; "+
				"raise QueueConfig.MaxRunning or lower BatchConfig.Size", kind, h.options.batch.Size, slots))
		}
	}
	return err
}
