package shellscript

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestFailuresThatAnOldBashMissesAreFound(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]int{
		"[[ -s missing ]]": 2, "x=$(false; echo 1)": 2, "((0))": 2, "while read x; do :; done < missing": 2, "f() { a; b; }; x=$(f)": 2,
		"[ -s missing ]": 0, "[[ -s a ]] || exit 1": 0, "if [[ -s a ]]; then b; fi": 0, "x=$(a | b)": 0, "f() { [[ -s a ]]; }": 0,
	} {
		assert.Equal(t, want, Analyze("date\n"+line+"\ndate").NeedsNewBash, line)
	}
}

func FuzzAnalyze(f *testing.F) {
	f.Add("f() { echo ${1:-a} `echo \\$b`; }; for ((i=0;;i++)); do a && b; done <<E\n$c\nE\n")
	f.Add("case $a in b) > c && d;; esac; declare -a e=(1); time coproc x; echo ${#e[@]} ${e:1:2} @(a) $(<f) $()")
	f.Fuzz(func(t *testing.T, text string) {
		for _, read := range Analyze(text).Reads {
			assert.NotEmpty(t, read.Word)
		}
	})
}

func TestAnArrayOfGlobsIsValid(t *testing.T) {
	t.Parallel()
	assert.Empty(t, Analyze("files=(part[0-9].csv)").SyntaxError)
}
