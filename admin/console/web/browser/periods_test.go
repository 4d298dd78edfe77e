package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// nightlySite is a site with nothing but nightly pipelines. Their first period is March 10, 2080.
type nightlySite struct {
	*site
	scheduler *schedule.Scheduler
}

func newNightlySite(t *testing.T, names ...string) nightlySite {
	t.Helper()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	s := nightlySite{serveSite(t, db, &incident.Incident{Client: client}), schedule.ForStore(client.Store(), nil)}
	start := time.Date(2080, time.March, 10, 12, 0, 0, 0, time.UTC)
	for _, name := range names {
		_, err := s.scheduler.Create(t.Context(), schedule.Definition{
			Name: name, Cron: "0 4 * * *", Zone: "Asia/Tokyo", Start: start, ContinueOnFailure: true,
			Params: []schedule.Param{{Name: "day", Date: "-1d"}},
			Job:    pipelineRun(name, step("extract"), step("load", "extract"), step("mail", "load")),
		}, storetest.Actor())
		require.NoError(t, err)
	}
	s.skip(t, time.Until(start))
	return s
}

func (s nightlySite) skip(t *testing.T, d time.Duration) {
	t.Helper()
	require.NoError(t, schedules.SkipTime(t.Context(), pgdb.Of(s.Client.Store()), d))
}

// runAfter skips time, and starts the runs that are then due.
func (s nightlySite) runAfter(t *testing.T, d time.Duration) {
	t.Helper()
	s.skip(t, d)
	_, err := s.scheduler.RunDue(t.Context())
	require.NoError(t, err)
}

func (s nightlySite) lastRun(t *testing.T) tree.ID {
	t.Helper()
	stored, err := s.scheduler.Get(t.Context(), "orders")
	require.NoError(t, err)
	return stored.Last.JobID
}

// playThreeWeeks runs March 10 to 30 with several kinds of trouble, and then lets the history expire.
func (s nightlySite) playThreeWeeks(t *testing.T) {
	t.Helper()
	k := s.fixture(t)
	for day := 10; day <= 30; day++ {
		if day >= 13 && day <= 15 { // no scheduler runs
			s.skip(t, 24*time.Hour)
			continue
		}
		s.runAfter(t, 24*time.Hour)
		switch day {
		case 11:
			s.runPipeline(t, "orders", "load")
			_, err := dlq.New(k.Store).Complete(t.Context(), storetest.Actor(), dlq.Decision{Filter: dlq.Filter{Queue: "orders"}}, []byte("1"))
			require.NoError(t, err)
		case 19, 27:
			k.MustCancel(s.lastRun(t), store.ScopeTree)
		case 24:
			s.runPipeline(t, "orders", "load")
		}
		s.runPipeline(t, "orders", "")
	}
	k.Exec(`DELETE FROM coppice.history WHERE root_id NOT IN (SELECT root_id FROM coppice.jobs)`)
}

// choose selects the option of a menu that has this text.
func (b *tab) choose(name, option string) {
	b.t.Helper()
	b.until(control("select", "", name) +
		js(` && (found.value = [...found.options].find((o) => o.text === %s).value, found.dispatchEvent(new Event("input")))`, option))
	b.settle()
}

func TestBackFromThreeWeeksAway(t *testing.T) {
	s := newNightlySite(t, "orders")
	s.playThreeWeeks(t)
	b := openTab(t, s.url)
	// Each part continues from the one before.
	findMissingDays(s, b)
	makeUpMissingDays(t, s, b)
	replaceStalledRuns(t, s, b)
	declareTimeParam(t, s, b)
	showRowAndRetention(t, s, b)
}

func findMissingDays(s nightlySite, b *tab) {
	s.signIn("guest", api.RoleViewer)
	b.load("/")
	b.find("a", "", "Show missing periods")
	b.seeIn(".findings", "has 6 missing periods")
	b.screenshot("periods-overview")
	b.visit("/schedules?tab=missing")
	b.find("a", "", "1 failed in orders")
	b.seeCount("td [data-mark=missing]", 2) // the others are older than the axis
	b.seeCount(`td [data-mark=failed][title^="2080-03-24"]`, 1)
	b.fill("Name, kind", "visits")
	b.click("Search")
	b.see("No schedule matches")
	b.click("Clear")
	b.click("6 missing in orders")
	b.seeExactly("[data-label=Period]", "2080-03-27", "2080-03-24", "2080-03-19", "2080-03-15", "2080-03-14", "2080-03-13")
	b.seeCount(".missing-periods :is(button, input)", 0)
	b.seeCount(".outcome .badge.warn", 6)
	b.seeExactly(".outcome .badge.bad", "Failed")
	const oldest = ".run-grid tbody tr:last-child"
	b.seeExactly(oldest+" th strong", "2080-03-10")
	b.seeIn(oldest, "2080-03-11 04:00:00 GMT+9")
	b.seeCount(oldest+" span.run-cell.good", 3)
	b.seeExactly(".run-cell.warn", "By operator")
}

func makeUpMissingDays(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	s.signIn("on-call", api.RoleAdmin)
	b.load("/schedules/orders")
	b.clickInRow("2080-03-19", "Give up")
	b.seeExactly("dialog button:disabled", "Give up 1 period")
	b.fill("Reason", "the shop was closed")
	b.assertAccessible("give up")
	b.click("Give up 1 period")
	b.seeIn(".run-grid", "by on-call: the shop was closed")
	b.see("5 missing periods")
	b.review("periods-missing")

	b.click("Make up all")
	b.click("More options")
	b.complete("Skip steps", "ma", "mail")
	b.seeIn("dialog .notice.bad", "day=2080-03-27: left out")
	b.click("Overrule the decision") // that run was cancelled
	b.seeExactly("dialog .tag", "2080-03-13 to 2080-03-15", "2080-03-27", "mail")
	b.seeIn("dialog .notice", "2080-03-24")
	b.assertAccessible("backfill of periods")
	b.click("Run 4 periods")
	b.see("4 not started")
	for range 4 {
		s.runAfter(t, time.Minute)
		s.runPipeline(t, "orders", "")
	}
	b.press("r")
	b.seeExactly("[data-label=Period]", "2080-03-24")
	b.seeCount(`.run-cell.neutral[title^="mail: skipped"]`, 4)
	b.click("Retry 1 failed run")
	b.seeIn("dialog .tag", "2080-03-24")
	b.click("Retry 1 job")
	b.see("1 job restored")
	s.runPipeline(t, "orders", "")
	b.visit("/")
	b.see("Nothing needs attention")
	assert.Equal(t, "13 14 15 24 27", s.fixture(t).QueryText(`SELECT string_agg(day, ' ' ORDER BY day)
		FROM coppice.history, right(args ->> 'day', 2) AS day WHERE id = root_id AND state = 'completed'`))
	b.visit("/audit?action=schedule_give_up")
	b.seeIn("tbody", "2080-03-19")
}

func replaceStalledRuns(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	k := s.fixture(t)
	b.visit("/schedules/orders")
	b.click("Trigger")
	b.until(control("input", "", "day") + ` && found.value === "2080-03-30"`)
	s.skip(t, 4*time.Hour) // past midnight in Tokyo
	b.click("Trigger")
	b.seeIn(".toasts", "Started job")
	stalled := s.lastRun(t)
	assert.JSONEq(t, `{"day": "2080-03-30"}`, string(k.MustJob(stalled).Args), "the date that the form showed")

	s.runPipeline(t, "orders", "load")
	b.visit(fmt.Sprint("/trees/", stalled))
	b.click("extract")
	b.click("Replace from here")
	b.click("More options")
	b.complete("Skip steps", "ma", "mail")
	b.seeIn("dialog", "Skips")
	b.seeIn("dialog", "2 live jobs and 1 dead letter")
	b.assertAccessible("replace")
	b.screenshot("periods-replace")
	b.click("Rerun 3 jobs")
	b.see(fmt.Sprint("A rerun of tree #", stalled))
	k.RequireState(tree.Cancelled, stalled)

	s.runPipeline(t, "orders", "load")
	b.visit("/jobs?tab=search&where=state%3Ddead")
	b.click("Rerun their trees")
	b.click("Replace stalled")
	b.click("More options")
	b.complete("Skip steps", "ma", "mail")
	b.seeIn("dialog", "orders day=2080-03-30")
	b.screenshot("periods-rerun-all")
	b.click("Rerun 1 tree")
	b.seeIn(".facts", "mail")
	b.seeExactly(".legend li", "1 running")
	s.runPipeline(t, "orders", "extract")
	b.seeExactly(".legend li", "1 failed")
	b.visit("/bulks")
	b.seeIn("tbody tr:first-child", "1 failed")
}

func declareTimeParam(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	b.visit("/schedules/orders")
	b.click("Edit")
	b.click("Remove param day")
	b.click("Add a param")
	b.fill("Param", "hour")
	b.choose("Type", "Time")
	b.choose("If a run is in progress", "Run every tick, in order")
	b.assertAccessible("params")
	b.click("Save")
	b.see("hour: the run's time -1h")
	stored, err := s.scheduler.Get(t.Context(), "orders")
	require.NoError(t, err)
	assert.Equal(t, []schedule.Param{{Name: "hour", Time: "-1h"}}, stored.Params)
	assert.Equal(t, schedule.OverlapWait, stored.Overlap)
	b.click("Trigger")
	b.until(control("input", "", "hour") + ` && found.value === "2080-04-01T00:00:00+09:00"`)
	b.click("Close")
	b.click("Backfill")
	b.click("Include periods")
	const hours = "2080-03-21 03:00 +09:00 to 2080-03-22 03:00 +09:00"
	b.fill("Periods", hours)
	b.seeExactly("dialog .tag", hours)
}

func showRowAndRetention(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	row := tree.New(anyJob{"task", `{"line": "paris"}`}, tree.Key("1"), tree.Queue("shops"))
	root := s.insert(t, pipelineRun("shops", step("extract").Add(row)))
	b.visit(fmt.Sprint("/jobs/", root+2))
	b.see("Row 1 of step extract: paris")

	b.visit("/storage")
	b.click("Change retention")
	b.fill("The periods of", "123d")
	b.click("Save")
	b.seeIn("tbody", "123d")
}

func TestTheListAndTheOverviewOf150Pipelines(t *testing.T) {
	testspeed.Long(t)
	var names []string
	for i := range 150 {
		names = append(names, fmt.Sprint([]string{"billing-", "orders-by-region-", "visits-"}[i%3], 100+i))
	}
	s := newNightlySite(t, names...)
	s.fixture(t).Exec(`INSERT INTO coppice.periods (schedule, kind, starts_at, position, value, tick, expected, state, reason, root_id)
		SELECT name, 'date', day AT TIME ZONE 'UTC', 0, day::date, day, true, state, CASE state WHEN 'skipped' THEN 'missed' WHEN 'dead' THEN 'deleted' END,
			CASE WHEN state <> 'skipped' THEN nextval('coppice.job_ids') END
		FROM coppice.schedules, generate_series(timestamp '2080-02-20', '2080-03-09', '1 day') AS day,
			coalesce((ARRAY['skipped', 'cancelled', 'dead'])[abs(hashtext(name || day)) % 70], 'completed') AS state;
		INSERT INTO coppice.period_runs (root_id, schedule, kind, starts_at, position, value, tick, cause, state, ended_at)
		SELECT root_id, schedule, kind, starts_at, position, value, tick, 'tick', state, now() FROM coppice.periods WHERE root_id IS NOT NULL`)
	s.runAfter(t, 24*time.Hour)

	b := openTab(t, s.url)
	b.load("/")
	b.seeCount(`.findings a[href="#/schedules?tab=missing"]`, 1)
	b.seeCount(`.findings a[href="#/workers"]`, 1)
	b.review("overview-150")
	b.visit("/schedules")
	b.click("Show more")
	b.seeCount(`td .axis[role="img"]`, 150)
	b.until(`(scrollTo(0, 0), true)`)
	b.review("schedules-150")
	b.screenshot("schedules-150-dark-wide")
	b.fill("Name, kind", "REGION 10")
	b.click("Search")
	b.seeExactly("td.main a", "orders-by-region-101", "orders-by-region-104", "orders-by-region-107", "orders-by-region-110")
}
