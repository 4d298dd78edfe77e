//go:build unix

package workconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMistakesOfAFirstDraftGetAWarningThatAsksNoQuestion(t *testing.T) {
	t.Parallel()
	const (
		dependent = "\n  then: {if: s, script: x}"
		berlin    = "zone: Europe/Berlin\n"
	)
	for _, c := range []struct{ step, top, want string }{
		{"{command: [test, -f, x]}" + dependent, "", `line 3: steps.s: this prints nothing, so the steps with "if: s" never run`},
		{"{script: '[[ -s x ]] && grep -q a x'}" + dependent, "", "this prints nothing"},
		{"{command: [sh, -c, test -f x]}" + dependent, "", "this prints nothing"},
		{"{script: 'if test -f x; then echo true; else echo false; fi'}" + dependent, "", ""},
		{"{command: [grep, a, x]}" + dependent, "", ""},
		{"{command: [test, -f, x]}", "", ""},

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

		{"{script: x}", berlin + "schedule: '0 */6 * * *'\nparams: {p: {time: -6h}}", "two ticks are 7h apart, and -6h leaves 1h in no run"},
		{"{script: x}", berlin + "schedule: '0 * * * *'\nparams: {p: {time: -1h}}", ""},
		{"{script: x}", berlin + "schedule: '0 3 * * *'\nparams: {p: {time: -1d}}", ""},
		{"{script: x}", "schedule: '0 */6 * * *'\nparams: {p: {time: -6h}}", ""},
	} {
		p, err := parsePipeline("name: n\nsteps:\n  s: " + c.step + "\n" + c.top)
		require.NoError(t, err, c)
		assert.False(t, p.AsksWith(nil), c)
		if c.want == "" {
			assert.Empty(t, p.Warnings, c)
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

func TestTheRemediesOfAWarningAboutPeriodsWork(t *testing.T) {
	t.Parallel()
	warnings := func(need string) string {
		sync, err := parsePipeline("name: sync\nschedule: 0 2 * * *\nsteps: {load: {script: x}}")
		require.NoError(t, err)
		report, err := parsePipeline("name: report\nschedule: 0 4 * * *\nparams: {day: {date: -1d}}\nsteps:\n  sum: {script: x, needs: " + need + "}")
		require.NoError(t, err)
		require.NoError(t, CheckNeeds([]*Pipeline{sync, report}))
		return strings.Join(report.Warnings, "\n")
	}
	assert.Regexp(t, `line 5: steps.sum.needs: report for .* and not for the newer run of .* add "latest: true" to the need`, warnings("sync:load"))
	assert.Empty(t, warnings("{step: sync:load, latest: true}"))
	assert.Empty(t, warnings("{step: sync:load, from: 0d}"))
	for _, need := range []string{"{step: sync:load, latest: true, from: -1d}", "{step: previous, latest: true}", "{latest: true}"} {
		_, err := parsePipeline("name: n\nsteps: {s: {script: x, needs: " + need + "}}")
		assert.Error(t, err, need)
	}
}
