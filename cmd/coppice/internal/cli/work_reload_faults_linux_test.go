package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// loseDatabase ends the worker's connections, and refuses new ones. A backend that is starting may have passed the limit before it
// appears in pg_stat_activity. It holds locks meanwhile, so this waits for such backends first.
func (w *reloadingWorker) loseDatabase() {
	w.exec(`ALTER ROLE app CONNECTION LIMIT 0`)
	w.exec(`DO $$ BEGIN
		WHILE EXISTS (SELECT pid FROM pg_locks EXCEPT SELECT pid FROM pg_stat_activity) LOOP
			PERFORM pg_sleep(0.01), pg_stat_clear_snapshot();
		END LOOP;
	END $$`)
	w.exec(`SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'`)
}

func TestReloadTakesEffectWhenTheDatabaseIsBack(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := startReloading(t, onOwnServer(t).fixture)
	w.loseDatabase()
	w.put("a", "steps: {s: {script: echo new >> $OUT/ran}}")
	w.hangUp()
	w.awaitText("log", "the reload waits for the database", 1)
	w.exec(`ALTER ROLE app CONNECTION LIMIT -1`)
	w.awaitText("log", "reloaded: added a", 1)
	w.trigger("a")
	w.awaitText("ran", "new", 1)
}

func TestBurstsOfReloadsKeepTheTotalConcurrencyUntilIdle(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := &reloadingWorker{pipelineDir: &pipelineDir{newFixture(t), t.TempDir()}}
	require.NoError(t, os.Mkdir(w.path("p"), 0o700))
	serve := func(kind string) {
		w.write("next", fmt.Sprintf("kinds: {%s: {command: [sh, -ec, 'mkdir alone; %s; rmdir alone']}}", kind, w.gated(kind)))
		require.NoError(t, os.Rename(w.path("next"), w.path("p/kinds.yaml")))
	}
	serve("old")
	w.insertDocument(`{"kind": "old", "max_attempts": 1}`)
	w.insertDocument(`{"kind": "new", "queue": "other", "max_attempts": 1}`)
	w.launch("--until-idle", "--total-concurrency", "1")
	w.awaitText("ran", "old", 1)
	for i := range 100 {
		serve(fmt.Sprint("k", i))
		w.hangUp()
	}
	serve("new")
	w.hangUp()
	w.awaitColumn("{new}", `SELECT kinds FROM {s}.workers`)
	entries, err := os.ReadDir(w.path("tmp"))
	require.NoError(t, err)
	assert.Len(t, entries, 1)
	w.write("new", "")
	w.write("old", "")
	require.NoError(t, w.process.Wait())
	w.ran("new old")
}

func TestReloadReachesANodeThatWasDown(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	c := testcluster.New(t, 2)
	k := newConsole(t)
	k.env[app.DatabaseEnv] = c.URL
	w := startReloading(t, &fixture{DB: &testdb.DB{URL: c.URL}, console: k})
	serve := func(version string, slots int) {
		w.write("p/kinds.yaml", fmt.Sprintf("queues: {q: %d}\nkinds: {%s: {command: [sh, -c, '%s']}}", slots, version, w.gated(version)))
		require.Contains(t, w.reload(), "reloaded: ")
	}
	serve("old", 1)
	w.run("job", "insert", "--kind", "old", "--queue", "q", "--node", "1").ok()
	w.awaitText("ran", "old", 1)
	for range 2 {
		w.run("job", "insert", "--kind", "new", "--queue", "q", "--node", "2").ok()
	}
	c.Nodes[1].Kill()
	w.put("a", "steps: {s: {max_running: 1, script: echo step >> $OUT/ran}}")
	serve("new", 2)
	w.trigger("a")
	w.awaitText("ran", "step", 1)
	c.Nodes[1].Start()
	w.awaitText("ran", "new", 1)
	assert.Never(t, func() bool { return strings.Count(w.read("ran"), "new") > 1 }, time.Second, 50*time.Millisecond)
	w.write("old", "")
	w.awaitText("ran", "new", 2)
}

// The moment between a supervisor's fork and its new session cannot be held open, so this takes many signals and many supervisors.
func TestReloadsOfTheProcessGroupCostNoAttempt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := startReloading(t, newFixture(t), "--concurrency", "100")
	w.deploy("a", "steps: {l: {script: seq 100}, s: {each: l, max_attempts: 5, script: 'echo try$COPPICE_ATTEMPT >> $OUT/ran; exec sleep 600'}}")
	w.trigger("a")
	require.Eventually(t, func() bool {
		w.hangUp()
		return strings.Count(w.read("ran"), "try") == 100
	}, 5*time.Minute, time.Millisecond)
	assert.Equal(t, 100, strings.Count(w.read("ran"), "try1"))
}
