package upgrade_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// lastVersion is the last release. Every folder of dumps has one of it.
const lastVersion = compat.LastVersion

// subject is a folder of dumps in testdata.
type subject struct {
	folder string
	// seed fills a migrated database. It returns what the users know about it, such as IDs and tokens, which is stored beside the dump.
	seed func(site) any
	// requireAll keeps a dump from passing because it has too little in it. It reads the release's own schema.
	requireAll func(*testing.T, *pgxpool.Pool)
	// finish migrates a dump, does what its users would, and checks the results. known decodes what seed has returned.
	finish func(s site, known func(into any))
}

func subjects() []subject {
	return []subject{
		{"features", func(s site) any { return seedFeatures(s) }, requireEveryFeature, func(s site, known func(any)) {
			var k seeded
			known(&k)
			s.coppice("migrate up")
			finishFeatures(s, k)
		}},
		{"recovery", func(s site) any { return seedRecovery(s, s.t.TempDir()) }, requireEveryRecovery, func(s site, known func(any)) {
			k, dir := trees{}, s.t.TempDir()
			known(&k)
			moveRun(s, dir, "env", "DAY=mon")
			s.coppice("migrate up")
			finishRecovery(s, k, dir)
		}},
		{"pipelines", func(s site) any { return seedPipelines(s, newPipelineFolder(s.t)) }, requireEveryPipeline, func(s site, known func(any)) {
			k, f := trees{}, newPipelineFolder(s.t)
			known(&k)
			moveRun(s, f.dir, "params", "day="+someDay, "region=local")
			s.coppice("migrate up")
			finishPipelines(s, k, f)
		}},
		{"periods", func(s site) any { return seedPeriods(s, newPeriodsFolder(s.t)) }, requireEveryPeriod, func(s site, known func(any)) {
			k := trees{}
			known(&k)
			s.coppice("migrate up")
			finishPeriods(s, k, newPeriodsFolder(s.t))
		}},
		{"blocked", seedBlocked, requireEveryBlock, finishBlocked},
		{"bulks", seedBulks, requireEveryBulk, finishBulks},
		{"payments", seedPayments, requireEveryPayment, finishPayments},
		{"retention", seedRetention, requireEveryRetention, finishRetention},
	}
}

func TestEveryFeatureThatAReleaseStoredSurvivesMigration(t *testing.T) {
	t.Parallel()
	for _, subject := range subjects() {
		for _, dump := range dumpsIn(t, subject.folder) {
			t.Run(subject.folder+"/"+versionOf(dump), func(t *testing.T) {
				t.Parallel()
				slowUnlessLast(t, dump)
				db := testdb.NewWith(t, testdb.Empty{})
				restore(t, db, dump)
				subject.requireAll(t, db.Pool)
				migrateWithoutLoss(t, db)
			})
		}
	}
}

func TestTheWorkThatAReleaseLeftIsFinished(t *testing.T) { //nolint:tparallel // in parallel, the cases would use up the connections of the server
	testspeed.Slow(t)
	t.Parallel()
	bin := build(t, compat.Root(t), applications()...)
	for _, subject := range subjects() {
		for _, dump := range dumpsIn(t, subject.folder) {
			t.Run(subject.folder+"/"+versionOf(dump), func(t *testing.T) {
				if versionOf(dump) != lastVersion {
					testspeed.Long(t)
				}
				db := testdb.NewWith(t, testdb.Empty{})
				restore(t, db, dump)
				subject.finish(site{t, db, bin, plain}, func(into any) {
					text, err := os.ReadFile(strings.TrimSuffix(dump, ".sql") + ".json")
					require.NoError(t, err)
					require.NoError(t, json.Unmarshal(text, into))
				})
				st, err := store.New(db.Pool, db.Schema)
				require.NoError(t, err)
				testcheck.AssertInvariants(t, st)
				db.AssertNoDeadlocks(t)
			})
		}
	}
}

// dumpsIn returns the dumps in a folder of testdata.
func dumpsIn(t *testing.T, folder string) []string {
	t.Helper()
	dumps, err := filepath.Glob(filepath.Join("testdata", folder, "*.sql"))
	require.NoError(t, err)
	require.Contains(t, dumps, filepath.Join("testdata", folder, lastVersion+".sql"))
	return dumps
}

func versionOf(dump string) string { return strings.TrimSuffix(filepath.Base(dump), ".sql") }

// slowUnlessLast skips the dump of an older release under -short.
func slowUnlessLast(t *testing.T, dump string) {
	t.Helper()
	if versionOf(dump) != lastVersion {
		testspeed.Slow(t)
	}
}
