package endstate

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTableOfHazardsIsCurrent(t *testing.T) {
	t.Parallel()
	const path, header = "../../../../docs/reference/findings.md", "| The step, or its period | Finding |"
	rows, operations := Hazards()
	require.Len(t, rows, len(parse(hazards).states))
	var text strings.Builder
	text.WriteString(header)
	for _, op := range operations {
		fmt.Fprintf(&text, " %s |", strings.ReplaceAll(string(op), "_", " "))
	}
	text.WriteString("\n|" + strings.Repeat(" --- |", 2+len(operations)))
	for _, h := range rows {
		fmt.Fprintf(&text, "\n| %s | %s |", h.Meaning, strings.TrimPrefix("`"+string(h.Finding)+"`", "``"))
		for _, op := range operations {
			require.Equal(t, h.Finding == "", h.Verdicts[op] == Yes, "%s, %s: no operation may be silent about a hazard", h.Name, op)
			fmt.Fprintf(&text, " %s |", h.Verdicts[op])
		}
	}
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	before, rest, _ := strings.Cut(string(page), header)
	_, after, _ := strings.Cut(rest, "\n\n")
	want := before + text.String() + "\n\n" + after
	if os.Getenv("UPDATE_DOCS") != "" {
		page = []byte(want)
		require.NoError(t, os.WriteFile(path, page, 0o600))
	}
	require.Equal(t, want, string(page), "run make generate")
}
