package worker

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/interrupt"
)

const (
	// maxAwaited is how many jobs a draining worker names at a time.
	maxAwaited = 10
	// It repeats them after a pause that doubles from minReminder to maxReminder.
	minReminder = 30 * time.Second
	maxReminder = 10 * time.Minute
)

// Serve is [service.Service.Run], except that the worker drains if grace is unlimited when ctx ends. The task's context ends at once,
// but the scheduler and the reaper continue until the last job has ended.
func Serve(ctx context.Context, svc *service.Service, out io.Writer, grace func() time.Duration, task func(context.Context) error) error {
	jobs := &runningJobs{began: map[*engine.JobInfo]time.Time{}}
	svc.Client().AddHooks(engine.Hooks{Middleware: jobs.track})
	draining := make(chan struct{})
	lasting, shutDown := context.WithCancel(schedules.WithDrain(context.WithoutCancel(ctx), draining))
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() {
		defer shutDown()
		select {
		case <-svc.Stopped():
		case <-ctx.Done():
			if grace() == workconfig.UnlimitedGrace {
				close(draining)
				drain(svc.Worker(), jobs, out)
			}
		}
	})
	return svc.Run(lasting, func(serving context.Context) error {
		working, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(serving, stop)()
		err := task(working)
		if ctx.Err() != nil {
			<-lasting.Done() // the service shuts down when a task returns
		}
		return err
	})
}

// drain stops the worker, and returns when its jobs have ended or a second signal has interrupted them.
func drain(worker *engine.Worker, jobs *runningJobs, out io.Writer) {
	waiting, stopWaiting := interrupt.Second()
	defer stopWaiting()
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() { _ = worker.Stop(waiting) }) // the service returns its error
	fmt.Fprintln(out, "draining; running jobs may take as long as they need; to interrupt them, press Ctrl-C or send SIGTERM again")
	jobs.report(waiting, worker.Done(), out)
}

// runningJobs lists the jobs whose handlers run.
type runningJobs struct {
	mu    sync.Mutex // protects began
	began map[*engine.JobInfo]time.Time
}

func (r *runningJobs) track(next engine.Next) engine.Next {
	return func(ctx context.Context, job *engine.JobInfo) error {
		r.mu.Lock()
		r.began[job] = time.Now()
		r.mu.Unlock()
		defer func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.began, job)
		}()
		return next(ctx, job)
	}
}

func (r *runningJobs) snapshot() map[*engine.JobInfo]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.began)
}

// report says what a drain waits for, until it is done or ctx ends. Thousands of jobs may end one by one, so a change is reported at once
// only when few are left.
func (r *runningJobs) report(ctx context.Context, done <-chan struct{}, out io.Writer) {
	var reported int
	var remindAt time.Time
	for pause := minReminder; ; {
		jobs := r.snapshot()
		isDue := !time.Now().Before(remindAt)
		if len(jobs) > 0 && (isDue || (len(jobs) != reported && len(jobs) <= maxAwaited)) {
			fmt.Fprint(out, describeAwaited(jobs))
			reported = len(jobs)
		}
		if isDue {
			remindAt = time.Now().Add(pause)
			pause = min(2*pause, maxReminder)
		}
		select {
		case <-done:
			fmt.Fprintln(out, "drained")
			return
		case <-ctx.Done():
			fmt.Fprintln(out, "interrupting the running jobs; another signal ends the command at once")
			return
		case <-time.After(time.Second):
		}
	}
}

// describeAwaited names the jobs that have run longest. The kind of a step is PIPELINE:STEP, and its tree is the run.
func describeAwaited(began map[*engine.JobInfo]time.Time) string {
	jobs := slices.SortedFunc(maps.Keys(began), func(a, b *engine.JobInfo) int {
		return cmp.Or(began[a].Compare(began[b]), cmp.Compare(a.ID, b.ID))
	})
	var text strings.Builder
	fmt.Fprintf(&text, "draining; waiting for %s:\n", human.Plural(len(jobs), "job"))
	for _, job := range jobs[:min(len(jobs), maxAwaited)] {
		fmt.Fprintf(&text, "  %s, job %d of tree %d, running for %s\n",
			human.OneLine(job.Kind, 200), job.ID, job.RootID, human.Duration(time.Since(began[job])))
	}
	if more := len(jobs) - maxAwaited; more > 0 {
		fmt.Fprintf(&text, "  and %s more\n", human.Count(more))
	}
	return text.String()
}
