package ops

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/upkeep/rekey"
)

// KeysInUse is [rekey.Usage] for all nodes. It needs every one, because a key that it omits may be dropped.
func (s *Session) KeysInUse(ctx context.Context) ([]rekey.KeyUse, error) {
	lists, err := Each(ctx, s, func(node *Session) ([]rekey.KeyUse, error) { return rekey.Usage(ctx, node.db()) })
	if err := cmp.Or(err, s.RequireAll(ctx)); err != nil {
		return nil, err
	}
	uses := mergeByKey(lists, func(u rekey.KeyUse) [2]string { return [2]string{u.KeyID, u.Table} },
		func(sum *rekey.KeyUse, u rekey.KeyUse) { sum.Payloads += u.Payloads })
	if len(lists) > 1 {
		slices.SortStableFunc(uses, func(a, b rekey.KeyUse) int { return cmp.Compare(a.KeyID, b.KeyID) })
	}
	return uses, nil
}

// Reencrypt is [rekey.Run] on all nodes at once. After an error, the result reports what was done.
func (s *Session) Reencrypt(ctx context.Context) (sum rekey.Result, err error) {
	var mu sync.Mutex
	_, err = Each(ctx, s, func(node *Session) (struct{}, error) {
		got, err := rekey.Run(ctx, node.db(), s.By)
		mu.Lock()
		defer mu.Unlock()
		sum.KeyID, sum.Rewritten = cmp.Or(sum.KeyID, got.KeyID), sum.Rewritten+got.Rewritten
		sum.Undecryptable, sum.Remaining = sum.Undecryptable+got.Undecryptable, sum.Remaining+got.Remaining
		return struct{}{}, err
	})
	return sum, cmp.Or(err, s.Incomplete())
}
