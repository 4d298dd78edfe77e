package plot

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAChartIsWellFormedAndNamesItsLines(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	require.NoError(t, Chart{Title: "A < B", X: Axis{Name: "jobs", Log: true}, Y: Axis{Name: "a second"}, Lines: []Line{
		{"ours", []Point{{100, 40_000}, {10_000, 41_000}}}, {"theirs", []Point{{100, 39_900}}}, {"none", nil},
	}}.SVG(&b))
	for decoder := xml.NewDecoder(strings.NewReader(b.String())); ; {
		_, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
	}
	require.Contains(t, b.String(), "A &lt; B")
	require.Contains(t, b.String(), ">ours</text>")
	require.Contains(t, b.String(), ">theirs</text>")
	require.NotContains(t, b.String(), ">none</text>")
	require.NotContains(t, b.String(), "NaN")
}

func TestARemarkGoesBelowTheTitle(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	require.NoError(t, Chart{Title: "Latency (some peers)", Y: Axis{Name: "ms"}, Lines: []Line{{"ours", []Point{{1, 1}}}}}.SVG(&b))
	require.Contains(t, b.String(), ">Latency</text>")
	require.Contains(t, b.String(), ">ms (some peers)</text>")
}

func TestChartWithoutPointsWritesNothing(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	require.NoError(t, Chart{Title: "empty", Lines: []Line{{Name: "ours"}}}.SVG(&b))
	require.Empty(t, b.String())
}

func TestScalesHaveRoundTicksAroundAllValues(t *testing.T) {
	t.Parallel()
	names := func(s scale) (out []string) {
		for _, tick := range s.ticks {
			out = append(out, tick.name)
		}
		return out
	}
	require.Equal(t, []string{"0", "10k", "20k", "30k", "40k", "50k"}, names(linear(0, 43_210, 0, 100)))
	require.Equal(t, []string{"0", "0.2", "0.4", "0.6", "0.8", "1"}, names(linear(0, 1, 0, 100)))
	require.Equal(t, []string{"100", "1,000", "10k", "100k"}, names(logarithmic(480, 63_000, 0, 100)))
	require.InDelta(t, 50, logarithmic(1, 100, 0, 100).at(10), 1e-9)
	for _, values := range [][2]float64{{0, 0}, {5, 5}, {0, 1e-3}, {0, 1e9}} {
		require.NotEmpty(t, linear(values[0], values[1], 0, 100).ticks)
		require.NotEmpty(t, logarithmic(values[0], values[1], 0, 100).ticks)
	}
}
