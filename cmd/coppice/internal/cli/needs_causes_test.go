//go:build unix

package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// feeders runs daily pipelines that need each other. Each has a queue with its name.
type feeders struct {
	*fixture
	jobs   *storetest.Fixture
	worker tree.WorkerID
}

func newFeeders(t *testing.T) feeders {
	t.Helper()
	f := newFixture(t)
	jobs := &storetest.Fixture{Store: f.store, T: t, DB: f.DB}
	return feeders{f, jobs, jobs.Worker()}
}

// define creates a schedule. A step is its key, followed by the siblings and PIPELINE:STEP that it waits for.
func (f feeders) define(name string, steps ...string) {
	var children []map[string]any
	for _, step := range steps {
		words := strings.Fields(step)
		lists := map[string][]any{}
		for _, word := range words[1:] {
			if upstream, needed, isNeed := strings.Cut(word, ":"); isNeed {
				lists["needs"] = append(lists["needs"], map[string]string{"schedule": upstream, "step": needed})
			} else {
				lists["after"] = append(lists["after"], word)
			}
		}
		child := map[string]any{"kind": "task", "key": words[0], "queue": name}
		if words[0] == "approve" {
			child = map[string]any{"kind": tree.SignalKind, "key": words[0], "wait_for": map[string]string{"name": "ok"}}
		}
		for field, list := range lists {
			child[field] = list
		}
		children = append(children, child)
	}
	document, err := json.Marshal(map[string]any{"kind": "task", "queue": name, "children": children})
	require.NoError(f.t, err)
	_, err = schedule.ForStore(f.store, nil).Create(f.t.Context(), schedule.Definition{
		Name: name, Cron: "@daily", Document: document, Params: []schedule.Param{{Name: "day", Date: "-1d"}}, ContinueOnFailure: true,
	}, storetest.Actor())
	require.NoError(f.t, err)
}

func (f feeders) release() { f.schedule("run --once").ok() }

// start triggers a day of March 2025, and returns its root. The steps have the following IDs.
func (f feeders) start(name string, day int) tree.ID {
	defer f.release()
	return readJSON[view.ScheduleTrigger](f.schedule(fmt.Sprintf("trigger %s --param day=2025-03-%02d --overlap allow --yes --json", name, day))).Run.Job
}

// drain completes all that can run in some queues.
func (f feeders) drain(queues ...string) {
	for busy := true; busy; {
		busy = false
		f.release()
		for _, queue := range queues {
			for _, c := range f.jobs.MustClaim(f.worker, queue, 100) {
				f.jobs.MustSettle(f.worker, storetest.Completed(&c))
				busy = true
			}
		}
	}
}

func (f feeders) needsOf(id tree.ID) *tree.StepNeeds { return f.shownJob(id.String()).Needs }

// follow runs a suggested command.
func (f feeders) follow(command []string) string {
	return f.run(append(slices.Clone(command), "--yes")...).ok()
}

func (f feeders) problems(problemType string, flags ...string) []view.StatusProblem {
	all := readJSON[view.Status](f.run(append([]string{"status", "--json"}, flags...)...)).Problems
	return slices.DeleteFunc(all, func(p view.StatusProblem) bool { return p.Type != problemType })
}

func TestOneFailureReadsAsOneProblem(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "fetch", "load fetch")
	f.define("report", "total orders:load", "draw total")
	f.define("mail", "send report:")
	require.Regexp(t, `needs +total needs orders:load\nneeded by +mail:send needs report\n`, f.schedule("show report").ok())
	var orders, report, mail tree.ID
	for day := 1; day <= 3; day++ {
		orders = f.start("orders", day)
		f.jobs.Kill(f.worker, "orders", 1)
		report = f.start("report", day)
		mail = f.start("mail", day)
	}

	const cause = "orders:fetch for 2025-03-03 has failed"
	const blocks = "4 steps in 3 runs of 3 pipelines"
	for command, want := range map[string]string{
		fmt.Sprint("job explain ", mail+1):                      "report:total for 2025-03-03 -> orders:load for 2025-03-03 -> orders:fetch",
		fmt.Sprint("job explain ", report+1):                    "it has been waiting for its needs",
		fmt.Sprint("job explain ", orders+1):                    blocks,
		fmt.Sprint("job show ", report+2):                       cause,
		fmt.Sprint("tree show ", report):                        cause,
		fmt.Sprint("tree explain ", report):                     "waiting for steps of other runs: 1",
		fmt.Sprint("dlq show ", orders+1):                       blocks + ": mail, orders, report",
		fmt.Sprint("dlq delete --dry-run ", orders+1):           blocks,
		fmt.Sprint("tree cancel --dry-run ", report):            "1 step in 1 run of mail",
		"dlq dismiss --all --dry-run":                           "12 steps in 9 runs",
		"schedule give-up orders --period 2025-03-01 --dry-run": "3 steps in 2 runs of 2 pipelines",
		"schedule show report":                                  cause,
		"schedule periods report":                               "waiting for steps of other runs",
		"schedule list --search report":                         " ... ",
		"status":                                                "3, in the problems below",
	} {
		require.Contains(t, f.runWords(command).ok(), want, command)
	}
	require.NotContains(t, f.runWords("dlq delete --queue mail --dry-run").ok(), "they need")
	f.schedule("delete orders").fails(exitUsage, "orders is needed by report")
	last := f.scheduleDetail("report").Runs[0]
	require.True(t, last.Waiting && last.State == "running", last)
	f.runWords("status --strict --queue report --queue mail").ok()

	problems := f.problems("blocked_steps")
	require.Len(t, problems, 1)
	require.Equal(t, "orders:fetch for 3 periods from 2025-03-01 to 2025-03-03 has failed; this blocks 12 steps in 9 runs of 3 pipelines", problems[0].Text)
	f.follow(problems[0].Command)
	f.drain("orders")
	require.Empty(t, f.problems("held_jobs"), "released runs take turns by themselves")
	f.runWords("status --exit-code").ok()
	f.drain("report", "mail")
	require.Equal(t, tree.Completed, f.shownJob(mail.String()).State)
	require.Equal(t, "met", f.needsOf(mail + 1).Needs[0].State)
	f.runWords("status --strict").ok()
}

func TestEachCauseOfAWaitHasAWayOut(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	const skipped = `INSERT INTO {s}.periods (schedule, kind, starts_at, position, value, tick, state, reason, expected)
		VALUES ('UP', 'date', '2025-03-01Z', 0, '2025-03-01', '2025-03-02Z', 'skipped', `
	const rename = "UPDATE {s}.schedules SET job = replace(job::text, " // past the checks of a definition
	const giveUp = "schedule give-up UP --missing --why no"
	for i, c := range []struct {
		because, step, setup string
		never, waive         bool
	}{
		{"held", "load", "start;tree hold ROOT", false, false},
		{"paused_queue", "load", "start;queue pause UP", false, false},
		{"dead", "load", "start;tree dead-letter ROOT", false, false},
		{"dead", "load", "start;fan out;kill", false, false},
		{"signal", "load", "schedule update UP --cron @manual", false, false},
		{"signal", "approve", "start", false, false},
		{"missing", "load", skipped + "'missed', true)", false, false},
		{"paused_tick", "load", skipped + "'paused', true)", true, false},
		{"given_up", "load", skipped + "'missed', true);" + giveUp, true, false},
		{"given_up", "load", "start;kill;" + giveUp, true, true},
		{"cancelled", "load", "start;tree cancel ROOT", true, false},
		{"cancelled", "load", "start;kill;dlq delete --queue UP;drain", true, false},
		{"dismissed", "load", "start;kill;dlq dismiss --queue UP --why no", true, true},
		{"no_period", "load", "drain", true, false},
		{"no_period", "load", "schedule update UP --start 2025-06-01", true, true},
		{"unknown_step", "load", rename + "'load', 'other')::json WHERE name = 'UP';start", true, true},
		{"unknown_schedule", "load", "schedule delete UP", true, true},
		{"removed", "load", "UPDATE {s}.schedules SET removed_at = now() WHERE name = 'UP'", true, true},
		{"cycle", "load nowhere:draw", rename + "'nowhere', 'DOWN')::json WHERE name = 'UP';start", true, true},
	} {
		t.Log("case", i, c.because)
		up := fmt.Sprint("up", i)
		down := fmt.Sprint("down", i)
		needed := "load"
		if c.step == "approve" {
			needed = c.step
		}
		f.define(up, c.step)
		f.define(down, "total "+up+":"+needed, "draw total")
		var upstream tree.ID
		for action := range strings.SplitSeq(c.setup, ";") {
			switch action = strings.NewReplacer("UPDATE", "UPDATE", "UP", up, "DOWN", down, "ROOT", upstream.String()).Replace(action); {
			case action == "start":
				upstream = f.start(up, 1)
			case action == "kill":
				f.jobs.Kill(f.worker, up, 1)
			case action == "fan out":
				fence := f.jobs.MustClaim(f.worker, up, 1)[0].Fence
				_, err := enqueue.FanOut(t.Context(), pgdb.Of(f.store), f.worker, fence, f.jobs.MustFanOut(storetest.Tasks(2, tree.Queue(up))...))
				require.NoError(t, err)
			case action == "drain":
				f.drain(up)
			case strings.Contains(action, "{s}"):
				f.exec(action)
			default:
				f.follow(strings.Fields(action))
			}
		}
		root := f.start(down, 1)
		cause := f.needsOf(root + 2).Cause
		require.Equal(t, c.because, cause.Because, cause.Text)
		unmet := f.problems("unmet_need")
		require.Equal(t, c.never, cause.Never)
		require.Equal(t, c.never, len(unmet) == 1 && unmet[0].NeedsAttention, unmet)
		if c.waive {
			require.Contains(t, f.follow(append(cause.Waive, "--dry-run")), "would waive 1 need")
			f.follow(unmet[0].Command)
		} else {
			f.follow(cause.Command)
		}
		f.drain(up, down)
		require.Equal(t, tree.Completed, f.shownJob(root.String()).State)
	}
}

func TestAQueuedRunLeadsToTheStalledRunAheadOfIt(t *testing.T) {
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load")
	f.schedule("update orders --continue-on-failure=false --overlap wait --yes").ok()
	failed := f.start("orders", 1) + 1
	f.jobs.Kill(f.worker, "orders", 1)
	f.exec(`UPDATE {s}.schedules SET cursor_at = '2025-03-02 12:00Z', due_at = now(), end_at = '2025-03-03 12:00Z', on_missed = 'all' WHERE name = 'orders'`)
	require.Equal(t, failed, f.needsOf(f.start("report", 2)).Cause.Job)
	require.Equal(t, 1, f.needsOf(failed).Blocks.Steps)
}

func TestNeedsAreExplainedAndWaivedInACluster(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newClusterReader(t)
	f := feeders{fixture: &fixture{console: r.console, store: r.cluster.Store}}
	f.define("report", "total nowhere:load")
	root := f.start("report", 1)
	require.Contains(t, r.get(200, "/schedules/report/grid"), "unknown_schedule")
	require.Contains(t, r.get(200, "/jobs/"+root.String()+"/explain"), "unknown_schedule")
	require.Contains(t, f.schedule("show report").ok(), "total needs nowhere:load (unknown)")
	f.follow(f.problems("unmet_need")[0].Command)
	f.release()
	require.Equal(t, tree.Ready, f.shownJob((root + 1).String()).State)
}

func TestAWaitThatPassesByItselfIsNoProblem(t *testing.T) {
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load")
	future := readJSON[view.ScheduleTrigger](f.schedule("trigger report --param day=2090-01-01 --yes --json")).Run.Job
	f.start("orders", 1)
	report := f.start("report", 1)
	require.Equal(t, "not_due", f.needsOf(future).Cause.Because)
	require.Equal(t, "no_worker", f.needsOf(report).Cause.Because)
	f.jobs.MustClaim(f.worker, "orders", 1)
	require.Equal(t, "running", f.needsOf(report).Cause.Because)
	require.Empty(t, readJSON[view.Status](f.runWords("status --strict --json")).Problems)
	f.schedule("pause orders --yes").ok()
	require.Equal(t, []string{"schedule", "resume", "orders"}, f.needsOf(future).Cause.Command)
}

func TestAWaivedStepIsOutdatedUntilAcceptedOrRepeated(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load", "trend orders:load")
	root := f.start("report", 1)
	other := f.start("report", 2)
	total := (root + 1).String()
	f.runWords("status --exit-code").ok()
	require.Equal(t, exitFailed, f.runWords("status --strict").code)
	for words, want := range map[string]string{
		"--why x":                         "pass the NAME",
		"orders":                          "pass --why",
		"orders --why x --step=":          "--step is empty",
		"orders --why x --period March":   "YYYY-MM-DD",
		"orders --why x --period ,":       "invalid period",
		"--why x --job 999":               "not a step with needs",
		"--why x --job 2 --step load":     "requires the name",
		"orders --why x --period 2025-03": "This waives 4 needs of 4 steps in 2 runs of report",
	} {
		f.schedule("waive "+words).fails(exitUsage, want)
	}
	f.schedule("waive orders:load --dry-run").fails(exitFailed, "orders --step load")
	require.Contains(t, f.schedule("waive orders --step other --dry-run").ok(), "no step waits")
	require.Contains(t, f.schedule("waive --why closed --actor ann --yes --job "+total).ok(), "waived 1 need")
	require.Contains(t, f.schedule("waive orders --period 2025-03-01 --why closed --yes").ok(), "waived 1 need")
	f.drain("report")
	require.Regexp(t, `waived by ann at .*: closed`, f.runWords("job show "+total).ok())
	require.Contains(t, f.runWords("audit --action waive").ok(), "closed")
	require.Equal(t, "waiting", f.needsOf(other + 1).Needs[0].State)

	for day := 1; day <= 2; day++ {
		f.start("orders", day)
		f.drain("orders", "report")
	}
	const repair = "schedule backfill report --period 2025-03-01 --downstream"
	for command, want := range map[string]string{
		"job explain " + total:       repair,
		"tree show " + root.String(): "this step is outdated",
		"schedule show report":       "outdated by orders:load for 2025-03-01",
		"schedule periods report":    "2 steps are outdated",
		"schedule list":              " o+ ",
		"status":                     "which has outdated 2 steps in 1 run of report",
	} {
		require.Contains(t, f.runWords(command).ok(), want, command)
	}
	f.expireHistory()
	f.schedule("waive --outdated --why same --yes --job " + total).ok()
	steps, err := waits.Reader{DB: pgdb.Of(f.store)}.Runs(t.Context(), []tree.ID{root}, waits.All)
	require.NoError(t, err)
	require.Equal(t, []bool{false, true}, []bool{steps[0].Outdated, steps[1].Outdated})
	require.Equal(t, "same", steps[0].Needs[0].Waived.Reason)
	plan := readJSON[view.Downstream](f.runWords(repair + " --dry-run --json"))
	require.Equal(t, "[{total input} {trend outdated}]", fmt.Sprint(plan.Runs[0].Steps), "the root reads the result that has expired")
	require.Regexp(t, `it would repeat report:total .* your choices: "coppice schedule backfill orders`, f.problems("outdated_steps")[0].Text)
	f.follow(strings.Fields(repair))
	f.drain("report")
	f.runWords("status --strict").ok()
}
