package ops

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/inspect/impact"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Subject is [store.Store.SubjectImpact] for all nodes.
func (s *Session) Subject(ctx context.Context, subject string) (store.SubjectImpact, error) {
	lists, err := Each(ctx, s, func(node *Session) ([]storetype.OriginImpact, error) {
		found, err := node.Store.SubjectImpact(ctx, subject)
		return found.Origins, err
	})
	origins := mergeByKey(lists, func(o storetype.OriginImpact) string { return o.Origin }, func(sum *storetype.OriginImpact, o storetype.OriginImpact) {
		if sum.Dead == 0 && o.Dead > 0 {
			sum.JobID = o.JobID
		}
		if o.Impact.Compare(sum.Impact) > 0 {
			sum.Impact = o.Impact
		}
		sum.Live, sum.Dead = min(sum.Live+o.Live, impact.MaxCount), min(sum.Dead+o.Dead, impact.MaxCount)
	})
	if err != nil || len(origins) == 0 {
		return store.SubjectImpact{Impact: tree.ImpactNone}, err
	}
	slices.SortFunc(origins, func(a, b storetype.OriginImpact) int {
		return cmp.Or(b.Impact.Compare(a.Impact), cmp.Compare(a.Origin, b.Origin))
	})
	return store.SubjectImpact{Impact: origins[0].Impact, Origins: origins[:min(len(origins), impact.MaxOrigins)]}, nil
}
