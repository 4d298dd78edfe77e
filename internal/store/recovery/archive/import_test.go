package archive_test

import (
	"bytes"
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

type fixture struct {
	*storetest.Fixture
	w       tree.WorkerID
	letters *dlq.Letters
}

func newFixture(t testing.TB) fixture {
	t.Helper()
	k := storetest.New(t)
	return fixture{k, k.Worker(), dlq.New(k.Store)}
}

type memorySink struct{ bytes.Buffer }

func (*memorySink) Check(context.Context) error { return nil }

func (s *memorySink) Write(_ context.Context, b archive.Batch) error {
	_, err := s.Buffer.Write(b.Records)
	return err
}

// purge archives the dead letters of the default queue, whatever their age.
func (k fixture) purge() string {
	k.T.Helper()
	k.Exec(`INSERT INTO coppice.queues (name, archive, dead_retention) VALUES ('default', true, '1 microsecond')
		ON CONFLICT (name) DO UPDATE SET archive = true, dead_retention = excluded.dead_retention`)
	return k.purgeExpired()
}

func (k fixture) purgeExpired() string {
	k.T.Helper()
	var sink memorySink
	require.NoError(k.T, storetest.ErrorOf(archive.Purge(k.T.Context(), pgdb.Of(k), tree.DefaultQueue, &sink)))
	return sink.String()
}

// mustImport checks that a dry run predicts the import, and changes nothing.
func (k fixture) mustImport(records string) dlq.Imported {
	k.T.Helper()
	plan, err := k.letters.Import(k.T.Context(), storetest.Actor(), strings.NewReader(records), dlq.ImportOptions{DryRun: true})
	require.NoError(k.T, err)
	got, err := k.letters.Import(k.T.Context(), storetest.Actor(), strings.NewReader(records), dlq.ImportOptions{})
	require.NoError(k.T, err)
	require.Equal(k.T, plan, got)
	return got
}

func (k fixture) retryAll(o dlq.Options) int {
	k.T.Helper()
	got, _ := k.letters.RetryMatching(k.T.Context(), storetest.Actor(), o, dlq.Filter{All: true}, nil)
	return got.Jobs
}

// asOfRelease6 removes the fields that the records of 0.6.0 lack.
func asOfRelease6(records string) string {
	return regexp.MustCompile(`(?m),"options":.*$`).ReplaceAllString(records, "}")
}

func TestAnImportedJobIsAsItWas(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.MustInsert(tree.New(storetest.Task{}, tree.Priority(-3), tree.MaxAttempts(4), tree.Timeout(time.Minute), tree.MaxAge(time.Hour),
		tree.WithBackoff(tree.Backoff{Base: time.Second, Cap: time.Minute, Factor: 3, Jitter: 0.1}), tree.Group("g"), tree.Limit("l"),
		tree.Deadline(time.Hour), tree.Tags("a", "b"), tree.Meta("k", "v"), tree.KeepFor(time.Hour), tree.OnDead(tree.Fail), tree.Tolerate(2),
		tree.OnLost(tree.LostDeadLetter), tree.MaxRunning(2), tree.OnFailure(tree.New(storetest.Rare{}, tree.Queue("alerts")))))
	k.MustInsert(tree.New(storetest.Task{}, tree.Dedup("pay"), tree.OnceFor(time.Hour)))
	k.Kill(k.w, tree.DefaultQueue, 2)
	k.Exec(`UPDATE coppice.dead_jobs SET checkpoint = '7', steps = '{"mail":true}', restores = 2, app_version = 'v1';
		DELETE FROM coppice.failures;
		INSERT INTO coppice.job_logs SELECT id, claim_seq, 0, 5, now(), 1, 0, false, 'failed', kind, '{"text":"oops\n"}' FROM coppice.dead_jobs`)
	const stored = `SELECT jsonb_agg(to_jsonb(d) - '{claim_seq,run_at,imported_at,meta}'::text[] || jsonb_build_object('meta', meta::jsonb,
		'errors', (SELECT jsonb_agg(to_jsonb(e) - 'logs_kept') FROM coppice.job_errors e WHERE job_id = d.id),
		'logs', (SELECT jsonb_agg(to_jsonb(l) - 'claim_seq') FROM coppice.job_logs l WHERE job_id = d.id AND claim_seq = d.claim_seq)) ORDER BY id)::text
		FROM coppice.dead_jobs d`
	before := k.QueryText(stored)
	records := k.purge()
	require.Equal(t, dlq.Imported{Records: 2, Jobs: 2}, k.mustImport(records))
	require.JSONEq(t, before, k.QueryText(stored))
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE queue = 'alerts'`), "an import starts no failure job")
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'import' AND actor = 'me'`))

	require.Equal(t, dlq.Imported{Records: 2, Stored: 2}, k.mustImport(records))
	require.Equal(t, 2, k.retryAll(dlq.Options{}))
	require.Equal(t, dlq.Imported{Records: 2, Stored: 2}, k.mustImport(records))
	k.FinishAll(k.w, tree.DefaultQueue)
	require.Equal(t, dlq.Imported{Records: 2, Ended: 2}, k.mustImport(records))
	k.Exec(`DELETE FROM coppice.history`)
	require.Equal(t, dlq.Imported{Records: 2, ImportedBefore: 2}, k.mustImport(records))
}

// A new column must be added to the options of a record, or to this list.
func TestARecordHasEveryColumnThatAJobNeeds(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.InsertDead(k.w, 1)
	const unneeded = `{claim_seq,run_at,snoozes,progress,held,hold_below,parked,followed,awaited,ahead,judged,state,stalled_at,unparked_at,bulk_id,
		closing,closing_by,closing_why,dedup_key,circuit,tree_parked,waits_for,max_suspects,skipped_hash,
		pending,completed,dead,cancelled,removed,round_checkpoint,fanned_out_in_tx,more_pages,page_ratio}`
	var columns []string
	require.NoError(t, json.Unmarshal([]byte(k.QueryText(`SELECT json_agg(key)::text FROM coppice.dead_jobs d,
		jsonb_object_keys(to_jsonb(d) - $1::text::text[]) AS key`, unneeded)), &columns))
	require.ElementsMatch(t, columns, slices.DeleteFunc(archive.ImportedColumns(), func(name string) bool {
		return slices.Contains([]string{"claim_seq", "run_at", "state"}, name)
	}))
}

func TestRetentionStartsAgainAndASecondPurgeCanBeTakenBack(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.InsertDead(k.w, 1)
	k.AgeDead("40 days")
	first := k.purge()
	k.MustSetDeadRetention(tree.DefaultQueue, 30*24*time.Hour)
	k.mustImport(first)
	require.Empty(t, k.purgeExpired())
	list, _, err := k.letters.List(t.Context(), dlq.Filter{}, dlq.Page{})
	require.NoError(t, err)
	require.WithinDuration(t, time.Now().AddDate(0, 0, -40), list[0].FailedAt, 2*time.Hour)
	require.WithinDuration(t, time.Now().AddDate(0, 0, 30), *list[0].PurgeAt, 2*time.Hour)

	second := k.purge()
	require.Equal(t, dlq.Imported{Records: 3, Jobs: 1, ImportedBefore: 1, Stored: 1}, k.mustImport(first+second+second))
	k.retryAll(dlq.Options{})
	k.Kill(k.w, tree.DefaultQueue, 1)
	require.Equal(t, dlq.Imported{Records: 3, Jobs: 1, ImportedBefore: 2}, k.mustImport(first+second+k.purge()))
}

func TestTheNewestRecordOfAJobCounts(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.InsertDead(k.w, 1)
	first := k.purge()
	k.mustImport(first)
	k.Exec(`UPDATE coppice.dead_jobs SET args = '{"edited":true}'`)
	second := k.purge()
	for _, records := range []string{first + second, second + first} {
		other := newFixture(t)
		require.Equal(t, dlq.Imported{Records: 2, Jobs: 1, NewRoots: 1, Stored: 1}, other.mustImport(records))
		require.JSONEq(t, `{"edited":true}`, other.QueryText(`SELECT args::text FROM coppice.dead_jobs`))
	}
}

func TestARecordWhoseIDIsTakenOrNotIssuedBecomesANewRoot(t *testing.T) {
	t.Parallel()
	k, other := newFixture(t), newFixture(t)
	k.MustInsert(storetest.Tasks(3)...)
	k.MustInsert(storetest.ParentOf(2, "parents"))
	k.Kill(k.w, tree.DefaultQueue, 5)
	records := k.purge()
	other.MustInsert(storetest.Tasks(1)...)
	var total int64
	for line := range strings.Lines(records) { // newest first, so each gets the id of a later one
		total += other.mustImport(line).NewRoots
	}
	require.EqualValues(t, 5, total)
	require.Equal(t, dlq.Imported{Records: 5, ImportedBefore: 5}, other.mustImport(records))
	require.JSONEq(t, `{"jobs": [2], "from": [6]}`, other.QueryText(`SELECT detail::text FROM coppice.audit WHERE root_id = 2`))
	require.Equal(t, 5, other.retryAll(dlq.Options{}))
}

func TestAChildRejoinsItsParentUnlessThatHasGoneOn(t *testing.T) {
	t.Parallel()
	claim := func(k fixture) { require.Len(k.T, k.MustClaim(k.w, "parents", 1), 1) }
	for name, c := range map[string]struct {
		meanwhile func(k fixture)
		rejoins   bool
	}{
		"it has not started": {func(fixture) {}, true},
		"it is running":      {claim, false},
		"it has died":        {func(k fixture) { k.Kill(k.w, "parents", 1) }, false},
		"it has completed":   {func(k fixture) { k.CompleteNext(k.w, "parents", 1) }, false},
		"it is cancelled":    {func(k fixture) { k.MustCancel(1, store.ScopeTree) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnFailure(tree.New(storetest.Rare{}, tree.Queue("alerts")))).
				Add(tree.New(storetest.Task{}, tree.Key("a")), tree.New(storetest.Task{})))
			k.Kill(k.w, tree.DefaultQueue, 2)
			records := k.purge()
			c.meanwhile(k)
			const alerts = `SELECT count(*) FROM coppice.jobs WHERE queue = 'alerts'`
			before := k.QueryInt(alerts)
			got := k.mustImport(records)
			require.Equal(t, before, k.QueryInt(alerts))
			if !c.rejoins {
				require.Equal(t, dlq.Imported{Records: 2, Jobs: 2, Orphans: 2}, got)
				k.retryAll(dlq.Options{})
				require.Equal(t, 2, k.retryAll(dlq.Options{Detach: true}))
				return
			}
			require.Equal(t, dlq.Imported{Records: 2, Jobs: 2, Rejoined: 2}, got)
			k.RequireState(tree.Waiting, 1)
			require.Equal(t, 2, k.retryAll(dlq.Options{}))
			k.FinishAll(k.w, tree.DefaultQueue, "parents")
			require.Equal(t, storetype.Counters{Completed: 2}, k.MustJob(1).Counters)
			require.Zero(t, k.lacksWork(1))
		})
	}
}

// lacksWork reports whether a tree is incomplete, and whether the status blames a purge.
func (k fixture) lacksWork(root tree.ID) [2]bool {
	k.T.Helper()
	incomplete, err := control.IsTreeIncomplete(k.T.Context(), pgdb.Of(k), root)
	require.NoError(k.T, err)
	status, err := k.letters.Status(k.T.Context(), dlq.StatusFilter{})
	require.NoError(k.T, err)
	return [2]bool{incomplete, slices.ContainsFunc(status.Problems, func(p dlq.StatusProblem) bool { return p.Type == "purged_children" })}
}

func TestATreeIsCompleteOnceEveryParentHasBeenReopenedForItsImportedOrphans(t *testing.T) {
	t.Parallel()
	for _, last := range []dlq.Options{{Reopen: true}, {Detach: true}} {
		k := newFixture(t)
		k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(storetest.ParentOf(1, "parents"), storetest.ParentOf(1, "parents")))
		k.Kill(k.w, tree.DefaultQueue, 2)
		records := k.purge()
		k.FinishAll(k.w, "parents")
		require.Equal(t, [2]bool{true, true}, k.lacksWork(1))
		k.mustImport(records)
		require.Equal(t, [2]bool{true, false}, k.lacksWork(1), "the dead letters show what is missing")
		records = k.purge()
		require.Equal(t, [2]bool{true, true}, k.lacksWork(1))
		k.mustImport(records)

		child := tree.ID(k.QueryInt(`SELECT min(id) FROM coppice.dead_jobs`))
		require.NoError(t, storetest.ErrorOf(k.letters.Retry(t.Context(), storetest.Actor(), dlq.Options{Reopen: true, Only: true}, child)))
		k.FinishAll(k.w, tree.DefaultQueue, "parents")
		require.Equal(t, [2]bool{true, false}, k.lacksWork(1))
		require.Equal(t, 1, k.retryAll(last))
		k.FinishAll(k.w, tree.DefaultQueue, "parents")
		require.Equal(t, [2]bool{last.Detach, false}, k.lacksWork(1))
	}
}

func TestAnImportedOrphanCanReopenItsParent(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.MustInsert(storetest.ParentOf(2, "parents"))
	k.CompleteNext(k.w, tree.DefaultQueue, 1)
	k.Kill(k.w, tree.DefaultQueue, 1)
	records := k.purge()
	k.CompleteNext(k.w, "parents", 1)
	k.mustImport(records)
	require.Equal(t, 1, k.retryAll(dlq.Options{Reopen: true}))
	k.FinishAll(k.w, tree.DefaultQueue, "parents")
	require.Equal(t, storetype.Counters{Completed: 2}, k.MustJob(1).Counters)
	require.Zero(t, k.lacksWork(1))
}

func TestStepsReturnToADeadTreeTogether(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Fail)).Add(
		tree.New(storetest.Task{}, tree.Key("a")), tree.New(storetest.Task{}, tree.Key("b"), tree.After("a"))))
	k.Kill(k.w, tree.DefaultQueue, 1)
	require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k), 1)))
	records := k.purge()
	require.Equal(t, dlq.Imported{Records: 2, Steps: 1, Jobs: 1, NewRoots: 1}, newFixture(t).mustImport(records))
	require.Equal(t, dlq.Imported{Records: 2, Jobs: 2, Rejoined: 2}, k.mustImport(records))
	require.Equal(t, 3, k.retryAll(dlq.Options{}))
	k.RequireState(tree.Waiting, 3)
	k.FinishAll(k.w, tree.DefaultQueue, "parents")
	require.Equal(t, storetype.Counters{Completed: 2}, k.MustJob(1).Counters)
}

func TestAJobThatHadChildrenIsOnlyCounted(t *testing.T) {
	t.Parallel()
	for _, asWritten := range []func(string) string{strings.Clone, asOfRelease6} {
		k := newFixture(t)
		k.MustInsert(storetest.ParentOf(1, tree.DefaultQueue, tree.OnDead(tree.Fail)))
		k.Kill(k.w, tree.DefaultQueue, 1)
		require.NoError(t, storetest.ErrorOf(control.Cascade(t.Context(), pgdb.Of(k), 1)))
		got := k.mustImport(asWritten(k.purge()))
		require.Equal(t, []int64{1, 1, 1}, []int64{got.Parents, got.Jobs, got.Orphans})
	}
}

func TestASignalStepNeverReturnsAsAJobThatCanRun(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(tree.WaitFor("approve", time.Hour, tree.Key("ok"))))
	k.Exec(`UPDATE coppice.jobs SET seal_by = now(), queue = 'default' WHERE id = 2`)
	require.NoError(t, storetest.ErrorOf(control.TerminateOverdue(t.Context(), pgdb.Of(k), 10)))
	k.CompleteNext(k.w, "parents", 1)
	records := k.purge()
	require.Equal(t, dlq.Imported{Records: 1, Parents: 1}, k.mustImport(asOfRelease6(records)))
	require.Equal(t, dlq.Imported{Records: 1, Jobs: 1, Orphans: 1}, k.mustImport(records))
	require.Equal(t, 1, k.retryAll(dlq.Options{Reopen: true}))
	k.RequireState(tree.Waiting, 2)
}

func TestAJobThatMayHaveCompletedIsUndecided(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	ids := k.InsertDead(k.w, 3)
	var export strings.Builder
	require.NoError(t, storetest.ErrorOf(k.letters.Export(t.Context(), &export, dlq.Filter{IDs: ids[:1]}, dlq.ExportOptions{})))
	k.MustDeleteDead(ids[0])
	require.Equal(t, dlq.Imported{Records: 3, Jobs: 3, Undecided: 3}, k.mustImport(export.String()+asOfRelease6(k.purge())))
	require.Empty(t, k.purge())
	plan, _, err := deadletter.PlanMatching(t.Context(), pgdb.Of(k), deadletter.DeadFilter{All: true}, deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, 3, plan.RefusedBy[deadletter.RefusedUndecided])
	require.NoError(t, storetest.ErrorOf(k.letters.Complete(t.Context(), storetest.Actor(), dlq.Decision{Filter: dlq.Filter{IDs: ids[2:]}}, []byte("null"))))
	require.Equal(t, 2, k.retryAll(dlq.Options{Allow: tree.Allow{tree.FindingUndecided}}))
	require.Equal(t, []int{tree.DefaultMaxAttempts, 1}, []int{k.MustJob(ids[0]).MaxAttempts, k.MustJob(ids[1]).MaxAttempts},
		"a job without options may have been once-only")
	k.FinishAll(k.w, tree.DefaultQueue)
}

func TestABadRecordIsNamedAndTheImportCanBeRepeated(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.InsertDead(k.w, 3)
	lines := slices.Collect(strings.Lines(k.purge()))
	var spread bytes.Buffer
	require.NoError(t, json.Indent(&spread, []byte(lines[0]), "", "  "))
	for bad, want := range map[string]string{
		"id,tree\n":                   "not a record of an archive",
		"[1]\n":                       "expected an object, got a JSON array",
		"{}\n":                        `"id" is missing`,
		`{"id": "7"}`:                 `"id" cannot be a JSON string`,
		lines[1][:40]:                 "the input ends in the middle of this record",
		`"ERROR: this export is in\n`: "the input ends",

		strings.Replace(lines[1], `"tree":2`, `"tree":1`, 1):                       `"tree" does not fit`,
		strings.Replace(lines[1], `"queue":"default"`, `"queue":""`, 1):            `"queue" is empty`,
		strings.Replace(lines[1], `"args":{`, `"args":"(hidden)","was":{`, 1):      `"args" was hidden`,
		strings.Replace(lines[1], `"args":{`, `"args":"\u0000","was":{`, 1):        `"args" `,
		strings.Replace(lines[1], `"meta":null`, `"meta":{"a":1}`, 1):              `"meta" is not an object of strings`,
		strings.Replace(lines[1], `"on_lost":"retry"`, `"on_lost":"sometimes"`, 1): `"options" has an unknown "on_lost"`,
	} {
		got, err := k.letters.Import(t.Context(), storetest.Actor(), strings.NewReader(spread.String()+"\r\n"+bad), dlq.ImportOptions{})
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "line "+strconv.Itoa(strings.Count(spread.String(), "\n")+2)+": ")
		require.EqualValues(t, 1, got.Records)
	}
	require.Equal(t, dlq.Imported{Records: 3, Jobs: 2, Stored: 1}, k.mustImport(strings.Join(lines, "")))
}

func TestConcurrentImportsStoreEachJobOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.MustInsert(storetest.ParentOf(20, "parents"))
	k.Kill(k.w, tree.DefaultQueue, 20)
	records := k.purge()
	commit := k.Lock(`SELECT FROM coppice.jobs FOR UPDATE`)
	go func() {
		k.WaitBlocked(3)
		commit()
	}()
	storetest.Concurrently(t, 3, func(int) error {
		return storetest.ErrorOf(k.letters.Import(t.Context(), storetest.Actor(), strings.NewReader(records), dlq.ImportOptions{}))
	})
	require.Equal(t, storetype.Counters{Dead: 20}, k.MustJob(1).Counters)
}
