package enginetest_test

import (
	"context"
	"errors"
	"fmt"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
	"github.com/jackc/pgx/v5/pgxpool"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestMain(m *testing.M) { testdb.Main(m) }

var errCorrupt = errors.New("the photo is corrupt")

type Album struct{ Photos []string }

func (Album) Kind() string { return "album" }

type Resize struct{ Photo string }

func (Resize) Kind() string { return "resize" }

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

func asTest(test func(t testing.TB)) {
	for _, text := range runFake(test).failures {
		fmt.Println(text) //nolint:forbidigo // an example's output is compared
	}
}

type Mail struct{ To, Subject string }

func (Mail) Kind() string { return "mail" }

func applicationPool(t testing.TB) *pgxpool.Pool {
	return enginetest.New(t, nil, enginetest.Config{}).Pool()
}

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
