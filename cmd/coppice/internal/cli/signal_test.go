package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestSignalIsShownRejectedAndSent(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("signal", "list").err, "no waiting steps found")
	client, err := engine.NewClient(f.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	r, err := client.Insert(t.Context(),
		tree.New(storetest.Task{}, tree.Expect("paid")).Add(tree.WaitFor("approve", time.Hour, tree.Prompt("Publish?\x1b[2J"))))
	require.NoError(t, err)
	require.NoError(t, client.Close(t.Context()))
	root, step := r.ID.String(), r.IDs[1].String()

	listed := f.run("signal", "list", "--tree", root).ok()
	require.Regexp(t, step+` +approve +`+root+` +task .*Publish\?`, listed)
	require.NotContains(t, listed, "\x1b")
	require.Regexp(t, `signals +1 awaited +coppice signal list`, f.run("status", "--exit-code").ok())
	require.Regexp(t, `(?s)signal:? +approve.*times out.*coppice signal reject `+step, f.run("job", "show", step).ok())
	require.Regexp(t, `waiting for the signal approve.*times out in (59m|1h)`, f.run("job", "explain", step).ok())
	require.Contains(t, f.run("tree", "explain", root).ok(), "waiting for the signal approve")

	f.run("signal", "send", root).fails(exitUsage, "a name is required")
	f.run("signal", "send", root, "aprove").fails(exitFailed, `its signals include "approve", "paid"`)
	f.run("signal", "send", "999999", "approve").fails(exitFailed, "job 999999 not found")
	f.run("signal", "send", step, "--payload", "{").fails(exitUsage, "--payload")
	f.run("job", "seal", step, "--yes").fails(exitFailed, "it waits for a signal")
	require.Contains(t, f.run("signal", "reject", step, "--dry-run").ok(), "would dead-letter job "+step)
	f.terminal, f.stdin = true, "n\n"
	f.run("signal", "send", step).fails(exitFailed, "no changes made")
	f.terminal = false

	require.Contains(t, f.run("signal", "reject", step, "--actor", "bob", "--why", "wrong month").ok(), "dead-lettered job "+step)
	require.Contains(t, f.run("dlq", "show", step).ok(), "it was rejected by bob: wrong month")
	f.run("dlq", "retry", step, "--yes").ok()
	require.Len(t, readJSON[[]view.WaitingSignal](f.run("signal", "list", "--json")), 1)

	require.Contains(t, f.run("signal", "approve", root, "approve", "--payload", `{"n": 1}`, "--actor", "ada").ok(), "completed job "+step)
	require.Contains(t, f.run("signal", "send", root, "approve").ok(), "already sent by ada")
	require.Contains(t, f.run("job", "show", step).ok(), `{"n":1}`)
	require.Contains(t, f.run("signal", "send", root, "paid").ok(), "is kept by job "+root)
	require.Regexp(t, `signal .*bob.*rejected`, f.run("audit", "--job", step).ok())
}
