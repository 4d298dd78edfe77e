//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

type skuJob struct {
	kind string
	SKU  string `json:"sku"`
}

func (j skuJob) Kind() string { return j.kind }

// priceOf returns a job in the queue that has the name of its product, so that a test can end it alone.
func priceOf(sku string, options ...tree.Option) *tree.Node {
	return tree.New(skuJob{"task", sku}, tree.Queue(sku)).With(options...)
}

// shop runs such jobs by hand.
type shop struct {
	*storetest.Fixture
	run    func(format string, args ...any) result
	worker tree.WorkerID
}

func newShop(t *testing.T) shop {
	t.Helper()
	testspeed.Slow(t)
	run, k := newStoreFixture(t)
	return shop{k, run, k.Worker()}
}

func (s shop) dead(sku string, options ...tree.Option) tree.ID {
	id := s.MustInsert(priceOf(sku, options...))[0]
	s.Kill(s.worker, sku, 1)
	return id
}

func (s shop) completed(sku string, options ...tree.Option) tree.ID {
	id := s.MustInsert(priceOf(sku, options...))[0]
	s.CompleteNext(s.worker, sku, 1)
	return id
}

func (s shop) rerun(id tree.ID) tree.ID {
	s.run("tree rerun %d --yes", id).ok()
	return tree.ID(s.QueryInt(`SELECT max(root_id) FROM coppice.reruns`))
}

func (s shop) plan(id tree.ID) view.Retry {
	return readJSON[view.Retry](s.run("dlq retry %d --superseded-by args.sku --dry-run --json", id))
}

func TestARerunIsAsOldAsItsOriginal(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	sunday := s.dead("a")
	monday := s.completed("a")
	tuesday := s.dead("a")
	first := s.rerun(monday)
	require.Zero(t, s.plan(tuesday).Skipped, "the rerun is live")
	s.CompleteNext(s.worker, "a", 1)
	s.Exec(`DELETE FROM coppice.history WHERE id = $1`, monday)
	second := s.rerun(first)
	s.Kill(s.worker, "a", 1)
	require.Equal(t, 1, s.QueryInt(`SELECT count(DISTINCT coalesce(original_at, now())) FROM coppice.reruns`))
	for range 2 {
		require.Zero(t, s.plan(tuesday).Skipped)
		require.Equal(t, tuesday, s.plan(second).Superseded[0].By)
		require.Equal(t, tuesday, s.plan(sunday).Superseded[0].By)
		s.Exec(`UPDATE coppice.reruns SET original_at = NULL`) // as release 0.4.0 recorded them
	}

	again := s.rerun(s.completed("b"))
	s.Kill(s.worker, "b", 1)
	require.Zero(t, s.plan(again).Skipped, "the original does not supersede its rerun")
}

func TestOnlyWorkThatWasDoneAndStandsSupersedes(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	requireRetried := func(id tree.ID) {
		t.Helper()
		require.Equal(t, 1, s.plan(id).Jobs)
		require.Equal(t, 1, readJSON[view.Retry](s.run("dlq retry %d --skip-superseded --dry-run --json", id)).Jobs)
	}
	for sku, change := range map[string]string{"skipped": `skipped = true`, "copy": `meta = '{"coppice.reused_from":"1"}'`} {
		old := s.dead(sku, tree.Dedup(sku))
		newer := s.completed(sku, tree.Dedup(sku))
		require.Equal(t, 1, s.plan(old).Skipped)
		s.Exec(`UPDATE coppice.history SET `+change+` WHERE id = $1`, newer)
		requireRetried(old)
	}

	old := s.dead("manual")
	s.run("dlq complete %d --result null --yes", s.dead("manual")).ok()
	refused := s.run("dlq retry %d --superseded-by args.sku --yes", old)
	refused.fails(exitFailed, "unreadable")
	require.Contains(t, refused.out, "an operator completed a newer job")

	old = s.dead("undone", tree.Dedup("undone"))
	resumed := s.dead("resumed")
	order := s.MustInsert(storetest.FailFastParent(priceOf("undone", tree.Dedup("undone")), priceOf("resumed")).With(tree.UndoOnFailure(priceOf("undo"))))
	s.CompleteNext(s.worker, "undone", 1)
	s.run("job dead-letter %d --yes", order[2]).ok()
	s.CompleteNext(s.worker, "undo", 1)
	requireRetried(old)
	requireRetried(resumed)
	s.MustRestore(deadletter.RestoreOptions{AllowUndone: true}, order[0])
	s.CompleteNext(s.worker, "resumed", 1)
	requireRetried(old)
	require.Equal(t, 1, s.plan(resumed).Skipped, "that job ran after the undo")
}

func TestADeadLetterOlderThanTheHistoryIsNotRetriedAsTheNewest(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	old, recent := s.dead("a"), s.dead("b")
	s.Exec(`UPDATE coppice.dead_jobs SET created_at = created_at - interval '8 days' WHERE id = $1`, old)
	s.run("dlq retry --all --superseded-by args.sku --yes").fails(exitFailed, "unreadable")
	stored := readJSON[[]view.Bulk](s.run("bulk list --json"))[0].Refusals
	require.Len(t, stored, 1)
	require.Contains(t, stored[0].String(), "the history since its insert has expired")
	require.Equal(t, int(recent), s.QueryInt(`SELECT sum(id) FROM coppice.jobs`))
	s.run("dlq retry --all --yes").ok()
}

func TestRowNumbersSupersedeNothing(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for _, name := range []string{"north", "south"} {
		s.MustInsert(storetest.Tree(priceOf(name, tree.Key("1")), priceOf(name, tree.Key("4711"))))
	}
	s.Kill(s.worker, "north", 2)
	got := readJSON[view.Retry](s.run("dlq retry --all --superseded-by key --yes --json"))
	require.Equal(t, []int{1, 1, 1}, []int{got.Jobs, got.Skipped, got.ValuesMissing})
	require.Equal(t, "key=4711", got.Superseded[0].Key)
	s.Kill(s.worker, "north", 1)
	s.run("dlq retry --all --superseded-by key --yes").fails(exitFailed, "the number of a row")
	require.NotContains(t, dlq.Refusal{Because: dlq.RefusedUnreadable}.String(), "key")
}

func TestASupersededJobDoesNotCancelTheJobsThatAreRetried(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	requires := tree.OnMissing(tree.MissingCancel)
	for _, policy := range []tree.DeadPolicy{tree.Wait, tree.Fail} {
		for i, flags := range []string{"--superseded-by args.sku", "--superseded-by args.sku --only", "--skip-superseded"} {
			a := fmt.Sprint("a", policy, i)
			b := fmt.Sprint("b", policy, i)
			// The second branch does without its superseded child.
			ids := s.MustInsert(storetest.Tree(
				storetest.Tree(priceOf(a, tree.Dedup(a)), priceOf(b)).With(requires, tree.OnDead(policy)),
				storetest.Tree(priceOf(a+"x", tree.Dedup(a+"x"))).With(tree.OnDead(policy)),
			).With(requires, tree.OnDead(policy)))
			var endings []settle.Outcome
			for _, sku := range []string{a, b, a + "x"} {
				endings = append(endings, storetest.Dead(&s.MustClaim(s.worker, sku, 1)[0]))
			}
			s.MustSettle(s.worker, endings...)
			s.run("reaper run").ok()
			s.completed(a, tree.Dedup(a))
			s.completed(a+"x", tree.Dedup(a+"x"))
			retry := func(more string) []int {
				r := readJSON[view.Retry](s.run("dlq retry --tree %d --where args.sku!=null --json %s %s", ids[0], flags, more))
				return []int{r.Skipped, r.Cancelled, r.Refused[deadletter.RefusedRequired], r.Jobs, r.Waiting, r.Trees}
			}
			planned := retry("--dry-run")
			require.Equal(t, []int{1, 0, 1}, planned[:3], a)
			require.Equal(t, planned, retry("--yes"), a)
			require.Equal(t, []int{0, 0, 1, 0}, retry("--yes")[:4], "b has yet to run")
			s.CompleteNext(s.worker, b, 1)
			s.CompleteNext(s.worker, tree.DefaultQueue, 1)
			require.Equal(t, []int{1, 2, 0, 0}, retry("--yes")[:4], a)
			s.RequireState(tree.Cancelled, ids[0])
		}
	}
}

func TestASupersededJobDoesNotCancelTheJobsThatAreReopened(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	rows := storetest.Tree(priceOf("row")).With(tree.Tolerate(1))
	ids := s.MustInsert(storetest.Tree(priceOf("pay"), rows).With(tree.OnMissing(tree.MissingCancel)))
	s.Kill(s.worker, "row", 1)
	s.CompleteNext(s.worker, tree.DefaultQueue, 1)
	s.Kill(s.worker, "pay", 1)
	s.completed("pay")
	for _, flag := range []string{"--dry-run", "--yes"} {
		r := readJSON[view.Retry](s.run("dlq retry --queue row --superseded-by args.sku --reopen --json %s", flag))
		require.Equal(t, []int{1, 0, 0}, []int{r.Jobs, r.Skipped, r.Cancelled}, flag)
	}
	s.CompleteNext(s.worker, "row", 1)
	s.RequireState(tree.Waiting, ids[0])
}

func TestTheStepsOfABulkRetryAgreeOnRequiredJobs(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for _, only := range []bool{false, true} {
		ids := s.MustInsert(storetest.Tree(priceOf("a"), priceOf("b"), priceOf("c")).With(tree.OnMissing(tree.MissingCancel)))
		for _, sku := range []string{"a", "b", "c"} {
			s.Kill(s.worker, sku, 1)
		}
		s.completed("a")
		s.completed("c")
		b := s.MustStartBulk(bulk.Spec{
			Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{RootID: ids[0]}, Pace: 0.001, Options: deadletter.RestoreOptions{SupersededBy: "args.sku", Only: only},
		})
		for !b.State.Ended() {
			b = &s.MustStepBulk(b.ID).Bulk
			if s.MustJob(ids[2]).State == tree.Ready {
				s.Kill(s.worker, "b", 1)
			}
			s.Exec(`UPDATE coppice.bulks SET tokens = tokens + 1`)
		}
		require.Equal(t, []int64{1, 0, 2}, []int64{b.Jobs, b.Sums.Skipped, b.Refused})
		s.RequireState(tree.Waiting, ids[0])
	}
}

func TestAnOutdatedRowDoesNotKeepTheOthersFromRunning(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
params: {skus: a b}
steps:
  list: {script: 'printf "%s\n" $skus'}
  rows: {each: list, command: [sh, do, "{}"]}
  last: {after: rows, command: [sh, do, last]}
on_failure: {command: [sh, do, alert]}
`)
	d.write("broken", "a\nb\n")
	root := d.insertRun()
	d.serveFile()
	d.write("broken", "")
	d.insertRun("skus=a")
	d.serveFile()
	d.ran("a a alert b last")
	retried := make(chan result)
	go func() {
		retried <- d.run("dlq", "retry", "--all", "--superseded-by", "args.line", "--canary", "1", "--wait", "--yes")
	}()
	require.Eventually(t, func() bool { return len(strings.Fields(d.deadIn(root))) == 1 }, storetest.Timeout, 20*time.Millisecond)
	d.serveFile()
	d.ran("b")
	(<-retried).fails(exitFailed, "stalled finalizers wait")
	d.do("dlq complete --result null --yes %s", d.deadIn(root))
	d.serveFile().ok()
	d.ran("last")
}

func TestRetryNamesTheUnselectedKindsThatItCancels(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	order := storetest.Tree(priceOf("a"), tree.New(skuJob{"ship", "a"}, tree.Queue("a")))
	s.run("job dead-letter %d --yes", s.MustInsert(order)[2]).ok()
	s.Kill(s.worker, "a", 1)
	s.MustInsert(order)
	const command = "dlq retry --kind task --superseded-by args.sku "
	require.NotContains(t, s.run(command+"--dry-run --only").ok(), "ship")
	require.Contains(t, s.run(command+"--dry-run").ok(), "1 dead letter that is not selected is also cancelled as superseded, of kind ship (use --only)")
	got := readJSON[view.Retry](s.run(command + "--yes --json"))
	require.Equal(t, 2, got.Skipped)
	require.Equal(t, view.WarnUnselectedCancelled, got.Warnings[0].Type)
}

func TestArchivesAndFloorsHoldForSupersededDeadLetters(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for queue, setting := range map[string]string{"archived": "--archive required", "floored": "--dead-floor 30d"} {
		id := s.dead(queue)
		s.MustInsert(priceOf(queue))
		s.run("queue retention %s --dead 30d --history none %s --yes", queue, setting).ok()
		require.Contains(t, s.run("dlq retry %d --superseded-by args.sku", id).ok(), "1 superseded job is kept as dismissed")
	}
	s.run("reaper retention --keep-dismissed 1d --yes").ok()
	keptAfter := func(age string) int {
		s.Exec(`UPDATE coppice.dismissed_jobs SET failed_at = now() - $1::interval, dismissed_at = now() - $1::interval`, age)
		s.run("reaper run --drain").ok()
		return strings.Count(s.run("dlq export --dismissed").ok(), "superseded by job")
	}
	require.Equal(t, 2, keptAfter("29 days"))
	require.Equal(t, 1, keptAfter("31 days"))
	s.run("dlq undismiss --all --yes").ok()
}

func TestRetryWarnsOfARejectionThatATimeoutWouldOverrule(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insertDocument(`{"kind": "deploy", "children": [{"kind": "coppice.signal", "wait_for": {"name": "veto", "timeout": "1h", "skip_on_timeout": true}}]}`)
	f.run("signal", "reject", "1", "veto", "--why", "the release is broken").ok()
	for _, command := range []string{"dlq retry 2 --dry-run", "dlq retry --queue default --dry-run --json"} {
		require.Regexp(t, `skip_on_timeout.*job 2: .*rejected by \S+: the release is broken`, f.do("%s", command))
	}
	require.NotContains(t, f.do("dlq retry --all --dry-run"), "skip_on_timeout", "it stays dead")
	f.do("queue hide default")
	require.Contains(t, f.do("dlq retry 2"), "job 2: the details are hidden")
}

func TestOnlyALaterRunWithTheSameParamsMakesANightOutOfDate(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nparams: {day: {date: -1d}}\nsteps:\n  load: {command: [sh, do, '{day}']}\n")
	d.serveFile()
	night := func(day string) {
		d.do("schedule trigger p --allow pending --param day=%s", day)
		d.serveFile()
	}
	d.write("broken", "2026-03-01\n2026-03-02\n")
	night("2026-03-01")
	night("2026-03-02")
	night("2026-03-03")
	require.Empty(t, d.planOf().Warnings)
	d.write("broken", "")
	night("2026-03-02")
	d.ran("2026-03-01 2026-03-02 2026-03-02 2026-03-03")
	plan := d.planOf()
	require.Equal(t, 1, plan.Refused["rerun"])
	require.Equal(t, []string{"schedule p: 2026-03-01"}, view.DescribeRuns(plan.Periods))
}
