//go:build unix

package workconfig

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnOldBashGetsAWarningThatNamesANewerOne(t *testing.T) {
	t.Parallel()
	for line, warnings := range map[string]int{"[[ -s missing ]]": 1, "x=$(false; echo 1)": 1, "[ -s missing ]": 0} {
		l := newPipelineLoader("", os.Getenv)
		l.assumedOldShell = "/bin/bash"
		require.NoError(t, l.parse("steps:\n  s:\n    script: |\n      "+line+"\n      date\n", false))
		require.Len(t, l.Warnings, warnings, line)
		for _, warning := range l.Warnings {
			require.Regexp(t, `line 4: .*/bin/bash is old.*install bash 4\.4 or newer`, warning)
		}
	}
}

func TestThePortingGuideDatesAnAirflowRunTheDayBeforeItsTick(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(repository + "docs/guides/porting.md")
	require.NoError(t, err)
	require.Regexp(t, `\{\{ ds \}\}.*\{date: -1d\}`, string(page))
}
