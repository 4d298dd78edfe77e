package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
)

// matchLister lists a node's matches of a filter, as the session bounds it now.
type matchLister func(ctx context.Context, node *Session) ([]int64, error)

// noteShown remembers the matches of a plan that a person is about to read. A count is not enough to hold the change to them: while the
// prompt is open, one job may leave the selection and an edit may bring in another.
func (p *Plan[R]) noteShown(ctx context.Context, matches matchLister) error {
	s := p.session
	if !s.Prompts || s.DryRun {
		return nil
	}
	list := func(ctx context.Context) ([]int64, error) {
		lists, err := Each(ctx, s, func(node *Session) ([]int64, error) { return matches(ctx, node) })
		return pgdb.SortedUnique(slices.Concat(lists...)), err
	}
	shown, err := list(ctx)
	p.checkShown = func(ctx context.Context) error {
		now, err := list(ctx)
		if err != nil {
			return err
		}
		return refuseUnshown(shown, now, p.count)
	}
	return err
}

// refuseUnshown returns dlq.ErrTooManyMatches if a job matches now that was not shown. Both lists are in ascending order.
func refuseUnshown(shown, now []int64, confirmed int64) error {
	added := pgdb.Without(now, func(id int64) bool {
		_, found := slices.BinarySearch(shown, id)
		return found
	})
	switch {
	case len(added) == 0:
		return nil
	case len(now) > len(shown) && int64(len(shown)) == confirmed:
		return deadletter.CheckMatched(int64(len(now)), &confirmed)
	}
	return fmt.Errorf("%w: %s come to match since the plan was shown (the first is job %d); no changes made",
		dlq.ErrTooManyMatches, human.Inflect(len(added), "job has", "jobs have"), added[0])
}

func (s *Session) deadMatches(sel DeadSelection) matchLister {
	return func(ctx context.Context, node *Session) ([]int64, error) {
		f, _ := s.bounded(sel)
		if s.Dismissed {
			f = deadletter.OfDismissed(f)
		}
		return deadletter.Matches(ctx, node.db(), f)
	}
}

// liveMatches ignores the filter's states. Live jobs pass through these by themselves, so nothing could be confirmed on a busy queue.
func (s *Session) liveMatches(f storetype.JobFilter) matchLister {
	f.States = nil
	f.Stalled = false
	return func(ctx context.Context, node *Session) ([]int64, error) {
		bounded := f
		bounded.CreatedBefore = s.before(f.CreatedBefore)
		return control.MatchingIDs(ctx, node.db(), node.db().Autocommit(), bounded, nil)
	}
}
