//go:build unix

package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testpooler"
)

// behindPgBouncer returns a world whose commands connect through a PgBouncer in transaction mode. It resets a server
// connection after every transaction, so anything that relies on a session fails every time.
func behindPgBouncer(t *testing.T) *world {
	t.Helper()
	w := checked(t, newWorld(t))
	port := testpooler.Start(t, w.URL, "server_reset_query = DISCARD ALL\nserver_reset_query_always = 1")
	w.env[databaseEnv] = fmt.Sprintf("postgres://anyone@127.0.0.1:%d/%s?sslmode=disable", port, w.Name)
	return w
}

func TestDemoWorksBehindPgBouncer(t *testing.T) {
	t.Parallel()
	w := behindPgBouncer(t)
	require.True(t, readJSON[demoJSON](w.run("demo", "--path", forest(t, 40), "--json")).Verified)
}

func TestBenchWorksBehindPgBouncer(t *testing.T) {
	t.Parallel()
	w := behindPgBouncer(t)
	require.Equal(t, 200, readJSON[benchJSON](w.run("bench", "flat", "--jobs", "200", "--json")).Jobs)
	require.Equal(t, 10, readJSON[benchJSON](w.run("bench", "trees", "--jobs", "100", "--children", "9", "--json")).Trees)
}

func TestBenchReleasesItsLockBehindPgBouncer(t *testing.T) {
	t.Parallel()
	w := checked(t, newWorld(t))
	port := testpooler.Start(t, w.URL, "server_round_robin = 1\nserver_idle_timeout = 600") // the next statement gets another session
	w.env[databaseEnv] = fmt.Sprintf("postgres://anyone@127.0.0.1:%d/%s?sslmode=disable", port, w.Name)
	for range 3 {
		w.run("bench", "flat", "--jobs", "50").ok()
		require.Equal(t, "0", w.text(`SELECT count(*)::text FROM pg_locks l JOIN pg_database d ON d.oid = l.database
			WHERE l.locktype = 'advisory' AND d.datname = current_database()`))
	}
}

func TestDoctorWorksBehindPgBouncer(t *testing.T) {
	t.Parallel()
	require.Equal(t, "passed", behindPgBouncer(t).doctor().Writes)
}
