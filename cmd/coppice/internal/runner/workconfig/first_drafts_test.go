//go:build unix

package workconfig

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMistakesOfAFirstDraftGetAWarningThatAsksNoQuestion(t *testing.T) {
	t.Parallel()
	const (
		dependent = "\n  then: {if: s, script: x}"
		rows      = "\n  then: {each: s, script: x}"
		berlin    = "zone: Europe/Berlin\n"
	)
	for _, c := range []struct{ step, top, want string }{
		{"{script: 'if test -f x; then echo true; else echo false; fi'}" + dependent, "", ""},
		{"{command: [grep, a, x]}" + dependent, "", ""},
		{"{command: [test, -f, x]}", "", ""},

		{`{script: "jq -c '.[] | {region, id}' f"}` + rows, "", ""},
		{`{script: "jq -c '[.[] | [.region, .id]]' f"}` + rows, "", ""},
		{`{script: "jq -r '.[] | [.region, .id] | @tsv' f"}` + rows, "", ""},
		{`{script: "jq -c '.[] | [.region, .id]' f | jq -s"}` + rows, "", ""},
		{`{script: "jq -c '.[] | [.region, .id]' f"}`, "", ""},

		{`{script: x, env: {PGPASSWORD: "${DB_PASSWORD}"}}`, "", "line 3: steps.s.env.PGPASSWORD: no shell reads this, so $DB_PASSWORD stays text"},
		{`{command: [curl, -H, "Authorization: Bearer $TOKEN"]}`, "", "$TOKEN stays text"},
		{`{script: x, env: {HASH: $2b$12$ABCDEF, WORD: pa$SWORD}}`, "", ""},
		{`{script: x, env: {GIT_SSH_COMMAND: 'ssh -i $HOME/key', PS4: '+ $LINENO '}}`, "", ""},
		{`{script: 'declare -A m; echo "${m[s-t]}"'}`, "", ""},
		{`{command: [awk, '{print $NAME}']}`, "", ""},
		{`{command: [psql, -c, 'DO $BODY$ $ABC']}`, "", ""},
		{`{command: [sh, -c, 'curl $TOKEN']}`, "", ""},

		{"{script: x}", "schedule: '@monthly'\nparams: {p: {time: -1m}}", "line 5: params.p: -1m counts minutes; for months, write -1mo"},
		{"{script: x}", "params: {month: {time: -1m}}", "counts minutes"},
		{"{script: x}", "schedule: '* * * * *'\nparams: {p: {time: -1m}}", ""},
		{"{script: x, needs: {step: o:load, from: -1m}}", "params: {p: {date: -1d}}", "line 3: steps.s.needs.step: -1m counts minutes"},

		{"{script: x}", "schedule: 0 10 1-7 * MON", "line 4: schedule: this fires on days that match either"},
		{"{script: x}", "schedule: 0 10 1-7 * *", ""},

		{"{script: x}", berlin + "schedule: '0 */6 * * *'\nparams: {p: {time: -6h}}", "two ticks are 7h apart, and -6h leaves 1h in no run"},
		{"{script: x}", berlin + "schedule: '0 * * * *'\nparams: {p: {time: -1h}}", ""},
		{"{script: x}", berlin + "schedule: '0 3 * * *'\nparams: {p: {time: -1d}}", ""},
		{"{script: x}", "schedule: '0 */6 * * *'\nparams: {p: {time: -6h}}", ""},
	} {
		p, err := parsePipeline("name: n\nsteps:\n  s: " + c.step + "\n" + c.top)
		require.NoError(t, err, c)
		assert.False(t, p.AsksWith(nil), c)
		if c.want == "" {
			assert.Empty(t, remarksOf(p), c)
		} else if assert.Len(t, p.Warnings, 1, c) {
			assert.Contains(t, p.Warnings[0], c.want)
		}
	}
}

func TestAMachineThatRunsAFileWarnsOfBrokenScriptsAndPlainSecrets(t *testing.T) {
	t.Parallel()
	const onlyBashParses = `
  t: {script: 'declare -A m; echo "${m[eu west]:-}"'}
  u: {script: 'n=$((cd /tmp && ls) | wc -l)'}`
	path := writePipeline(t, "secrets: [WORD, TOKEN]\nsteps:\n  s: {script: if true; then echo}"+onlyBashParses)
	p, err := LoadPipeline(path, func(name string) string { return map[string]string{"WORD": "analytics", "TOKEN": "Zq7madeUp"}[name] })
	require.NoError(t, err)
	require.Len(t, p.Warnings, 2)
	assert.Contains(t, p.Warnings[0], "the value of WORD is a plain word")
	assert.Contains(t, p.Warnings[1], "line 3: steps.s: the shell will probably refuse this script")
	assert.False(t, p.AsksWith(nil))
}

func TestLatestTakesNeitherOffsetsNorPrevious(t *testing.T) {
	t.Parallel()
	for _, need := range []string{"{step: sync:load, latest: true, from: -1d}", "{step: previous, latest: true}", "{latest: true}"} {
		_, err := parsePipeline("name: n\nsteps: {s: {script: x, needs: " + need + "}}")
		assert.Error(t, err, need)
	}
}

// checkTogether returns the mistakes and warnings of files that are served together, and what their next runs wait for, on Wednesday, March 4, 2026.
func checkTogether(t *testing.T, texts ...string) (warnings, waits string) {
	t.Helper()
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	var pipelines []*Pipeline
	for _, text := range texts {
		p, err := parsePipeline(text)
		require.NoError(t, err, text)
		pipelines = append(pipelines, p)
	}
	require.NoError(t, checkNeedsAt(now, pipelines, nil))
	for _, p := range pipelines {
		warnings += strings.Join(remarksOf(p), "\n")
	}
	return warnings, strings.Join(DescribeNextWaits(pipelines, now), "\n")
}

// Each folder has the first draft of a pipeline that runs in Airflow, and of the one that it waits for. A model wrote them from the
// manual and the originals' schedules and sensors, and copied the execution_delta in two. Do not correct them: the check has to.
func TestAFirstDraftIsRightOrTheCheckSaysWhyNot(t *testing.T) {
	t.Parallel()
	type remedy struct{ old, replacement, waits string }
	for _, c := range []struct {
		folder, waits, warning string
		remedies               []remedy
	}{
		{
			folder: "partner-export",
			waits:  "for 2026-03-04 starts Thu 2026-03-05 05:00 UTC, and waits for search_terms:aggregates for 2026-03-04, due Thu 2026-03-05 03:00 UTC",
		},
		{
			folder: "bike-counters",
			waits:  "starts Mon 2026-03-09 10:05 EDT, and waits for 7 runs of counter_pull, from that for 2026-03-02 to that for 2026-03-08",
		},
		{
			folder:  "crash-symbols",
			waits:   "2 runs of crash_import:load, from that for 2026-03-03 to that for 2026-03-04",
			warning: `line 9: .* not a whole number of days; .* so remove "from" and "to"`,
			remedies: []remedy{
				{", from: -5h, to: -5h", "", "for 2026-03-04 starts Thu 2026-03-05 05:00 UTC, and waits for crash_import:load for 2026-03-04"},
			},
		},
		{
			folder:  "hardware-report",
			waits:   "from that for 2026-03-08 to that for 2026-03-14, due Sun 2026-03-15 01:00 UTC",
			warning: `line 9: .* leaves out most of its own period; .* so remove "from" and "to"`,
			remedies: []remedy{
				{", from: +6d, to: +6d", "", "from that for 2026-03-02 to that for 2026-03-08, due Mon 2026-03-09 01:00 UTC"},
			},
		},
		{
			folder:  "transplant-list",
			waits:   "7 runs of warehouse:patients, from Mon 2026-03-02 04:40 PST to Sun 2026-03-08 04:40 PDT",
			warning: `^error: .* not for the newer run of Mon 2026-03-09 04:40 PDT; .* such as \{date: -1d\}; .* add "latest: true"`,
			remedies: []remedy{
				{
					"[warehouse:patients, warehouse:transactions]", "[{step: warehouse:patients, latest: true}, {step: warehouse:transactions, latest: true}]",
					"starts Mon 2026-03-09 12:00 PDT, and waits for warehouse:patients of Mon 2026-03-09 04:40 PDT",
				},
				{"name: warehouse\n", "name: warehouse\nparams: {day: {date: -1d}}\n", "to that for 2026-03-08, due Mon 2026-03-09 04:40 PDT"},
			},
		},
	} {
		check := func(r remedy) (warnings, waits string) {
			paths, _ := filepath.Glob(filepath.Join("testdata", "first-drafts", c.folder, "*.yaml"))
			var texts []string
			for _, path := range paths {
				text, err := os.ReadFile(path)
				require.NoError(t, err)
				texts = append(texts, strings.ReplaceAll(string(text), r.old, r.replacement))
			}
			return checkTogether(t, texts...)
		}
		warnings, waits := check(remedy{})
		assert.Contains(t, waits, c.waits, c.folder)
		if c.warning == "" {
			assert.Empty(t, warnings, c.folder)
		} else {
			assert.Regexp(t, c.warning, warnings, c.folder)
		}
		for _, r := range c.remedies {
			warnings, waits = check(r)
			assert.Empty(t, warnings, r.replacement)
			assert.Contains(t, waits, r.waits, c.folder)
		}
	}
}

func TestLatestOutsideTheNeededSchedulesStartAndEndGetsAWarning(t *testing.T) {
	t.Parallel()
	const (
		latest = "{step: sync:load, latest: true}"
		both   = "[" + latest + ", {step: copy:load, latest: true}]"
	)
	warningsOf := func(ofSync, ofCopy, ofReport, needs string) string {
		warnings, _ := checkTogether(t,
			"name: sync\nschedule: {cron: 0 2 * * *, "+ofSync+"}\nsteps: {load: {script: x}}",
			"name: copy\nschedule: {cron: 0 2 * * *, "+ofCopy+"}\nsteps: {load: {script: x}}",
			"name: report\nschedule: {cron: 0 4 * * *, zone: Europe/Berlin, "+ofReport+"}\nsteps:\n  sum: {script: x, needs: "+needs+"}")
		return warnings
	}
	for _, c := range []struct{ ofSync, ofCopy, ofReport, needs, want string }{
		{"start: 2026-04-01", "", "", latest, "line 4: steps.sum.needs.step: report starts Thu 2026-03-05 04:00 CET, and waits for nothing"},
		{"end: 2026-03-20", "", "", latest, "report starts Sat 2026-03-21 04:00 CET, and waits for sync:load of Fri 2026-03-20 03:00 CET"},
		{"end: 2026-02-01", "", "", latest, "report starts Thu 2026-03-05 04:00 CET, and waits for sync:load of Sun 2026-02-01 03:00 CET"},
		{"end: 2026-03-20", "start: 2025-01-01", "", both, "because sync ends then"},
		{"start: 2026-03-05", "", "", latest, ""},
		{"end: 2026-03-20", "", "end: 2026-03-20", latest, ""},
		{"end: 2026-02-01", "", "end: 2026-03-01", latest, ""},
		{"end: 2026-03-20", "start: 2026-03-21", "", both, ""}, // a rename
	} {
		got := warningsOf(c.ofSync, c.ofCopy, c.ofReport, c.needs)
		if c.want == "" {
			assert.Empty(t, got, c)
			continue
		}
		require.Contains(t, got, c.want)
		remedy := regexp.MustCompile(`give report "(.+)"$`).FindStringSubmatch(got)
		require.NotNil(t, remedy, got)
		assert.Empty(t, warningsOf(c.ofSync, c.ofCopy, remedy[1], c.needs), got)
	}
}
