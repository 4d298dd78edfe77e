package ops

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// Limits is [store.Store.Limits] with the jobs and tokens of all nodes. The limits themselves are per node.
func (s *Session) Limits(ctx context.Context, after string, limit int) ([]storetype.LimitRow, error) {
	pages, err := Each(ctx, s, func(node *Session) ([]storetype.LimitRow, error) { return node.Store.Limits(ctx, after, limit) })
	if err != nil || len(pages) == 1 {
		return slices.Concat(pages...), err
	}
	// The database's collation orders the keys, so they are merged without sorting.
	rows, _ := mergePages(pages, len(pages)*store.MaxPage, func(a, b storetype.LimitRow) int { return cmp.Compare(a.Key, b.Key) })
	rows = mergeByKey([][]storetype.LimitRow{rows}, func(l storetype.LimitRow) string { return l.Key }, func(sum *storetype.LimitRow, l storetype.LimitRow) {
		sum.Running, sum.Parked, sum.Tokens = sum.Running+l.Running, sum.Parked+l.Parked, sum.Tokens+l.Tokens
		sum.NextToken = min(cmp.Or(sum.NextToken, l.NextToken), cmp.Or(l.NextToken, sum.NextToken))
	})
	return rows[:min(len(rows), max(limit, 1), store.MaxPage)], nil
}

// LimitUse is [claim.LimitUse] for all nodes.
func (s *Session) LimitUse(ctx context.Context, key string) (running, parked int, err error) {
	uses, err := Each(ctx, s, func(node *Session) (use storetype.LimitRow, err error) {
		use.Running, use.Parked, err = claim.LimitUse(ctx, pgdb.Of(node.Store), key)
		return use, err
	})
	for _, use := range uses {
		running, parked = running+use.Running, parked+use.Parked
	}
	return running, parked, err
}

// LimitOf is [claim.LimitOf] of the first node that has the limit.
func (s *Session) LimitOf(ctx context.Context, key string) (claim.Limit, error) {
	limits, err := Each(ctx, s, func(node *Session) (claim.Limit, error) { return claim.LimitOf(ctx, pgdb.Of(node.Store), key) })
	return cmp.Or(limits...), err
}

// SetLimit gives each node the whole limit. It fails like [Session.Set].
func (s *Session) SetLimit(ctx context.Context, key string, l claim.Limit, by store.By) error {
	_, err := s.Set(ctx, func(st *store.Store) (bool, error) { return true, claim.SetLimit(ctx, pgdb.Of(st), key, l, by) })
	return err
}
