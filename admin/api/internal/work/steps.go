package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// ErrTooManySteps means that a job has no room for the result of another once-only effect.
var ErrTooManySteps = errors.New("the job has too many steps")

// BeginStep marks a once-only effect as in flight, unless it is done or the job must stop. If the result of an effect that is done
// cannot be decrypted, the job becomes a dead letter. Errors: [ErrStale], [ErrTooManySteps], [payload.ErrDecrypt].
func (s *Service) BeginStep(ctx context.Context, w *remote.Worker, f jobsql.Fence, name string) (out view.StepStart, err error) {
	status, err := attempt.BeginStep(ctx, s.db, w.ID, f, name, attempt.Tracked)
	switch {
	case err != nil || !status.Held:
		return out, cmp.Or(err, ErrStale)
	case status.Asked != nil:
		return view.StepStart{Status: "cancel", Reason: cmp.Or(status.Asked.Why, status.Asked.Closing)}, nil
	case status.Done:
	case status.Full:
		return out, fmt.Errorf("%w: their results take %d bytes; make steps jobs of their own", ErrTooManySteps, tree.MaxStepsBytes)
	default:
		return view.StepStart{Status: "begun"}, nil
	}
	job, err := s.running(ctx, w, f)
	if err != nil {
		return out, err
	}
	result, err := s.db.Cipher().Decrypt(payload.Step(job.Kind, name), status.Result)
	if err != nil {
		err = fmt.Errorf("the result of the step %q: %w", name, err)
		return out, cmp.Or(s.writeAll(ctx, w, []settle.Outcome{undecodable(job, err)}), err)
	}
	return view.StepStart{Status: "done", Result: result}, nil
}

// EndStep records that a once-only effect was done, or certainly was not. An effect that is not in flight stays as it is. It finishes
// even if the client goes away. Errors: [ErrStale].
func (s *Service) EndStep(request context.Context, w *remote.Worker, f jobsql.Fence, name string, done bool, result []byte) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(request), s.timeout)
	defer cancel()
	jobs, err := claim.LookUp(ctx, s.db, w.ID, []jobsql.Fence{f})
	if err != nil || jobs[0].ID == 0 {
		return cmp.Or(err, ErrStale)
	}
	if !slices.Contains(strings.Split(jobs[0].InFlight, validate.StepSeparator), name) {
		return nil
	}
	if result, err = s.db.Cipher().Encrypt(payload.Step(jobs[0].Kind, name), result); err != nil {
		return err
	}
	if held, err := attempt.EndStep(ctx, s.db, w.ID, f, name, attempt.Tracked, done, result); err != nil || !held {
		return cmp.Or(err, ErrStale)
	}
	return nil
}
