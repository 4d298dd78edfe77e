package upgrade_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testpooler"
)

// pooledLocalRuns starts a run behind PgBouncer with each release, and repeats the command with the other while the step runs.
func pooledLocalRuns(old, current site) {
	t := old.t
	current.coppice("migrate up")
	pooled := fmt.Sprintf("postgres://anyone@127.0.0.1:%d/%s?sslmode=disable", testpooler.Start(t, old.db.URL, ""), old.db.Name)
	// Only the first start waits, so that a takeover fails the test instead of blocking it.
	const pipeline = `steps: {pay: {command: [sh, -c, 'echo paid >> ledger; mkdir first || exit 0; until test -e go; do sleep 0.1; done']}}`
	for _, c := range []struct{ holder, rival site }{{current, old}, {old, current}} {
		dir := t.TempDir()
		file := filepath.Join(dir, "p.yaml")
		require.NoError(t, os.WriteFile(file, []byte(pipeline), 0o600))
		payments := func() int {
			ledger, err := os.ReadFile(filepath.Join(dir, "ledger"))
			require.NoError(t, err)
			return strings.Count(string(ledger), "paid")
		}
		running := start(t, on(t, pooled, c.holder.bin.coppice, "run", file))
		eventually(t, "the step has started", func() bool {
			_, err := os.Stat(filepath.Join(dir, "first"))
			return err == nil
		})
		const refusal = "another process is running this pipeline"
		c.rival.fails(refusal, "run", file, "--database-url", pooled)
		c.rival.fails(refusal, "run", file, "--database-url", pooled, "--new")
		c.rival.fails(refusal, "run", file)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
		require.NoError(t, running.Wait())
		require.Equal(t, 1, payments())

		c.rival.coppice("run", file, "--database-url", pooled)
		require.Equal(t, 2, payments(), "the lock ends with its run")
	}
}
