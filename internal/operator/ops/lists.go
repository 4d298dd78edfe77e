package ops

import (
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// LiveJobs is [store.Store.LiveJobs] for all nodes. Like the other lists, it takes the previous [Page.Cursor], if there was one.
func (s *Session) LiveJobs(ctx context.Context, f store.LiveFilter, cursor string) (Page[store.LiveRow, tree.ID], error) {
	page, err := idList[store.LiveFilter, store.LiveRow, tree.ID]{
		read: (*store.Store).LiveJobs, limit: f.Limit, within: pgdb.SliceOf(f.RootID),
		from: func(f *store.LiveFilter) *tree.ID { return &f.After },
		key:  func(r store.LiveRow) (tree.ID, time.Time) { return r.ID, r.CreatedAt },
	}.page(ctx, s, f, cursor)
	if err != nil || f.After != 0 || cursor != "" {
		return page, err
	}
	listed := storetype.JobFilter{Queues: f.Queues, Kinds: f.Kinds, States: f.States, Tags: f.Tags, RootID: f.RootID}
	if err := s.ReviewWhere(ctx, f.Where, LiveSource(listed), true); err != nil {
		return page, err
	}
	page.LeftOut, err = s.countUnevaluated(ctx, f.Where, func(node *Session) (int64, bool, error) {
		n, err := node.Store.UnevaluatedJobs(ctx, f)
		return n, false, err
	})
	return page, err
}

// Trees is [store.Store.Trees] for all nodes.
func (s *Session) Trees(ctx context.Context, f store.TreeFilter, cursor string) (Page[store.TreeRow, tree.ID], error) {
	page, err := idList[store.TreeFilter, store.TreeRow, tree.ID]{
		read: (*store.Store).Trees, limit: f.Limit, newestFirst: true,
		from: func(f *store.TreeFilter) *tree.ID { return &f.After },
		key:  func(r store.TreeRow) (tree.ID, time.Time) { return r.RootID, r.CreatedAt },
	}.page(ctx, s, f, cursor)
	if err != nil || f.After != 0 || cursor != "" || f.OneOf == nil {
		return page, err
	}
	roots := storetype.JobFilter{Queues: f.OneOf.Queues, Kinds: f.OneOf.Kinds, Tags: f.OneOf.Tags, Stalled: f.StalledOnly}
	if err := s.ReviewWhere(ctx, f.OneOf.Where, TreeSource(roots, f.Finished, f.Incomplete), true); err != nil {
		return page, err
	}
	f.Quick = page.Next != 0 // the list has not read all roots either
	page.LeftOut, err = s.countUnevaluated(ctx, f.OneOf.Where, func(node *Session) (int64, bool, error) {
		return node.Store.UnevaluatedTrees(ctx, f)
	})
	return page, err
}

// WaitingSignals is [store.Store.WaitingSignals] for all nodes.
func (s *Session) WaitingSignals(ctx context.Context, f store.SignalFilter, cursor string) (Page[storetype.WaitingSignal, tree.ID], error) {
	page, err := idList[store.SignalFilter, storetype.WaitingSignal, tree.ID]{
		read: (*store.Store).WaitingSignals, limit: f.Limit, within: pgdb.SliceOf(f.RootID),
		from: func(f *store.SignalFilter) *tree.ID { return &f.After },
		key:  func(r storetype.WaitingSignal) (tree.ID, time.Time) { return r.ID, r.Since },
	}.page(ctx, s, f, cursor)
	if err != nil || f.After != 0 || cursor != "" {
		return page, err
	}
	if err := s.ReviewWhere(ctx, f.Where, signalSource(f), true); err != nil {
		return page, err
	}
	page.LeftOut, err = s.countUnevaluated(ctx, f.Where, func(node *Session) (int64, bool, error) {
		n, err := node.Store.UnevaluatedSignals(ctx, f)
		return n, false, err
	})
	return page, err
}

// Audit is [store.Store.Audit] for all nodes, with a filter from [Session.AuditFilter].
func (s *Session) Audit(ctx context.Context, f store.AuditFilter, cursor string) (Page[store.AuditRow, int64], error) {
	return idList[store.AuditFilter, store.AuditRow, int64]{
		read: (*store.Store).Audit, limit: f.Limit, within: slices.Concat(f.OneOf.RootIDs, f.OneOf.JobIDs), newestFirst: true,
		from: func(f *store.AuditFilter) *int64 { return &f.Before },
		key:  func(r store.AuditRow) (int64, time.Time) { return r.ID, r.At },
	}.page(ctx, s, f, cursor)
}

// AuditAfter is [store.Store.AuditAfter] for all nodes, with a filter from [Session.AuditFilter].
func (s *Session) AuditAfter(ctx context.Context, after int64, f store.AuditFilter, cursor string) (Page[store.AuditRow, int64], error) {
	return idList[int64, store.AuditRow, int64]{
		read: func(st *store.Store, ctx context.Context, after int64) ([]store.AuditRow, int64, error) {
			return st.AuditAfter(ctx, after, f)
		},
		limit: f.Limit, within: slices.Concat(f.OneOf.RootIDs, f.OneOf.JobIDs), polled: true,
		from: func(after *int64) *int64 { return after },
		key:  func(r store.AuditRow) (int64, time.Time) { return r.ID, r.At },
	}.page(ctx, s, after, cursor)
}
