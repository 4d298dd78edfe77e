package enginetest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// TestMain only looks for leaked goroutines, and ignores none. The kit needs no TestMain.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Album resizes its photos, and returns their total size.
type Album struct{ Photos []string }

func (Album) Kind() string { return "album" }

// Resize returns the size of a photo.
type Resize struct{ Photo string }

func (Resize) Kind() string { return "resize" }

// Mail tells someone about an album.
type Mail struct{ To, Subject string }

func (Mail) Kind() string { return "mail" }

var errCorrupt = errors.New("the photo is corrupt")

func handlers() *engine.Registry {
	reg := engine.NewRegistry()
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[Album]) (int, error) {
		var children []*tree.Node
		for _, photo := range job.Args.Photos {
			children = append(children, tree.New(Resize{photo}, tree.Key(photo)))
		}
		return 0, engine.FanOut(children...)
	})
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[Resize]) (int, error) {
		if strings.HasSuffix(job.Args.Photo, ".txt") {
			return 0, engine.Fatal(errCorrupt)
		}
		return 100, nil
	})
	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[Album], kids *engine.Children) (total int, err error) {
		for size, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			total += size.Value
		}
		mail := Mail{To: "owner@example.com", Subject: fmt.Sprintf("%d of %d photos", kids.Completed, kids.Total())}
		_, err = job.Client().Insert(ctx, tree.New(mail, tree.Queue("mail"), tree.Delay(time.Hour)))
		return total, err
	})
	engine.MustWork(reg, func(context.Context, *engine.Job[Mail]) (engine.None, error) { return engine.None{}, nil })
	return reg
}

// task is a job whose handler each test supplies.
type task struct{ N int }

func (task) Kind() string { return "task" }

func withTask(f func(context.Context, *engine.Job[task]) (any, error), options ...engine.HandlerOption) *engine.Registry {
	reg := handlers()
	engine.MustWork(reg, f, options...)
	return reg
}

// fakeT records what the kit reports.
type fakeT struct {
	testing.TB

	mu             sync.Mutex
	failures, logs []string
	cleanups       []func()
}

func (*fakeT) Helper() {}

func (f *fakeT) Cleanup(cleanup func()) { f.cleanups = append(f.cleanups, cleanup) }

func (f *fakeT) Failed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.failures) > 0
}

func (f *fakeT) Logf(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.logs = append(f.logs, fmt.Sprintf(format, args...))
}

func (f *fakeT) Errorf(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failures = append(f.failures, fmt.Sprintf(format, args...))
}

func (f *fakeT) Fatalf(format string, args ...any) {
	f.Errorf(format, args...)
	runtime.Goexit()
}

// runFake runs a test and its cleanups.
func runFake(test func(t testing.TB)) *fakeT {
	f := &fakeT{}
	var wg sync.WaitGroup
	wg.Go(func() { test(f) })
	wg.Wait()
	for _, cleanup := range slices.Backward(f.cleanups) {
		wg.Go(cleanup)
		wg.Wait()
	}
	return f
}

// failure returns the message of a test that must fail exactly once.
func failure(t *testing.T, test func(t testing.TB)) string {
	t.Helper()
	f := runFake(test)
	require.Len(t, f.failures, 1)
	return f.failures[0]
}

// asTest runs an example as a test, and prints its failures.
func asTest(test func(t testing.TB)) {
	for _, text := range runFake(test).failures {
		fmt.Println(text) //nolint:forbidigo // an example's output is compared
	}
}
