//go:build unix

package chaos_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testpooler"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// underLoad runs two workers and a reaper on the URL that reach returns, and inserts jobs while during runs.
func underLoad(t *testing.T, name string, reach func(*testdb.DB) string, during func(*testdb.DB, *fault)) {
	t.Helper()
	if !long() {
		t.Skip("make chaos runs it: the tests of package engine have these settings without the load")
	}
	db := testdb.New(t)
	r := newDeployment(t, reach(db), engine.WorkerConfig{PollInterval: 200 * time.Millisecond})
	r.addProcess(t)
	inserts := insertUntilStopped(t, r.client, db.Pool, 50*time.Millisecond, 500)
	f := &fault{t: t, name: name, pool: db.Pool}
	during(db, f)
	inserts.end()
	jobs := requireDrained(t, db.Pool, r.client.Store(), int(inserts.jobs.Load()), time.Minute)
	f.report(jobs, r.journal.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}

// throughout is the during function for a permanent fault.
func throughout(_ *testdb.DB, f *fault) {
	time.Sleep(2 * time.Second) // work under the fault
	f.times = 1
}

func withSetting(name, value string) func(*testdb.DB) string {
	return func(db *testdb.DB) string { return db.URL + "&" + name + "=" + strings.ReplaceAll(value, " ", "%20") }
}

func TestNothingIsLostAtStricterIsolationLevels(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	for _, level := range []string{"repeatable read", "serializable"} {
		t.Run(level, func(t *testing.T) {
			t.Parallel()
			underLoad(t, "the default isolation is "+level, withSetting("default_transaction_isolation", level), throughout)
		})
	}
}

func TestNothingIsLostToATimeout(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	for _, of := range []string{"statement", "lock"} {
		t.Run(of, func(t *testing.T) {
			t.Parallel()
			name := "the table of jobs is locked for longer than `" + of + "_timeout`"
			underLoad(t, name, withSetting(of+"_timeout", "1s"), func(db *testdb.DB, f *fault) {
				timeouts := func() int { return strings.Count(db.ServerLog(t), "due to "+of+" timeout") }
				for range 3 {
					require.NoError(t, pgx.BeginFunc(context.Background(), db.Pool, func(tx pgx.Tx) error {
						_, err := tx.Exec(t.Context(), `LOCK coppice.jobs IN EXCLUSIVE MODE`)
						before := timeouts()
						require.True(t, waitFor(time.Minute, func() bool { return timeouts() > before+2 }), "statements time out")
						return err
					}))
					f.awaitRecovery()
				}
			})
		})
	}
}

func TestNothingIsLostBehindPgBouncer(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	for _, mode := range []string{"exec", "simple_protocol"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			underLoad(t, "PgBouncer pools by transaction, and pgx is in mode `"+mode+"`", func(db *testdb.DB) string {
				return viaPort(t, db, testpooler.Start(t, db.URL, "")) + "&default_query_exec_mode=" + mode
			}, throughout)
		})
	}
}
