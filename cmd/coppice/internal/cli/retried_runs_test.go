package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestHoldsAndReleasesOfARunThatWaitsItsTurn(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		commands      [][]string
		before, after string // the jobs that are not held, before and after the first run ends
	}{
		"a hold stays":          {[][]string{{"hold", "2"}}, "{1}", "{}"},
		"a filter keeps turns":  {[][]string{{"hold", "--all"}, {"release", "--all"}}, "{1}", "{2}"},
		"also with descendants": {[][]string{{"hold", "--all", "--below"}, {"release", "--all", "--below"}}, "{1}", "{2}"},
		"named runs start":      {[][]string{{"release", "2", "3"}}, "{1,2,3}", "{2,3}"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			runnable := func() (ids string) {
				f.run("work", "--kind", "other", "--queue", "other", "--until-idle", "--", "true").ok() // for the reaper's pass
				query := `SELECT ARRAY(SELECT id FROM coppice.jobs WHERE NOT held ORDER BY id)::text`
				require.NoError(t, f.Pool.QueryRow(t.Context(), query).Scan(&ids))
				return ids
			}
			f.run("schedule", "create", "s", "--cron", "@manual", "--kind", "a").ok()
			for _, id := range []string{"1", "2", "3"} {
				f.run("schedule", "trigger", "s", "--yes").ok()
				f.run("job", "dead-letter", id, "--yes").ok()
			}
			f.run("dlq", "retry", "--all", "--yes").ok()
			var got string
			for _, command := range c.commands {
				f.run(append(append([]string{"job"}, command...), "--yes")...).ok()
				got = runnable()
			}
			require.Equal(t, c.before, got)
			f.run("job", "cancel", "1", "--yes").ok()
			require.Equal(t, c.after, runnable())
		})
	}
}

func TestARetriedJobIsNotTakenForARunByItsMetadata(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for encoding, meta := range map[string]string{
		"UTF8":      `{"coppice.schedule": "s", "coppice.scheduled_at": "2026-01-01T00:00:00Z"}`,
		"SQL_ASCII": `{"a": "é\u2028😀"}`,
	} {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()
			f := fixtureOn(t, testdb.NewEncoded(t, encoding))
			f.run("schedule", "create", "s", "--cron", "@manual", "--kind", "a", "--queue", "b").ok()
			f.stdin = `{"kind": "a", "meta": ` + meta + `}`
			f.run("tree", "insert", "-").ok()
			f.run("job", "dead-letter", "1", "--yes").ok()
			f.run("dlq", "retry", "1", "--yes").ok()
			require.NotContains(t, f.run("schedule", "trigger", "s", "--yes").ok(), "skipped")
		})
	}
}
