package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

func TestEveryFlagUsesTheInputParsers(t *testing.T) {
	t.Parallel()
	for _, cmd := range commands(newRoot()) {
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			name := cmd.CommandPath() + " --" + flag.Name
			switch fmt.Sprintf("%T", flag.Value) {
			case "*app.repeated", "*app.allowFlag":
			case "*app.parsedFlag":
				if kind := flag.Value.Type(); kind != "bool" && kind != "string" {
					text, want := "010", "10"
					if kind == "duration" {
						text, want = "1d", "24h0m0s"
					}
					require.NoError(t, flag.Value.Set(text), name)
					assert.Equal(t, want, flag.Value.String(), name)
				}
			default:
				assert.Contains(t, []string{"bool", "string", "stringArray"}, flag.Value.Type(), "%s has pflag's own parser", name)
				assert.False(t, app.GroupOf(flag) == app.FilterGroup || strings.HasPrefix(flag.Usage, "only "),
					"%s selects rows, and a repetition would replace it", name)
			}
		})
		assert.NotContains(t, cmd.LocalFlags().FlagUsages(), "(default 0", cmd.CommandPath())
	}
}

func TestTighterOfRepeatedCursorsWins(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"tree list --after 5 --after 9":    "5",
		"tree list --after 5 --after 0":    "5",
		"worker list --after 9 --after 5":  "9",
		"queue list --after b --after a":   "b",
		"bulk list --before 5 --before #9": "5",
	} {
		cmd, flags, err := newRoot().Find(strings.Fields(line))
		require.NoError(t, err)
		require.NoError(t, cmd.ParseFlags(flags))
		assert.Equal(t, want, cmd.Flag(flags[0][2:]).Value.String(), line)
	}
}

func TestTheNameOfEveryAuditedCommandIsAnAction(t *testing.T) {
	t.Parallel()
	for _, cmd := range commands(newRoot()) {
		if cmd.Flags().Lookup("why") != nil {
			_, err := ops.Actions([]string{cmd.Name(), strings.TrimPrefix(cmd.CommandPath(), "coppice ")})
			assert.NoError(t, err, cmd.CommandPath())
		}
	}
}

func TestPrintedValuesCanBeParsedBack(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		d := time.Duration(rapid.Int64Range(1, int64(tree.MaxDuration)).Draw(t, "duration") >> rapid.IntRange(0, 58).Draw(t, "scale"))
		got, err := input.Duration(human.Duration(d))
		require.NoError(t, err)
		require.Equal(t, human.Duration(d), human.Duration(got))
		if d > 0 {
			age, err := input.Time(human.Duration(d))
			require.NoError(t, err)
			require.Equal(t, input.Moment{Ago: got}, age)
		}

		at := time.Unix(rapid.Int64Range(0, 1<<37).Draw(t, "time"), 0)
		m, err := input.Time(human.Time(&at))
		require.NoError(t, err)
		require.True(t, at.Equal(m.At), human.Time(&at))

		n := rapid.Int64().Draw(t, "count")
		number, err := input.Int(human.Count(n))
		if strings.Count(human.Count(n), ",") == 1 {
			require.ErrorContains(t, err, "ambiguous")
		} else {
			require.Equal(t, n, number)
		}

		share := rapid.Float64Range(0.0001, 1).Draw(t, "share")
		parsed, err := input.Share(fmt.Sprintf("%g%%", share*100))
		require.NoError(t, err)
		require.InEpsilon(t, share, parsed, 1e-15)

		rate := rapid.Float64Range(1e-6, 1e9).Draw(t, "rate")
		parsed, err = input.Rate(fmt.Sprintf("%g/s", rate))
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(rate), fmt.Sprint(parsed))
	})
	keep := findCommand("reaper retention").Flag("keep-audit").Value
	require.NoError(t, keep.Set("forever"))
	require.Equal(t, "forever", keep.String())
}
