//go:build unix

package ledger

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// reduce returns a part of a script that still fails. Each try is a whole scenario, so it first removes what saves most time: a
// pipeline with all that is done to it, then runs of lines, then single lines, and at last the options within a line.
func reduce(script []string, fails func([]string) bool) []string {
	try := func(shorter []string) {
		if fails(shorter) {
			script = shorter
		}
	}
	for _, line := range slices.Backward(script) {
		if words := strings.Fields(line); words[0] == "pipeline" {
			try(slices.DeleteFunc(slices.Clone(script), func(line string) bool { return isAbout(line, words[1]) }))
		}
	}
	isPipeline := func(line string) bool { return strings.HasPrefix(line, "pipeline ") }
	for _, size := range []int{6, 3, 1, 1} {
		for end := len(script); end >= size; end -= size {
			if !slices.ContainsFunc(script[end-size:end], isPipeline) {
				try(slices.Concat(script[:end-size], script[end:]))
			}
		}
	}
	for i := range script {
		for n := len(strings.Fields(script[i])) - 1; n >= 2; n-- {
			if words := strings.Fields(script[i]); isOption(words, n) {
				shorter := slices.Clone(script)
				shorter[i] = strings.Join(slices.Delete(words, n, n+1), " ")
				try(shorter)
			}
		}
	}
	return script
}

// isAbout reports whether a line defines a pipeline or acts on it. A step that only needs the pipeline can do without it.
func isAbout(line, pipeline string) bool {
	words := strings.Fields(line)
	if words[0] == "step" {
		return strings.HasPrefix(words[1], pipeline+":")
	}
	return strings.Contains(line, pipeline)
}

// isOption reports whether a line still makes sense without its nth word.
func isOption(words []string, n int) bool {
	switch words[0] {
	case "pipeline":
		return n > 3
	case "coppice", "!":
		name, _, _ := strings.Cut(words[n], "=")
		return slices.Contains([]string{"--from", "--skip", "--replace", "--downstream", "--again", "--only", "--repeat", "--allow"}, name)
	default:
		return true
	}
}

func TestAReducedScriptKeepsOnlyWhatTheFailureNeeds(t *testing.T) {
	script := []string{
		"pipeline orders days at=1 overlap=wait", "step orders:fetch", "step orders:load after=fetch rows",
		"pipeline report days at=3", "step report:mail needs=orders:load",
		"night", "restart", "night", "coppice tree rerun @orders/2025-03-01 --from=load --downstream", "cron report",
	}
	fails := func(script []string) bool {
		text := strings.Join(script, "\n")
		return strings.Contains(text, "rows") && strings.Contains(text, "night") && strings.Contains(text, "--downstream")
	}
	want := []string{"pipeline orders days at=1", "step orders:load rows", "night", "coppice tree rerun @orders/2025-03-01 --downstream"}
	assert.Equal(t, want, reduce(script, fails))
}
