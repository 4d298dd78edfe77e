package placeholder

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// longCommands returns commands with n placeholders.
func longCommands(n int) map[string][]string {
	return map[string][]string{
		"arguments": append([]string{"tool"}, slices.Repeat([]string{"{p}"}, n)...),
		"options":   append([]string{"awk"}, slices.Repeat([]string{"-v", "a={p}"}, n)...),
		"awk":       {"awk", strings.Repeat(`print "{p}";`, n)},
		"sed":       {"sed", strings.Repeat("s/a/{p}/;", n)},
	}
}

func fillLong(t testing.TB, command []string) {
	t.Helper()
	_, err := Values{Params: map[string]string{"p": "a b"}}.Fill(command, false)
	require.NoError(t, err)
}

func TestALongCommandIsFilledWithLinearWork(t *testing.T) { // not parallel, since it counts the allocations of the process
	for name, long := range longCommands(300) {
		short := longCommands(30)[name]
		limit := 20 * testing.AllocsPerRun(3, func() { fillLong(t, short) })
		assert.Less(t, testing.AllocsPerRun(1, func() { fillLong(t, long) }), limit, name)
	}
}

func BenchmarkFillLongCommand(b *testing.B) {
	for _, n := range []int{1, 1000} {
		for name, command := range longCommands(n) {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				for b.Loop() {
					fillLong(b, command)
				}
			})
		}
	}
}
