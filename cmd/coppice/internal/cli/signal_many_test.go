package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestManySignalsAreCountedAndAnswered(t *testing.T) {
	t.Parallel()
	run, k := newStoreFixture(t)
	ids := k.MustInsert(tree.WaitFor("approve", 0), tree.WaitFor("approve", 0), tree.WaitFor("approve", 0), tree.WaitFor("paid", 0))
	run("signal send --signal approve").fails(exitUsage, "complete 3 steps")
	run("signal send --queue default --yes").fails(exitUsage, "--signal")
	run("signal send --signal approve --queue= --yes").fails(exitUsage, "queue")
	require.Equal(t, "1 of 1 step rejected\n", run("signal reject --signal approve --tree %d --yes", ids[0]).ok())
	require.Equal(t, "2 of 2 steps completed\n", run("signal send --signal approve --payload 5 --yes").ok())
	require.Equal(t, []tree.State{tree.Dead, tree.Completed, tree.Completed, tree.Waiting}, k.States(ids...))
	_, err := signals.SendAll(t.Context(), pgdb.Of(k), ids, storetype.Delivery{Actor: "ann", Strict: true})
	require.ErrorIs(t, err, tree.ErrStrict)
	k.RequireState(tree.Waiting, ids[3])
	delivered, err := signals.SendAll(t.Context(), pgdb.Of(k), ids, storetype.Delivery{Actor: "ann"})
	require.NoError(t, err)
	require.Equal(t, 1, delivered, "those that no longer wait are skipped")
}

func TestConfirmedCommandsDoNotReadLikeDryRuns(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	run, k := newStoreFixture(t)
	k.InsertDeadTree(k.Worker(), 3)
	k.AgeDead("2 days")
	step := k.MustInsert(storetest.Tree(tree.WaitFor("approve", 0)))[0]
	require.Contains(t, run(`dlq edit --all --set-json a="would\u0020be" --yes`).err, `"would`, "values are not reworded")
	for _, command := range []string{
		"signal send " + step.String() + " approve", "dlq edit --all --priority 2", "queue retention default --dead 1d",
		"dlq delete --id 2", "dlq retry --id 3", "job cancel 4",
	} {
		got := run("%s --yes", command)
		require.NotContains(t, got.ok()+got.err, "would", command)
	}
}
