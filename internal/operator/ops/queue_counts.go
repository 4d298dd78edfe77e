package ops

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/store"
)

// Queues is [store.Store.Queues] with the counts of all nodes. Each setting is that of the first node that has it.
func (s *Session) Queues(ctx context.Context, f store.QueueFilter) ([]store.QueueRow, error) {
	pages, err := Each(ctx, s, func(node *Session) ([]store.QueueRow, error) { return node.Store.Queues(ctx, f) })
	if err != nil || len(pages) == 1 {
		return slices.Concat(pages...), err
	}
	rows := mergeByKey(pages, func(q store.QueueRow) string { return q.Name }, addQueue)
	slices.SortFunc(rows, func(a, b store.QueueRow) int { return cmp.Compare(a.Name, b.Name) })
	return rows[:min(len(rows), jobsql.PageSize(f.Limit))], nil
}

func addQueue(sum *store.QueueRow, q store.QueueRow) {
	*sum = store.QueueRow{
		Name: q.Name, Ready: sum.Ready + q.Ready, Scheduled: sum.Scheduled + q.Scheduled, Due: sum.Due + q.Due,
		Running: sum.Running + q.Running, Waiting: sum.Waiting + q.Waiting, Held: sum.Held + q.Held, Dead: sum.Dead + q.Dead,
		OldestReady: max(sum.OldestReady, q.OldestReady), Circuits: mergeCircuits(sum.Circuits, q.Circuits),

		PausedAt: cmp.Or(sum.PausedAt, q.PausedAt), PausedBy: cmp.Or(sum.PausedBy, q.PausedBy),
		MaxRunning: cmp.Or(sum.MaxRunning, q.MaxRunning), HistoryRetention: cmp.Or(sum.HistoryRetention, q.HistoryRetention),
		DeadRetention: cmp.Or(sum.DeadRetention, q.DeadRetention), DeadFloor: cmp.Or(sum.DeadFloor, q.DeadFloor),
		KeepLogs: cmp.Or(sum.KeepLogs, q.KeepLogs), Archive: sum.Archive || q.Archive, Hidden: sum.Hidden || q.Hidden, Fair: sum.Fair || q.Fair,
	}
}

// Shares is [queues.CountShares] for all nodes.
func (s *Session) Shares(ctx context.Context, queue string, limit int) (out queues.QueueShares, err error) {
	parts, err := Each(ctx, s, func(node *Session) (queues.QueueShares, error) {
		if node == s {
			return queues.CountShares(ctx, pgdb.Of(node.Store), queue, limit)
		}
		return queues.CountShares(ctx, pgdb.Of(node.Store), queue, store.MaxPage) // a share may be large only in total
	})
	if err != nil {
		return out, err
	}
	rows := mergeByKey(pgdb.Column(parts, func(q queues.QueueShares) []queues.ShareRow { return q.Shares }), queues.ShareRow.Name,
		func(sum *queues.ShareRow, r queues.ShareRow) {
			sum.Running, sum.Ready = sum.Running+r.Running, sum.Ready+r.Ready
			sum.OldestReady, sum.AtLeast = max(sum.OldestReady, r.OldestReady), sum.AtLeast || r.AtLeast
		})
	slices.SortStableFunc(rows, func(a, b queues.ShareRow) int {
		return cmp.Or(cmp.Compare(b.Running, a.Running), cmp.Compare(b.Ready, a.Ready))
	})
	out.Shares, out.Total = rows[:min(len(rows), jobsql.PageSize(limit))], len(rows)
	for _, q := range parts {
		out.Fair, out.Running, out.Total = out.Fair || q.Fair, out.Running+q.Running, max(out.Total, q.Total)
		out.AtLeast = out.AtLeast || q.AtLeast || len(parts) > 1 && q.Total > len(q.Shares)
	}
	for i, r := range out.Shares {
		if out.AtLeast && len(parts) > 1 && (r.Type == queues.ShareKey || r.Type == queues.ShareStandalone) {
			out.Shares[i].AtLeast = true // a node may have left it out
		}
	}
	return out, nil
}
