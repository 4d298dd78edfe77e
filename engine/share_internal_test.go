package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

// turnstile is a sharing whose transactions last until the test ends them. It runs on synctest's clock.
type turnstile struct {
	sharing[int, int]
	t       *testing.T
	started chan passage
}

type passage struct {
	callers int
	end     chan struct{}
}

func newTurnstile(t *testing.T) *turnstile {
	t.Helper()
	s := &turnstile{t: t, started: make(chan passage, 10)}
	s.patience, s.maxRows = gatherFor, 2*crowdSize
	s.weigh = func(int) (rows, bytes int) { return 1, 0 }
	s.do = func(_ context.Context, questions []int) ([]int, error) {
		p := passage{len(questions), make(chan struct{})}
		s.started <- p
		<-p.end
		return questions, nil
	}
	return s
}

func (s *turnstile) arrive(n int) {
	for i := range n {
		go func() {
			got, err := s.ask(context.Background(), i)
			assert.NoError(s.t, err)
			assert.Equal(s.t, i, got)
		}()
	}
	synctest.Wait()
}

// expect waits for the next transaction, and checks its size and how long it took to start.
func (s *turnstile) expect(callers int, after time.Duration) (end func()) {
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

func TestACrowdIsNotSplitOverTwoTransactions(t *testing.T) {
	t.Parallel()
	// Each case begins with so many callers in one transaction, and the other turn free.
	for name, c := range map[string]struct {
		callers int
		then    func(s *turnstile)
	}{
		"a few keep nobody waiting": {crowdSize - 1, func(s *turnstile) {
			defer s.expect(crowdSize-1, 0)()
			s.arrive(1)
			s.expect(1, 0)()
		}},
		"newcomers gather behind a crowd": {crowdSize, func(s *turnstile) {
			end := s.expect(crowdSize, 0)
			s.arrive(3)
			end()
			s.expect(3, regroupFor)()
		}},
		"a crowd that is back goes at once": {crowdSize, func(s *turnstile) {
			end := s.expect(crowdSize, 0)
			s.arrive(3)
			end()
			s.arrive(crowdSize)
			s.expect(crowdSize+3, 0)()
		}},
		"a crowd that hangs gives way": {crowdSize, func(s *turnstile) {
			defer s.expect(crowdSize, 0)()
			s.arrive(3)
			s.expect(3, crowdFor)()
			<-time.After(2 * together)
			s.arrive(1)
			s.expect(1, 0)()
		}},
		"a full transaction has another beside it": {2*crowdSize + 2, func(s *turnstile) {
			defer s.expect(2*crowdSize, 0)()
			s.expect(2, 0)()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newTurnstile(t)
				s.arrive(maxActive + c.callers)
				first, second := s.expect(1, 0), s.expect(1, 0)
				first()
				second()
				c.then(s)
				<-time.After(time.Minute)
				s.mu.Lock()
				defer s.mu.Unlock()
				require.Zero(t, s.active, "every turn is given back")
				require.Nil(t, s.crowd)
			})
		})
	}
}

func TestMetadataAndTagsCountTowardTheSizeOfASharedInsert(t *testing.T) {
	t.Parallel()
	spec := tree.Spec{Args: []byte("{}"), Meta: map[string]string{"key": "value"}, Tags: []string{"tag"}}
	require.Equal(t, 13, bytesOf(&tree.Plan{Specs: []tree.Spec{spec}}))
}
