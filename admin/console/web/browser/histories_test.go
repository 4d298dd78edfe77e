package browser_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// history is some nights of three pipelines, with operators who use the command. The console must then agree with that command.
type history struct {
	nightlySite
	t       *testing.T
	coppice command
	random  *rand.Rand
	nights  int
}

func historyPipelines() []string { return []string{"orders", "report", "trend"} }

// COPPICE_CONSOLE_SEEDS sets the number of histories.
func TestRandomHistoriesLookAsTheCommandPrintsThem(t *testing.T) {
	path := buildCommand(t)
	byDefault := "1"
	if testspeed.All(t) {
		byDefault = "2"
	}
	seeds, _ := strconv.Atoi(cmp.Or(os.Getenv("COPPICE_CONSOLE_SEEDS"), byDefault))
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			s := newNightlySite(t, "orders")
			h := &history{nightlySite: s, t: t, coppice: newCommand(path, s.db), random: rand.New(rand.NewPCG(seed, 1))}
			s.addNightly(t, schedule.Definition{
				Name: "report", Job: pipelineRun("report", needing("total", "orders", "load"), step("send", "total").With(tree.Once())),
			})
			s.addNightly(t, schedule.Definition{
				Name: "trend", Job: pipelineRun("trend", step("fit").With(tree.Needs(tree.Need{Schedule: "report", Step: "total", From: "-1d"}))),
			})
			b := openTab(t, s.url)
			for range 2 {
				for range 12 {
					h.play()
				}
				b.load("/limits")
				marks := h.compareCalendars(b)
				status := readJSON[view.Status](t, h.coppice, "status")
				h.compareGraphs(b, marks, status)
				compareOverview(b, status)
				h.compareProgress(b, marks)
				h.compareAudit(b)
			}
		})
	}
}

// day returns a period from some days before the first until the latest.
func (h *history) day() string {
	return time.Date(2080, time.March, 7+h.random.IntN(h.nights+3), 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
}

// work runs all that can run. One step may fail.
func (h *history) work() {
	failing := []string{"", "", "", "load", "total"}[h.random.IntN(5)]
	for range 2 {
		for _, name := range historyPipelines() {
			h.runAfter(h.t, 2*time.Second)
			h.runPipeline(h.t, name, failing)
		}
	}
	h.runAfter(h.t, 2*time.Second)
}

func (h *history) play() {
	actor := []string{"ann", "bob", "cy"}[h.random.IntN(3)]
	name := historyPipelines()[h.random.IntN(2)]
	do := func(args ...string) {
		h.t.Log(actor, args)
		h.coppice.try(h.t, append(args, "--actor", actor, "--yes")...)
	}
	switch n := h.random.IntN(12); {
	case n < 4 || h.nights < 2:
		h.nights++
		h.skip(h.t, 24*time.Hour)
		if n == 0 { // no scheduler runs
			return
		}
	case n < 6:
		do("schedule", "trigger", name, "--param", "day="+h.day())
	case n < 8:
		days := []string{h.day(), h.day()}
		do("schedule", "backfill", name, "--rerun", "--period", slices.Min(days)+".."+max(slices.Max(days), "2080-03-10"))
	case n == 8:
		do("schedule", "backfill", "orders", "--rerun", "--downstream", "--period", max(h.day(), "2080-03-10"))
	case n == 9:
		do("dlq", "retry", "--all")
	case n == 10:
		do("schedule", "give-up", name, "--missing", "--why", "no data")
	default:
		h.interfere(actor)
	}
	h.work()
}

// interfere starts a slow retry, which two colleagues pause and cancel.
func (h *history) interfere(actor string) {
	spec := dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Pace: 0.001}
	started, err := dlq.New(h.Client.Store()).Start(h.t.Context(), store.By{Actor: actor}, spec)
	require.NoError(h.t, err)
	h.coppice.try(h.t, "bulk", "pause", fmt.Sprint(started.ID), "--actor", "dee")
	h.coppice.try(h.t, "bulk", "cancel", fmt.Sprint(started.ID), "--actor", "eve", "--yes")
}

// marksOf returns the words in which the console may name a period. It calls an unfinished one late once the next tick is due.
func marksOf(p view.SchedulePeriod) []string {
	switch {
	case p.State == "running" || p.State == "waiting":
		return []string{p.State, "late"}
	case p.Missing && p.State != "failed":
		return []string{"missing"}
	case p.State != "completed":
		return []string{p.State}
	case p.Outdated > 0:
		return []string{"outdated"}
	}
	return []string{"completed"}
}

// periods are those of the command, by pipeline and day.
type periods map[string]map[string]view.SchedulePeriod

func (h *history) compareCalendars(b *tab) periods {
	all := periods{}
	for _, name := range historyPipelines() {
		all[name] = map[string]view.SchedulePeriod{}
		for _, p := range readJSON[[]view.SchedulePeriod](h.t, h.coppice, "schedule", "periods", name) {
			all[name][p.Period] = p
		}
		b.visit("/schedules/" + name)
		b.find(".weeks button", "", "2080")
		drawn := evaluate[map[string]string](b, `Object.fromEntries([...document.querySelectorAll(".weeks [data-mark]")]
			.map((mark) => [mark.closest("button").ariaLabel.slice(0, 10), mark.dataset.mark]))`)
		assert.Len(h.t, drawn, len(all[name]), "%s: %v", name, drawn)
		for day, p := range all[name] {
			assert.Contains(h.t, marksOf(p), drawn[day], "%s for %s", name, day)
		}
	}
	return all
}

func (h *history) compareGraphs(b *tab, all periods, status view.Status) {
	isCause := func(name string) bool {
		return slices.ContainsFunc(status.Problems, func(p view.StatusProblem) bool { return p.Schedule == name && p.Cause != "" })
	}
	for day := range all["trend"] {
		b.visit("/pipelines?day=" + day)
		b.seeCount("[data-node]", len(all))
		drawn := evaluate[map[string]string](b, `Object.fromEntries([...document.querySelectorAll("[data-node]")]
			.map((node) => [node.dataset.node, node.querySelector(".badge").innerText.toLowerCase().replace("given up", "given_up")]))`)
		for name, text := range drawn {
			p, exists := all[name][day]
			switch word, _, _ := strings.Cut(text, " "); {
			case strings.Contains(text, " on "):
				assert.True(h.t, isCause(name), "%s for %s: %s", name, day, text)
			case exists:
				assert.Contains(h.t, marksOf(p), word, "%s for %s", name, day)
			default:
				assert.Equal(h.t, "no period", text)
			}
		}
		if all["trend"][day].State == "waiting" { // all has run that can, so it waits for something that is wrong
			assert.False(h.t, drawn["orders"] == "completed" && drawn["report"] == "completed", "nothing explains the wait on %s", day)
		}
	}
	for _, p := range status.Problems {
		if p.Type == "blocked_steps" {
			b.visit("/pipelines?focus=" + p.Schedule + "&day=" + p.Period)
			_, blocks, _ := strings.Cut(p.Summary, "this blocks ")
			b.seeIn("main .findings", blocks)
		}
	}
}

func compareOverview(b *tab, status view.Status) {
	b.visit("/")
	shown := strings.ToLower(evaluate[string](b, textOf("main")))
	needsAttention := status.NeedsAttention
	for _, p := range status.Problems {
		needsAttention = needsAttention || p.NeedsAttention
		if title, _, _ := strings.Cut(cmp.Or(p.Summary, p.Text), "; "); p.NeedsAttention && !p.Grouped && !p.Repeats && p.WaitSeconds == 0 {
			assert.Contains(b.t, shown, strings.ToLower(title))
		}
	}
	assert.Equal(b.t, !needsAttention, strings.Contains(shown, "healthy"))
}

func (b *tab) seeProgress(within string, p view.Progress) {
	b.t.Helper()
	b.seeExactly(within+" .legend li", view.List(p.Parts, func(part view.ProgressPart) string {
		return fmt.Sprint(part.Count, " ", strings.ReplaceAll(part.Name, "_", " "))
	})...)
}

func (h *history) compareProgress(b *tab, all periods) {
	for _, name := range historyPipelines() {
		backfill := readJSON[view.ScheduleDetail](h.t, h.coppice, "schedule", "show", name).Schedule.Backfill
		if backfill == nil {
			continue
		}
		b.visit("/schedules/" + name)
		b.seeProgress("main", backfill.Progress)
		var total int64
		for _, part := range backfill.Progress.Parts {
			total += part.Count
			assert.True(h.t, backfill.Progress.State != "done" || part.Name == "completed" || part.Name == "left_out", backfill.Progress)
		}
		assert.Equal(h.t, backfill.Ticks, total)
	}
	for _, bulk := range readJSON[[]view.Bulk](h.t, h.coppice, "bulk", "list") {
		b.visit(fmt.Sprint("/bulks/", bulk.ID))
		bulk = readJSON[view.Bulk](h.t, h.coppice, "bulk", "show", fmt.Sprint(bulk.ID)) // this counts the outcomes of a retry
		b.press("r")
		b.seeProgress("main", bulk.Progress)
		assert.Equal(h.t, bulk.Progress.State, strings.ToLower(evaluate[string](b, textOf(".page-header .badge"))))
		runs := evaluate[[][3]string](b, `[...document.querySelectorAll("td .pipeline-chips a")]
			.map((run) => [run.closest("tr").cells[0].innerText, run.ariaLabel, run.hash])`)
		for _, run := range runs {
			day, state, _ := strings.Cut(run[1], ": ")
			if p := all[run[0]][day]; run[2] == fmt.Sprint("#/trees/", p.Job) && p.State != "given_up" {
				assert.Equal(h.t, p.State, state, run)
			}
		}
	}
}

func (h *history) compareAudit(b *tab) {
	rows := readJSON[view.Audit](h.t, h.coppice, "audit", "--limit", "1000").Rows
	b.visit("/audit")
	for evaluate[bool](b, "!!"+control("button", "", "Show more")) {
		b.click("Show more")
	}
	type action struct{ Actor, Name, Link, Entries string }
	actions := evaluate[[]action](b, `[...document.querySelectorAll("tbody tr")].map((row) => ({
		Actor: row.querySelector(".actor").innerText, Name: row.querySelector("strong").innerText,
		Link: row.querySelector(".actions a")?.hash ?? "", Entries: row.querySelector(".actions a")?.innerText ?? "1"}))`)
	var total int
	shown := map[string]int{}
	for _, a := range actions {
		n, err := strconv.Atoi(strings.Fields(a.Entries)[0])
		require.NoError(h.t, err)
		total += n
		shown[a.Actor+" "+strings.ReplaceAll(strings.ToLower(a.Name), " ", "_")]++
		if a.Link != "" && n <= 50 {
			b.visit(a.Link[1:])
			b.seeCount("tbody tr", n)
		}
	}
	assert.Equal(h.t, len(rows), total)
	for _, r := range rows {
		if slices.Contains([]string{"bulk_pause", "bulk_cancel", "schedule_trigger", "schedule_give_up"}, r.Action) {
			shown[r.Actor+" "+r.Action]--
			assert.GreaterOrEqual(h.t, shown[r.Actor+" "+r.Action], 0, "%s by %s has a row", r.Action, r.Actor)
		}
	}
}
