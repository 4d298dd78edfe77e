//go:build unix

package workconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// warningsOf returns the warnings and the mistakes of a step whose fields begin on line 6.
func warningsOf(t *testing.T, fields, top string, env ...string) []string {
	t.Helper()
	const others = "steps:\n  total: {script: x}\n  1_extract: {script: x}\n  list-shops: {script: x}\n  s:\n    "
	p, err := parsePipeline(others + strings.ReplaceAll(fields, "\n", "\r\n    ") + "\n" + top)
	require.NoError(t, err, fields)
	warnings := p.WarningsWith(env)
	for _, m := range p.MistakesWith(env) {
		warnings = append(warnings, m.Error())
	}
	return warnings
}

func TestLikelyMistakesGetOneWarningWithTheirLine(t *testing.T) {
	t.Parallel()
	const region = "params: {region: eu}"
	for _, c := range []struct{ fields, top, want string }{
		{"script:\n  rm -f out.csv\n  cp data.csv out.csv", "", "line 7: steps.s: YAML joins"},
		{"script: &a rm é\n  cp a b # why", "", "line 6: steps.s: YAML joins"},
		{"script: >\n  cd a &&\n  rm b\n  cp a b", "", "line 8: steps.s: YAML joins"},
		{"script: >-\n  # tidy\n  tool", "", "YAML joins"},
		{"script: \"rm \\\"b\\\"\n  cp a b\"", "", "YAML joins"},
		{"script: 'rm ''b''\n  cp a b'", "", "YAML joins"},
		{"script: tool \\\n  --all", "", "YAML joins"},
		{"command:\n- sh\n- -c\n- rm b\n  cp a b", "", "line 9: steps.s: YAML joins"},
		{"script: x", "kinds:\n k:\n  script: rm b\n   cp a b", "line 9: kinds.k: YAML joins"},
		{"script: |\n  #!/usr/bin/env -S TZ=JST-9 bash\n  date", "", "line 7: steps.s: the #! line is ignored"},
		{"script: |\n  #!/usr/bin/sudo bash\n  date", "", "the #! line is ignored"},
		{"script: |\n  date\n  false && x\n  date", "", "line 8: steps.s: the script continues"},
		{"script: |\n  date\n  echo \"total is $total\"", "", `line 8: steps.s: $total is empty; for the result of total, add that step to "after"`},
		{"script: echo $((total + 1))", "", "$total is empty"},
		{"script: |\n  cat <<E\n  # $total\n  E", "", "line 8: steps.s: $total is empty"},
		{"script: x", "on_failure: {script: echo total $total}", "only a step gets"},
		{"script: echo $1_extract\nafter: 1_extract", "", "cannot begin with a digit"},
		{"script: echo $list-shops.\nafter: list-shops", "", `write "$list_shops"`},
		{"script: echo ${list-shops}\nafter: list-shops", "", `write "$list_shops"`},
		{"script: echo $totl\nafter: total", "", "did you mean $total?"},
		{"script: echo $regoin", region, "did you mean $region?"},
		{"script: rm $region_old", region, "did you mean ${region}_old?"},
		{"script: rm -r out/$REGION", region, "did you mean $region?"},
		{"script: echo $TOTAL\nafter: total", "", "did you mean $total?"},
		{"script: rm -r out/$shop\neach: total", "", `$shop is empty; a script gets its row as "$1"`},
		{"script: echo {{ region }}", region, `write "$region"`},
		{"script: x\neach: [$region]", region, "write {region}"},
		{"script: x\nenv: {A: 'out/{regoin}'}", region, "did you mean {region}?"},
		{"script: x\nenv: {A: '{{ region }}'}", region, "did you mean {region}?"},
		{"command: [rm, out, '&&', cp, data, out]", "", "&& and what follows are arguments"},
		{"script: >\n  rm out\n  uninstalled data", "", "YAML joins"},
		{"script: >\n  rm out\n  $PYTHON load.py", "", "YAML joins"},
		{"script: >\n  ssh host rm out\n  cp data out", "", "YAML joins"},
		{"script: date; ! grep ERROR log; date", "", "after ! never stops"},
		{"script: a & b & wait", "", `"wait" succeeds`},
		{"script: rm -r out/$1", "", "$1 is empty"},
		{"command: [sh, -c, echo $total]\nafter: total", "", `in a "script"`},
		{"command: [echo, $region]", region, "write {region}"},
		{"command: [python3, x.py, '{total}']\nafter: total", "", "{total} stays text"},
		{"script: echo {total}\nafter: total", region, "{total} stays text"},
		{"script: x\nenv: {A: '{total}'}\nafter: total", "", "line 7: steps.s.env.A: a result is not"},
		{"script: x\neach: ['{total}']\nafter: total", "", "line 7: steps.s.each: a result is not"},
		{"command: [mail, '{{First Name}}']\neach: [a]", "", "write {{{First Name}}}"},
		{"command: [mail, '{{First Name}}']", region, "reaches the program as {First Name}"},
	} {
		if warnings := warningsOf(t, c.fields, c.top); assert.Len(t, warnings, 1, c.fields) {
			assert.Contains(t, warnings[0], c.want)
		}
	}
}

func TestCommonIdiomsGetNoWarning(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{
		"script:\n  date\ntimeout: 1", "script: a;\n  b |\n  c\n  --all\n  > out", "script: a\n\n  b", "script: >\n  cp\n  a.csv\n  b.csv",
		"script: psql -c 'SELECT 1\n  FROM t'", "script: \"a\\nb\"\ntimeout: 1", "script: |\n  #!/usr/bin/env bash\n  cd a && make",
		"script: test -f a && rm a; for i in 1 2; do curl x && break; done; a && b || c; (cd a && b); if a && b; then c; fi; date",
		"script: total=1; echo $total", "script: read -r total; echo $total", "script: for total in 1; do echo $total; done",
		"script: ((total++)); echo $total", "script: jq --arg total 1 '$total'", "script: echo total ${total:-0} $TOKEN $other $$ $?",
		"script: f() { echo $1; }; awk '{print $1}'", "script: . ./settings; echo $totals\nafter: total", "script: echo $total-1\nafter: total",
		"script: jq '{total}' $COPPICE_INPUTS_FILE\nafter: total", "command: [jq, '{total}']\nafter: total", "script: echo 'unclosed",
		"script: >\n  docker run --rm\n  -v a:b\n  image\n  sh load.sh", "script: >\n  rsync -a\n  ./a/\n  ./b/", "script: curl\n  https://example.com",
		"command: [cut, -d, '|', a]", "command: [tr, '|', ',']", "command: [ssh, host, a, '&&', b]", "script: a & wait $!; ! b || exit 1; ! c",
		"script: echo ${total:-$TOTAL}\nafter: total", "script: curl -x $proxy $1\neach: [a]",
		"command: [mail, '{{First Name}}']", "command: [mail, '{{{First Name}}}', '{{}}', '{{name}}', '{{.Id}}']\neach: [a]",
	} {
		assert.Empty(t, warningsOf(t, fields, ""), fields)
	}
	assert.Empty(t, warningsOf(t, "script: echo total $total", "", "total=1"))
}

func TestAShellFileThatMissesAResultGetsAWarning(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]bool{
		"command: [./show.sh], after: total":    true,
		"command: [sh, show.sh], after: total":  true,
		"script: ./show.sh":                     true,
		"script: ./show.sh, after: total":       false,
		"script: total=1 ./show.sh":             false,
		"script: cat ./show.sh":                 false,
		"command: [./show.sh], env: {total: 1}": false,
	} {
		path := writePipeline(t, "steps: {total: {script: x}, s: {"+fields+"}}")
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "show.sh"), []byte("echo $total"), 0o600))
		p, err := ReadPipeline(path)
		require.NoError(t, err)
		assert.Equal(t, want, strings.Contains(strings.Join(p.Warnings, ""), "$total is empty in show.sh"), fields)
	}
}

func TestAVariableOfBothTheFlagAndTheFileGetsAWarning(t *testing.T) {
	t.Parallel()
	const fields = "script: echo $total\nenv: {DB: scratch}\nafter: total"
	assert.Empty(t, warningsOf(t, fields, "", "DB=prod", "DB=scratch", "OTHER=1"))
	warnings := warningsOf(t, fields, "params: {p: x}", "total=1", "p=y", "DB=prod")
	require.Len(t, warnings, 3)
	assert.Contains(t, warnings[0], "line 7: steps.s.env.DB: --env DB overrides")
	assert.NotContains(t, warnings[0], "prod")

	c, err := loadKinds(writePipeline(t, "kinds: {k: {script: x, env: {DB: scratch}}}"), os.Getenv)
	require.NoError(t, err)
	assert.Contains(t, strings.Join(c.WarningsWith([]string{"DB=prod"}), ""), "this value overrides --env DB")
}

func TestADateWithoutAZoneGetsANoteWhileTheDaysDiffer(t *testing.T) {
	t.Parallel()
	const text = "name: n\nparams: {day: {date: -1d}}\nsteps: {s: {script: x}}\n"
	warnings := func(more string, hour int, given map[string]string) string {
		p, err := parsePipeline(text + more)
		require.NoError(t, err)
		p.NoteDates(given, time.Date(2026, 3, 1, hour, 0, 0, 0, time.FixedZone("", -8*3600)))
		assert.Empty(t, p.Warnings)
		return p.DateNote
	}
	assert.Contains(t, warnings("", 23, nil), "line 2: params.day: dates count from 2026-03-02, the day in UTC, but here it is 2026-03-01")
	assert.Empty(t, warnings("", 9, nil))
	assert.Empty(t, warnings("", 23, map[string]string{"day": "2026-01-01"}))
	for _, zone := range []string{"zone: UTC", "schedule: {cron: '@daily', zone: UTC}", "schedule: CRON_TZ=UTC @daily"} {
		assert.Empty(t, warnings(zone, 23, nil), zone)
	}
	_, err := parsePipeline(text + "zone: UTC\nschedule: {cron: '@daily', zone: Asia/Tokyo}")
	assert.ErrorContains(t, err, "line 5: schedule.zone: differs")
}
