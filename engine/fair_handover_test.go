package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// Two limits pass six of the seven slots from job to job, until a new share has jobs that wait for a slot.
func TestHandoversLeaveANewShareItsSlots(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const jobs, newcomer = 4_000, -1
	k := newFixture(t)
	k.onHandover(`NULL`)
	started, done := make(chan int), make(chan struct{})
	defer close(done)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		select {
		case started <- job.Args.N:
		case <-done:
		}
		return nil, nil
	})
	k.insertLimited(jobs, 3)
	k.setFair(true)
	k.work(withSlots(7))
	for k.handovers() < 20 {
		receive(t, started)
	}
	k.insertShare("new", jobs, task{newcomer})
	// By then the new share has filled a claim, and earlier settles have ended.
	for one[int](k, `SELECT count(*) FROM coppice.history WHERE meta ->> 'coppice.share' = 'new'`) < 20 {
		receive(t, started)
	}
	before := k.handovers()
	for range jobs / 8 { // the new share must not run out of jobs
		receive(t, started)
		require.Equal(t, before, k.handovers())
	}
}
