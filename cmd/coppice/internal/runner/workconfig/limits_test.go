package workconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// aliasedSteps returns a file in which n steps share their fields.
func aliasedSteps(n int, fields string) string {
	var text strings.Builder
	text.WriteString("steps:\n  s0: &a {" + fields + "}\n")
	for i := 1; i < n; i++ {
		fmt.Fprintf(&text, "  s%d: *a\n", i)
	}
	return text.String()
}

func TestASmallFileMayHaveAnyNumberOfSteps(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	p, err := parsePipeline(aliasedSteps(MaxSteps+1, "command: [x]"))
	require.NoError(t, err)
	assert.Len(t, p.Steps, MaxSteps+1)
}

func refuseTwentyMillionRows(t testing.TB) {
	t.Helper()
	_, err := parsePipeline(aliasedSteps(2000, "command: [x], each: ["+strings.Repeat("x,", 10_000)+"]"))
	require.ErrorContains(t, err, "aliases repeat too much")
}

func TestAliasesAreCountedBeforeTheyAreExpanded(t *testing.T) { // not parallel, since it counts the allocations of the process
	testspeed.Slow(t)
	assert.Less(t, testing.AllocsPerRun(1, func() { refuseTwentyMillionRows(t) }), 1e6)
}

func BenchmarkRefuseAliasedRows(b *testing.B) {
	for b.Loop() {
		refuseTwentyMillionRows(b)
	}
}
