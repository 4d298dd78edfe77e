//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestPurgedImportIsNotTakenForASuccess(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := newImportCase(t, newFixture(t), "a", numberedRows(2))
	c.do("tree cancel %d --yes", c.insertRows().ID)
	c.exec(`DELETE FROM {s}.history`)
	second := c.insertRows()
	require.Equal(t, 2, second.Inserted)
	c.do("tree cancel %d --yes", second.ID)
	c.exec(`DELETE FROM {s}.history; DELETE FROM {s}.audit`)
	c.run(c.args("--wait")...).fails(exitFailed, "--new")
	c.do("reaper retention --yes --keep-audit 1h")
	c.do("reaper run")
	c.run(c.args()...).fails(exitFailed, "--new")
}

func TestFinishedImportIsUnchangedWhateverTheEncryptionKeys(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := newImportCase(t, newFixture(t), "a", numberedRows(2))
	first, second := "k1:"+strings.Repeat("A", 42)+"E=", "k2:"+strings.Repeat("B", 42)+"E="
	id := c.insertRows().ID
	require.Equal(t, "7e42c74c", c.query(`SELECT string_agg(left(encode(key, 'hex'), 8), ' ' ORDER BY key) FROM {s}.idempotency_keys
		WHERE answer ->> 'inserted' = 'true'`), "0.2.0 stores the record under this key")
	for _, keys := range []string{first, second + "," + first, ""} {
		c.env[app.KeysEnv] = keys
		require.Equal(t, view.Import{ID: id, Status: "unchanged", Rows: 2}, c.insertRows())
		id = c.insertRows("--new", "--allow", "plaintext").ID
	}
}

func TestWaitFailsForAJobThatLeftWithoutCompletingOrHistory(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	other := &fixture{f.DB, newConsole(t).on(f.DB), f.store}
	f.exec(`INSERT INTO {s}.queues (name, history_retention) VALUES ('default', '0')`)
	for _, end := range []func(id string){
		func(id string) { other.do("tree cancel %s --yes", id) },
		func(id string) { other.workUntilIdle(dieScript, "--kind", "a"); other.do("dlq delete %s --yes", id) },
		func(string) { other.workUntilIdle(cancelScript, "--kind", "a") },
	} {
		for _, command := range []string{"wait", "watch"} {
			id := f.insertDocument(`{"kind": "a", "max_attempts": 1}`)
			f.onTicks(func() { end(id) })
			f.run("tree", command, id).fails(exitFailed, "did not complete")
		}
	}
}

const dieScript, cancelScript = `exit 1`, `echo cancel > "$COPPICE_OUTCOME_FILE"`

func TestCancelledJobWithoutHistoryFailsItsCanaryAndCountsAsCancelled(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.queues (name, history_retention) VALUES ('default', '0')`)
	for range 2 {
		f.insertDocument(`{"kind": "a", "max_attempts": 1}`)
	}
	f.workUntilIdle(dieScript, "--kind", "a")
	spec := bulk.Spec{Kind: dlq.BulkRetry, Canary: &bulk.Canary{Trees: 1, Share: 1}}
	spec.Filter.Queue = tree.DefaultQueue
	_, err := bulk.Start(f.t.Context(), pgdb.Of(f.store), spec, store.By{Actor: "ann"})
	require.NoError(t, err)
	f.do("reaper run")
	f.workUntilIdle(cancelScript, "--kind", "a")
	f.do("reaper run")
	require.Contains(t, f.do("bulk show 1"), "canary failed")
	require.Equal(t, "0 1", f.text(`SELECT completed || ' ' || cancelled FROM coppice.bulk_outcomes`))
}

// insertApproval inserts a job that waits for the signal "ok", and returns its ID.
func (f *fixture) insertApproval() string {
	client, err := engine.NewClient(f.Pool, engine.ClientConfig{})
	require.NoError(f.t, err)
	job, err := client.Insert(f.t.Context(), tree.New(testJob{}).Add(tree.WaitFor("ok", time.Hour)))
	require.NoError(f.t, err)
	require.NoError(f.t, client.Close(f.t.Context()))
	return fmt.Sprint(job.ID)
}

func TestSignalOfALiveTreeIsRememberedPastTheAuditRetention(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	id := f.insertApproval()
	f.do("signal send %s ok", id)
	f.exec(`UPDATE {s}.audit SET at = at - interval '2 hours'`)
	f.do("reaper retention --yes --keep-audit 1h")
	f.do("reaper run")
	f.do("signal send %s ok", id)
}

func TestWorkUntilIdleRunsDueReaperPassesFirst(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insertDocument(`{"kind": "a", "deadline": "1h"}`)
	f.insertApproval()
	f.exec(`UPDATE {s}.jobs SET deadline_at = deadline_at - interval '2 hours', seal_by = CASE WHEN NOT sealed THEN now() END;
		INSERT INTO {s}.history (id, root_id, state, queue, kind, args, finished_at)
		VALUES (nextval('{s}.job_ids'), lastval(), 'completed', 'q', 'old', '{}', now() - interval '8 days')`)
	f.workUntilIdle("true", "--kind", "a")
	require.Equal(t, tree.SignalKind, f.text(`SELECT coalesce(min(kind), '') FROM coppice.dead_jobs`))
	require.Equal(t, "a cancelled", f.text(`SELECT string_agg(kind || ' ' || state, ', ' ORDER BY id) FROM coppice.history`))
}

// orphanRuns completes n scheduled runs, each of which leaves a dead child that it fanned out.
func (f *fixture) orphanRuns(n int) {
	f.do(`schedule create s --cron @yearly --job {"kind":"a","on_dead":"proceed"}`)
	for range n {
		f.do("schedule trigger s")
		f.workUntilIdle(`[ $COPPICE_KIND = a ] || exit 1
			[ $COPPICE_ROUND != 0 ] || echo '{"kind": "b", "max_attempts": 1}' > "$COPPICE_FAN_OUT_FILE"`, "--kind", "a", "--kind", "b")
	}
}

func TestReopenedRunsTakeTurnsAsThePlanSays(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.orphanRuns(3)
	require.Contains(t, f.do("dlq retry --kind b --reopen --dry-run"), "2 scheduled runs wait")
	f.do("dlq retry --kind b --reopen --yes")
	require.Contains(t, f.do("job explain %s", f.text(`SELECT max(id)::text FROM coppice.jobs`)), "schedule s")
	require.EqualValues(t, 6, f.workUntilIdle("true", "--kind", "a", "--kind", "b").Completed)
	require.Equal(t, "0", f.text(`SELECT count(*)::text FROM coppice.history a JOIN coppice.history b
		ON a.root_id < b.root_id AND b.started_at < a.finished_at`))
}

func TestDetachedChildOfAScheduledRunKeepsItsTick(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.orphanRuns(2)
	const ticks = `SELECT coalesce(jsonb_agg(meta::jsonb - 'coppice.fanned_out' ORDER BY id), '[]')::text FROM coppice.`
	want := f.text(ticks + "history")
	f.exec(`DELETE FROM {s}.history WHERE id = (SELECT min(id) FROM {s}.history)`)
	f.do("dlq retry --kind b --detach --yes")
	require.Equal(t, want, f.text(ticks+"jobs WHERE NOT held"))
}
