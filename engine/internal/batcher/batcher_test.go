package batcher

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fixture is a batcher whose transactions last until the test ends them. It runs on synctest's clock.
type fixture struct {
	Batcher[int, int]
	t       *testing.T
	started chan transaction
}

type transaction struct {
	callers int
	end     chan struct{}
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	s := &fixture{t: t, started: make(chan transaction, 10)}
	s.MaxWait, s.MaxRows = DefaultMaxWait, 2*largeBatch
	s.Size = func(int) (rows, bytes int) { return 1, 0 }
	s.Exec = func(_ context.Context, requests []int) ([]int, error) {
		p := transaction{len(requests), make(chan struct{})}
		s.started <- p
		<-p.end
		return requests, nil
	}
	return s
}

func (s *fixture) arrive(n int) {
	for i := range n {
		go func() {
			got, err := s.Do(context.Background(), i)
			assert.NoError(s.t, err)
			assert.Equal(s.t, i, got)
		}()
	}
	synctest.Wait()
}

// expect waits for the next transaction, and checks its size and how long it took to start.
func (s *fixture) expect(callers int, after time.Duration) (end func()) {
	s.t.Helper()
	began := time.Now()
	p := <-s.started
	require.Equal(s.t, callers, p.callers)
	require.Equal(s.t, after, time.Since(began))
	return func() {
		close(p.end)
		synctest.Wait()
	}
}

func TestLargeBatchIsNotSplitOverTwoTransactions(t *testing.T) {
	t.Parallel()
	// Each case begins with the given number of callers in one transaction, and no other in flight.
	for name, c := range map[string]struct {
		callers int
		then    func(s *fixture)
	}{
		"a small batch delays no other request": {largeBatch - 1, func(s *fixture) {
			defer s.expect(largeBatch-1, 0)()
			s.arrive(1)
			s.expect(1, 0)()
		}},
		"new requests queue behind a large batch": {largeBatch, func(s *fixture) {
			end := s.expect(largeBatch, 0)
			s.arrive(3)
			end()
			s.expect(3, exclusiveLinger)()
		}},
		"the next batch starts once all callers have returned": {largeBatch, func(s *fixture) {
			end := s.expect(largeBatch, 0)
			s.arrive(3)
			end()
			s.arrive(largeBatch)
			s.expect(largeBatch+3, 0)()
		}},
		"a large batch that hangs stops being exclusive": {largeBatch, func(s *fixture) {
			defer s.expect(largeBatch, 0)()
			s.arrive(3)
			s.expect(3, maxExclusive)()
			time.Sleep(2 * linger)
			s.arrive(1)
			s.expect(1, 0)()
		}},
		"a full batch is not exclusive": {2*largeBatch + 2, func(s *fixture) {
			defer s.expect(2*largeBatch, 0)()
			s.expect(2, 0)()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t)
				s.arrive(maxActive + c.callers)
				first, second := s.expect(1, 0), s.expect(1, 0)
				first()
				second()
				c.then(s)
				time.Sleep(time.Minute)
				s.mu.Lock()
				defer s.mu.Unlock()
				require.Zero(t, s.active, "no transaction is still counted as active")
				require.Nil(t, s.exclusive)
			})
		})
	}
}
