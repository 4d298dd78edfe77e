package upgrade_test

import (
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/tests/compat/upgrade/pipeline"
	"github.com/coppicehq/coppice/tree"
)

// fairQueues has 0.2.0 reap an idle fair queue, and work on one, alone and beside a newer worker.
func fairQueues(old, current site) {
	current.coppice("migrate up")
	current.coppice("queue fair", plain)
	current.exec(`UPDATE coppice.queues SET idle_since = now() - interval '1 year'`)
	old.coppice("reaper run --keep-idle 30d")
	require.Equal(old.t, 1, count(old.t, old.db.Pool, `queues WHERE fair`))

	items := strings.Repeat(`,{"kind": "item", "args": {"Value": 1}}`, 100)[1:]
	for _, s := range []site{old, current} {
		defer s.service("work").stop(s.t) //nolint:gocritic // both run until the end
		for _, share := range []string{`"a"`, `"b"`, `null`} {
			current.insert(`{"kind": "sum", "share": ` + share + `, "children": [` + items + `]}`)
		}
		current.await(0, `jobs`)
	}
	require.Equal(old.t, 6, count(old.t, old.db.Pool, `history WHERE kind = 'sum' AND result::text = '100'`))
	require.Equal(old.t, 404, count(old.t, old.db.Pool, `history WHERE meta ->> 'coppice.share' IS NOT NULL`))
	old.coppice("doctor")
}

// scheduledShares has 0.2.0 start and work the runs of a schedule with shares, alone and beside a newer service.
func scheduledShares(old, current site) {
	t, ctx := old.t, old.t.Context()
	current.coppice("migrate up")
	current.coppice("queue fair", plain)
	client, err := engine.NewClient(old.db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	defer func() { require.NoError(t, client.Close(ctx)) }()
	scheduler, err := schedule.New(client, schedule.Config{})
	require.NoError(t, err)
	items := []*tree.Node{tree.New(pipeline.Item{Value: 1}), tree.New(pipeline.Item{Value: 2}, tree.Share("b"))}
	_, err = scheduler.Create(ctx, schedule.Definition{
		Name: "shared", Cron: "@every 1s", Overlap: schedule.OverlapAllow, Job: pipeline.Total(3, items, tree.Share("a")),
	}, schedule.By{Actor: "test"})
	require.NoError(t, err)

	runs := func() int { return count(t, old.db.Pool, `history WHERE kind = 'sum' AND result::text = '3'`) }
	for _, s := range []site{old, current} {
		defer s.service("work").stop(t) //nolint:gocritic // both run until the end
		before := runs()
		s.coppice("schedule trigger --yes shared")
		eventually(t, "ticks have run", func() bool { return runs() >= before+3 })
	}
	old.coppice("schedule pause --yes shared")
	current.await(0, `jobs`)
	require.Equal(t, 2*runs(), count(t, old.db.Pool, `history WHERE meta ->> 'coppice.share' = 'a'`))
	require.Equal(t, runs(), count(t, old.db.Pool, `history WHERE meta ->> 'coppice.share' = 'b'`))
}
