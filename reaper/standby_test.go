package reaper_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func TestReaperSkipsOnlyPassesThatOthersHaveJustFoundNeedless(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	worker := claimAll(t, s, db, tree.New(job{}))
	tick := newReaper(t, s, reaper.Config{}).Tick()
	// passesAfter returns the number of passes that a tick runs after n of each kind with the given values.
	passesAfter := func(n int, values string) int {
		exec(t, db, `DELETE FROM coppice.passes`)
		_, err := db.Pool.Exec(t.Context(), `INSERT INTO coppice.passes (name, host, pid, started_at, ended_at, rows, error)
			SELECT name, 'other', 0, `+values+` FROM unnest('{rescue,purge}'::text[]) name, generate_series(1, $1::integer)`, n)
		require.NoError(t, err)
		tick()
		return queryInt(t, db, `SELECT count(*) FROM coppice.passes WHERE pid <> 0`)
	}
	const idle = `now(), now(), 0, NULL`
	require.Eventually(t, func() bool { return passesAfter(4, idle) == 0 }, time.Minute, time.Millisecond) // a slow read is an outage
	require.Equal(t, 2, passesAfter(3, idle), "too few")
	for name, values := range map[string]string{
		"old":        `now() - interval '2 hours', now(), 0, NULL`,
		"future":     `now() + interval '2 hours', now() + interval '2 hours', 0, NULL`,
		"unfinished": `now(), NULL, 0, NULL`,
		"busy":       `now(), now(), 1, NULL`,
		"failed":     `now(), now(), 0, 'no'`,
	} {
		require.Equal(t, 2, passesAfter(10, values), name)
	}

	exec(t, db, `ALTER SCHEMA coppice RENAME TO renamed`)
	tick()
	exec(t, db, `ALTER SCHEMA renamed RENAME TO coppice`)
	expire(t, db, worker)
	require.Equal(t, 2, passesAfter(10, idle), "the reaper has seen an outage, for which it must extend the leases")
}

func TestStandbyKeepsPurgingWhatOthersRetain(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	tick := newReaper(t, s, reaper.Config{}).StandbyHistoryTick()
	exec(t, db, `INSERT INTO coppice.passes (name, host, pid, ended_at) SELECT 'history', 'other', 0, now() FROM generate_series(1, 10)`)
	addExpired := func() {
		exec(t, db, `UPDATE coppice.passes SET started_at = now();
			INSERT INTO coppice.audit (at, actor, action) VALUES (now() - interval '500 days', 'x', 'x')`)
	}
	left := func() int { return queryInt(t, db, `SELECT count(*) FROM coppice.audit WHERE actor = 'x'`) }
	addExpired()
	for i := 0; left() > 0; i++ {
		require.LessOrEqual(t, i, 30)
		tick()
	}
	addExpired()
	tick()
	require.Zero(t, left(), "its own last pass found work")
}

func TestStandbyWaitsForRunningPassesInsteadOfJoiningThem(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	for name, c := range map[string]struct {
		running int
		outcome string // of the running passes, during the second pause
		pauses  int
		skips   bool
	}{
		"they find nothing":     {running: 4, outcome: `ended_at = now()`, pauses: 2, skips: true},
		"they find work":        {running: 4, outcome: `ended_at = now(), rows = 1`, pauses: 2},
		"they fail":             {running: 4, outcome: `ended_at = now(), error = 'no'`, pauses: 2},
		"their reapers died":    {running: 4, outcome: `ended_at = NULL`, pauses: 4},
		"too few are under way": {running: 3, pauses: 1},
	} {
		var pauses, passes int
		r := newReaper(t, s, reaper.Config{})
		r.StandBy()
		tick := r.PurgeTick(func() {
			if pauses++; pauses == 2 {
				exec(t, db, `UPDATE coppice.passes SET `+c.outcome)
			}
		})
		for range 2 {
			pauses = 0
			exec(t, db, `DELETE FROM coppice.passes`)
			for range c.running {
				exec(t, db, `INSERT INTO coppice.passes (name, host, pid) VALUES ('purge', 'other', 0)`)
			}
			tick()
			require.Equal(t, c.pauses, pauses, name)
			passes += queryInt(t, db, `SELECT count(*) FROM coppice.passes WHERE pid <> 0`)
		}
		require.Equal(t, c.skips, passes < 2, name) // one of the two may be the pass that a standby runs now and then
	}
}

func TestALoneReaperDoesNotWaitForOthers(t *testing.T) {
	t.Parallel()
	s, db := newStore(t)
	r := newReaper(t, s, reaper.Config{})
	r.PurgeTick(func() { t.Error("the reaper paused") })()
	require.Equal(t, 1, queryInt(t, db, `SELECT count(*) FROM coppice.passes WHERE name = 'purge'`))
}
