//go:build unix

package workconfig

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// stepWithFiles loads a step with a script, beside files that read the variable parts in several ways.
func stepWithFiles(t *testing.T, script string, after ...string) *Step {
	t.Helper()
	text := "steps:\n  s: {after: [" + strings.Join(after, ", ") + "], script: " + strconv.Quote(script) + "}\n"
	for _, name := range after {
		text += "  " + name + ": {script: date}\n"
	}
	path := writePipeline(t, text)
	for name, text := range map[string]string{
		"count.sh":        `printf %s "$parts" | wc -c`,
		"outer.sh":        `. "$(dirname "$0")/count.sh"`,
		"default.sh":      `parts="${parts:-}"; echo "$parts"`,
		"indirect.sh":     `for name in parts; do echo "${!name}"; done`,
		"steps/deep.sh":   `echo $((parts + 1))`,
		"count.py":        `import os; print(len(os.environ.get("parts", "")))`,
		"main.py":         "from lib import helper",
		"lib/helper.py":   `import os; parts = os.getenv('parts')`,
		"count.js":        `const { parts } = process.env`,
		"Makefile":        "count:\n\techo $$parts",
		"compiled":        "\x7fELF\x00parts\x00",
		"compiled-file":   "\x7fELF\x00parts\x00COPPICE_INPUTS_FILE",
		"compiled-other":  "\x7fELF\x00",
		"file.sh":         `parts=$(jq -r .parts "$COPPICE_INPUTS_FILE"); echo "$parts"`,
		"fallback.sh":     `if [ -n "${parts:-}" ]; then echo "$parts"; else jq .parts "$COPPICE_INPUTS_FILE"; fi`,
		"file.py":         `import json, os; parts = json.load(open(os.environ["COPPICE_INPUTS_FILE"]))["parts"]`,
		"unrelated.sh":    "# $parts\necho all parts are done",
		"data/sample.txt": "$parts",
	} {
		file := filepath.Join(filepath.Dir(path), name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(text), 0o700))
	}
	p, err := LoadPipeline(path, os.Getenv)
	require.NoError(t, err)
	return p.Step("s")
}

func TestAStepFailsIfItsCodeReadsAResultThatCannotBeAVariable(t *testing.T) {
	t.Parallel()
	for script, reader := range map[string]string{
		`echo "$parts"`:                           "the script",
		`echo $((parts))`:                         "the script",
		`sh -c 'echo $parts'`:                     "the script",
		`jq -n env.parts`:                         "the script",
		`awk 'BEGIN {print ENVIRON["parts"]}'`:    "the script",
		`bash count.sh`:                           "count.sh",
		`bash count.sh; cat $COPPICE_INPUTS_FILE`: "count.sh",
		`./outer.sh`:                              "count.sh",
		`sh default.sh`:                           "default.sh",
		`bash indirect.sh`:                        "indirect.sh",
		`cd steps; bash deep.sh`:                  "steps/deep.sh",
		`for f in steps/*.sh; do bash "$f"; done`: ".sh",
		`python3 count.py`:                        "count.py",
		`python3 main.py`:                         "lib/helper.py",
		`python3 -m lib.helper`:                   "lib/helper.py",
		`node count.js`:                           "count.js",
		`make count`:                              "Makefile",
		`./compiled`:                              "compiled",
		`date`:                                    "",
		`jq .parts "$COPPICE_INPUTS_FILE"`:        "",
		`bash file.sh`:                            "",
		`bash fallback.sh`:                        "",
		`python3 file.py`:                         "",
		`"$PYTHON" file.py`:                       "",
		`sh unrelated.sh <data/sample.txt`:        "",
		`./compiled-file`:                         "",
		`./compiled-other`:                        "",
		`./compiled <"$COPPICE_INPUTS_FILE"`:      "",
		`unset parts; ./compiled`:                 "",
		`parts=$(cat x); echo $parts; . count.sh`: "",
		`jq -n --slurpfile parts x.json '$parts'`: "",
	} {
		s := stepWithFiles(t, script, "parts")
		for value, cause := range map[string]string{strings.Repeat("x", 136_000): "longer than 64 KiB", "a\x00b": "NUL"} {
			_, err := s.CommandFor(Values{Inputs: map[string]json.RawMessage{"parts": asJSON(value)}})
			if reader == "" {
				assert.NoError(t, err, script)
			} else if assert.ErrorContains(t, err, reader+" may read", script) {
				assert.ErrorContains(t, err, cause, script)
			}
		}
		_, err := s.CommandFor(Values{Inputs: map[string]json.RawMessage{}})
		assert.Equal(t, reader != "", err != nil, "%s, in a run without the dependency: %v", script, err)
		for _, fits := range []json.RawMessage{asJSON("small"), nil} {
			_, err = s.CommandFor(Values{Inputs: map[string]json.RawMessage{"parts": fits}})
			assert.NoError(t, err, script)
		}
	}
}

func TestAResultThatAFileReadsIsExemptFromTheLimitOfAllTogether(t *testing.T) {
	t.Parallel()
	inputs := map[string]json.RawMessage{"parts": asJSON(strings.Repeat("x", 61_000))}
	after := []string{"parts"}
	for i := range 6 {
		after = append(after, fmt.Sprint("large", i))
		inputs[after[i+1]] = asJSON(strings.Repeat("x", 60_000))
	}
	c, err := stepWithFiles(t, "bash count.sh", after...).CommandFor(Values{Inputs: inputs})
	require.NoError(t, err)
	require.Contains(t, c.Env, "parts="+strings.Repeat("x", 61_000))
}
