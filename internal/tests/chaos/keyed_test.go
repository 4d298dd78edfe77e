//go:build unix

package chaos_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The test kills workers during keyed claims.
func TestGroupsAndLimitsHoldWhenWorkersAreKilled(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	killDuringKeyedClaims(t, false)
}

// The queue is fair, except for a moment after each kill, and some jobs have no group or limit.
func TestAFairQueueLosesNoJobWhenWorkersAreKilled(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	killDuringKeyedClaims(t, true)
}

func killDuringKeyedClaims(t *testing.T, fair bool) {
	t.Helper()
	db := testdb.New(t)
	_, err := db.Pool.Exec(t.Context(), `
		CREATE TABLE over (what text NOT NULL);
		CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO over SELECT 'limit' WHERE (SELECT count(*) FROM coppice.jobs WHERE limit_key = 'l' AND state = 'running') > 5;
			INSERT INTO over SELECT 'group' FROM coppice.jobs WHERE state = 'running' AND group_key IS NOT NULL
				GROUP BY group_key HAVING count(*) > 1;
			RETURN NULL;
		END $$;
		CREATE TRIGGER watch AFTER UPDATE ON coppice.jobs FOR EACH STATEMENT EXECUTE FUNCTION watch()`)
	require.NoError(t, err)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	by := store.By{Actor: "test"}
	require.NoError(t, client.Store().SetLimit(t.Context(), "l", store.Limit{MaxRunning: 5, Rate: 500, Burst: 20}, by))
	jobs := 0
	more := func() {
		nodes := make([]*tree.Node, 400)
		for i := range nodes {
			n := jobs + i
			options := []tree.Option{tree.Group(fmt.Sprint(n % 37))}
			if n%3 > 0 {
				options = []tree.Option{tree.Limit("l")}
			}
			if n%6 == 0 {
				options = append(options, tree.Limit("l"))
			}
			if fair && n%5 == 0 {
				options = nil
			}
			if fair && n%7 > 0 {
				options = append(options, tree.Share(fmt.Sprint(n%53)))
			}
			nodes[i] = tree.New(leaf{2_000}, withRetries(options...)...)
		}
		_, err := client.InsertMany(t.Context(), nodes...)
		require.NoError(t, err)
		jobs += len(nodes)
	}
	defer startReaper(t, client)()
	killed := &fault{t: t, name: "a worker is killed during claims of groups and limits", pool: db.Pool}
	if fair {
		killed.name = "a worker is killed during claims of a fair queue"
	}
	j := newJournal(t)
	workers := &workerGroup{t: t, url: db.URL, env: []string{j.env()}}
	for range byMode(4, 25) {
		workers.fill(2)
		for _, on := range []bool{false, fair} {
			_, err := client.Store().SetQueueFair(t.Context(), tree.DefaultQueue, on, by)
			require.NoError(t, err)
		}
		workers.awaitBusy(db.Pool, `true`, more)
		time.Sleep(time.Duration(rand.IntN(300)) * time.Millisecond) // kill at a random moment
		workers.kill(killed)
	}
	workers.fill(2)
	requireDrained(t, db.Pool, client.Store(), jobs, 2*time.Minute)
	require.Zero(t, queryInt(t, db.Pool, `SELECT count(*) FROM over`), "limits that did not hold")
	require.Zero(t, queryInt(t, db.Pool, `SELECT count(*) FROM (
			SELECT finished_at < lag(finished_at) OVER (PARTITION BY group_key ORDER BY id) AS early
		FROM coppice.history WHERE group_key IS NOT NULL
		) AS ends WHERE early`), "jobs of a group that finished out of order")
	killed.report(jobs, j.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}
