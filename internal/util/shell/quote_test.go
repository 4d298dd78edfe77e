package shell_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/util/shell"
)

func TestAShellExpandsQuotedWordsToTheOriginals(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("no sh")
	}
	words := []string{
		"", "mail", "charge $5 to $(echo RAN)", "`echo RAN`", "it's", `"`, `\`, "*", "~", "#x", "a;b", "a b", "{a,b}", "!!", "=x", "%s",
		"-n", "a\nb\n", "\t", "\x1b[2J1", "\u009b", "a\u202eb", "Größe", "\xff",
	}
	for seed := range 200 {
		words = append(words, strings.ReplaceAll(rapid.String().Example(seed), "\x00", ""))
	}
	script := `printf '%s\0'`
	for _, w := range words {
		script += " " + shell.Quote(w)
	}
	assert.NotRegexp(t, `[\x00-\x09\x0b-\x1f\x7f-\x9f\p{Cf}]`, script, "safe to print")
	out, err := exec.CommandContext(t.Context(), "sh", "-c", script).Output()
	require.NoError(t, err)
	assert.Equal(t, append(words, ""), strings.Split(string(out), "\x00"))
}
