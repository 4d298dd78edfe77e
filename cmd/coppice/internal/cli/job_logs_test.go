//go:build unix

package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// shownLogs returns each of a job's logs after its status.
func (f *fixture) shownLogs(args ...string) []string {
	f.t.Helper()
	logs := readJSON[view.JobLogs](f.run(append([]string{"job", "logs", "--json"}, args...)...))
	return view.List(logs.Attempts, func(l view.AttemptLog) string { return l.Status + ": " + l.Text })
}

func (f *fixture) storedLogs(where string) (n int) {
	f.t.Helper()
	require.NoError(f.t, f.Pool.QueryRow(f.t.Context(), `SELECT count(*) FROM `+f.Schema+`.job_logs WHERE `+where).Scan(&n))
	return n
}

func (f *fixture) saveLog(id tree.ID, claim int64, status, text string) {
	f.t.Helper()
	var b joblog.Buffer
	for line := range strings.Lines(text) {
		fmt.Fprint(&b, line)
	}
	entry := joblog.Entry{Fence: jobsql.Fence{ID: id, Seq: claim}, Kind: "k", Attempt: 1, Status: status, Log: b.Text()}
	require.NoError(f.t, joblog.Save(f.t.Context(), pgdb.Of(f.store), []joblog.Entry{entry}))
}

func TestJobLogsOfProgramsAreBoundedAndHarmless(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	logOf := func(script string) string {
		id := f.insertDocument(`{"kind": "k", "max_attempts": 1}`)
		f.workUntilIdle(script, "--kind", "k")
		return strings.Join(f.shownLogs(id), "")
	}
	assert.Equal(t, "failed: red \ufffd\ufffd\ufffd é\n1%\n2%\n--- standard output\nout\n",
		logOf(`echo out; printf '\033]0;title\007\033[31mred\033[0m \000\377\302\233 é\r\n1%%\r2%%' >&2; exit 1`))
	const gap = `\[\.\.\. [\d,]+ bytes omitted \.\.\.\]\n`
	log := logOf(`seq 400000; echo first >&2; head -c 5000000 /dev/zero | tr '\0' x >&2; echo cause >&2; exit 1`)
	assert.Regexp(t, `^failed: first\nx+\n`+gap+`x+cause\n--- standard output\n1\n[\d\n]+`+gap+`(\d{6}\n)+400000\n$`, log)
	assert.Less(t, len(log), joblog.MaxBytes+100)

	assert.Empty(t, logOf(`echo fine >&2`))
	f.run("queue", "logs", "default", "all").ok()
	assert.Equal(t, "ok: fine\n", logOf(`echo result; echo fine >&2`))
	f.run("queue", "logs", "default", "none").ok()
	assert.Empty(t, logOf(`echo no >&2; exit 1`))
	assert.Equal(t, "queue default keeps no logs\n", f.run("queue", "logs", "default").ok())
	f.run("job", "logs", "999").fails(exitFailed, "999")
}

func TestJobLogsAreHiddenEncryptedRestoredAndDeletedWithTheJob(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	keygen := func(id string) string { return strings.TrimSpace(f.run("encryption", "keygen", id).ok()) }
	old, current := keygen("old"), keygen("new")
	f.env[app.KeysEnv] = old
	id := f.insertDocument(`{"kind": "k", "max_attempts": 1}`)
	f.workUntilIdle(`echo secret 1 >&2; exit 1`, "--kind", "k")
	f.run("dlq", "retry", id, "--yes").ok()
	f.workUntilIdle(`echo secret 2 >&2; exit 1`, "--kind", "k")
	assert.Zero(t, f.storedLogs(`log::text LIKE '%secret%'`))

	f.env[app.KeysEnv] = current
	f.run("job", "logs", id).fails(exitFailed, `cannot decrypt the log with key "old"`)
	f.env[app.KeysEnv] = current + "," + old
	f.run("encryption", "reencrypt", "--yes").ok()
	f.env[app.KeysEnv] = current
	f.run("queue", "hide", "default").ok()
	assert.Equal(t, []string{"failed: ", "failed: "}, f.shownLogs(id))
	assert.Contains(t, f.run("job", "logs", id).ok(), store.Hidden)
	assert.Equal(t, []string{"failed: secret 1\n", "failed: secret 2\n"}, f.shownLogs(id, "--reveal"))

	f.run("dlq", "delete", id, "--yes").ok()
	assert.Zero(t, f.storedLogs(`true`))
}

func TestJobLogsFollowPrintsEachLineOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.exec(`INSERT INTO {s}.jobs (id, root_id, kind, queue, args, state, worker_id, claim_seq, attempt)
		SELECT 50, 50, 'k', 'q', '{}', state, worker_id, 1, 1 FROM {s}.jobs WHERE id = 6`)
	var want, text string
	var steps []func()
	for step := range 4 { // together they exceed the bound
		for line := range 4_000 {
			text += fmt.Sprintln("é", step, line)
		}
		sent := text + "é"[:1]
		steps, want = append(steps, func() { f.saveLog(50, 1, joblog.Running, sent) }), text
	}
	steps = append(steps, func() {
		f.saveLog(50, 1, joblog.OK, text+"é last")
		f.exec(`DELETE FROM {s}.jobs WHERE id = 50`)
		f.insert("history", row{"id": 50, "claim_seq": 1})
	})
	f.after = func(time.Duration) <-chan time.Time {
		steps[0]()
		steps = steps[1:]
		return time.After(0)
	}
	parts := strings.Split(f.run("job", "logs", "50", "--follow").ok(), want+"é last\n")
	require.Len(t, parts, 2)
	assert.Regexp(t, `^--- attempt 1: running, .*\n--- attempt 1: ok, .*\n$`, parts[0]+parts[1])
	assert.Contains(t, f.run("job", "logs", "50").err, "keeps only those of failed attempts")
}

func TestJobLogsAreTrimmedAndPurged(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for i, table := range []string{"jobs", "dead_jobs", "history"} {
		f.insert(table, row{"id": i + 1})
		f.saveLog(tree.ID(i+1), 1, joblog.Running, "first")
	}
	for claim := range int64(30) {
		f.saveLog(1, claim+2, joblog.Failed, fmt.Sprint(claim+2))
	}
	logs := f.shownLogs("1")
	require.Len(t, logs, joblog.MaxAttempts)
	assert.Equal(t, []string{"interrupted: first\n", "failed: 8\n"}, logs[:2])

	f.exec(`INSERT INTO {s}.job_logs (job_id, claim_seq, worker_id, size, attempt, round, discarded, status, kind, log, updated_at)
		SELECT id, 2, 1, 1, 1, 0, id = 3, 'ok', 'k', '{}', now() - interval '1 minute' FROM generate_series(3, 2500) id`)
	f.run("reaper", "run").ok()
	assert.Equal(t, joblog.MaxAttempts+2, f.storedLogs(`true`))
}

func TestJobLogsOfHandlersDoNotDelayOutcomes(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f, ctx := newFixture(t), t.Context()
	client, err := engine.NewClient(f.Pool, engine.ClientConfig{Schema: f.Schema})
	require.NoError(t, err)
	reg := engine.NewRegistry()
	require.NoError(t, engine.Work(reg, func(ctx context.Context, job *runner.Job) (engine.None, error) {
		job.Logger().Debug("began", "n", job.Attempt)
		switch job.Attempt {
		case 1:
			panic("no")
		case 2:
			<-ctx.Done()
			return engine.None{}, ctx.Err()
		}
		return engine.None{}, engine.FanOut(tree.New(nil))
	}))
	worker, err := engine.NewWorker(client, reg, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"default": {}}})
	require.NoError(t, err)
	tx, err := f.Pool.Begin(ctx)
	require.NoError(t, err)
	defer tx.Rollback(ctx)
	_, err = tx.Exec(ctx, `LOCK `+f.Schema+`.job_logs IN SHARE MODE`)
	require.NoError(t, err)
	id := parseJSON[tree.ID](t, f.insertDocument(`{"kind": "external", "timeout": "20ms", "backoff": {"cap": "1ms"}}`))
	require.NoError(t, worker.Start(ctx))

	_, err = engine.Wait[engine.None](ctx, client, id)
	assert.ErrorAs(t, err, new(*engine.DeadError))
	require.NoError(t, errors.Join(tx.Rollback(ctx), worker.Stop(ctx)))
	assert.Equal(t, 3, f.storedLogs(`status = 'failed'`))
	logs, err := f.store.JobLogs(ctx, id)
	require.NoError(t, err)
	for i, l := range logs {
		assert.Regexp(t, fmt.Sprintf(`^time=\S+ level=DEBUG msg=began n=%d\n$`, i+1), l.Text)
	}
}

func TestJobLogsWaitForTheLogOfARecentFailure(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1, "claim_seq": 7, "attempt": 1, "worker_id": 1, "failed_at": "2999-01-01"})
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := f.store.JobLogs(ctx, 1)
	assert.Error(t, err)
	f.saveLog(1, 7, joblog.Failed, "late")
	assert.Equal(t, []string{"failed: late\n"}, f.shownLogs("1"))
}
