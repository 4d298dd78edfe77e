package enginetest_test

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestJobsInATransactionAreSeenOnlyThere(t *testing.T) {
	t.Parallel()
	env, mail := enginetest.New(t, nil, enginetest.Config{}), enginetest.OfKind("mail", tree.Delay(time.Hour))
	tx, err := env.Pool().Begin(t.Context())
	require.NoError(t, err)
	defer tx.Rollback(t.Context())
	_, err = env.Client().InTx(tx).Insert(t.Context(), tree.New(Mail{}, tree.Delay(time.Hour)))
	require.NoError(t, err)
	env.JobsInTx(t, tx).RequireOne(t, mail)
	env.Jobs(t).RequireNone(t, mail)
	require.NoError(t, tx.Rollback(t.Context()))

	db, err := sql.Open("pgx", env.URL())
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	sqlTx, err := db.BeginTx(t.Context(), nil)
	require.NoError(t, err)
	_, err = env.Client().InSQLTx(sqlTx).Insert(t.Context(), tree.New(Mail{}, tree.Delay(time.Hour)))
	require.NoError(t, err)
	env.JobsInSQLTx(t, sqlTx).RequireOne(t, mail)
	env.Jobs(t).RequireNone(t, mail)
	require.NoError(t, sqlTx.Commit())
	env.Jobs(t).RequireOne(t, mail)

	require.Contains(t, failure(t, func(t testing.TB) { env.Drain(t) }), "there are no handlers; pass a registry to New")
}

func TestEveryOptionIsComparedWithTheStoredJob(t *testing.T) {
	t.Parallel()
	env, at := enginetest.New(t, nil, enginetest.Config{}), time.Now().Add(time.Hour)
	for n, c := range []struct{ has, other tree.Option }{
		{tree.Queue("a"), tree.Queue(tree.DefaultQueue)},
		{tree.Priority(3), tree.Priority(0)},
		{tree.Delay(time.Hour), tree.Delay(0)},
		{tree.At(at), tree.At(at.Add(time.Minute))},
		{tree.MaxAttempts(3), tree.MaxAttempts(1)},
		{tree.Timeout(tree.NoTimeout), tree.Timeout(0)},
		{tree.MaxAge(time.Hour), tree.MaxAge(0)},
		{tree.WithBackoff(tree.Backoff{Base: time.Minute, Factor: 1.1}), tree.WithBackoff(tree.Backoff{Base: time.Minute})},
		{tree.Dedup("a"), tree.Dedup("b")},
		{tree.Key("a"), tree.Key("b")},
		{tree.Group("a"), tree.Group("b")},
		{tree.Limit("a"), tree.Limit("b")},
		{tree.Tags("a", "b"), tree.Tags("c")},
		{tree.Meta("a", "1"), tree.Meta("a", "")},
		{tree.Subject("user:1"), tree.Subject("user:2")},
		{tree.KeepFor(time.Hour), tree.KeepFor(0)},
		{tree.OnLost(tree.LostDeadLetter), tree.OnLost(tree.LostRetry)},
		{tree.OnDead(tree.Fail), tree.OnDead(tree.Wait)},
		{tree.Tolerate(1), tree.Tolerate(0)},
		{tree.TolerateRatio(0.1), tree.TolerateRatio(0.2)},
		{tree.Deadline(time.Hour), tree.Deadline(time.Minute)},
		{tree.Open(time.Hour), tree.Open(time.Minute)},
	} {
		job := tree.New(task{n}, c.has)
		if n > 16 {
			job.Add(tree.New(Mail{}))
		}
		jobs := env.Tree(t, env.Insert(t, tree.New(Album{}).Add(job))).Children
		jobs.RequireOne(t, enginetest.Like(task{n}, c.has))
		jobs.RequireNone(t, enginetest.Like(task{n}, c.other))
	}
	jobs := env.Jobs(t)
	require.Contains(t, failure(t, func(t testing.TB) { jobs.RequireNone(t, enginetest.OfKind("task", tree.OnDuplicate(tree.Replace))) }),
		"the option OnDuplicate cannot be read from a stored job")
}

func TestPayloadsAreDecrypted(t *testing.T) {
	t.Parallel()
	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: bytes.Repeat([]byte{1}, encryption.KeySize)})
	require.NoError(t, err)
	env := enginetest.New(t, withTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		n, err := engine.Effect(ctx, engine.Once, "pay", func(context.Context) (int, error) { return 2, nil })
		if err != nil {
			return nil, err
		}
		return n + 1, job.SetProgress(ctx, 1, 4)
	}), enginetest.Config{Client: engine.ClientConfig{Codec: keys}})
	env.Inject(t, enginetest.Like(task{1}), enginetest.DeliverTwice())
	job := env.Run(t, tree.New(task{1}))
	job.RequireShape(t, `task completed args={"N": 1} result=3`)
	a := env.Attempts()[1]
	require.Equal(t, `{"N":1} 2 3 4 4`, fmt.Sprintf("%s %s %s %s %s", a.Args, a.Steps[0].Result, a.Result, a.Checkpoint, job.Checkpoint))
	stored, err := env.Client().Store().Job(t.Context(), job.ID)
	require.NoError(t, err)
	require.NotContains(t, string(stored.Args), `"N"`)
}

func TestTheEndOfATestReportsWhatItLeftAndDropsItsSchemas(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	other := enginetest.New(t, nil, enginetest.Config{})
	stale := "enginetest_stale" + other.Schema()[len(other.Schema())-11:]
	_, err := other.Pool().Exec(t.Context(),
		"CREATE TABLE jobs (); CREATE SCHEMA "+stale+"; COMMENT ON SCHEMA "+stale+" IS 'created 1000000000'")
	require.NoError(t, err)

	var schema string
	var leaked pgx.Tx
	f := runFake(func(fake testing.TB) {
		env := enginetest.New(fake, nil, enginetest.Config{DatabaseURL: other.URL(), Timeout: time.Millisecond})
		schema = env.Schema()
		env.Insert(fake, tree.New(Album{}).Add(tree.New(Resize{})))
		env.Inject(fake, enginetest.OfKind("resize"), enginetest.LoseWorker())
		_, err = env.Pool().Exec(t.Context(), "CREATE TABLE jobs (); UPDATE "+schema+".jobs SET pending = 2 WHERE id = 1")
		if err == nil {
			leaked, err = env.Pool().Begin(t.Context())
		}
		if err == nil {
			_, err = leaked.Exec(t.Context(), "LOCK TABLE jobs")
		}
	})
	require.NoError(t, err)
	require.Error(t, leaked.Rollback(t.Context()), "its connection was ended")
	require.Len(t, f.failures, 3)
	require.Equal(t, "enginetest: the fault LoseWorker for resize never happened", f.failures[0])
	require.Regexp(t, `(?s)left the tables inconsistent.*pending_count`, f.failures[1])
	require.Contains(t, f.failures[2], "connections of Env.Pool that are still in use")
	require.Equal(t, []string{"enginetest: at the end of the test\nattempts: none\njobs:\n  album waiting\n    resize ready"}, f.logs)

	var left int
	require.NoError(t, other.Pool().QueryRow(t.Context(),
		"SELECT count(*) FROM pg_namespace WHERE nspname ^@ $1 OR nspname = $2", schema, stale).Scan(&left))
	require.Zero(t, left)
}

func TestABadConfigurationIsReported(t *testing.T) {
	t.Parallel()
	for want, config := range map[string]enginetest.Config{
		"must not be negative":              {MaxSteps: -1},
		"set up the database: cannot parse": {DatabaseURL: "postgres://a:b:c/"},
		"failed to connect":                 {DatabaseURL: "host=" + t.TempDir()},
		"sets search_path":                  {DatabaseURL: "host=" + t.TempDir() + " search_path=mine"},
	} {
		require.Contains(t, failure(t, func(t testing.TB) { enginetest.New(t, nil, config) }), want)
	}
}

// Each program is this test binary, whose TestMain fails it if a goroutine is left.
func TestProgramsShareTheServerAndTheLastStopsIt(t *testing.T) {
	const roleEnv = "ENGINETEST_PROGRAM"
	if os.Getenv(roleEnv) != "" {
		env := enginetest.New(t, handlers(), enginetest.Config{})
		fmt.Fprintln(os.Stdout, "ready")
		_, _ = os.Stdin.Read(make([]byte, 1))
		env.Run(t, tree.New(Mail{})).RequireShape(t, "mail completed")
		return
	}
	testspeed.Slow(t)
	t.Parallel()
	folder, err := os.MkdirTemp("", "kit") //nolint:usetesting // the server's account must reach it, by a short path
	require.NoError(t, err)
	require.NoError(t, os.Chmod(folder, 0o755))
	options := pglocal.Options{Folder: folder, Unsafe: true, Force: true}
	t.Cleanup(func() {
		require.NoError(t, pglocal.Stop(context.WithoutCancel(t.Context()), options))
		require.NoError(t, os.RemoveAll(folder))
	})
	start := func() (finish func()) {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), roleEnv+"=1", pglocal.CacheDirEnv+"="+folder, enginetest.URLEnv+"=")
		var stderr strings.Builder
		cmd.Stderr = &stderr
		stdin, err := cmd.StdinPipe()
		require.NoError(t, err)
		stdout, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		var word string
		_, err = fmt.Fscan(stdout, &word)
		require.NoError(t, err)
		require.Equal(t, "ready", word)
		return func() {
			require.NoError(t, stdin.Close())
			err := cmd.Wait()
			require.NoError(t, err, stderr.String())
		}
	}
	running := func() bool {
		status, err := pglocal.GetStatus(t.Context(), options)
		require.NoError(t, err)
		return status.State == pglocal.Running
	}
	first, second := start(), start()
	first()
	require.True(t, running())
	second()
	require.False(t, running())
}
