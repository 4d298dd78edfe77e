//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAdviceLeadsToTheToleratedRowsOfEveryStep(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  east: {each: [a, b], tolerate: 1, script: '[ "$1" = a ] || test -e fixed; sh do "east-$1"'}
  west: {each: [a, b], tolerate: 1, script: '[ "$1" = a ] || test -e fixed; sh do "west-$1"'}
  last: {after: [east, west], command: ["true"]}
`)
	d.serveFile()
	d.runWords("schedule trigger p --param day=2024-01-01").ok()
	d.serveFile()
	d.ran("east-a west-a")
	d.write("fixed", "")
	for round := range 2 {
		require.NotContains(t, d.run("status").out, "dlq delete")
		require.Contains(t, d.runWords("schedule periods p").ok(), "in part")
		plan := d.runWords("dlq retry --all --dry-run").out
		require.NotContains(t, plan, "dismiss or delete it")
		advice := regexp.MustCompile(`tree rerun \d+ --from id:\d+`).FindString(plan)
		require.NotEmpty(t, advice, plan)
		got := d.runWords(advice + " --yes")
		require.Equal(t, round == 0, strings.Contains(got.ok()+got.err, "dead jobs below reused jobs do not run"))
		d.serveFile().ok()
	}
	d.ran("east-b west-b")
	require.NotContains(t, d.runWords("schedule periods p").ok(), "in part")
	require.Contains(t, d.run("status").out, "dlq delete")
}
