package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// running returns a job that the worker holds. Errors: [ErrStale].
func (s *Service) running(ctx context.Context, w *remote.Worker, f jobsql.Fence) (*claim.Claim, error) {
	jobs, err := claim.LookUp(ctx, s.db, w.ID, []jobsql.Fence{f})
	if err != nil || jobs[0].ID == 0 {
		return nil, cmp.Or(err, ErrStale)
	}
	return &jobs[0].Claim, nil
}

// SaveProgress records a job's progress and checkpoint. One that is nil stays as it is. Errors: [ErrStale].
func (s *Service) SaveProgress(ctx context.Context, w *remote.Worker, f jobsql.Fence, progress *float64, checkpoint []byte) error {
	job, err := s.running(ctx, w, f)
	if err != nil {
		return err
	}
	if checkpoint, err = s.db.Cipher().Encrypt(payload.Checkpoint(job.Kind), checkpoint); err != nil {
		return err
	}
	fraction := attempt.KeepProgress
	if progress != nil {
		fraction = float64(float32(*progress)) // PostgreSQL rejects a number sent as text if it is too small for a real
	}
	if held, err := attempt.SaveProgress(ctx, s.db, w.ID, f, fraction, checkpoint); err != nil || !held {
		return cmp.Or(err, ErrStale)
	}
	return nil
}

// firstResults is how many results of the largest size fit into a response.
const firstResults = MaxResponseBytes / tree.MaxResultBytes

// Page selects children of a job.
type Page struct {
	Parent jobsql.Fence
	Round  int // 0: all
	After  tree.ID
	Limit  int
}

// Results returns a page of the results of a job's children. If one cannot be decrypted, the job becomes a dead letter,
// because completing it would discard the result. Errors: [ErrStale], [payload.ErrDecrypt].
func (s *Service) Results(ctx context.Context, w *remote.Worker, p Page) (out view.ChildResults, err error) {
	job, err := s.running(ctx, w, p.Parent)
	if err != nil {
		return out, err
	}
	out.Results = []view.ChildResult{}
	// The database sends a whole page even if it is too large, so the results read so far determine the size of the next.
	for size, n := 0, min(firstResults, p.Limit); ; n = min((MaxResponseBytes-size)/(size/len(out.Results)+1)+1, p.Limit-len(out.Results)) {
		pages, err := attempt.ResultsForClaims(ctx, s.db, attempt.ResultsQuery{
			Worker: w.ID, Parent: p.Parent, Round: p.Round, After: p.After, Limit: n, MaxBytes: MaxResponseBytes - size,
		})
		if err != nil || !pages[0].Held {
			return out, cmp.Or(err, ErrStale)
		}
		for _, row := range pages[0].Rows {
			value, err := s.db.Cipher().Decrypt(payload.Result(row.Kind), row.Value)
			if err != nil {
				err = fmt.Errorf("the result of child %d (kind %q): %w", row.ChildID, row.Kind, err)
				return out, cmp.Or(s.writeAll(ctx, w, []settle.Outcome{undecodable(job, err)}), err)
			}
			out.Results = append(out.Results, view.ChildResult{ID: row.ChildID, Key: row.Key, Kind: row.Kind, Result: value})
			size, p.After = size+len(row.Value), row.ChildID
		}
		switch {
		case len(pages[0].Rows) < n && !pages[0].Cut:
			return out, nil
		case size >= MaxResponseBytes || len(out.Results) == p.Limit:
			out.Next = p.After
			return out, nil
		}
	}
}

// DeadChildren returns a page of a job's dead children. Errors: [ErrStale].
func (s *Service) DeadChildren(ctx context.Context, w *remote.Worker, p Page) (out view.DeadChildren, err error) {
	job, err := s.running(ctx, w, p.Parent)
	if err != nil {
		return out, err
	}
	rows, held, err := attempt.DeadChildrenForClaim(ctx, s.db, w.ID, p.Parent, job.RootID, p.Round, p.After, p.Limit)
	if err != nil || !held {
		return out, cmp.Or(err, ErrStale)
	}
	out.DeadChildren = make([]view.DeadChild, 0, len(rows))
	size := 0
	for _, row := range rows {
		child := view.DeadChild{ID: row.ID, Key: row.Key, Kind: row.Kind, Reason: row.Reason, Error: row.Error}
		out.DeadChildren = append(out.DeadChildren, child)
		if size += len(row.Error); size >= MaxResponseBytes || len(out.DeadChildren) == p.Limit {
			out.Next = row.ID
			break
		}
	}
	return out, nil
}

// Inputs is [Service.Results] for a job's dependencies. It omits those that were skipped or left without completing, and has
// null for those without a result.
func (s *Service) Inputs(ctx context.Context, w *remote.Worker, f jobsql.Fence, after tree.ID) (out view.ChildResults, err error) {
	job, err := s.running(ctx, w, f)
	if err != nil {
		return out, err
	}
	found, err := attempt.Inputs(ctx, s.db, attempt.InputsQuery{Job: f.ID, FewValues: true})
	if err != nil {
		return out, err
	}
	if found[0] == nil && jobsql.MetaHasInputs(job.Meta) {
		gone := failure.Classify(job, &failure.Attempt{
			Cause: failure.Fatal, Outcome: tree.OutcomeError, Error: "the job's inputs are gone: it was detached",
		})
		return out, cmp.Or(s.writeAll(ctx, w, []settle.Outcome{gone}), ErrStale)
	}
	inputs := slices.DeleteFunc(found[0], func(in attempt.Input) bool { return in.ID <= after || in.Outcome != string(tree.Completed) })
	slices.SortFunc(inputs, func(a, b attempt.Input) int { return cmp.Compare(a.ID, b.ID) })
	out.Results = []view.ChildResult{}
	size := 0
	for i := range inputs {
		in := &inputs[i]
		if in.Omitted {
			if live, err := attempt.ReadOmitted(ctx, s.db, f.ID, inputs[i:min(i+attempt.InputsPage, len(inputs))]); !live {
				return out, cmp.Or(err, ErrStale)
			}
		}
		value := []byte("null")
		if in.Value != nil {
			if value, err = s.db.Cipher().Decrypt(payload.Result(in.Kind), in.Value); err != nil {
				err = fmt.Errorf("the result of dependency %d (%q): %w", in.ID, in.Key, err)
				return out, cmp.Or(s.writeAll(ctx, w, []settle.Outcome{undecodable(job, err)}), err)
			}
		}
		out.Results = append(out.Results, view.ChildResult{ID: in.ID, Key: in.Key, Kind: in.Kind, Result: value})
		if size += len(value); size >= MaxResponseBytes {
			out.Next = in.ID
			break
		}
	}
	return out, nil
}
