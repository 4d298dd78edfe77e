package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// Two limits pass six of the seven slots from job to job, and a new share is due two.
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
		if job.Args.N == newcomer {
			<-done
		}
		return nil, nil
	})
	k.insertLimited(jobs, 3)
	k.setFair(true)
	k.work(withSlots(7))
	for k.handovers() < 20 {
		receive(t, started)
	}
	k.insertShare("new", 2, task{newcomer})
	for range 2 {
		for n := 0; n != newcomer; n = receive(t, started) {
			require.Less(t, n, jobs-2, "a limit's jobs have ended first")
		}
	}
}
