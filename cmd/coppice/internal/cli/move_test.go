package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// newStoreFixture returns a function that runs a command line, and the store of its database.
func newStoreFixture(t *testing.T) (func(format string, args ...any) result, *storetest.Fixture) {
	t.Helper()
	k := storetest.New(t)
	c := newConsole(t).on(k.DB)
	return func(format string, args ...any) result { return c.run(strings.Fields(fmt.Sprintf(format, args...))...) }, k
}

func TestMoveLeavesRunningJobsAndKeepsHoldsAndKeys(t *testing.T) {
	t.Parallel()
	run, k := newStoreFixture(t)
	w := k.Worker()
	ids := k.MustInsert(append(storetest.Tasks(2), tree.New(storetest.Task{}, tree.Dedup("key")))...)
	k.MustClaim(w, "default", 1)
	run("job hold %d", ids[1]).ok()
	require.Contains(t, run("job move --all --to-queue mail").ok(), "2 of 3 jobs moved")
	require.Equal(t, "default", k.MustJob(ids[0]).Queue)
	require.Equal(t, ids[2:], storetest.IDsOf(k.MustClaim(w, "mail", 5)))
	require.Equal(t, "key", k.MustJob(ids[2]).DedupKey)
	require.Contains(t, run("audit --job %d --json", ids[1]).ok(), `queue: \"default\"`)
	moved, err := k.Move(t.Context(), ids[1], store.ScopeJob, storetype.MoveTarget{Queue: "other"}, storetest.Actor())
	require.NoError(t, err)
	require.Contains(t, moved.Woken, "other")
}

func TestMovedJobsKeepTheirGroupAndLimits(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, nodes := range map[string][]*tree.Node{
		"group": {storetest.Grouped("g"), storetest.Grouped("g"), storetest.Grouped("g")},
		"limit": {storetest.Limited("l"), storetest.Limited("l"), storetest.Limited("l")},
		"tree":  {tree.New(storetest.Task{}, tree.MaxRunning(1)).Add(storetest.Tasks(3)...)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run, k := newStoreFixture(t)
			k.Exec(`INSERT INTO coppice.limits (key, max_running) VALUES ('l', 1)`)
			w := k.Worker()
			k.Exec(`UPDATE coppice.workers SET queues = '{default,mail}'`)
			k.MustInsert(nodes...)
			running := k.MustClaim(w, "default", 5)
			run("job move --all --to-queue mail").ok()
			require.Empty(t, k.MustClaim(w, "mail", 5))
			for range 2 {
				k.MustSettle(w, storetest.Completed(&running[0]))
				require.Empty(t, k.MustClaim(w, "default", 5))
				running = k.MustClaim(w, "mail", 5)
				require.Len(t, running, 1)
			}
		})
	}
}

func TestMoveProtectsHiddenDataAndEvidence(t *testing.T) {
	t.Parallel()
	run, k := newStoreFixture(t)
	dead := k.InsertDead(k.Worker(), 2)
	live := k.MustInsert(storetest.Tree(tree.WaitFor("approve", 0)))
	k.Exec(`INSERT INTO coppice.queues (name, hidden, dead_retention) VALUES ('secret', true, NULL), ('brief', false, '1 hour')`)
	run("dlq move --all --to-queue brief --dry-run").fails(exitFailed, "purges dead letters sooner")
	run("dlq move %d --to-queue brief --force", dead[0]).ok()
	run("queue retention brief --archive required --yes").ok()
	run("dlq move %d --to-queue open", dead[0]).fails(exitFailed, "requires archiving")
	run("dlq move %d --to-queue secret", dead[1]).ok()
	run("dlq move --all --to-queue open --force --yes").fails(exitFailed, "is hidden")
	require.Equal(t, "brief", k.MustJob(dead[0]).Queue, "a refusal changes nothing")
	run("job move --all --to-kind other").fails(exitFailed, "built in")
	run("job move --all --to-kind other --to-queue=").fails(exitUsage, "empty")

	// The queue is hidden after the operation has started.
	to := storetype.MoveTarget{Queue: "open"}
	b, err := k.StartJobBulk(t.Context(), store.JobBulkSpec{Kind: store.BulkMove, Scope: store.ScopeJob, IDs: live, To: to}, storetest.Actor())
	require.NoError(t, err)
	run("queue hide default").ok()
	require.EqualValues(t, len(live), k.RunBulk(b.ID).Failed)
	run("tree move %d --to-queue open --dry-run", live[0]).fails(exitFailed, "is hidden")
}

func TestMoveKeepsTheKindsOfAStartedPipeline(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{"id": 1, "kind": "etl", "state": "waiting", "round": 1, "pending": 1, "round_checkpoint": "{}"})
	f.insert("jobs", row{"id": 2, "kind": "etl.load", "root_id": 1, "parent_id": 1, "child_key": "load"})
	for _, id := range []string{"1", "2"} {
		f.run("job", "move", id, "--to-kind", "other").fails(exitFailed, "pipeline")
		f.run("job", "move", id, "--to-queue", "other").ok()
	}
}

func TestMoveEncryptsAgainForTheNewKind(t *testing.T) {
	t.Parallel()
	run, k := newStoreFixture(t)
	keys, err := encryption.ParseKeyring(strings.TrimSpace(run("encryption keygen k1").ok()))
	require.NoError(t, err)
	cipher := payload.NewCipher(keys)
	seal := func(f payload.Field) string {
		value, err := cipher.Encrypt(f, []byte(`{"a":1}`))
		require.NoError(t, err)
		return string(value)
	}
	id := k.InsertDead(k.Worker(), 1)[0]
	k.Exec(`UPDATE coppice.dead_jobs SET args = $1, checkpoint = $2, round_checkpoint = $2, steps = $3`,
		seal(payload.Args("task")), seal(payload.Checkpoint("task")), `{"pay":`+seal(payload.Step("task", "pay"))+`}`)
	run("dlq move %d --to-kind second", id).fails(exitFailed, "no encryption keys")
	run("dlq move %d --to-queue mail", id).ok()

	edit := dlq.Edit{Move: storetype.MoveTarget{Queue: "other", Kind: "second"}, Patch: json.RawMessage(`{"a":1}`)}
	retried, err := dlq.New(k.WithCodec(keys)).EditAndRetry(t.Context(), storetest.Actor(), id, edit, dlq.Options{})
	require.NoError(t, err)
	require.Contains(t, retried.Woken, "other")

	spec := store.JobBulkSpec{Kind: store.BulkMove, Scope: store.ScopeJob, IDs: []tree.ID{id}, To: storetype.MoveTarget{Kind: "third"}}
	b, err := k.WithCodec(keys).StartJobBulk(t.Context(), spec, storetest.Actor())
	require.NoError(t, err)
	_, err = bulk.Step(t.Context(), pgdb.Of(k), b.ID)
	require.ErrorIs(t, err, payload.ErrDecrypt, "a reaper without the keys leaves the work to others")
	_, err = bulk.Run(t.Context(), pgdb.Of(k.WithCodec(keys)), b.ID, nil)
	require.NoError(t, err)
	for column, field := range map[string]payload.Field{
		"args": payload.Args("third"), "steps -> 'pay'": payload.Step("third", "pay"),
		"checkpoint": payload.Checkpoint("third"), "round_checkpoint": payload.Checkpoint("third"),
	} {
		stored := []byte(k.QueryText(`SELECT (` + column + `)::text FROM coppice.jobs`))
		require.True(t, payload.IsEncrypted(stored), column)
		plain, err := cipher.Decrypt(field, stored)
		require.NoError(t, err, column)
		require.JSONEq(t, `{"a":1}`, string(plain))
	}
}
