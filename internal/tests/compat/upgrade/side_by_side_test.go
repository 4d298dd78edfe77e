package upgrade_test

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// TestUpgrades builds the current programs once, for all cases that run processes.
func TestUpgrades(t *testing.T) { //nolint:tparallel // in parallel, the cases would use up the connections of the server
	testspeed.Slow(t)
	t.Parallel()
	applications := []string{"reports", "digest"}
	if os.Getenv("COPPICE_ALL") != "" { // only the cases of older releases need it
		applications = append(applications, "pipeline/cmd")
	}
	current := build(t, compat.Root(t), applications...)
	t.Run("stored work", func(t *testing.T) { finishStoredWork(t, current) })
	t.Run(lastVersion, func(t *testing.T) { besideTheLastRelease(t, current) })
	for version, run := range map[string]func(*testing.T, programs){
		"0.1.0": besideTheFirstRelease, "0.2.0": besideTheSecondRelease, "0.3.0": besideTheThirdRelease, "0.4.0": besideTheFourthRelease,
	} {
		t.Run(version, func(t *testing.T) {
			testspeed.Long(t)
			run(t, current)
		})
	}
}

func besideTheLastRelease(t *testing.T, current programs) {
	t.Helper()
	runCases(t, buildRelease(t, compat.LastCommit, "reports"), current, cases{
		"its programs start and use every feature on the newest schema": sharedFeatures,
		"its programs keep running through the migration":               sharedPipelines,
		"its worker undoes trees through the migration":                 sharedSagas,
		"its worker serves a pipeline file through the migration":       sharedPipelineFiles,
		"its worker serves needs through the migration":                 sharedNeeds,
		"neither release takes over a local run behind a pooler":        pooledLocalRuns,
		"it keeps to limits beside handovers":                           sharedLimits,
		"what its reaper keeps is kept after the upgrade":               func(old, current site) { keptByTheRelease(old, current, lastVersion) },
		"its failures on the newest schema are recovered":               sharedRecovery,
		"the periods of its scheduler are recorded":                     periodsOfAnOlderScheduler,
		"its runs on the newest schema are finished":                    runsOnTheNewestSchema,
	})
}

func runsOnTheNewestSchema(old, current site) {
	testspeed.Long(old.t)
	current.coppice("migrate up")
	f := newPipelineFolder(old.t)
	finishPipelines(current, seedPipelines(old, f), f)
}

func besideTheFourthRelease(t *testing.T, current programs) {
	t.Helper()
	runCases(t, buildRelease(t, fourthRelease, "reports"), current, cases{
		"its programs start and use every feature on the newest schema": sharedFeatures,
		"its programs keep running through the migration":               sharedPipelines,
		"its worker undoes trees through the migration":                 sharedSagas,
		"its worker serves a pipeline file through the migration":       sharedPipelineFiles,
		"neither release takes over a local run behind a pooler":        pooledLocalRuns,
		"it leaves a bulk rerun that skips a step":                      skippingBulks,
		"it leaves a rerun with downstream, but can cancel it":          downstreamBulks,
		"it leaves schedules with newer settings alone":                 schedulesThatNeedASchema,
		"it keeps to limits beside handovers":                           sharedLimits,
		"what its reaper keeps is kept after the upgrade":               func(old, current site) { keptByTheRelease(old, current, "0.4.0") },
		"its failures on the newest schema are recovered":               sharedRecovery,
		"the periods of its scheduler are recorded":                     periodsOfAnOlderScheduler,
		"it starts no step before its needs":                            needsBesideAnOlderRelease,
		"its runs on the newest schema are finished":                    runsOnTheNewestSchema,
	})
}

func besideTheThirdRelease(t *testing.T, current programs) {
	t.Helper()
	runCases(t, buildRelease(t, thirdRelease, "reports"), current, cases{
		"its programs start and use every feature on the newest schema": sharedFeatures,
		"its programs keep running through the migration":               sharedPipelines,
		"it leaves bulk reruns alone":                                   bulkReruns,
		"its worker undoes trees through the migration":                 sharedSagas,
		"it keeps to limits beside handovers":                           sharedLimits,
		"it refuses bulk operations with conditions":                    storedConditions,
		"it leaves schedules with params alone":                         scheduleParams,
		"what its reaper keeps is kept after the upgrade":               func(old, current site) { keptByTheRelease(old, current, "0.3.0") },
		"its failures on the newest schema are recovered":               sharedRecovery,
	})
}

func besideTheSecondRelease(t *testing.T, current programs) {
	t.Helper()
	runCases(t, buildRelease(t, secondRelease, "reports", "pipeline/cmd"), current, cases{
		"its programs start and use every feature on the newest schema": sharedFeatures,
		"its programs keep running through the migration":               sharedPipelines,
		"it leaves newer bulk operations alone":                         reservedBulks,
		"it refuses bulk operations with conditions":                    storedConditions,
		"it sets the retention of an archived queue":                    archivedRetention,
		"it works on fair queues":                                       fairQueues,
		"it runs a schedule whose job has a share":                      scheduledShares,
		"it works beside CompleteTx":                                    transactionalCompletions,
		"it keeps to limits beside handovers":                           sharedLimits,
		"its examples work with the new command":                        releasedExamples,
		"its reaper purges no queue that requires archiving": func(old, current site) {
			archivedQueues(old.t, old.db, old.bin, current.bin)
		},
	})
}

func finishStoredWork(t *testing.T, current programs) {
	t.Helper()
	load := func(s site, dump string, known any) {
		if filepath.Base(dump) != lastVersion+".sql" {
			testspeed.Long(s.t)
		}
		text, err := os.ReadFile(strings.TrimSuffix(dump, ".sql") + ".json")
		require.NoError(s.t, err)
		require.NoError(s.t, json.Unmarshal(text, known))
		restore(s.t, s.db, dump)
	}
	all := cases{}
	for _, dump := range dumpsIn(t, "features") {
		all["features of "+filepath.Base(dump)] = func(_, s site) {
			var k seeded
			load(s, dump, &k)
			s.coppice("migrate up")
			finishFeatures(s, k, s.bin)
		}
	}
	for _, dump := range dumpsIn(t, "recovery") {
		all["recovery of "+filepath.Base(dump)] = func(_, s site) {
			k, dir := trees{}, s.t.TempDir()
			load(s, dump, &k)
			moveRun(s, dir, "env", "DAY=mon")
			s.coppice("migrate up")
			finishRecovery(s, k, dir, s.bin)
		}
	}
	for _, dump := range dumpsIn(t, "pipelines") {
		all["pipelines of "+filepath.Base(dump)] = func(_, s site) {
			k := trees{}
			f := newPipelineFolder(s.t)
			load(s, dump, &k)
			moveRun(s, f.dir, "params", "day="+someDay, "region=local")
			s.coppice("migrate up")
			finishPipelines(s, k, f)
		}
	}
	for _, dump := range dumpsIn(t, "periods") {
		all["periods of "+filepath.Base(dump)] = func(_, s site) {
			k := trees{}
			load(s, dump, &k)
			s.coppice("migrate up")
			finishPeriods(s, k, newPeriodsFolder(s.t))
		}
	}
	runCases(t, programs{}, current, all)
}

// cases are tests, by name, in which two versions share an empty database.
type cases map[string]func(old, current site)

func runCases(t *testing.T, old, current programs, all cases) {
	t.Helper()
	for name, run := range all {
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

func sharedFeatures(old, current site) {
	current.coppice("migrate up")
	old.coppice("migrate up")
	finishFeatures(old, seedFeatures(old), old.bin, current.bin)
}

func sharedRecovery(old, current site) {
	current.coppice("migrate up")
	dir := old.t.TempDir()
	finishRecovery(current, seedRecovery(old, dir), dir, old.bin, current.bin)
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

// dumpsIn returns the dumps in a folder of testdata.
func dumpsIn(t *testing.T, folder string) []string {
	t.Helper()
	dumps, err := filepath.Glob(filepath.Join("testdata", folder, "*.sql"))
	require.NoError(t, err)
	require.Contains(t, dumps, filepath.Join("testdata", folder, lastVersion+".sql"))
	return dumps
}

// slowUnlessLast skips the dump of an older release under -short.
func slowUnlessLast(t *testing.T, dump string) {
	t.Helper()
	if filepath.Base(dump) != lastVersion+".sql" {
		testspeed.Slow(t)
	}
}

func TestEveryFeatureThatAReleaseStoredSurvivesMigration(t *testing.T) {
	t.Parallel()
	for folder, check := range map[string]func(*testing.T, *pgxpool.Pool){
		"features": requireEveryFeature, "recovery": requireEveryRecovery, "pipelines": requireEveryPipeline, "periods": requireEveryPeriod,
	} {
		for _, dump := range dumpsIn(t, folder) {
			t.Run(folder+" of "+filepath.Base(dump), func(t *testing.T) {
				t.Parallel()
				slowUnlessLast(t, dump)
				db := testdb.NewWith(t, testdb.Empty{})
				restore(t, db, dump)
				check(t, db.Pool)
				migrateWithoutLoss(t, db)
			})
		}
	}
}
