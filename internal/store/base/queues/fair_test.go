package queues_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const fairIndexes = `SELECT count(*) FROM pg_index WHERE indexrelid::regclass::text LIKE '%jobs_fair%'`

func setFair(t *testing.T, k *storetest.Fixture, queue string, fair bool) bool {
	t.Helper()
	changed, err := queues.SetFair(t.Context(), pgdb.Of(k.Store), queue, fair, storetest.Actor())
	require.NoError(t, err)
	return changed
}

func TestSetFairBuildsRepairsAndDropsTheIndex(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	const queue = `é j.'\ {s} $1`
	require.True(t, setFair(t, k, queue, true))
	require.NoError(t, queues.Remove(t.Context(), pgdb.Of(k), queue))
	require.False(t, setFair(t, k, queue, true))
	k.Exec(`DROP INDEX coppice.` + jobsql.FairIndex(queue))
	require.True(t, setFair(t, k, queue, true))
	require.Equal(t, 1, k.QueryInt(fairIndexes))
	require.True(t, setFair(t, k, queue, false))
	require.False(t, setFair(t, k, queue, false))
	require.Zero(t, k.QueryInt(fairIndexes))
}

func TestSetFairResumesAnInterruptedBuild(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Tasks(1)...)
	commit, done := k.Lock(`UPDATE coppice.jobs SET priority = 1`), make(chan error)
	go func() {
		done <- storetest.ErrorOf(queues.SetFair(t.Context(), pgdb.Of(k.Store), "q", true, storetest.Actor()))
	}()
	k.WaitBlocked(1)
	k.KillBlocked()
	require.Error(t, <-done)
	commit()
	require.Equal(t, 1, k.QueryInt(fairIndexes+` AND NOT indisvalid`))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.queues WHERE fair`))
	require.True(t, setFair(t, k, "q", true))
	require.Equal(t, 1, k.QueryInt(fairIndexes+` AND indisvalid`))
}

func TestQueuesBecomeFairConcurrently(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	storetest.Concurrently(t, 4, func(i int) error {
		return storetest.ErrorOf(queues.SetFair(t.Context(), pgdb.Of(k.Store), fmt.Sprint(i%3), true, storetest.Actor()))
	})
	require.Equal(t, 3, k.QueryInt(fairIndexes+` AND indisvalid`))
}

func TestSetFairNeedsTheOwner(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	setFair(t, k, "on", true)
	db := pgdb.Of(k.WithRole(`GRANT USAGE ON SCHEMA coppice TO {role}; GRANT ALL ON ALL TABLES IN SCHEMA coppice TO {role}`))
	for queue, fair := range map[string]bool{"on": false, "off": true} {
		_, err := queues.SetFair(t.Context(), db, queue, fair, storetest.Actor())
		require.ErrorContains(t, err, "use the role that runs the migrations")
	}
	require.Equal(t, "on", k.QueryText(`SELECT string_agg(name, ',') FROM coppice.queues WHERE fair`))
}
