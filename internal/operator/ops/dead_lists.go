package ops

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/tree"
)

// DeadLetters is [dlq.Letters.List] for all nodes.
func (s *Session) DeadLetters(ctx context.Context, f deadletter.DeadFilter, p deadletter.Page) ([]deadletter.DeadRow, string, error) {
	return deadPage(ctx, s, f, p, deadletter.List, deadKey)
}

// DismissedLetters is [dlq.Letters.Dismissed] for all nodes.
func (s *Session) DismissedLetters(ctx context.Context, f deadletter.DeadFilter, p deadletter.Page) ([]decision.Dismissed, string, error) {
	return deadPage(ctx, s, f, p, decision.List, func(d decision.Dismissed) deadletter.DeadKey { return deadKey(d.Entry) })
}

func deadKey(e deadletter.DeadRow) deadletter.DeadKey {
	return deadletter.DeadKey{FailedAt: e.FailedAt, ID: e.ID}
}

// deadPage merges the nodes' pages. A cursor is a time and an id, so one serves all nodes.
func deadPage[Row any](
	ctx context.Context, s *Session, f deadletter.DeadFilter, p deadletter.Page,
	list func(context.Context, *pgdb.DB, deadletter.DeadFilter, deadletter.Page) ([]Row, string, error), key func(Row) deadletter.DeadKey,
) ([]Row, string, error) {
	type page struct {
		rows []Row
		next string
	}
	if ids := deadWithin(f); len(slices.Compact(pgdb.Column(ids, cluster.NumberOf[tree.ID]))) == 1 {
		s = &Session{Store: s.Store} // the request's other reads may need all nodes
		if _, err := s.keepTo(ctx, ids); err != nil {
			return nil, "", err
		}
	}
	pages, err := Each(ctx, s, func(node *Session) (own page, err error) {
		own.rows, own.next, err = list(ctx, node.db(), f, p)
		return own, err
	})
	if err != nil {
		return nil, "", err
	}
	if len(pages) == 1 {
		return pages[0].rows, pages[0].next, nil
	}
	order := func(a, b deadletter.DeadKey) int {
		if !p.OldestFirst {
			a, b = b, a
		}
		return cmp.Or(a.FailedAt.Compare(b.FailedAt), cmp.Compare(a.ID, b.ID))
	}
	var rows []Row
	var end *deadletter.DeadKey // how far every node has searched; nil: to the end
	for _, own := range pages {
		next, err := deadletter.ParseCursor(own.next, p.OldestFirst)
		if err != nil {
			return nil, "", err
		}
		if end == nil || next != nil && order(*next, *end) < 0 {
			end = next
		}
		rows = append(rows, own.rows...)
	}
	rows = slices.DeleteFunc(rows, func(r Row) bool { return end != nil && order(key(r), *end) > 0 })
	slices.SortFunc(rows, func(a, b Row) int { return order(key(a), key(b)) })
	if limit := min(cmp.Or(max(p.Limit, 0), deadletter.DefaultPage), dlq.MaxPage); len(rows) > limit {
		rows, end = rows[:limit], new(key(rows[limit-1]))
	}
	return rows, deadletter.FormatCursor(end, p.OldestFirst), nil
}

// CountJobs is [browse.CountJobs] for all nodes.
func (s *Session) CountJobs(ctx context.Context, queues []string) (sum browse.Counts, err error) {
	counts, err := Each(ctx, s, func(node *Session) (browse.Counts, error) { return browse.CountJobs(ctx, node.db(), queues) })
	for _, c := range counts {
		sum = browse.Counts{Live: sum.Live + c.Live, LiveAtLeast: sum.LiveAtLeast || c.LiveAtLeast, Dead: sum.Dead + c.Dead}
	}
	return sum, err
}

// DeadGroups is [dlq.Letters.Groups] for all nodes. A node adds only its deadletter.MaxDeadGroups largest groups to the counts.
func (s *Session) DeadGroups(ctx context.Context, f deadletter.DeadFilter) (groups []dlqtype.Group, more bool, err error) {
	type list struct {
		groups []dlqtype.Group
		more   bool
	}
	lists, err := Each(ctx, s, func(node *Session) (own list, err error) {
		own.groups, own.more, err = deadletter.DeadGroups(ctx, node.db(), f)
		return own, err
	})
	if err != nil {
		return nil, false, err
	}
	key := func(g dlqtype.Group) [4]string { return [4]string{g.Queue, g.Kind, string(g.Reason), g.Fingerprint} }
	groups = mergeByKey(pgdb.Column(lists, func(l list) []dlqtype.Group { return l.groups }), key, func(sum *dlqtype.Group, g dlqtype.Group) {
		sum.Count += g.Count
		if g.First.Before(sum.First) {
			sum.First, sum.FirstAge = g.First, g.FirstAge
		}
		if g.Last.After(sum.Last) {
			sum.Last, sum.LastAge, sum.Sample, sum.Error = g.Last, g.LastAge, g.Sample, g.Error
		}
	})
	slices.SortStableFunc(groups, func(a, b dlqtype.Group) int { return cmp.Compare(b.Count, a.Count) })
	more = len(groups) > deadletter.MaxDeadGroups || slices.ContainsFunc(lists, func(l list) bool { return l.more })
	return groups[:min(len(groups), deadletter.MaxDeadGroups)], more, nil
}

// Export is [archive.Export] for all nodes. It needs all that may match, because a file cannot say that it is incomplete.
func (s *Session) Export(ctx context.Context, out io.Writer, f deadletter.DeadFilter, o archive.Options) (int64, error) {
	if _, err := s.keepTo(ctx, deadWithin(f)); err != nil {
		return 0, err
	}
	all := cluster.WithSpan(ctx, func(read func(*pgdb.DB) (any, error)) ([]any, error) {
		results, err := Each(ctx, s, func(node *Session) (any, error) { return read(node.db()) })
		return results, cmp.Or(err, s.RequireAll(ctx))
	})
	return archive.Export(all, s.db(), out, f, o)
}
