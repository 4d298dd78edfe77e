package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestKeyAndQueueLimitsAreSetListedAndRemoved(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("limit", "list").err, "no limits found")
	require.Equal(t, "[]\n", f.run("limit", "list", "--json").ok())
	require.Equal(t, "key mail: no concurrency limit, 5/s, burst 20\n",
		f.run("limit", "set", "mail", "--rate", "5", "--burst", "20", "--why", "their new terms").ok())
	f.run("limit", "set", "api", "--rate", "2.5").ok()
	require.Equal(t, "key api: 10 at a time, no rate limit (was no concurrency limit, 2.5/s, burst 2.5)\n",
		f.run("limit", "set", "api", "--max", "10").ok())
	got := lines(f.run("limit", "list").ok())
	require.Regexp(t, `^KEY +RUNNING +RATE +TOKENS +PARKED$`, got[0])
	require.Regexp(t, `^api +0 / 10 +- +- +0$`, got[1])
	require.Regexp(t, `^mail +0 +5/s, burst 20 +20.0 +0$`, got[2])
	rows := readJSON[[]view.Limit](f.run("limit", "list", "--json", "--after", "api"))
	require.Equal(t, []view.Limit{{Key: "mail", Rate: 5, Burst: 20, Tokens: 20}}, rows)
	require.Equal(t, "there may be more rows; next page: --after api\n", f.run("limit", "list", "--json", "--limit", "1").err)
	f.run("limit", "set", "api").fails(2, "a limit needs a number of running jobs or a rate; to lift one, delete it")
	f.run("limit", "set", "api", "--max", "2", "--burst", "9").fails(exitUsage, "--burst requires --rate")
	f.run("limit", "set", "api", "--rate", "0.0000001").fails(2, "outside one a day")
	f.run("limit", "list", "--limit", "0").fails(2, "--limit")
	f.run("limit", "delete", "api").fails(exitUsage, "stdin is not a terminal")
	require.Equal(t, "key api is no longer limited\n", f.run("limit", "delete", "api", "--yes").out)
	require.Equal(t, "key api was not limited\n", f.run("limit", "delete", "api", "--yes").out)

	f.insert("jobs", row{"id": 7, "limit_key": "api", "parked": true})
	f.terminal, f.stdin = true, "n\n"
	f.run("limit", "set", "api", "--max", "3").fails(exitFailed, "limit key api: 0 running, 1 waiting for capacity.\nContinue? [y/N]")
	require.NotContains(t, f.run("limit", "list").ok(), "api", "no changes made")
	f.run("limit", "set", "api", "--max", "3", "--yes").ok()
	f.terminal = false

	require.Equal(t, "queue mail runs 20 jobs at a time\n", f.run("queue", "limit", "mail", "--max", "20").ok())
	require.Equal(t, "queue mail runs 20 jobs at a time (unchanged)\n", f.run("queue", "limit", "mail", "--max", "20").ok())
	require.Contains(t, f.run("queue", "list").ok(), "0 / 20")
	require.Equal(t, "queue mail runs any number of jobs\n", f.run("queue", "limit", "mail", "--none").ok())
	f.run("queue", "limit", "mail").fails(2, "--max N (at least 1) or --none")
	f.run("queue", "limit", "mail", "--max", "-3").fails(2, "--max")
	f.run("queue", "limit", "mail", "--max", "2000000").fails(2, "at most 1000000")
}
