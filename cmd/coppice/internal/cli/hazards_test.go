//go:build unix

package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// hazardReport has a report whose step sum needs orders:load. Its step mail follows sum, and needs lists:build, which needs people:load.
type hazardReport struct {
	feeders
	root  tree.ID    // of the report's run for hazardDay
	allow tree.Allow // in the previews
}

const (
	hazardDay      = "2025-03-02"
	hazardDocument = `{"kind": "` + params.RootKindPrefix + `report", "queue": "report", "args": {}, "on_missing": "cancel", "children": [
		{"kind": "task", "key": "sum", "queue": "report", "needs": [{"schedule": "orders", "step": "load"}]},
		{"kind": "task", "key": "mail", "queue": "report", "max_attempts": 1, "after": ["sum"], "needs": [{"schedule": "lists", "step": "build"}]}]}`
)

func newHazardReport(t *testing.T) *hazardReport {
	t.Helper()
	h := &hazardReport{feeders: newFeeders(t)}
	h.define("orders", "load")
	h.define("people", "load")
	h.define("lists", "build people:load")
	_, err := h.scheduler().Create(t.Context(), schedule.Definition{
		Name: "report", Cron: "@daily", Document: []byte(hazardDocument), ContinueOnFailure: true,
		Params: []schedule.Param{{Name: "day", Date: "-1d"}, {Name: "mode", Default: new("new")}},
	}, storetest.Actor())
	require.NoError(t, err)
	return h
}

func (h *hazardReport) scheduler() *schedule.Scheduler { return schedule.ForStore(h.store, nil) }

// fill replaces the placeholders of a command or a request.
func (h *hazardReport) fill(text string) string {
	return strings.NewReplacer("ROOT", h.root.String(), "MAIL", (h.root + 2).String(), "DAY", hazardDay).Replace(text)
}

func (h *hazardReport) do(command string) { h.runWords(h.fill(command)).ok() }

// drain also completes the report's roots, whose kind is that of a pipeline file.
func (h *hazardReport) drain(queues ...string) {
	h.feeders.drain(queues...)
	request := storetest.ClaimRequest(h.worker, "report", 10)
	request.WorkKinds = []string{params.RootKindPrefix + "report"}
	request.FinalizeKinds = request.WorkKinds
	roots, err := storetest.Claim(h.t.Context(), h.jobs, request)
	require.NoError(h.t, err)
	for _, c := range roots.Jobs {
		h.jobs.MustSettle(h.worker, storetest.Completed(&c))
	}
}

func (h *hazardReport) complete(names ...string) {
	for _, name := range names {
		h.start(name, 2)
	}
	h.drain(names...)
}

func (h *hazardReport) reachMail() {
	h.complete("orders", "people", "lists")
	h.root = h.start("report", 2)
	h.jobs.CompleteNext(h.worker, "report", 1)
	h.release()
}

func (h *hazardReport) failMail() {
	h.reachMail()
	h.jobs.Kill(h.worker, "report", 1)
}

// arrange brings a hazard about. Where it can, it leaves the mail dead, so that every operation has something to select.
func (h *hazardReport) arrange(hazard endstate.State) {
	switch hazard {
	case "waiting_run":
		h.root = h.start("report", 2)
		return
	case "cancelled":
		h.reachMail()
		h.do("tree cancel ROOT --why late --yes")
		return
	case "interrupted":
		h.reachMail()
		h.jobs.MustClaim(h.worker, "report", 1)
		h.jobs.ExpireLease(h.worker)
		h.jobs.MustRescue(10)
		return
	}
	h.failMail()
	switch hazard {
	case "none":
	case "dismissed":
		h.do("dlq dismiss MAIL --why unwanted --yes")
		h.do("reaper run")
	case "completed_by_operator":
		h.do("dlq complete MAIL --result null --why sent --yes")
		h.drain("report")
	case "given_up":
		h.do("schedule give-up report --period DAY --why late --yes")
	case "outdated_dependency":
		h.complete("orders")
	case "outdated_need":
		h.complete("people")
	case "skipped_dependency":
		h.root = readJSON[view.Rerun](h.runWords(h.fill("tree rerun ROOT --replace --skip sum --allow absent_input --yes --json"))).Tree
		h.release()
		h.jobs.Kill(h.worker, "report", 1)
	case "other_params":
		h.do("schedule trigger report --param day=DAY --param mode=full --overlap allow")
		h.drain("report")
	case "requested":
		h.do("schedule backfill report --period DAY --rerun --yes")
	case "paused":
		h.do("schedule pause report")
	case "changed_definition":
		h.do("schedule update report --job @" + h.file(strings.Replace(hazardDocument, `"after": ["sum"], `, "", 1)))
	default:
		require.FailNow(h.t, "no case arranges this hazard", hazard)
	}
}

func (h *hazardReport) file(content string) string {
	path := filepath.Join(h.t.TempDir(), "report.json")
	require.NoError(h.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func hazardRunOf(day string) string {
	return strings.Replace(hazardDocument, `{}`, `{"day": "`+day+`", "mode": "new"}`, 1)
}

func (h *hazardReport) planOf(day string) *tree.Plan {
	_, plan, err := treedoc.PlanJob([]byte(hazardRunOf(day)))
	require.NoError(h.t, err)
	return plan
}

type hasFindings interface{ Findings() []tree.Finding }

// hazardPreview is the dry run of an operation on each surface.
type hazardPreview struct {
	command, path, fields string
	count                 string // the field of the JSON that is zero if nothing runs
	inGo                  func(strict bool) (plan hasFindings, runs bool, err error)
}

// previews returns the operations that would run the mail. A trigger and an insert are for the given day.
func (h *hazardReport) previews(day string) map[endstate.Operation]hazardPreview {
	ctx := h.t.Context()
	by := storetest.Actor()
	tick := time.Date(2025, 3, 3, 0, 0, 0, 0, time.UTC) // to name the period instead would overrule its give-up
	return map[endstate.Operation]hazardPreview{
		endstate.RetryByID: {"dlq retry MAIL", "/dead-letters/retry", `"ids": [MAIL]`, "jobs", func(strict bool) (hasFindings, bool, error) {
			p, err := dlq.New(h.store).Plan(ctx, dlq.Options{Strict: strict, Allow: h.allow}, h.root+2)
			return p, err == nil && p.Jobs > 0, err
		}},
		endstate.RetryByFilter: {
			"dlq retry --queue report", "/dead-letters/retry", `"filter": {"queue": "report"}`, "jobs",
			func(strict bool) (hasFindings, bool, error) {
				p, _, err := dlq.New(h.store).PlanMatching(ctx, dlq.Options{Strict: strict, Allow: h.allow}, dlq.Filter{Queues: []string{"report"}})
				return p, err == nil && p.Jobs > 0, err
			},
		},
		endstate.Rerun: {
			"tree rerun ROOT --from mail --replace", "/trees/ROOT/rerun", `"from": "mail", "replace": true`, "repeated",
			func(strict bool) (hasFindings, bool, error) {
				options := store.RerunOptions{FromKey: "mail", Replace: true, DryRun: true, Strict: strict, Allow: h.allow}
				p, err := h.store.RerunTree(ctx, h.root, options, by)
				return p, p.Repeated > 0, err
			},
		},
		endstate.BulkRerun: {
			"tree rerun --where parent=ROOT --from mail --replace --again", "/trees/rerun",
			`"where": ["parent=ROOT"], "from": "mail", "replace": true, "again": true`, "repeated",
			func(strict bool) (hasFindings, bool, error) {
				spec := store.RerunBulkSpec{
					Where:        []string{h.fill("parent=ROOT")},
					RerunOptions: store.RerunOptions{FromKey: "mail", Replace: true, Again: true, Strict: strict, Allow: h.allow},
				}
				p, err := h.store.PlanRerunBulk(ctx, spec)
				return p, p.Repeated > 0, err
			},
		},
		endstate.Downstream: {
			"tree rerun ROOT --from mail --downstream", "/trees/rerun/downstream", `"tree": ROOT, "from": "mail"`, "steps",
			func(strict bool) (hasFindings, bool, error) {
				p, err := h.store.PlanDownstream(ctx, store.DownstreamSpec{Tree: h.root, FromKey: "mail", Strict: strict, Allow: h.allow})
				return p, len(p.Runs) > 0, err
			},
		},
		endstate.Backfill: {
			"schedule backfill report --rerun --from 2025-03-03 --to 2025-03-03", "/schedules/report/backfill",
			`"from": "2025-03-03", "to": "2025-03-03", "rerun": true`, "ticks",
			func(strict bool) (hasFindings, bool, error) {
				options := schedule.BackfillOptions{From: tick, To: tick, Rerun: true, DryRun: true, Strict: strict, Allow: h.allowed()}
				p, err := h.scheduler().Backfill(ctx, "report", options, by)
				return p, p.Ticks > 0, err
			},
		},
		endstate.Trigger: {
			"schedule trigger report --param day=" + day, "/schedules/report/trigger", `"params": {"day": "` + day + `"}`, "",
			func(strict bool) (hasFindings, bool, error) {
				options := schedule.TriggerOptions{Params: map[string]string{"day": day}, DryRun: true, Strict: strict, Allow: h.allow}
				p, err := h.scheduler().TriggerWith(ctx, "report", options, by)
				return p, true, err
			},
		},
		endstate.Insert: {"tree insert " + h.file(hazardRunOf(day)), "/trees", hazardRunOf(day), "", func(strict bool) (hasFindings, bool, error) {
			p, err := h.store.InsertWith(ctx, h.planOf(day), store.InsertOptions{DryRun: true, Strict: strict, Allow: h.allow})
			return p, true, err
		}},
	}
}

func (h *hazardReport) post(p hazardPreview, strict bool) map[string]any {
	if p.path == "/trees" {
		query := app.TextIf(h.allow != nil, "&allow="+h.allowed())
		return h.callAPI(fmt.Sprintf("/trees?dry_run=true&strict=%t", strict)+query, p.fields)
	}
	allow := strings.Join(view.List(h.allow, func(code tree.FindingCode) string { return `"` + string(code) + `"` }), ",")
	return h.callAPI(h.fill(p.path), fmt.Sprintf(`{%s, "dry_run": true, "strict": %t, "allow": [%s]}`, h.fill(p.fields), strict, allow))
}

func (h *hazardReport) allowed() string { return strings.ReplaceAll(h.allow.String(), " ", "") }

// findingsIn returns the findings of a JSON result.
func findingsIn(t *testing.T, result map[string]any) []tree.Finding {
	t.Helper()
	text, err := json.Marshal(result["findings"])
	require.NoError(t, err)
	return parseJSON[[]tree.Finding](t, string(text))
}

func codesOfFindings(findings []tree.Finding) []tree.FindingCode {
	return view.List(findings, func(f tree.Finding) tree.FindingCode { return f.Code })
}

// checkCell compares the three surfaces with a cell of the table, with and without strict.
func (h *hazardReport) checkCell(t *testing.T, p hazardPreview, want endstate.Verdict, code tree.FindingCode) {
	t.Helper()
	plan, runs, err := p.inGo(false)
	if !errors.Is(err, store.ErrRerunRefused) {
		require.NoError(t, err)
	}
	stops := codesOfFindings(gate.Stopping(plan.Findings()))
	require.Equal(t, want.Allows(), runs && len(stops) == 0, "whether it goes ahead: %v %v", err, stops)
	p.command += app.TextIf(h.allow != nil, " --allow "+h.allowed())
	command := h.fill(p.command) + " --dry-run"
	response := h.post(p, false)
	if want == endstate.Stop {
		require.Contains(t, stops, code)
		assert.ElementsMatch(t, plan.Findings(), findingsIn(t, response), "in the API")
		h.requireStop(h.fill(p.command)+" --yes", code)
		h.allow = append(h.allow, code)
		p.command, _, _ = strings.Cut(p.command, " --allow")
		h.checkCell(t, p, endstate.Warn, code)
		return
	}

	_, _, strictErr := p.inGo(true)
	strictResponse := h.post(p, true)
	strictCommand := h.runWords(command + " --strict")
	assert.Equal(t, want != endstate.Yes, strictErr != nil, "whether it fails if strict: %v", strictErr)
	assert.Equal(t, want != endstate.Yes, strictResponse["status"] == 409.0, strictResponse)
	assert.Equal(t, want != endstate.Yes, strictCommand.code == exitFailed, strictCommand.err)

	if p.path == "/trees" { // this dry run would not connect, so the last column inserts the run
		command = p.command
	}
	if want == endstate.No {
		assert.Empty(t, response[p.count])
		shown := h.runWords(command)
		assert.Regexp(t, `refuse|cannot|left out|leaves|leaving out|given up|not started`, shown.out+shown.err)
		return
	}
	assert.ElementsMatch(t, plan.Findings(), findingsIn(t, response), "in the API")
	assert.ElementsMatch(t, plan.Findings(), findingsIn(t, readJSON[map[string]any](h.runWords(command+" --json"))), "in the command")
	if want == endstate.Yes {
		assert.Empty(t, plan.Findings())
		return
	}
	assert.Contains(t, codesOfFindings(plan.Findings()), code)
	assert.ErrorIs(t, strictErr, tree.ErrStrict)
	assert.Contains(t, codesOfFindings(findingsIn(t, strictResponse)), code)
	shown := h.runWords(command)
	// The plan of a retry has its own lines for two of the hazards.
	assert.Regexp(t, `warning|was interrupted|was given up`, shown.out+shown.err)
}

func TestNoOperationIsSilentAboutAHazard(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	hazards, operations := endstate.Hazards()
	for _, hazard := range hazards {
		t.Run(string(hazard.Name), func(t *testing.T) {
			t.Parallel()
			h := newHazardReport(t)
			h.arrange(hazard.Name)
			previews := h.previews(hazardDay)
			if hazard.Finding == "" { // a trigger or an insert selects no tree, so any earlier run of its day is a finding
				previews = h.previews("2025-03-03")
			}
			for _, op := range operations {
				if want := hazard.Verdicts[op]; want != endstate.NotApplicable {
					h.allow = nil
					if isNewRun := op == endstate.Trigger || op == endstate.Insert; isNewRun && hazard.Finding != "" && hazard.Finding != tree.FindingPending {
						h.allow = tree.Allow{tree.FindingPending} // beside the stalled run
					}
					t.Run(string(op), func(t *testing.T) { h.checkCell(t, previews[op], want, hazard.Finding) })
				}
			}
		})
	}
}

func TestADecisionOutlastsLaterRunsAndTheHistory(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, decision := range []endstate.State{endstate.Dismissed, endstate.CompletedByOperator, endstate.Cancelled} {
		t.Run(string(decision), func(t *testing.T) {
			t.Parallel()
			h := newHazardReport(t)
			decided := func() (steps []string) {
				plan, _, err := h.previews(hazardDay)[endstate.Trigger].inGo(false)
				require.NoError(t, err)
				for _, f := range plan.Findings() {
					if f.Code == tree.FindingDecided {
						steps = append(steps, view.List(f.Steps, func(s tree.StepRef) string { return s.Step })...)
					}
				}
				return steps
			}
			h.arrange(decision)
			h.do("schedule backfill report --period DAY --rerun --skip mail --yes")
			h.release()
			h.drain("report")
			require.Equal(t, 2, h.jobs.QueryInt(`SELECT count(*) FROM coppice.period_runs WHERE schedule = 'report'`))
			require.Equal(t, []string{"mail"}, decided())

			h.expireHistory()
			h.exec(`UPDATE {s}.period_runs SET due_at = now()`)
			h.do("reaper run")
			require.Equal(t, []string{"mail"}, decided(), "without the history")

			h.do("schedule trigger report --param day=DAY --allow decided")
			h.drain("report")
			require.Empty(t, decided(), "once it has been overruled")
		})
	}
}

func TestOnlyOneOfTwoStrictRequestsForAPeriodRuns(t *testing.T) {
	t.Parallel()
	h := newHazardReport(t)
	insert := func() error {
		return storetest.ErrorOf(h.store.InsertWith(t.Context(), h.planOf(hazardDay), store.InsertOptions{Strict: true}))
	}
	trigger := func() error {
		options := schedule.TriggerOptions{Params: map[string]string{"day": hazardDay}, Overlap: schedule.OverlapAllow, Strict: true}
		return storetest.ErrorOf(h.scheduler().TriggerWith(t.Context(), "report", options, storetest.Actor()))
	}
	unlock := h.jobs.Lock(`SELECT FROM coppice.schedules WHERE name = 'report' FOR UPDATE`)
	done := make(chan error)
	go func() { done <- insert() }()
	go func() { done <- trigger() }()
	h.jobs.WaitBlocked(2)
	unlock()
	errs := []error{<-done, <-done}
	require.True(t, slices.Contains(errs, nil), errs)
	require.ErrorIs(t, errors.Join(errs...), tree.ErrStrict)
	h.runWords("tree insert --strict "+h.file(hazardRunOf(hazardDay))).fails(exitFailed, "already has an unfinished run")
	require.Equal(t, 1, h.jobs.QueryInt(`SELECT count(*) FROM coppice.period_runs`))
}

func TestATriggerThatIsNotItsPeriodsWorkSaysSo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	h := newHazardReport(t)
	h.complete("orders", "people", "lists", "report")
	full := h.schedule("trigger report --param mode=full --param day=" + hazardDay)
	full.ok()
	require.Equal(t, 1, strings.Count(full.err, "this may repeat report:sum, mail for "+hazardDay), full.err)

	// The steps of orders get no params, so they take their day from the tick.
	h.schedule("trigger orders --param day=2025-03-05 --strict").ok()
	require.Contains(t, h.jobs.QueryText(`SELECT meta::text FROM coppice.jobs WHERE child_key = 'load'`), "2025-03-06T00:00:00Z")
}
