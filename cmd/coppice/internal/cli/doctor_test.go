package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// advanceSequences moves the sequences past the ids that a test has chosen itself.
func (f *fixture) advanceSequences() {
	f.exec(`SELECT setval('{s}.job_ids', 1000), setval('{s}.worker_ids', 1000)`)
}

func TestDoctorFindsDamage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.advanceSequences()
	require.Regexp(t, `^database: .*\nneeds attention: 2 dead letters, 1 stalled tree, 1 problem\nhealthy: all \d+ invariants hold\n`, f.run("doctor").ok())
	require.True(t, readJSON[view.Diagnosis](f.run("doctor", "--json", "--history")).Healthy)

	f.exec(`UPDATE {s}.jobs SET pending = 5 WHERE id = 1`)
	got := f.run("doctor")
	got.fails(exitFailed, "")
	require.Empty(t, got.err, "the result is on stdout")
	require.Contains(t, got.out, "damaged: 1 of ")
	require.Contains(t, got.out, "job 1 of tree 1: pending is 5, live children are 3")
	got = f.run("doctor", "--json")
	require.Equal(t, exitFailed, got.code)
	d := parseJSON[view.Diagnosis](t, got.out)
	require.False(t, d.Healthy)
	require.Equal(t, integrity.PendingCount, d.Findings[0].Invariant)
	require.Equal(t, tree.ID(1), d.Findings[0].Rows[0].Job)
	f.exec(`UPDATE {s}.jobs SET pending = 3 WHERE id = 1`) // undo the damage for the invariant check
}

func TestDoctorSanitizesStoredText(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{"id": 1, "effect": "\x1b[2J\n  job 2 of tree 2: x"})
	for _, command := range []string{"doctor", "doctor --repair"} {
		got := f.run(strings.Fields(command)...)
		require.Contains(t, got.out+got.err, "job 1 of tree 1: ")
		require.NotContains(t, got.out+got.err, "\x1b")
		require.NotContains(t, got.out+got.err, "\n  job 2")
	}
	f.exec(`UPDATE {s}.jobs SET effect = NULL`) // undo the damage for the invariant check
}

func TestDoctorNotesWhyJobsAreNotRunning(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.exec(`UPDATE {s}.workers SET expires_at = now() - interval '1 minute';
		INSERT INTO {s}.queues (name, paused_at) VALUES ('idle', now())`)
	f.insert("jobs", row{"id": 50, "queue": "idle"})
	f.insert("jobs", row{"id": 49, "queue": "idle", "held": true})
	f.advanceSequences()
	out := f.run("doctor").ok()
	require.Regexp(t, `note: worker 9 \(w, process 1 on h\) has sent no heartbeat for \S+; `+
		`its 1 running job will be rescued by a reaper: none has run yet; to do it now, run "coppice reaper run"`, out)
	require.Contains(t, out, `note: queue "media" has 1 due job and no worker`)
	require.Contains(t, out, `note: queue "idle" is paused with 1 due job`)
	require.Contains(t, out, `note: queue "idle" has 1 held job; see "coppice audit --action hold"`)
	require.Contains(t, out, `note: 1 tree is stalled by dead letters: see "coppice tree list --stalled"`)
}

func TestDoctorNotesMissingWorkersAndHandlers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds, finalizes)
		VALUES (9, now() + interval '1 hour', 1, 'w', 'h', '{q}', '{k}', '{}')`)
	f.insert("jobs", row{"id": 1})
	f.insert("jobs", row{"id": 2, "kind": "bill"})
	f.insert("jobs", row{"id": 3, "kind": "k", "round": 1})
	f.insert("jobs", row{"id": 4, "kind": "later", "state": "scheduled", "run_at": time.Now().Add(24 * time.Hour)})
	// failed once, and then its workers stopped
	f.insert("jobs", row{"id": 5, "queue": "other", "state": "scheduled", "run_at": time.Now().Add(-25 * time.Hour)})
	f.exec(`INSERT INTO {s}.jobs (id, root_id, kind, queue, args, state) SELECT n, n, 'k', 'tenant-' || n, '{}', ` +
		`'ready' FROM generate_series(100, 199) n`)
	f.advanceSequences()
	out := f.run("doctor").ok()
	require.Contains(t, out, `note: queue "q" has 1 due job of kind bill, but none of its workers has a Work handler for it`)
	require.Contains(t, out, `note: queue "q" has 1 due job of kind k, but none of its workers has a Finalize handler for it`)
	require.Contains(t, out, `note: queue "other" has 1 due job and no worker`)
	require.NotContains(t, out, "later")
	require.Contains(t, out, "note: 83 similar notes omitted\n")
	require.Regexp(t, `(?m)^other +0 +1d`, f.run("queue", "list").ok(), "OLDEST shows it too")
}

func TestDoctorNotesAMissingReaperAndAReadOnlyDatabase(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds) VALUES (9, now() + interval '1 hour', 1, ` +
		`'w', 'h', '{q}', '{k}')`)
	f.advanceSequences()
	require.NotContains(t, f.run("doctor").ok(), "but no reaper is", "the worker has just started")
	f.exec(`UPDATE {s}.workers SET started_at = now() - interval '1 hour'`)
	require.Contains(t, f.run("doctor").ok(), "note: workers are running but no reaper is: none has run yet; ")
	f.exec(`INSERT INTO {s}.passes (name, host, pid) VALUES ('rescue', 'h', 1)`)
	require.NotContains(t, f.run("doctor").ok(), "but no reaper is")

	require.NotContains(t, f.run("doctor").ok(), "the database is read-only")
	f.run("job", "insert", "--kind", "k", "--queue", "unserved").ok()
	f.exec(`UPDATE {s}.jobs SET run_at = now() - interval '1 hour'`)
	f.env[app.DatabaseEnv] += "&default_transaction_read_only=on"
	require.Contains(t, f.run("doctor").ok(), "note: the database is read-only: the server is a standby")
	require.Contains(t, f.run("status").ok(), "note: the database is read-only, so no worker")
}

func TestDoctorNamesATransactionThatBlocksReads(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	tx, err := f.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `LOCK TABLE `+f.Schema+`.jobs, `+f.Schema+`.dead_jobs`)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	output := &interrupter{interrupt: cancel}
	a := f.app(io.Discard, output)
	require.Equal(t, exitInterrupted, a.Run(ctx, []string{"doctor"}), "the check itself has to wait")
	require.Regexp(t, `^the transaction of \S+ \(.*idle in transaction\) has been open for \S+, and blocks reads of a table; `+
		`to end it, run SELECT pg_terminate_backend\(\d+\)\n$`,
		output.String())
	require.NoError(t, tx.Rollback(t.Context()))
	require.Contains(t, f.run("doctor", "--json").ok(), `"notes": []`)
}

func TestDoctorNamesATransactionThatOnlyHoldsAnOldSnapshot(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	doctor := func(age time.Duration) string {
		var out strings.Builder
		a := f.app(&out, io.Discard)
		a.OldSnapshot = age
		require.Zero(t, a.Run(t.Context(), []string{"doctor"}))
		return out.String()
	}
	tx, err := f.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	require.NotContains(t, doctor(time.Microsecond), "vacuum", "it has no snapshot yet")
	_, err = tx.Exec(t.Context(), `SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 1`)
	require.NoError(t, err)
	require.NotContains(t, doctor(0), "vacuum", "it is not old")
	require.Contains(t, doctor(time.Microsecond),
		fmt.Sprintf("claims may slow down; to end it, run SELECT pg_terminate_backend(%d)", tx.Conn().PgConn().PID()))
}

func TestDoctorRepairsAfterShowingTheDamage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.advanceSequences()
	f.exec(`UPDATE {s}.jobs SET pending = 5 WHERE id = 1`)
	f.run("doctor", "--repair").fails(exitUsage, "pass --yes")
	require.Equal(t, exitFailed, f.run("doctor").code, "aborted: no changes made")
	got := f.run("doctor", "--repair", "--yes", "--actor", "ann", "--why", "a slip")
	require.Zero(t, got.code)
	require.Contains(t, got.err, "job 1 of tree 1: pending is 5, live children are 3")
	require.Regexp(t, `^database: .*\nneeds attention: .*\nrepaired: pending_count, 1 row\nhealthy: all \d+ invariants hold\n`, got.out)
	require.Regexp(t, `repair .*ann.*a slip`, f.run("audit").ok())
	require.Empty(t, readJSON[view.Diagnosis](f.run("doctor", "--repair", "--json")).Repaired, "nothing to repair, so no prompt")
}
