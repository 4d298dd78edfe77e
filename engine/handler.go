package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// handler is a registered handler with its types erased.
type handler struct {
	name       string // the kind, used as the circuit's name
	options    handlerOptions
	run        runFunc
	circuitKey func(*JobInfo, *claim.Claim) string // nil: its jobs have one circuit
}

// runFunc decodes the args, calls the handler and encodes its result. It returns nil bytes if there is no result.
type runFunc func(ctx context.Context, info *JobInfo, claimed *claim.Claim, kids *Children) ([]byte, error)

// handlerSet holds the handlers of a worker, by kind and alias.
type handlerSet struct{ work, finalize map[string]*handler }

// untyped hides the types of a handler: args come as JSON, and the result leaves as JSON.
func untyped[A tree.Args, R any](
	f func(context.Context, *Job[A], *Children) (R, error), guard func(context.Context, *Job[A]) (string, error),
) runFunc {
	return func(ctx context.Context, info *JobInfo, claimed *claim.Claim, kids *Children) ([]byte, error) {
		job, err := decode[A](info, claimed)
		if err != nil {
			return nil, err
		}
		if err := info.checkCheckpoint(); err != nil {
			return nil, err
		}
		if guard != nil {
			if info.attempt.skipped, err = guard(ctx, job); err != nil || info.attempt.skipped != "" {
				return nil, err
			}
		}
		if a := info.attempt; a.batch == nil { // a job of a batch first waits for its call
			a.called.Store(true)
		}
		result, err := f(ctx, job, kids)
		if err != nil {
			return nil, err
		}
		return info.encode(result)
	}
}

// undecodableError means that a job's args cannot be decoded, or a payload cannot be decrypted. A retry would not help.
type undecodableError struct{ err error }

func (e *undecodableError) Error() string {
	if isDecryptError(e.err) {
		return e.err.Error()
	}
	return "args do not decode: " + e.err.Error()
}

func (e *undecodableError) Unwrap() error { return e.err }

type badResultError = jobsql.BadResult

func decode[A tree.Args](info *JobInfo, claimed *claim.Claim) (*Job[A], error) {
	job := &Job[A]{JobInfo: info}
	if err := info.decodePayload(payload.Args(claimed.Kind), claimed.Args, &job.Args); err != nil {
		return nil, &undecodableError{err}
	}
	return job, nil
}

// encodedResult is a result that has already been through [JobInfo.encode].
type encodedResult []byte

// encode returns a result as plaintext JSON, or nil if there is none.
func (j *JobInfo) encode(result any) ([]byte, error) {
	switch result := result.(type) {
	case None:
		return nil, nil
	case encodedResult:
		return result, nil
	}
	raw, err := validate.Encode(result)
	if err != nil {
		return nil, &badResultError{Err: j.cipher().Redact(err)}
	}
	if string(raw) == "null" {
		return nil, nil
	}
	if err := cmp.Or(checkMisplaced(result, raw), validate.Strings(result, raw)); err != nil {
		return nil, &badResultError{Err: err}
	}
	return raw, nil
}

// checkMisplaced refuses a result that was meant as the handler's error or as its children, as in "return FanOut(...), nil". Its job would
// complete without them. A type with fields of its own may be a result although it has an Error method.
func checkMisplaced(result any, raw []byte) error {
	switch result := result.(type) {
	case *tree.Node, []*tree.Node:
		return errors.New("the result is a job, which would never run; return nil and FanOut with that job")
	case error:
		if string(raw) == "{}" || errors.Unwrap(result) != nil {
			return fmt.Errorf("the result is an error, which belongs in the handler's last return value: %s", errorText(result))
		}
	}
	return nil
}
