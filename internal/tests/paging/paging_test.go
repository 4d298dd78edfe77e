//go:build unix

package paging_test

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

const (
	campaigns  = 10
	recipients = 10_000
	timeout    = 5 * time.Minute
)

func TestEachRowGetsOneJobThroughKillsAndAnOutage(t *testing.T) {
	testspeed.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	db := testdb.New(t)
	count := func(query string) (n int) {
		assert.NoError(t, db.Pool.QueryRow(t.Context(), query).Scan(&n))
		return n
	}
	_, err := db.Pool.Exec(ctx, `CREATE TABLE recipients (id integer PRIMARY KEY, campaign integer, queued boolean)`)
	require.NoError(t, err)
	_, err = db.Pool.Exec(ctx, `INSERT INTO recipients SELECT n, n % $1, false FROM generate_series(1, $2::integer) n`, campaigns, recipients)
	require.NoError(t, err)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	for id := range campaigns {
		_, err := client.Insert(ctx, newJob(campaign{id}))
		require.NoError(t, err)
	}
	require.NoError(t, client.Close(ctx))

	// The outage reaches each campaign in its fourth page, of which 20 mails die. With more, a canary would take only part of a tree.
	p := newProvider(t)
	p.begin(func(row int) bool { return row <= 3_800 })
	supervise(t, db.URL, p.url)
	require.Eventually(t, func() bool { return count(`SELECT count(*) FROM coppice.jobs WHERE state <> 'waiting'`) == 0 }, timeout, 50*time.Millisecond)
	require.Equal(t, 200, count(`SELECT count(*) FROM coppice.dead_jobs`))

	// retry leaves a bulk retry to the service's reapers, which are killed too, and compares its outcomes with the ledger.
	letters := dlq.New(client.Store())
	retry := func(accepts func(row int) bool, state dlqtype.BulkState, want dlq.BulkOutcomes) *dlq.Bulk {
		t.Helper()
		p.begin(accepts)
		bulk, err := letters.Start(ctx, dlq.By{Actor: "test"}, dlq.BulkSpec{
			Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Canary: &dlq.Canary{Trees: 1, Within: timeout},
		})
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			current, err := letters.Bulk(t.Context(), bulk.ID)
			return err != nil || current.State.Ended()
		}, timeout, 50*time.Millisecond)
		bulk, err = letters.Wait(ctx, bulk.ID, nil)
		require.NoError(t, err)
		require.Equal(t, state, bulk.State, bulk.Why)
		accepted, refused := p.count()
		require.Equal(t, []int64{want.Completed, want.Died}, []int64{accepted, refused}, "the ledger")
		want.CountedAt = bulk.Outcomes.CountedAt
		require.Equal(t, want, *bulk.Outcomes)
		return bulk
	}
	require.Error(t, retry(func(int) bool { return false }, dlq.BulkStopped, dlq.BulkOutcomes{Died: 20, Final: true}).Err())
	// The provider comes back only briefly: the canary's restored jobs complete, but its next page dies and stalls the finalizer.
	require.Error(t, retry(func(row int) bool { return row <= 4_000 }, dlq.BulkStopped,
		dlq.BulkOutcomes{Completed: 20, Died: pageSize, Live: 1, Stalled: 1}).Err())
	require.NoError(t, retry(func(int) bool { return true }, dlq.BulkDone, dlq.BulkOutcomes{Completed: recipients - 3_820, Final: true}).Err())

	require.Zero(t, count(`SELECT (SELECT count(*) FROM coppice.jobs) + (SELECT count(*) FROM coppice.dead_jobs)`))
	require.Equal(t, recipients, count(`SELECT count(*) FROM coppice.history WHERE kind = 'mail'`))
	require.Equal(t, recipients, count(`SELECT sum(result::text::integer) FROM coppice.history WHERE kind = 'campaign'`))
	var jobs map[int]tree.ID
	require.NoError(t, db.Pool.QueryRow(ctx, `SELECT json_object_agg(args ->> 'Row', id) FROM coppice.history WHERE kind = 'mail'`).Scan(&jobs))
	p.mu.Lock()
	defer p.mu.Unlock()
	require.Len(t, p.sent, recipients)
	require.True(t, maps.Equal(p.jobs, jobs), "the ledger and the history have different jobs")
	require.NotContains(t, p.kills, 0)
	t.Logf("kills at each point: %v; calls: %v", p.kills, p.calls)
	testcheck.AssertInvariants(t, client.Store())
	db.AssertNoDeadlocks(t)
}
