package testdb_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// failingEnv selects how TestFailing fails when it runs in a subprocess.
const failingEnv = "TESTDB_FAILING"

// TestFailing is a helper for other tests, and passes unless failingEnv is set.
func TestFailing(t *testing.T) {
	switch os.Getenv(failingEnv) {
	case "assertion":
		testdb.NewWith(t, testdb.Empty{})
		t.Error("the assertion failed")
	case "migrator":
		testdb.NewWith(t, broken{})
	case "connection":
		db := testdb.NewWith(t, testdb.Empty{})
		_, err := pgx.Connect(t.Context(), db.URL)
		require.NoError(t, err)
	case "goroutine":
		testdb.NewWith(t, testdb.Empty{})
		go func() { <-make(chan struct{}) }()
	case "deadlock":
		db := testdb.NewWith(t, testdb.Empty{})
		deadlock(t, db)
		db.AssertNoDeadlocks(t)
	}
}

type broken struct{}

func (broken) Hash() (string, error)                 { return "broken", nil }
func (broken) Migrate(context.Context, string) error { return errors.New("no such migration") }

// runFailing runs TestFailing in a subprocess with its own server, and returns its output and the server's options.
func runFailing(t *testing.T, kind string) (string, pglocal.Options) {
	t.Helper()
	folder := testdb.ServerFolder(t)
	o := pglocal.Options{Folder: folder, Unsafe: true, Force: true}
	t.Cleanup(func() { require.NoError(t, pglocal.Stop(context.Background(), o)) })
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFailing$")
	cmd.Env = append(os.Environ(), failingEnv+"="+kind, pglocal.CacheDirEnv+"="+folder, testdb.URLEnv+"=")
	out, err := cmd.CombinedOutput()
	require.Error(t, err, "it should have failed:\n%s", out)
	return string(out), o
}

func TestAFailedTestKeepsItsDatabaseAndTheServer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	output, o := runFailing(t, "assertion")
	url := regexp.MustCompile(`psql '(.*)'`).FindStringSubmatch(output)
	require.NotNil(t, url, output)
	if psql, err := exec.LookPath("psql"); err == nil { // the URL is for people to paste
		out, err := exec.CommandContext(t.Context(), psql, url[1], "-c", "SELECT 1").CombinedOutput()
		require.NoError(t, err, string(out))
	}
	conn, err := pgx.Connect(t.Context(), url[1])
	require.NoError(t, err)
	require.NoError(t, conn.Close(t.Context()))
	require.Contains(t, output, "the server stays up")
	st, err := pglocal.GetStatus(t.Context(), o)
	require.NoError(t, err)
	require.Equal(t, pglocal.Running, st.State)
}

func TestEveryKindOfFailureIsReported(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for kind, want := range map[string]string{
		"migrator":   "no such migration",
		"connection": "open connections",
		"goroutine":  "found unexpected goroutines",
		"deadlock":   "the server found a deadlock",
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			output, _ := runFailing(t, kind)
			require.Contains(t, output, want)
		})
	}
}
