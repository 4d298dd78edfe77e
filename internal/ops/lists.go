package ops

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// LiveJobs is [store.Store.LiveJobs] for all nodes. Like the other lists, it takes the previous [Page.Cursor], if there was one.
func (s *Session) LiveJobs(ctx context.Context, f store.LiveFilter, cursor string) (Page[store.LiveRow, tree.ID], error) {
	return idList[store.LiveRow, tree.ID]{
		from: f.After, cursor: cursor, limit: f.Limit, within: pgdb.SliceOf(f.RootID),
		read: func(node *Session, from tree.ID) ([]store.LiveRow, tree.ID, error) {
			own := f
			own.After = from
			return node.Store.LiveJobs(ctx, own)
		},
		id:      func(r store.LiveRow) tree.ID { return r.ID },
		compare: func(a, b store.LiveRow) int { return a.CreatedAt.Compare(b.CreatedAt) },
	}.page(ctx, s)
}

// Trees is [store.Store.Trees] for all nodes.
func (s *Session) Trees(ctx context.Context, f store.TreeFilter, cursor string) (Page[store.TreeRow, tree.ID], error) {
	return idList[store.TreeRow, tree.ID]{
		from: f.After, cursor: cursor, limit: f.Limit,
		read: func(node *Session, from tree.ID) ([]store.TreeRow, tree.ID, error) {
			own := f
			own.After = from
			return node.Store.Trees(ctx, own)
		},
		id:      func(r store.TreeRow) tree.ID { return r.RootID },
		compare: func(a, b store.TreeRow) int { return b.CreatedAt.Compare(a.CreatedAt) },
	}.page(ctx, s)
}

// SearchJobs is [store.Store.SearchJobs] for all nodes. It also returns the [Page.Cursor].
func (s *Session) SearchJobs(ctx context.Context, search store.JobSearch, cursor string) (store.SearchResult, string, error) {
	var examined atomic.Int64
	page, err := idList[store.JobSummary, tree.ID]{
		from: search.Before, cursor: cursor, limit: search.Limit, within: pgdb.SliceOf(search.ID),
		read: func(node *Session, from tree.ID) ([]store.JobSummary, tree.ID, error) {
			own := search
			own.Before = from
			found, err := node.Store.SearchJobs(ctx, own)
			examined.Add(int64(found.Examined))
			return found.Jobs, found.Next, err
		},
		id:      func(r store.JobSummary) tree.ID { return r.ID },
		compare: func(a, b store.JobSummary) int { return b.CreatedAt.Compare(a.CreatedAt) },
	}.page(ctx, s)
	return store.SearchResult{Jobs: page.Rows, Next: page.Next, Examined: int(examined.Load())}, page.Cursor, err
}

// WaitingSignals is [store.Store.WaitingSignals] for all nodes.
func (s *Session) WaitingSignals(ctx context.Context, f store.SignalFilter, cursor string) (Page[store.WaitingSignal, tree.ID], error) {
	return idList[store.WaitingSignal, tree.ID]{
		from: f.After, cursor: cursor, limit: f.Limit, within: pgdb.SliceOf(f.RootID),
		read: func(node *Session, from tree.ID) ([]store.WaitingSignal, tree.ID, error) {
			own := f
			own.After = from
			return node.Store.WaitingSignals(ctx, own)
		},
		id:      func(r store.WaitingSignal) tree.ID { return r.ID },
		compare: func(a, b store.WaitingSignal) int { return a.Since.Compare(b.Since) },
	}.page(ctx, s)
}

// Audit is [store.Store.Audit] for all nodes, with a filter from [Session.AuditFilter].
func (s *Session) Audit(ctx context.Context, f store.AuditFilter, cursor string) (Page[store.AuditRow, int64], error) {
	return idList[store.AuditRow, int64]{
		from: f.Before, cursor: cursor, limit: f.Limit, within: slices.Concat(f.OneOf.RootIDs, f.OneOf.JobIDs),
		read: func(node *Session, from int64) ([]store.AuditRow, int64, error) {
			own := f
			own.Before = from
			return node.Store.Audit(ctx, own)
		},
		id:      func(r store.AuditRow) int64 { return r.ID },
		compare: func(a, b store.AuditRow) int { return b.At.Compare(a.At) },
	}.page(ctx, s)
}

// AuditAfter is [store.Store.AuditAfter] for all nodes, with a filter from [Session.AuditFilter].
func (s *Session) AuditAfter(ctx context.Context, after int64, f store.AuditFilter, cursor string) (Page[store.AuditRow, int64], error) {
	return idList[store.AuditRow, int64]{
		from: after, cursor: cursor, limit: f.Limit, within: slices.Concat(f.OneOf.RootIDs, f.OneOf.JobIDs), polled: true,
		read: func(node *Session, from int64) ([]store.AuditRow, int64, error) {
			return node.Store.AuditAfter(ctx, from, f)
		},
		id:      func(r store.AuditRow) int64 { return r.ID },
		compare: func(a, b store.AuditRow) int { return a.At.Compare(b.At) },
	}.page(ctx, s)
}
