package upgrade_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/tests/compat/upgrade/pipeline"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// besideTheRelease starts the release's worker and reaper, migrates the schema under them, and returns a current client.
func besideTheRelease(t *testing.T, db *testdb.DB, old, current programs, outage string) (*process, *engine.Client) {
	t.Helper()
	worker := start(t, on(t, db.URL, old.pipeline, "work", outage))
	eventually(t, "the release has started", func() bool { return count(t, db.Pool, `workers`) > 0 })
	succeed(t, on(t, db.URL, current.coppice, "migrate", "up"))
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close(t.Context()) }) // the context has ended, and nothing waits for a wake-up
	return worker, client
}

func insert(t *testing.T, client *engine.Client, node *tree.Node) []tree.ID {
	t.Helper()
	receipt, err := client.Insert(t.Context(), node)
	require.NoError(t, err)
	return receipt.IDs
}

func awaitTotal(t *testing.T, db *testdb.DB, root tree.ID, want int) {
	t.Helper()
	eventually(t, fmt.Sprint("tree ", root, " completes"), func() bool { return count(t, db.Pool, `history WHERE id = $1`, root) == 1 })
	require.Equal(t, []string{fmt.Sprint(want)}, list[string](t, db.Pool, `SELECT result::text FROM coppice.history WHERE id = $1`, root))
}

// signalSteps has the release work on trees with steps that wait for a signal.
func signalSteps(t *testing.T, db *testdb.DB, old, current programs) {
	t.Helper()
	worker, client := besideTheRelease(t, db, old, current, filepath.Join(t.TempDir(), "outage"))
	waiting := func(timeout time.Duration) (root, step tree.ID) {
		ids := insert(t, client, pipeline.Total(8, []*tree.Node{tree.WaitFor("go", timeout), tree.New(pipeline.Item{Value: 1})}))
		return ids[0], ids[1]
	}
	send := func(root tree.ID) {
		_, err := client.SendSignal(t.Context(), root, engine.Delivery{Name: "go", Payload: 7, Actor: "ann"})
		require.NoError(t, err)
	}
	patient, step := waiting(time.Hour)
	late, lateStep := waiting(time.Millisecond)
	eventually(t, "the items complete, and a step times out", func() bool {
		return count(t, db.Pool, `history`) == 2 && count(t, db.Pool, `dead_jobs WHERE id = $1 AND reason = 'never_sealed'`, lateStep) == 1
	})
	require.Equal(t, 1, count(t, db.Pool, `jobs WHERE id = $1 AND state = 'waiting' AND attempt = 0`, step))
	send(patient)
	awaitTotal(t, db, patient, 8)

	succeed(t, on(t, db.URL, current.coppice, "dlq", "retry", fmt.Sprint(lateStep), "--yes"))
	require.Equal(t, 1, count(t, db.Pool, `jobs WHERE id = $1 AND state = 'waiting' AND seal_by > now()`, lateStep), "it waits again")
	send(late)
	awaitTotal(t, db, late, 8)
	worker.stop(t)
}

// limitedTrees has the release work on trees with a limit, which it ignores without losing a job.
func limitedTrees(t *testing.T, db *testdb.DB, old, current programs) {
	t.Helper()
	ctx, by := t.Context(), engine.By{Actor: "ann"}
	coppice := func(args ...string) { succeed(t, on(t, db.URL, current.coppice, args...)) }
	outage := filepath.Join(t.TempDir(), "outage")
	require.NoError(t, os.WriteFile(outage, nil, 0o600))
	release, client := besideTheRelease(t, db, old, current, outage)
	item := func(fault pipeline.Fault, queue string) *tree.Node {
		return tree.New(pipeline.Item{Value: 1, Fault: fault}, tree.Queue(queue))
	}
	const mail, unserved = pipeline.MailQueue, "unserved"
	_, err := client.Store().PauseQueue(ctx, tree.DefaultQueue, by) // where the children of a fan-out go
	require.NoError(t, err)
	ids := insert(t, client, pipeline.Total(8, []*tree.Node{
		item(pipeline.Hangs, mail), item(pipeline.Hangs, mail), item(pipeline.Dies, mail), item("", unserved), item("", unserved),
		tree.New(pipeline.Sum{Want: 5, Fan: 5}, tree.Queue(mail)),
	}, tree.MaxRunning(1)))
	eventually(t, "the release exceeds the limit", func() bool {
		return count(t, db.Pool, `jobs WHERE state = 'running' AND checkpoint IS NOT NULL`) == 2 &&
			count(t, db.Pool, `jobs WHERE parent_id = $1`, ids[6]) == 5 && count(t, db.Pool, `dead_jobs`) == 1
	})
	require.Equal(t, 5, count(t, db.Pool, `jobs WHERE tree_limit IS NULL`), "the children that it adds have no limit")
	require.Equal(t, 1, count(t, db.Pool, `dead_jobs WHERE tree_limit IS NULL`), "nor does its dead letter")
	require.NoError(t, os.Remove(outage))
	_, err = client.Store().ResumeQueue(ctx, tree.DefaultQueue, by)
	require.NoError(t, err)
	coppice("dlq", "retry", "--all", "--yes")
	eventually(t, "the release runs the others", func() bool { return count(t, db.Pool, `history`) == 7 })

	worker, err := engine.NewWorker(client, pipeline.Handlers(func() bool { return false }),
		engine.WorkerConfig{Queues: map[string]engine.QueueConfig{unserved: {}}, PollInterval: 100 * time.Millisecond})
	require.NoError(t, err)
	require.NoError(t, worker.Start(ctx))
	defer func() { require.NoError(t, worker.Stop(ctx)) }()
	eventually(t, "a current worker parks its jobs behind the release's", func() bool { return count(t, db.Pool, `jobs WHERE parked`) == 2 })
	for _, hanging := range ids[1:3] {
		_, err := client.Cancel(ctx, hanging, engine.ScopeJob, by)
		require.NoError(t, err)
	}
	eventually(t, "the release ends its jobs", func() bool { return count(t, db.Pool, `history WHERE state = 'cancelled'`) == 2 })
	coppice("reaper", "run")
	awaitTotal(t, db, ids[0], 8)
	release.stop(t)
}
