//go:build unix

package cli

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// actionCluster is a console on a cluster of two nodes.
type actionCluster struct {
	*console
	servers *testcluster.Cluster
	nodes   []*storetest.Fixture
}

func newActionCluster(t *testing.T) *actionCluster {
	t.Helper()
	c := &actionCluster{console: newConsole(t), servers: testcluster.New(t, 2)}
	c.env[app.DatabaseEnv] = c.servers.URL
	for _, n := range c.servers.Nodes {
		c.nodes = append(c.nodes, &storetest.Fixture{Store: n.Store, T: t, DB: &testdb.DB{Pool: n.Pool, Schema: n.Store.Schema()}})
	}
	return c
}

// reset leaves each node with only that many dead letters, and returns their IDs.
func (c *actionCluster) reset(counts ...int) (ids []tree.ID) {
	c.run("job", "cancel", "--all", "--yes").ok()
	c.run("dlq", "delete", "--all", "--yes").ok()
	for i, k := range c.nodes {
		ids = append(ids, k.InsertDead(k.Worker(), counts[i])...)
	}
	return ids
}

func (c *actionCluster) count(rows string) []int {
	return view.List(c.nodes, func(k *storetest.Fixture) int { return k.QueryInt(`SELECT count(*) FROM coppice.` + rows) })
}

func (c *actionCluster) startRetry(flags ...string) (dlqtype.BulkID, string) {
	id := readJSON[view.Retry](c.run(append([]string{"dlq", "retry", "--all", "--yes", "--no-wait", "--json"}, flags...)...)).Bulk.ID
	return id, fmt.Sprint(id)
}

// stepUntil does what a node's reaper does, until its part has the state.
func (c *actionCluster) stepUntil(number int, id dlqtype.BulkID, state dlqtype.BulkState) (step *bulk.StepResult) {
	c.t.Helper()
	node, err := cluster.ByNumber(c.t.Context(), c.servers.DB, number)
	require.NoError(c.t, err)
	require.Eventually(c.t, func() bool {
		step, err = bulk.Step(c.t.Context(), node.DB, id)
		return err != nil || step.State == state || step.State.Ended()
	}, storetest.Timeout, 20*time.Millisecond)
	require.NoError(c.t, err)
	require.Equal(c.t, state, step.State)
	return step
}

func TestClusterBulkRetryIsOneOperation(t *testing.T) {
	t.Parallel()
	c := newActionCluster(t)
	one, two := c.nodes[0], c.nodes[1]
	ids := c.reset(6, 2)
	id, name := c.startRetry("--rate", "400", "--release")
	require.Equal(t, []int{1, 0}, c.count(`bulks WHERE pace = 300`))
	require.Equal(t, []int{0, 1}, c.count(`bulks WHERE pace = 100`))
	require.Contains(t, c.run("bulk", "pause", name).ok(), "8 of 8 left")
	require.Equal(t, []int{1, 1}, c.count(`bulks WHERE state = 'paused'`))
	c.run("bulk", "resume", name).ok()
	list := readJSON[[]view.Bulk](c.run("bulk", "list", "--json"))
	require.Len(t, list, 1)
	require.InDelta(t, 400, list[0].Pace, 1e-9)
	require.True(t, list[0].Options.Release)

	// The others go on without a node, and it catches up.
	c.servers.Nodes[0].Kill()
	c.run("dlq", "delete", "--all", "--yes").fails(exitDatabase, "no changes made")
	c.run("dlq", "keep", ids[7].String()).ok()
	c.run("dlq", "list", "--tree", ids[7].String()).ok()
	c.run("dlq", "export", ids[7].String()).ok()
	c.stepUntil(2, id, dlq.BulkDone)
	shown := c.run("bulk", "show", name, "--json")
	require.Equal(t, exitDatabase, shown.code)
	b := parseJSON[view.Bulk](t, shown.out)
	require.Equal(t, dlq.BulkRunning, b.State)
	require.EqualValues(t, 6, b.Left)
	require.Contains(t, b.Why, "node 1")
	watched := make(chan result, 1)
	go func() { watched <- c.run("bulk", "watch", name) }()
	c.servers.Nodes[0].Start()
	require.Contains(t, (<-watched).ok(), "8 dead")
	one.CompleteNext(one.Worker(), tree.DefaultQueue, 6)
	two.CompleteNext(two.Worker(), tree.DefaultQueue, 2)
	require.Contains(t, c.run("bulk", "watch", name, "--wait").ok(), "8 completed")

	// A node learns of a cancellation from a part that has ended.
	c.reset(1, 2)
	id, name = c.startRetry()
	c.stepUntil(1, id, dlq.BulkDone)
	c.servers.Nodes[1].Kill()
	require.Equal(t, exitDatabase, c.run("bulk", "cancel", name, "--yes").code)
	c.servers.Nodes[1].Start()
	require.Zero(t, c.stepUntil(2, id, dlq.BulkCancelled).Jobs)

	// A paused part gets no steps, but a reaper's list finds the resumption that it missed.
	c.reset(1, 2)
	_, name = c.startRetry()
	c.run("bulk", "pause", name).ok()
	c.servers.Nodes[1].Kill()
	require.Equal(t, exitDatabase, c.run("bulk", "resume", name).code)

	// Meanwhile, a retry by filter goes on, and says what it leaves out.
	c.run("dlq", "keep", "--tree", one.InsertDead(one.Worker(), 1)[0].String(), "--yes").ok()
	c.run("dlq", "retry", "--exclude-cause", "0123abcd", "--yes").fails(exitDatabase, "list the causes again")
	partial := c.run("dlq", "retry", "--all", "--yes")
	partial.fails(exitDatabase, "warning: cannot reach node 2")
	require.Regexp(t, "done: .*2 dead.*node 2 was down at the start", partial.out)
	c.run("job", "cancel", "--all", "--yes").fails(exitDatabase, "no changes made")
	c.run("job", "hold", "--all").fails(exitDatabase, "only the other nodes")
	c.servers.Nodes[1].Start()
	require.Equal(t, []int{2, 0}, c.count("jobs WHERE held"))
	require.Equal(t, []int{0, 2}, c.count("dead_jobs"))
	c.run("reaper", "run").ok()
	require.Equal(t, []int{0, 0}, c.count("dead_jobs"))
	for _, k := range c.nodes {
		lagging, err := integrity.LaggingSequences(t.Context(), pgdb.Of(k))
		require.NoError(t, err)
		require.Empty(t, lagging)
	}
}

func TestClusterCanaryAndStopConditionCoverAllNodes(t *testing.T) {
	t.Parallel()
	c := newActionCluster(t)
	one, two := c.nodes[0], c.nodes[1]
	for _, passes := range []bool{false, true} {
		c.reset(8, 4)
		id, name := c.startRetry("--canary", "3")
		require.Zero(t, one.MustStepBulk(id).Jobs, "with its own URL, a node cannot see the others")
		c.stepUntil(1, id, dlq.BulkCanary)
		c.stepUntil(2, id, dlq.BulkCanary)
		require.Equal(t, []int{2, 1}, c.count("jobs"))
		one.CompleteNext(one.Worker(), tree.DefaultQueue, 2)
		require.Contains(t, c.stepUntil(1, id, dlq.BulkRunning).Why, "node 2")
		if passes {
			two.CompleteNext(two.Worker(), tree.DefaultQueue, 1)
			require.Contains(t, c.run("bulk", "watch", name).ok(), "12 dead")
			continue
		}
		two.Kill(two.Worker(), tree.DefaultQueue, 1)
		require.Regexp(t, "stopped.*node 2.*canary failed", c.run("bulk", "watch", name).out)
		require.Equal(t, []int{6, 4}, c.count("dead_jobs"))
	}

	c.reset(3, 3)
	id, name := c.startRetry("--rate", "1/h", "--stop", "0.5", "--stop-after", "2")
	for i, k := range c.nodes {
		c.stepUntil(i+1, id, dlq.BulkRunning)
		k.Kill(k.Worker(), tree.DefaultQueue, 1)
	}
	require.Contains(t, c.run("bulk", "watch", name).out, "2 of 2 finished jobs died again")
}

func TestClusterActionsSpanTheNodes(t *testing.T) {
	t.Parallel()
	c := newActionCluster(t)
	ids := view.List(c.reset(3, 3), tree.ID.String)
	do := func(args ...string) result { return c.run(append(args, "--yes", "--json", "--why", "a test")...) }
	require.NotContains(t, c.run("dlq", "retry", "--all", "--dry-run", "--canary", "2").err, "warning")
	require.Equal(t, 6, readJSON[view.Keep](do("dlq", "keep", "--all")).Changed)
	require.Equal(t, 2, readJSON[view.Keep](do("dlq", "unkeep", ids[0], ids[3])).Changed)
	require.Equal(t, 6, readJSON[view.Edit](do("dlq", "move", "--all", "--to-queue", "other")).Written)
	require.Equal(t, 2, readJSON[view.Decision](do("dlq", "dismiss", ids[0], ids[3])).Changed)
	require.Equal(t, 2, readJSON[view.Decision](do("dlq", "undismiss", "--all")).Changed)
	partial := do("dlq", "retry", ids[4], ids[1], "7")
	partial.fails(exitFailed, "it refused 1 of its entries (not_dead)")
	retried := parseJSON[view.Retry](t, partial.out)
	require.Equal(t, []int{2, 1}, []int{retried.Jobs, retried.Total()})
	require.EqualValues(t, 2, readJSON[view.JobBulk](do("job", "hold", ids[1], ids[4])).Bulk.Jobs)
	do("job", "release", ids[4]).ok()
	do("job", "rescue", ids[4]).fails(exitFailed, "): job "+ids[4]+" is not running")
	require.Equal(t, []int{1, 0}, c.count("jobs WHERE held"))
	require.EqualValues(t, 2, readJSON[view.JobBulk](do("job", "move", "--all", "--to-queue", "third")).Bulk.Jobs)

	// What was confirmed bounds the total, although no node exceeds it alone.
	c.terminal, c.stdin = true, "y\n"
	for _, action := range []string{"delete", "dismiss"} {
		c.beforeRead = func() {
			c.nodes[1].InsertDead(c.nodes[1].Worker(), 1)
			c.nodes[1].AgeDead("1 hour")
		}
		c.run("dlq", action, "--all", "--why", "a test").fails(exitFailed, "the selection has grown")
	}
	require.Equal(t, []int{0, 0}, c.count("bulks"))
	c.beforeRead = func() { c.nodes[1].InsertDead(c.nodes[1].Worker(), 1) }
	require.Contains(t, c.run("dlq", "dismiss", "--all", "--why", "a test").ok(), "6 dead letters")
	require.Equal(t, []int{0, 1}, c.count("dead_jobs"))

	// Operations are listed by time, although the second node's IDs are higher.
	older := readJSON[view.JobBulk](do("job", "hold", "--all", "--node", "2")).Bulk.ID
	newer := readJSON[view.JobBulk](do("job", "release", "--all")).Bulk.ID
	require.Equal(t, newer, readJSON[[]view.Bulk](c.run("bulk", "list", "--json", "--limit", "1"))[0].ID)
	rest := readJSON[[]view.Bulk](c.run("bulk", "list", "--json", "--before", fmt.Sprint(newer)))
	require.Len(t, rest, 3)
	require.Equal(t, older, rest[0].ID)
}
