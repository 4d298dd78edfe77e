package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/tree"
)

// Rerun asks to run work again: one tree, the trees of the matching jobs, or either of these or a backfill with what was built on it.
// The session supplies DryRun, Owner and the bounds.
type Rerun struct {
	bulk.RerunSpec // an item of Skip may be a list

	Start    *string // sets From and FromKey: a job's id or key, which "id:" or "key:" may precede; nil: the whole tree
	MaxSteps *int64  // more steps fail a downstream plan with dlq.ErrTooManyMatches; nil: no bound
	// Progress, if not nil, gets the number of jobs in each part of the scan. In a cluster, the calls are concurrent.
	Progress func(examined int)
}

// splitKeys accepts lists with commas, as a backfill does.
func splitKeys(lists []string) (keys []string) {
	for _, list := range lists {
		for key := range strings.SplitSeq(list, ",") {
			keys = append(keys, strings.TrimSpace(key))
		}
	}
	return keys
}

func (r Rerun) parse() (bulk.RerunSpec, error) {
	o := r.RerunSpec
	o.Skip = splitKeys(r.Skip)
	o.Repeat = splitKeys(r.Repeat)
	if err := cmp.Or(skipstep.CheckKeys(o.Skip), o.Allow.Check()); err != nil {
		return o, invalid(err)
	}
	if r.Start == nil {
		return o, nil
	}
	number, onlyID := strings.CutPrefix(*r.Start, "id:")
	id, err := input.ID(number)
	if err == nil {
		o.From = tree.ID(id)
	}
	if !onlyID {
		o.FromKey, err = strings.TrimPrefix(*r.Start, "key:"), nil
	}
	if o.Where != nil && o.FromKey != "" { // a number is then a key
		o.From = 0
	}
	switch {
	case err != nil:
		return o, invalid(fmt.Errorf("the job to start from: %w", err))
	case o.From == 0 && o.FromKey == "":
		return o, invalid(errors.New("the job to start from is empty; omit it to repeat the whole tree"))
	}
	return o, nil
}

// PlanRerun plans a rerun. Errors: [*InvalidError], store.ErrNotFound and store.ErrRerunRefused.
func (s *Session) PlanRerun(ctx context.Context, r Rerun) (*Plan[view.Rerun], error) {
	o, err := r.parse()
	if err != nil {
		return nil, err
	}
	p := newPlan(s, view.Rerun{}, 0)
	run := func(ctx context.Context, dryRun bool) error {
		o.DryRun = dryRun
		result, err := rerun.Run(ctx, s.db(), r.Tree, o.Options, s.By)
		if s.Scope != nil { // those steps may be in any queue
			result.Outdates = 0
		}
		label := p.Result.RunLabel
		p.Result = view.NewRerun(result)
		p.Result.RunLabel = label
		if result.Tree != 0 {
			_ = s.Store.Notify(ctx, result.Queues) // workers also poll
		}
		if result.Tree != 0 && s.OnWake != nil {
			s.OnWake(result.Queues)
		}
		return err
	}
	p.change = func(ctx context.Context) error { return run(ctx, false) }
	if s.SkipPreview {
		return p, nil
	}
	return p, run(ctx, true)
}
