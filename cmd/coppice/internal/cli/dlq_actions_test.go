package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// addDeadTrees adds the dead trees 10 and 20, each a root with two children in queue mail, and the orphan 31.
func (f *fixture) addDeadTrees() {
	f.t.Helper()
	for root := 10; root <= 20; root += 10 {
		f.insert("dead_jobs", row{"id": root, "queue": "mail", "round": 1, "dead": 2})
		for child := root + 1; child <= root+2; child++ {
			f.insert("dead_jobs", row{
				"id": child, "root_id": root, "parent_id": root, "queue": "mail", "error": fmt.Sprintf("disk %d is full", child),
				"failed_at": "2026-01-01", "dropped_key": fmt.Sprintf("key-%d", child),
			})
		}
	}
	f.insert("dead_jobs", row{"id": 31, "root_id": 30, "parent_id": 30})
}

func TestRetryShowsItsPlanAndThenRestores(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.insert("jobs", row{"id": 99, "dedup_key": "key-12"})
	dry := readJSON[view.Retry](f.run("dlq", "retry", "--queue", "mail", "--dry-run", "--json"))
	require.True(t, dry.DryRun)
	require.EqualValues(t, 6, *dry.Matched)
	require.Equal(t, [...]int{2, 2, 6, 2, 4, 1}, [...]int{dry.Entries, dry.Trees, dry.Jobs, dry.Waiting, dry.Keys, dry.KeysHeld})
	require.Equal(t, []dlqtype.HeldKey{{ID: 12, Key: "key-12", By: 99}}, dry.HeldKeys)
	text := f.run("dlq", "retry", "--queue", "mail", "--dry-run").ok()
	require.Contains(t, text, "6 jobs in 2 trees would be restored, 2 wait for other jobs, 4 dedup keys dropped")
	require.Contains(t, text, "dedup key key-12 of job 12 is held by live job 99")

	f.insert("dead_jobs", row{"id": 13, "queue": "later", "group_key": "g"})
	f.insert("jobs", row{"id": 98, "group_key": "g"})
	require.Contains(t, f.run("dlq", "retry", "13", "--dry-run", "--delay", "1h").ok(),
		"1 group has live jobs that will wait for the delayed jobs")
	require.NotContains(t, f.run("dlq", "retry", "13", "--dry-run").ok(), "group")

	f.run("dlq", "retry", "--queue", "mail").fails(exitUsage, "stdin is not a terminal; pass --yes to confirm")
	f.terminal, f.stdin = true, "n\n"
	f.run("dlq", "retry", "--queue", "mail").fails(exitFailed, "aborted: no changes made")
	f.stdin = "y\n"
	require.Contains(t, f.run("dlq", "retry", "--queue", "mail", "--why", "the disk is back").ok(),
		"bulk 1 done: 6 dead letters restored in 2 trees")
	f.terminal = false
	got := readJSON[view.Audit](f.run("audit", "--action", "restore", "--json"))
	require.Len(t, got.Rows, 2)
	require.Equal(t, "the disk is back", got.Rows[0].Reason)
	require.Contains(t, f.run("audit", "--tree", "11").ok(), "3 jobs, 1 finalizer, 2 keys, bulk 1")
}

// A dedup key kept these jobs from running together when they were inserted.
func TestRetryWarnsAboutSharedDedupKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.exec(`UPDATE {s}.dead_jobs SET dropped_key = 'hourly' WHERE parent_id = 10`)
	require.Contains(t, f.run("dlq", "retry", "--queue", "mail").err,
		"4 dedup keys dropped.\n2 of these jobs share dedup keys and may run concurrently")
	require.Contains(t, f.run("dlq", "retry", "--queue", "mail", "--dry-run").ok(),
		"2 of these jobs share dedup keys and may run concurrently (use --skip-superseded)\n")
	require.Equal(t, 2, readJSON[view.Retry](f.run("dlq", "retry", "--queue", "mail", "--dry-run", "--json")).KeysShared)
}

func TestRetryOfRepeatedFailuresRequiresAgain(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.exec(`UPDATE {s}.dead_jobs SET restores = 7 WHERE root_id = 10`)
	refused := f.run("dlq", "retry", "11")
	require.Equal(t, exitFailed, refused.code)
	require.Contains(t, refused.out, "1 refused: died again after 5 retries (use --again)\n  dead letter 11 was retried 5 times or more")
	require.Contains(t, f.run("dlq", "show", "11").ok(), "7 times, and failed again")
	f.terminal, f.stdin = true, "n\n"
	require.Contains(t, f.run("dlq", "retry", "--queue", "mail").err,
		"retry 6 matching dead letters: 3 jobs in 1 tree would be restored, 1 waits for other jobs, "+
			"2 dedup keys dropped.\n3 refused: died again after 5 retries (use --again)")
	f.terminal = false
	refused = f.run("dlq", "retry", "--tree", "10")
	require.Equal(t, exitFailed, refused.code, "no bulk operation is started for what would all be refused")
	require.Contains(t, refused.out, "0 jobs in 0 trees restored\n3 refused: died again after 5 retries (use --again)\n")
	require.Contains(t, f.run("bulk", "list").err, "no bulk operations found")
	require.Contains(t, f.run("dlq", "retry", "--queue", "mail", "--again", "--yes").ok(), "6 dead letters restored in 2 trees")
}

func TestRetryByFilterStartsABulkOperation(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	started := f.run("dlq", "retry", "--tree", "10", "--rate", "500", "--no-wait", "--yes")
	require.Equal(t, "bulk 1 of 3 dead letters started\n", started.ok())
	require.Contains(t, started.err, "coppice bulk watch 1")
	require.Contains(t, f.run("bulk", "watch", "1").ok(), "bulk 1 done: 3 dead letters restored in 1 tree")
	got := readJSON[view.Retry](f.run("dlq", "retry", "--all", "--yes", "--json"))
	require.Equal(t, [...]int{1, 1, 3}, [...]int{got.Entries, got.Trees, got.Jobs})
	require.Equal(t, map[deadletter.RefusedBecause]int{deadletter.RefusedGone: 1}, got.Refused)
	require.Equal(t, dlq.BulkDone, got.Bulk.State)
	f.run("dlq", "retry", "31", "--rate", "-1").fails(exitUsage, "a pace of -1 is outside")
	f.run("dlq", "retry", "--all", "--rate", "0", "--yes").fails(exitUsage, "--rate 0 is ambiguous")
	f.run("dlq", "delete", "--all", "--rate", "0.0", "--yes").fails(exitUsage, "--rate 0 is ambiguous")
	f.run("dlq", "retry", "--all", "--canary", "0", "--yes").fails(exitUsage, "--canary must be at least 1")
	f.run("dlq", "retry", "31", "--canary", "-1").fails(exitUsage, "canary")
	f.run("dlq", "retry", "--all", "--canary", "2", "--spread", "30m").fails(exitUsage, "set a pace (--rate) instead")
	f.run("dlq", "retry", "--all", "--rate", "8", "--spread", "10m").fails(exitUsage, "--rate and --spread cannot be used together")
	f.run("dlq", "retry", "31", "--canary-share", "0.5").fails(exitUsage, "--canary-share requires --canary")
	f.run("dlq", "retry", "--all", "--stop", "20").fails(exitUsage,
		"the stop condition's share 20 must be at least 0 and less than 1 (20% is 0.2)")
	f.run("dlq", "retry", "--all", "--rate", "fast").fails(exitUsage, `--rate: invalid rate "fast"`)
	f.run("dlq", "retry", "--all", "--delay", "-5m").fails(exitUsage, "the delay -5m0s is outside")
	require.Equal(t, "no dead letters match; no changes made\n", f.run("dlq", "retry", "--queue", "mial", "--yes").ok())
	require.Zero(t, readJSON[view.Retry](f.run("dlq", "retry", "--queue", "mial", "--json")).Jobs)
	require.Len(t, readJSON[[]view.Bulk](f.run("bulk", "list", "--json")), 2, "an empty selection starts no operation")
	stop := readJSON[view.Retry](f.run("dlq", "retry", "31", "--detach", "--stop", "0", "--json")).Bulk.Stop
	require.NotNil(t, stop, "0 is the strictest threshold, not an absent one")
}

func TestDeadLetterActionsRequireAValidSelection(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	for _, command := range []string{"retry", "delete", "keep", "unkeep"} {
		f.run("dlq", command).fails(exitUsage, "no dead letters selected: pass IDs, a filter such as --queue or --tree, or --all")
		f.run("dlq", command, "10", "--queue", "mail").fails(exitUsage, "IDs and filter flags cannot be used together")
		f.run("dlq", command, "x").fails(exitUsage, `invalid ID "x"`)
		f.run("dlq", command, "--since", "yesterday").fails(exitUsage, `--since: ambiguous time "yesterday"`)
		f.run("dlq", command, "--since", "1h", "--until", "2h").fails(exitUsage, "--since: empty time range")
		f.run("dlq", command, "--queue", "mail", "--reason", "smtp is back").fails(exitUsage,
			"; to give a reason for the audit log, use --why")
		f.run("dlq", command, "--args", "{").fails(exitUsage, "invalid JSON")
		for _, flag := range []string{"queue", "kind", "reason", "fingerprint", "text", "tag"} {
			f.run("dlq", command, "--"+flag, "").fails(exitUsage, "--"+flag+": empty value (is a shell variable unset?)")
		}
		f.run("dlq", command, "--orphans=false").fails(exitUsage, "--orphans=false is not supported")
		f.run("dlq", command, "--id", "").fails(exitUsage, `--id: invalid ID list "": no IDs found`)
	}
}

// --reason filters by the REASON column. The operator's reason is --why.
func TestDeleteFiltersByReason(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadLetters()
	require.Equal(t, 5, readJSON[view.Delete](f.run("dlq", "delete", "--queue", "mail", "--reason",
		"attempts_spent", "--why", "too late", "--yes", "--json")).Deleted)
	left := readJSON[view.DeadLetters](f.run("dlq", "list", "--queue", "mail", "--json")).Letters
	require.Len(t, left, 1)
	require.EqualValues(t, 6, left[0].ID)
	require.Equal(t, "too late", readJSON[view.Audit](f.run("audit", "--action", "delete", "--json")).Rows[0].Reason)
}

func TestDeleteCountsBeforeItDeletes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	require.Equal(t, "4 dead letters would be deleted; no changes made\n", f.run("dlq", "delete", "--text", "IS FULL", "--dry-run").ok())
	f.run("dlq", "delete", "--text", "IS FULL").fails(exitUsage, "permanently delete 4 dead letters.")
	f.run("dlq", "delete", "999", "--yes").fails(exitFailed, "")
	require.Equal(t, exitFailed, f.run("dlq", "delete", "999", "--yes", "--json").code)
	got := readJSON[view.Delete](f.run("dlq", "delete", "--text", "IS FULL", "--yes", "--json"))
	require.Equal(t, dlq.BulkDone, got.Bulk.State, "no lock blocks it")
	got.Bulk = nil
	none := view.RefusalSummary{Refused: map[deadletter.RefusedBecause]int{}, Refusals: []view.Refusal{}}
	require.Equal(t, view.Delete{Matched: 4, Deleted: 4, RefusalSummary: none}, got)
	require.Equal(t, "1 dead letter exempted from retention\n", f.run("dlq", "keep", "10").ok())
	require.Equal(t, 1, readJSON[view.Keep](f.run("dlq", "unkeep", "--all", "--json")).Changed)
	require.Equal(t, "bulk 2 done: 3 dead letters deleted\n", f.run("dlq", "delete", "--all", "--yes").ok())
}

func TestDeleteWarnsAboutHeldEntriesAndOrphans(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.run("dlq", "keep", "10", "11").ok()
	require.Equal(t, "2 dead letters would be deleted; 1 of them is exempt from retention; "+
		"4 dead letters below them become orphans; no changes made\n",
		f.run("dlq", "delete", "--queue", "mail", "--where", "parent=null", "--dry-run").ok())
	f.run("dlq", "delete", "--queue", "mail").fails(exitUsage, "permanently delete 6 dead letters; 2 of them are exempt from retention.")
}

func TestDeleteCountsWhatAFloorOrAnArchiveProtects(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for id, queue := range []string{"plain", "archived", "floor", "floor"} {
		f.insert("dead_jobs", row{"id": id + 1, "queue": queue, "failed_at": time.Now().Add(-time.Duration(id) * 24 * time.Hour)})
	}
	f.runWords("queue retention archived --archive required --yes").ok()
	f.runWords("queue retention floor --dead-floor 60h --yes").ok()
	require.Equal(t, "4 dead letters would be deleted; 2 of them are under a floor or a required archive, which a delete ignores; no changes made\n",
		f.runWords("dlq delete --all --dry-run").ok())
	require.Zero(t, readJSON[view.Delete](f.runWords("dlq delete 1 4 --dry-run --json")).Protected)
}

func TestShowArgsPrintsTheStoredBytes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const args = `{"id":1234567890123456789, "a" : "<&>", "a":1.0}`
	f.insert("dead_jobs", row{"id": 1, "args": args})
	require.Equal(t, args+"\n", f.run("dlq", "show", "1", "--args").ok()) //nolint:testifylint // byte for byte
	f.run("dlq", "show", "1", "--args", "--json").fails(exitUsage, "cannot be used together")
}

func TestDeleteReportsUnblockedFinalizers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for id, dead := range map[int]int{1: 2, 4: 1} {
		f.insert("jobs", row{"id": id, "state": "waiting", "round": 1, "dead": dead, "stalled_at": "now"})
	}
	for id, parent := range map[int]int{2: 1, 3: 1, 5: 4} {
		f.insert("dead_jobs", row{"id": id, "root_id": parent, "parent_id": parent})
	}
	f.insert("dead_jobs", row{"id": 6, "round": 1, "pending": 1})
	f.insert("jobs", row{"id": 7, "root_id": 6, "parent_id": 6})
	const finalizers = "; 2 waiting finalizers would run without them once otherwise unblocked, and their trees would be reported as incomplete; " +
		"this starts job 1 (k), job 4 (k) at once; 1 refused because of live children"
	require.Equal(t, "3 dead letters would be deleted"+finalizers+"; no changes made\n", f.run("dlq", "delete", "--all", "--dry-run").ok())
	f.run("dlq", "delete", "--all").fails(exitUsage, "permanently delete 3 dead letters"+finalizers+".")
	require.Equal(t, int64(1), readJSON[view.Delete](f.run("dlq", "delete", "2", "3", "--dry-run", "--json")).Stalled)
	require.Equal(t, exitFailed, f.run("dlq", "delete", "999", "--dry-run").code)
	require.Equal(t, "bulk 1 done: 3 dead letters deleted, 2 finalizers resumed; 1 refused (1 live_children)\n",
		f.run("dlq", "delete", "--all", "--yes").ok())
}

func TestJobsThatFailDuringThePromptAreNotRetriedOrDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	id := 100
	f.terminal, f.stdin, f.beforeRead = true, "y\n", func() {
		id++
		f.insert("dead_jobs", row{"id": id, "queue": "mail"})
	}
	require.Contains(t, f.run("dlq", "retry", "--queue", "mail").ok(), "6 dead letters restored")
	require.Contains(t, f.run("dlq", "delete", "--queue", "mail").ok(), "1 dead letter deleted")
	require.Contains(t, f.run("dlq", "list", "--queue", "mail").ok(), "102")
}

func TestCtrlCAtAPromptAborts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan struct{})
	f.terminal, f.stdin, f.beforeRead = true, "y\n", func() {
		interrupt()
		select { // like a terminal, which returns nothing until Enter is pressed
		case <-ended:
		case <-time.After(2 * time.Minute):
		}
	}
	got := f.runUntil(ctx, "dlq", "delete", "--queue", "mail")
	close(ended)
	require.Equal(t, exitInterrupted, got.code)
	require.Equal(t, "permanently delete 6 dead letters.\nContinue? [y/N] \ninterrupted: no changes made\n", got.err)
}

// A script may pass Go's zero time for a value that it does not have.
func TestZeroTimeIsRejected(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	for _, flag := range []string{"--until", "--since"} {
		for _, zero := range []string{"0001-01-01", "0001-01-01T00:00:00Z", "0001-01-01T01:00:00+01:00"} {
			f.run("dlq", "delete", "--queue", "mail", flag, zero, "--yes").fails(exitUsage, flag+`: invalid time "`+zero+`"`)
		}
	}
}

func TestAgesCanBeInDays(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, ago := range []string{"29 days", "31 days"} {
		f.insert("dead_jobs", row{"id": i + 1})
		f.exec(fmt.Sprintf(`UPDATE {s}.dead_jobs SET failed_at = now() - interval '%s' WHERE id = %d`, ago, i+1))
	}
	require.Equal(t, "1 dead letter would be deleted; no changes made\n", f.run("dlq", "delete", "--until", "30d", "--dry-run").ok())
	require.Equal(t, "1 dead letter would be deleted; no changes made\n", f.run("dlq", "delete", "--since", "29d12h", "--dry-run").ok())
	require.Contains(t, f.run("dlq", "delete", "--until", "2026-01-31", "--dry-run").err, "failed before 2026-01-31 00:00:00 UTC")
	require.NotContains(t, f.run("dlq", "list", "--until", "2026-01-31").err, "failed before")
	f.run("dlq", "list", "--since", "0d").fails(exitUsage, "invalid time")
}

func TestDeadLetterActionsReportIDsThatAreNotDeadLetters(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.insert("jobs", row{"id": 99})
	const unknown = "\n  job 4711 is not in the dead-letter queue, and neither live nor in the history\n"
	for _, command := range [][]string{
		{"retry"},
		{"retry", "--rate", "1"},
		{"retry", "--canary", "1", "--no-wait"},
		{"delete", "--yes"},
		{"keep"},
		{"unkeep"},
	} {
		got := f.run(append(append([]string{"dlq"}, command...), "4711")...)
		require.Equal(t, exitFailed, got.code, command)
		require.Contains(t, got.out, unknown, command)
		require.Equal(t, exitFailed, f.run(append(append([]string{"dlq"}, command...), "4711", "--json")...).code, command)
	}
	require.Contains(t, f.run("dlq", "retry", "99").out, "job 99 is not in the dead-letter queue: it is ready (see coppice job show 99)\n")
	require.Contains(t, f.run("bulk", "list").err, "no bulk operations found")
	require.Equal(t, "1 dead letter exempted from retention\nrefused: 1"+unknown, f.run("dlq", "keep", "10", "4711").ok())
	require.Equal(t, "0 dead letters exempted from retention\nrefused: 1"+unknown,
		f.run("dlq", "keep", "10", "4711").ok(), "repeating it is not an error")
	require.Equal(t, "0 dead letters exempted from retention\n", f.run("dlq", "keep", "10").ok(), "it is already kept")
	got := f.run("dlq", "keep", "99", "--json")
	require.Equal(t, exitFailed, got.code)
	require.Contains(t, got.out, `"not_dead": 1`)
}

func TestEditChangesADeadLetterAndCanRetryIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.run("dlq", "edit", "11").fails(exitUsage, "nothing to edit")
	f.run("dlq", "edit", "11", "--args", "{").fails(exitUsage, "--args: invalid JSON at line 1, column 2")
	f.run("dlq", "edit", "11", "--max-attempts", "0").fails(exitUsage, "max attempts 0 is outside 1 to 10000")
	f.run("dlq", "edit", "99", "--priority", "1").fails(exitFailed, "job 99: not in the dead-letter queue")
	f.run("dlq", "edit", "31", "--priority", "1", "--detach").fails(exitUsage, "--detach requires --retry")
	f.stdin = `"` + strings.Repeat("x", 2*tree.MaxArgsBytes) + `"`
	f.run("dlq", "edit", "11", "--args", "@-").fails(exitUsage, "larger than 1048576 bytes")
	file := filepath.Join(t.TempDir(), "args.json")
	require.NoError(t, os.WriteFile(file, []byte("{\"path\": \"b\"}\n"), 0o600))
	require.Contains(t, f.run("dlq", "edit", "11", "--args", "@"+file, "--tag", "a", "--tag", "b").ok(),
		"+ args.path: \"b\"\n- tags: []\n+ tags: [\"a\",\"b\"]\ndead letter 11 edited\n")
	got := f.run("dlq", "edit", "31", "--priority", "1", "--retry")
	require.Equal(t, exitFailed, got.code)
	require.Contains(t, got.err, "nothing was edited: dead letter 31 is an orphan")
	require.Contains(t, f.run("dlq", "edit", "11", "--tag", "", "--retry", "--delay", "1h").ok(), "dead letter 11 edited; 3 jobs restored\n")
	var args, tags, state *string
	require.NoError(t, f.Pool.QueryRow(context.Background(),
		`SELECT args::text, tags::text, state FROM `+f.Schema+`.jobs WHERE id = 11`).Scan(&args, &tags, &state))
	require.Equal(t, "scheduled", *state)
	require.Contains(t, *args, `{"path": "b"}`)
	require.Nil(t, tags)
	var edits []json.RawMessage
	for _, r := range readJSON[view.Audit](f.run("audit", "--action", "edit", "--json")).Rows {
		edits = append(edits, r.Detail)
	}
	require.Len(t, edits, 2)
}

func TestReadOnlyDatabaseAllowsQueriesAndRejectsChanges(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	config := f.Pool.Config().ConnConfig.Copy()
	f.exec(fmt.Sprintf(`ALTER DATABASE %q SET default_transaction_read_only = on`, config.Database))
	for _, query := range []string{
		"dlq list", "dlq causes --by-fingerprint", "dlq show 11", "dlq retry --all --dry-run", "bulk list",
		"audit", "queue list", "tree list", "tree show 10", "job explain 11",
	} {
		f.run(strings.Fields(query)...).ok()
	}
	for _, command := range []string{
		"dlq retry 11", "dlq retry --all --yes", "dlq delete 11 --yes", "dlq keep 11",
		"dlq edit 11 --priority 2", "queue hide mail", "queue retention mail --dead 9d --yes",
	} {
		f.run(strings.Fields(command)...).fails(exitFailed, "read-only transaction")
	}
	require.Len(t, readJSON[view.DeadLetters](f.run("dlq", "list", "--json")).Letters, 7)
}

// A trigger rejects the removal of one dead letter of each tree.
func TestPartialResultsArePrintedWithADatabaseError(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addDeadTrees()
	f.exec(`CREATE FUNCTION {s}.no() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not this one''; END';
		CREATE TRIGGER no BEFORE DELETE ON {s}.dead_jobs FOR EACH ROW WHEN (old.id IN (11, 21)) EXECUTE FUNCTION {s}.no()`)
	got := f.run("dlq", "retry", "11", "22", "31", "4711", "--only", "--json")
	got.fails(exitFailed, "tree 10: ")
	back := parseJSON[view.Retry](t, got.out)
	require.Equal(t, 2, back.Jobs)
	require.Len(t, back.Refusals, 2)

	gone := readJSON[view.Delete](f.run("dlq", "delete", "--queue", "mail", "--yes", "--json"))
	require.Equal(t, 2, gone.Deleted)
	require.Len(t, gone.Bulk.Failures, 2)
	require.Contains(t, gone.Bulk.Failures[0].Error, "not this one")
	got = f.run("dlq", "delete", "31", "4711", "21", "--yes")
	got.fails(exitFailed, "dead letter 21: ")
	require.Equal(t, "1 dead letter deleted, 0 finalizers resumed\nrefused: 1\n"+
		"  job 4711 is not in the dead-letter queue, and neither live nor in the history\n", got.out)
	require.NotContains(t, got.err, "run the command again", "it would be refused again")
}

func TestDeleteFailsIfEverythingIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 6, "round": 1, "pending": 1})
	f.insert("jobs", row{"id": 7, "root_id": 6, "parent_id": 6})
	for _, how := range [][]string{nil, {"--yes"}, {"--json"}, {"--rate", "100"}} {
		require.Equal(t, exitFailed, f.run(append([]string{"dlq", "delete", "--all"}, how...)...).code, how)
	}
	require.Equal(t, "0 dead letters would be deleted; 1 refused because of live children; no changes made\n",
		f.run("dlq", "delete", "--all").out)
	require.Equal(t, exitFailed, f.run("dlq", "delete", "6").code)
	f.run("dlq", "delete", "--queue", "none", "--yes").ok()
}

func TestWhyIsRecordedInTheAuditLog(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{"id": 1})
	f.insert("dead_jobs", row{"id": 2})
	f.run("tree", "hold", "1", "--yes", "--why", "a").ok()
	f.run("job", "release", "1", "--yes", "--why", "b").ok()
	f.run("queue", "pause", "q", "--yes", "--why", "c").ok()
	require.Equal(t, "1 dead letter exempted from retention\n", f.run("dlq", "keep", "--reason", "fatal", "--why", "d").ok())
	require.Equal(t, "1 dead letter no longer kept\n", f.run("dlq", "unkeep", "2", "--why", "e").ok())
	var reasons string
	require.NoError(t, f.Pool.QueryRow(t.Context(), `SELECT string_agg(reason, '' ORDER BY id) FROM coppice.audit`).Scan(&reasons))
	require.Equal(t, "abcde", reasons)
}

func TestRetryByFilterShowsASampleAndAcceptsRateAndCanary(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1})
	f.insert("dead_jobs", row{"id": 2})
	require.Contains(t, f.run("dlq", "retry", "--queue", "q", "--dry-run").ok(), "\n  for example: 1 2\n")
	got := readJSON[view.Retry](f.run("dlq", "retry", "--queue", "q", "--rate", "500", "--canary", "20", "--yes", "--json"))
	require.Equal(t, 2, got.Jobs)
	require.Len(t, got.Bulk.Canary.Restored, 2)
}
