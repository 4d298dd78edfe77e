package upgrade_test

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestUpgradeFromTheSecondRelease(t *testing.T) { //nolint:tparallel // see the loop
	testspeed.Slow(t)
	t.Parallel()
	old, current := buildRelease(t, secondRelease, "reports"), build(t, compat.Root(t), "reports")
	cases := map[string]func(old, current site){
		"its programs start and use every feature on the newest schema": func(old, current site) {
			current.coppice("migrate up")
			old.coppice("migrate up")
			finishFeatures(old, seedFeatures(old), old.bin, current.bin)
		},
		"its programs keep running through the migration": sharedPipelines,
		"it leaves newer bulk operations alone":           reservedBulks,
		"it sets the retention of an archived queue":      archivedRetention,
		"it works on fair queues":                         fairQueues,
		"it runs a schedule whose job has a share":        scheduledShares,
		"it works beside CompleteTx":                      transactionalCompletions,
		"it keeps to limits beside handovers":             sharedLimits,
		"its examples work with the new command":          releasedExamples,
		"its reaper purges no queue that requires archiving": func(old, current site) {
			archivedQueues(old.t, old.db, old.bin, current.bin)
		},
	}
	for _, dump := range featureDumps(t) {
		cases["the work in "+filepath.Base(dump)+" is finished"] = func(_, current site) {
			var k seeded
			text, err := os.ReadFile(strings.TrimSuffix(dump, ".sql") + ".json")
			require.NoError(current.t, err)
			require.NoError(current.t, json.Unmarshal(text, &k))
			restore(current.t, current.db, dump)
			current.coppice("migrate up")
			finishFeatures(current, k, current.bin)
		}
	}
	for name, run := range cases { // in parallel, they would use up the connections of the server
		t.Run(name, func(t *testing.T) {
			db := testdb.NewWith(t, testdb.Empty{})
			run(site{t, db, old, plain}, site{t, db, current, plain})
			st, err := store.New(db.Pool, db.Schema)
			require.NoError(t, err)
			testcheck.AssertInvariants(t, st)
			db.AssertNoDeadlocks(t)
		})
	}
}

// sharedPipelines has both versions insert, run and approve pipelines.
func sharedPipelines(old, current site) {
	t := old.t
	run := func(inserter, approver site) string {
		id := inserter.report(`{}`)
		approver.approve(id)
		require.Equal(t, reportResult, approver.coppice("tree wait --timeout 2m", id))
		return id
	}
	old.coppice("migrate up")
	admin := bearer(old.coppice("token create admin --role admin"))
	first, api := old.service("work"), old.serve()
	read := func(id string) { api.call(http.StatusOK, "GET /trees/"+id, "", admin) }
	read(run(old, old))
	current.coppice("migrate up")
	read(run(old, current))
	second := current.service("work")
	for range 5 {
		read(run(old, current))
		read(run(current, old))
	}
	api.stop()
	assert.NotContains(t, first.stop(t)+second.stop(t), "SQLSTATE")
	assert.Empty(t, list[string](t, old.db.Pool, `SELECT error FROM coppice.job_errors`))
}

// releasedExamples runs the README's CSV pipeline on ten rows that the release has inserted, and the release's Python client.
func releasedExamples(old, current site) {
	t := old.t
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	file := func(name string) string { return filepath.Join(old.bin.source, name) }
	old.coppice("migrate up")
	table, err := os.ReadFile(file("examples/timezones/zones.csv"))
	require.NoError(t, err)
	head := strings.Join(strings.SplitAfter(string(table), "\n")[:11], "")
	id := old.output(head, old.bin.coppice, "tree", "insert", "--each", "-", "--kind", "zone", "--parent-kind", "total")
	token := old.coppice("token create app --role worker,producer")
	current.coppice("migrate up")
	current.coppice("work --kind zone --kind total --until-idle -- python3", file("examples/timezones/zones.py"))
	assert.JSONEq(t, `{"zones": 10, "north": 5, "south": 5}`, current.coppice("tree wait", id))

	api := current.serve()
	client := old.command("python3", "-B", file("clients/python/examples/count_words.py"))
	client.Env = append(client.Env, "PYTHONPATH="+file("clients/python/src"), "COPPICE_API_URL="+api.url, "COPPICE_API_TOKEN="+token)
	assert.Equal(t, "9 words\n", succeed(t, client))
	api.stop()
}

func featureDumps(t *testing.T) []string {
	t.Helper()
	dumps, err := filepath.Glob("testdata/features/*.sql")
	require.NoError(t, err)
	require.Contains(t, dumps, filepath.Join("testdata", "features", "0.2.0.sql"))
	return dumps
}

func TestEveryFeatureThatAReleaseStoredSurvivesMigration(t *testing.T) {
	t.Parallel()
	for _, dump := range featureDumps(t) {
		db := testdb.NewWith(t, testdb.Empty{})
		restore(t, db, dump)
		requireEveryFeature(t, db.Pool)
		migrateWithoutLoss(t, db)
	}
}
