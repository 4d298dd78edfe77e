//go:build unix

package workconfig

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyAResultThatTheScriptNamesReplacesAnInheritedVariable(t *testing.T) {
	t.Setenv("named", "inherited")
	t.Setenv("unnamed", "inherited")
	output, err := runStep(t, `steps:
  s:
    after: [total, named, unnamed]
    script: |
      cat <<E
      # $total $unnamed
      $named
      E
  total: &a {script: x}
  named: *a
  unnamed: *a`, Values{Inputs: map[string]json.RawMessage{"total": asJSON(1), "named": asJSON(2), "unnamed": asJSON(3)}})
	require.NoError(t, err)
	assert.Equal(t, "# 1 inherited\n2\n", output)
}

func TestResultsThatDoNotFitAreOmittedWithAReason(t *testing.T) {
	t.Parallel()
	s := NewStep("s")
	s.Kind.template.script = "./report"
	inputs := map[string]json.RawMessage{"small": asJSON(1), "PATH": asJSON(1), "a-b": asJSON(1), "a.b": asJSON(1)}
	for i := range 10 {
		inputs[fmt.Sprint("large", i)] = asJSON(strings.Repeat("x", 60_000))
	}
	for name := range inputs {
		s.Job.After = append(s.Job.After, name)
	}
	r := s.Results(inputs)
	require.NoError(t, r.err)
	require.Len(t, r.env, 5)
	assert.Equal(t, "small=1", r.env[0])
	assert.Len(t, r.Omitted, 9)
}

func TestNoShellOfACommandRunsAValueAsArithmetic(t *testing.T) {
	t.Parallel()
	for fields, refused := range map[string]bool{
		`command: [bash, -c, 'echo $((n+1))']`:                      true,
		`command: [env, A=1, sh, -ec, '[[ $1 -gt 0 ]]', sh, "{n}"]`: true,
		`command: [bash, -c, 'echo $(($1))', sh, "{}"], each: [x]`:  true,
		`command: [date], finalizer: [bash, -c, 'let n++']`:         true,
		`command: [bash, inner]`:                                    true,
		`script: ./outer.sh`:                                        true,
		`script: '"$PWD"/outer.sh'`:                                 true,
		`script: $PWD/outer.sh`:                                     true,
		`script: cd bin; ./lib.sh`:                                  true,
		`command: [bin/main.sh]`:                                    true,
		`script: 'echo "${@:n}"'`:                                   true,
		`script: test -v "$n"`:                                      true,
		`command: [bash, -c, 'echo "$n"']`:                          false,
		`command: [python3, -c, 'print((1))', "{n}", inner]`:        false,
	} {
		path := writePipeline(t, "params: {n: 1}\nsteps: {s: {"+fields+"}}")
		require.NoError(t, os.Mkdir(filepath.Join(filepath.Dir(path), "bin"), 0o700))
		for name, text := range map[string]string{
			"outer.sh": ". ./inner; ./outer.sh", "inner": "echo $((n))", "bin/main.sh": `. "$(dirname "$0")/lib.sh"`, "bin/lib.sh": "let n++",
		} {
			require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), name), []byte(text), 0o600))
		}
		p, err := ReadPipeline(path)
		require.NoError(t, err)
		for text, isCode := range map[string]bool{"a[$(touch x)]": true, "a[b[0]+`id`]": true, "a[1] is $(5) [net]": false} {
			v := Values{Params: map[string]string{"n": text}}
			if p.Step("s").Each != nil {
				v = Values{Row: asJSON(v.Params)}
			}
			_, err = p.Step("s").CommandFor(v)
			assert.Equal(t, refused && isCode, strings.Contains(fmt.Sprint(err), "could run as code"), "%s with %s: %v", fields, text, err)
		}
	}
}
