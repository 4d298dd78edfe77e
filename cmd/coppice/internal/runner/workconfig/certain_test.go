//go:build unix

package workconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// remarksOf returns the mistakes of a file, which begin with "error: ", and then its warnings.
func remarksOf(p *Pipeline, env ...string) (remarks []string) {
	for _, m := range p.MistakesWith(env) {
		remarks = append(remarks, "error: "+m.Problem)
	}
	return append(remarks, p.WarningsWith(env)...)
}

func TestOnlyCertainMistakesAreErrors(t *testing.T) {
	t.Parallel()
	const (
		dependent = "\n  then: {if: s, script: x}"
		rows      = "\n  then: {each: s, script: x}"
	)
	for _, c := range []struct{ step, mistake, warning string }{
		{step: "{command: [test, -f, x]}" + dependent, mistake: `this prints nothing, so the steps with "if: s" never run`},
		{step: "{script: 'curl -s x | grep -q ready'}" + dependent, mistake: "this prints nothing"},
		{step: "{script: 'grep a x > /dev/null'}" + dependent, mistake: "this prints nothing"},
		{step: "{script: 'test \"$(cat x)\" = a'}" + dependent, mistake: "this prints nothing"},
		{step: "{script: 'curl -s x | grep -q ready && echo true'}" + dependent},
		{step: "{script: '[[ -s x ]] && grep -q a x'}" + dependent, mistake: "write script: if TEST; then echo true; else echo false; fi"},
		{step: "{command: [sh, -c, test -f x]}" + dependent, mistake: "this prints nothing"},
		{step: `{command: [jq, -c, '.shops[] | [.region, .id]', f]}` + rows, mistake: "this prints an array for each row"},
		{step: `{script: "./list | jq -c '.[] | select(.open) | [.region, .id]'"}` + rows, mistake: "this prints an array for each row"},

		{step: "{script: echo $dya}", mistake: "did you mean $day?"},
		{step: "{script: rm $day_old}", mistake: "did you mean ${day}_old?"},
		{step: "{script: echo $totl, after: total}", mistake: "did you mean $total?"},
		{step: "{script: echo $((total + 1))}", mistake: `$total is empty; for the result of total, add that step to "after"`},
		{step: "{script: echo $list-shops., after: list-shops}", mistake: `write "$list_shops"`},
		{step: "{command: [sh, -c, echo $total], after: total}", mistake: `in a "script"`},
		{step: "{script: echo $DAY}", warning: "did you mean $day?"},
		{step: "{script: . ./settings; echo $dya}"},
		{step: "{script: echo $dya, pass_env: dya}"},
		{step: "{script: 'echo ${dya:-1} $day'}"},

		{step: "{command: [load, --day, $day]}", mistake: "for the param, write {day}"},
		{step: "{script: x, env: {OUT: out/$day.csv}}", mistake: "write {day}"},
		{step: "{script: x, each: [$day]}", mistake: "write {day}"},
		{step: "{command: [jq, --arg, day, '{day}', '.d == $day']}"},
		{step: "{command: [psql, -c, 'SELECT $day']}"},
		{step: "{command: [mail, -s, Report of $day]}", mistake: "write {day}"},
		{step: "{command: [cp, 'in/{day}', out/$day]}", mistake: "write {day}"},
		{step: "{command: [gh, api, graphql, -F, 'day={day}', -f, 'query=query($day:Date)']}", warning: "$day stays text"},
		{step: "{script: x, env: {HOOK: echo $day}}", warning: "$day stays text"},
	} {
		p, err := parsePipeline("params: {day: {date: -1d}}\nsteps:\n  total: {script: x}\n  list-shops: {script: x}\n  s: " + c.step)
		require.NoError(t, err, c)
		remarks := remarksOf(p)
		if c.mistake+c.warning == "" {
			assert.Empty(t, remarks, c)
		} else if assert.Len(t, remarks, 1, c) {
			assert.Contains(t, remarks[0], c.mistake+c.warning, c)
			assert.Equal(t, c.mistake != "", strings.HasPrefix(remarks[0], "error: "), c)
		}
		if err := p.CheckWith(nil); c.mistake != "" {
			require.ErrorContains(t, err, "line 5: steps.s", c)
		} else {
			require.NoError(t, err, c)
		}
	}
}

func TestCorrectScriptsAreNoMistakes(t *testing.T) {
	t.Parallel()
	for _, script := range []string{
		`printf -v days %s 1; echo $days`, `mapfile -t days < f; echo ${days[0]}`, `readarray days < f; echo "${days[@]}"`,
		`while getopts a days; do echo $days; done`, `: ${days:=7}; echo $days`, `declare -i days=1; echo $days`, `let days=1; echo $days`,
		`f() { local days; days=1; echo $days; }; f`, `read -ra days <<< "a b"; echo $days`, `IFS=, read -r a days; echo $days`,
		`eval "$(./settings)"; echo $days`, `export $(cat .env); echo $days`, `for ((days=0; days<3; days++)); do echo $days; done`,
		`select days in a; do echo $days; done`, `days+=x; echo $days`, `echo $((days = 1)) $days`,
		`"$PYTHON" check.py`, `$CHECK`, `test -f x && "$(which check)"`, `exec ./check`, `. ./lib.sh; check`, `time ./check`,
	} {
		p, err := parsePipeline(fmt.Sprintf("params: {day: x}\nsteps:\n  s: {script: %q}\n  then: {if: s, script: x}", script))
		require.NoError(t, err, script)
		assert.NoError(t, p.CheckWith(nil), script)
	}
}

func TestAMistakeIsKnownAgainAfterOtherEdits(t *testing.T) {
	t.Parallel()
	mistakes := func(steps string) []Mistake {
		p, err := parsePipeline("params: {day: {date: -1d}}\nsteps:\n" + steps)
		require.NoError(t, err)
		assert.Empty(t, p.MistakesWith([]string{"dya=1", "dy=1"}), "the flag sets the variable")
		return p.MistakesWith(nil)
	}
	before := mistakes("  a: {script: echo $dya}")
	after := mistakes("  b: {script: echo $dya}\n  a: {script: date; echo $dya}")
	require.Len(t, after, 2)
	assert.False(t, after[0].IsAmong(before))
	assert.True(t, after[1].IsAmong(before))
}

func TestANeedThatPassesOverTonightsRunIsAnError(t *testing.T) {
	t.Parallel()
	const sync = "name: sync\nschedule: 0 2 * * *\nsteps: {load: {script: x}}"
	for _, params := range []string{"{day: {date: -1d}}", "{since: {date: -7d}, day: {date: -1d}}"} {
		report := "name: report\nschedule: 0 4 * * *\nparams: " + params + "\nsteps:\n  sum: {script: x, needs: "
		remarks, _ := checkTogether(t, sync, report+"sync:load}")
		assert.Regexp(t, `^error: steps.sum.needs: report for .* and not for the newer run of .* add "latest: true" to the need`, remarks)
		for _, need := range []string{"{step: sync:load, latest: true}", "{step: sync:load, from: 0d}"} {
			remarks, _ = checkTogether(t, sync, report+need+"}")
			assert.Empty(t, remarks, need)
		}
	}
	remarks, _ := checkTogether(t, sync, "name: late\nschedule: 0 4 * * *\nparams: {day: {date: -7d}}\nsteps: {sum: {script: x, needs: sync:load}}")
	assert.Empty(t, remarks, "a run that is only about an old day may want that day's copy")
}
