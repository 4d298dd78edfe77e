package cli

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The pooler has three server connections.
func TestRunsBehindPgBouncerHoldNoConnections(t *testing.T) {
	t.Parallel()
	d := &pipelineDir{behindPgBouncer(t), t.TempDir()}
	d.write("p.yaml", `params: {shop: ""}
steps: {a: {command: [sh, -c, 'echo $shop >> ran; until test -e go; do sleep 0.2; done']}}`)
	var runs []*exec.Cmd
	for shop := range 8 {
		runs = append(runs, d.spawn("run", "p.yaml", "--param", fmt.Sprint("shop=", shop)))
	}
	require.Eventually(t, func() bool { return len(strings.Fields(d.read("ran"))) == len(runs) }, 2*time.Minute, 20*time.Millisecond)
	d.ran("0 1 2 3 4 5 6 7")
	d.start("--param", "shop=1").fails(exitFailed, "another process is running")
	d.start("--param", "shop=1", "--database-url", d.URL).fails(exitFailed, "another process is running")

	require.NoError(t, runs[0].Process.Kill())
	require.Error(t, runs[0].Wait())
	d.write("go", "")
	for _, run := range runs[1:] {
		require.NoError(t, run.Wait())
	}
	const leases = ` WHERE answer->>'token' IS NOT NULL`
	d.exec(`UPDATE {s}.idempotency_keys SET expires_at = now() + interval '1 day'` + leases) // its process is known to be gone
	d.start("--param", "shop=0").fails(exitOK, "continuing tree")
	d.ran("0")
	require.Empty(t, d.column(`SELECT answer FROM {s}.idempotency_keys`+leases))
}
