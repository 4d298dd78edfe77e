package dlq_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

func TestBulkLeavesADeadLetterThatComesToMatch(t *testing.T) {
	t.Parallel()
	k, ctx, by := storetest.New(t), t.Context(), storetest.Actor()
	letters, w := dlq.New(k.Store), k.Worker()
	set := func(columns string) func(tree.ID) {
		return func(id tree.ID) { k.Exec(`UPDATE coppice.dead_jobs SET `+columns+` WHERE id = $1`, int64(id)) }
	}
	one := func(id tree.ID) dlq.Decision { return dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{id}}} }
	for name, c := range map[string]struct {
		filter      dlq.Filter
		leave, join func(tree.ID)
	}{
		"edited": {dlq.Filter{Args: json.RawMessage(`{}`)}, set(`args = '[]'`), set(`args = '{}'`)},
		"moved":  {dlq.Filter{Queue: tree.DefaultQueue}, set(`queue = 'other'`), set(`queue = 'default'`)},
		"unkept": {dlq.Filter{Kept: new(false)}, set(`kept = true`), set(`kept = false`)},
		"undismissed": {
			dlq.Filter{All: true},
			func(id tree.ID) { require.NoError(t, storetest.ErrorOf(letters.Dismiss(ctx, by, one(id)))) },
			func(id tree.ID) { require.NoError(t, storetest.ErrorOf(letters.Undismiss(ctx, by, one(id)))) },
		},
	} {
		for kind, confirmed := range map[dlqtype.BulkKind][]int{dlq.BulkDelete: {0, 3}, dlq.BulkRetry: {3}} {
			for _, n := range confirmed {
				other := k.InsertDead(w, n+1)[0]
				c.leave(other)
				b := k.MustStartBulk(bulk.Spec{Kind: kind, Filter: twin.Of[deadletter.DeadFilter](c.filter)})
				c.join(other)
				done := k.RunBulk(b.ID)
				require.EqualValues(t, n, done.Matched, name)
				require.EqualValues(t, n, done.Jobs, name)
				require.Equal(t, 1, k.MustDeleteDead(other).Entries, name)
				k.FinishAll(w, tree.DefaultQueue)
			}
		}
	}
	_, err := bulk.Cancel(ctx, pgdb.Of(k), k.MustStartBulk(storetest.RetryAll()).ID, by)
	require.NoError(t, err)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.job_bulk_entries`), "an operation that ends removes its lists")

	k.InsertDead(w, 2)
	b := k.MustStartBulk(storetest.RetryAll())
	k.Exec(`DELETE FROM coppice.job_bulk_entries`)
	require.EqualValues(t, 2, k.RunBulk(b.ID).Jobs, "an operation from before 0.6.0 has no lists")
}

func TestLaterBatchesLeaveADeadLetterThatComesToMatch(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, kept)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', '{}', i = 5002 FROM generate_series(1, 5002) i`)
	got, err := dlq.New(k.Store).DeleteMatching(t.Context(), storetest.Actor(), dlq.Filter{Kept: new(false)}, func(dlq.Deleted) {
		k.Exec(`UPDATE coppice.dead_jobs SET kept = false WHERE kept`)
	})
	require.NoError(t, err)
	require.Equal(t, 5001, got.Entries)
	k.RequireState(tree.Dead, 5002)
}
