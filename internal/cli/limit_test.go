package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
)

func TestLimitsOfKeysAndQueuesFromTheCommandLine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	require.Contains(t, w.run("limit", "list").err, "no limits found")
	require.Equal(t, "[]\n", w.run("limit", "list", "--json").ok())
	require.Equal(t, "key mail: no concurrency limit, 5/s, burst 20\n", w.run("limit", "set", "mail", "--rate", "5", "--burst", "20", "--why", "their new terms").ok())
	w.run("limit", "set", "api", "--rate", "2.5").ok()
	require.Equal(t, "key api: 10 at a time, no rate limit (was no concurrency limit, 2.5/s, burst 2.5)\n", w.run("limit", "set", "api", "--max", "10").ok())
	got := lines(w.run("limit", "list").ok())
	require.Regexp(t, `^KEY +RUNNING +RATE +TOKENS +PARKED$`, got[0])
	require.Regexp(t, `^api +0 / 10 +- +- +0$`, got[1])
	require.Regexp(t, `^mail +0 +5/s, burst 20 +20.0 +0$`, got[2])
	rows := readJSON[[]view.Limit](w.run("limit", "list", "--json", "--after", "api"))
	require.Equal(t, []view.Limit{{Key: "mail", Rate: 5, Burst: 20, Tokens: 20}}, rows)
	require.Equal(t, "there may be more rows; next page: --after api\n", w.run("limit", "list", "--json", "--limit", "1").err)
	w.run("limit", "set", "api").fails(2, "a limit needs a number of running jobs or a rate; to lift one, delete it")
	w.run("limit", "set", "api", "--max", "2", "--burst", "9").fails(exitUsage, "--burst requires --rate")
	w.run("limit", "set", "api", "--rate", "0.0000001").fails(2, "outside one a day")
	w.run("limit", "list", "--limit", "0").fails(2, "--limit")
	w.run("limit", "delete", "api").fails(exitUsage, "stdin is not a terminal")
	require.Equal(t, "key api is no longer limited\n", w.run("limit", "delete", "api", "--yes").out)
	require.Equal(t, "key api was not limited\n", w.run("limit", "delete", "api", "--yes").out)

	w.put("jobs", row{"id": 7, "limit_key": "api", "parked": true})
	w.terminal, w.answer = true, "n\n"
	w.run("limit", "set", "api", "--max", "3").fails(exitFailed, "limit key api: 0 running, 1 waiting for capacity.\nContinue? [y/N]")
	require.NotContains(t, w.run("limit", "list").ok(), "api", "nothing was done")
	w.run("limit", "set", "api", "--max", "3", "--yes").ok()
	w.terminal = false

	require.Equal(t, "queue mail runs 20 jobs at a time\n", w.run("queue", "limit", "mail", "--max", "20").ok())
	require.Equal(t, "queue mail runs 20 jobs at a time (unchanged)\n", w.run("queue", "limit", "mail", "--max", "20").ok())
	require.Contains(t, w.run("queue", "list").ok(), "0 / 20")
	require.Equal(t, "queue mail runs any number of jobs\n", w.run("queue", "limit", "mail", "--none").ok())
	w.run("queue", "limit", "mail").fails(2, "--max N (at least 1) or --none")
	w.run("queue", "limit", "mail", "--max", "-3").fails(2, "--max")
	w.run("queue", "limit", "mail", "--max", "2000000").fails(2, "at most 1000000")
}
