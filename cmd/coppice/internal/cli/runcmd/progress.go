package runcmd

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	logInterval = 5 * time.Second // between progress lines, without a terminal
	maxNotices  = 10              // of failed attempts, while the run continues
)

// screen is standard error, with lines at the end that are redrawn. It is safe for concurrent use.
type screen struct {
	mu      sync.Mutex
	streams term.Streams
	drawn   int
}

// newScreen replaces the App's standard error.
func newScreen(a *app.App) *screen {
	s := &screen{streams: a.Streams}
	s.streams.Out, s.streams.OutTerminal = a.Err, a.ErrTerminal
	a.Err = s
	return s
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drawn, _ = s.streams.Redraw(s.drawn, nil)
	return s.streams.Out.Write(p)
}

func (s *screen) draw(lines []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drawn, _ = s.streams.Redraw(s.drawn, lines)
}

// progress prints a line for each step that ends. Below them are the steps that run, and an estimate.
//
// The worker reports the steps that it ends. Signals and operators change the tree too, so it is also read from time to time.
type progress struct {
	*session
	began time.Time
	// observe sends on these channels, and await receives. They are never closed.
	rootRan, mayHaveStalled chan struct{}

	printed    sync.Map     // the events that have their line
	stepsEnded atomic.Int64 // how many of those are the end of a step
	notices    atomic.Int64 // failed attempts
	ran        atomic.Int64 // jobs that this process has ended
	lastEnd    atomic.Int64 // of a job that ran, as the time since began

	hasFailed bool // only observe uses it

	// Only show uses the following fields.
	logged     time.Time
	lastStatus string
}

func newProgress(s *session) *progress {
	return &progress{session: s, began: time.Now(), logged: time.Now(), rootRan: make(chan struct{}, 1), mayHaveStalled: make(chan struct{}, 1)}
}

// observe is the worker's OnOutcome hook.
func (p *progress) observe(o engine.Outcome) {
	p.count(o)
	completed := o.Status == engine.StatusCompleted || o.Status == engine.StatusSkipped
	if s := p.run.StepOf(o.Job.Kind); s != nil && completed && o.Job.ParentID == p.run.ID {
		job := store.ChildRow{ID: o.Job.ID, State: tree.Completed, Round: o.Job.Round, Skipped: o.Status == engine.StatusSkipped, LastError: o.Error}
		job.Completed = p.run.CompletedRows(job.ID)
		p.printEnd(s, job)
	}
	// After a failure the root does not run, so any outcome may be the last.
	p.hasFailed = p.hasFailed || o.Status == engine.StatusDead || o.Status == engine.StatusCancelled
	if o.Job.ParentID == 0 {
		notify(p.rootRan)
	} else if p.hasFailed {
		notify(p.mayHaveStalled)
	}
}

func (p *progress) count(o engine.Outcome) {
	if o.Status == engine.StatusCompleted || o.Status == engine.StatusSkipped || o.Status == engine.StatusDead {
		p.lastEnd.Store(int64(time.Since(p.began)))
		p.ran.Add(1)
	}
	if (o.Status == engine.StatusDead || o.Status == engine.StatusRetrying) && p.notices.Add(1) <= maxNotices {
		fmt.Fprintf(p.Err, "%s: job %d %s: %s%s\n", p.nameOf(o.Job.Kind), o.Job.ID, p.PaintErr(term.Red, "failed"), headline.Line(o.Error, 400),
			app.TextIf(o.Status == engine.StatusRetrying, "; next attempt in "+human.Duration(o.Delay)))
	}
}

// show reads the steps, unless the worker has reported the end of them all, and prints what has changed.
func (p *progress) show(ctx context.Context) error {
	if total := len(p.run.Steps); p.stepsEnded.Load() == int64(total) {
		p.printStatus(total, total, nil)
		return nil
	}
	jobs, err := p.run.Jobs(ctx)
	if err != nil {
		return err
	}
	var lines []string
	var ended, total int
	for _, s := range p.run.Ordered() {
		job := jobs[s.Name]
		rows, _ := p.run.Rows(s)
		settled := job.Completed + job.Dead + job.Cancelled + job.Removed
		size := max(1, len(rows), settled+job.Pending)
		switch {
		case job.Place != storetype.PlaceLive:
			settled = size
			if job.Place == storetype.PlaceHistory {
				p.printEnd(s, job)
			}
		case job.Held:
			lines = append(lines, s.Name+": held")
		case job.Pending+job.Dead > 0:
			lines = append(lines, fmt.Sprintf("%s: %s of %s%s", s.Name, human.Count(job.Completed), human.Count(size),
				app.TextIf(job.Dead > 0, ", "+human.Count(job.Dead)+" failed")))
		case !job.Blocked && job.State != tree.Ready:
			lines = append(lines, s.Name+": "+string(job.State))
		}
		ended, total = ended+settled, total+size
	}
	p.printStatus(ended, total, lines)
	return p.printSignals(ctx, jobs)
}

// printStatus shows how many steps and rows have ended, and a line for each step that is under way.
func (p *progress) printStatus(ended, total int, lines []string) {
	elapsed := time.Since(p.began)
	summary := fmt.Sprintf("%d%% after %s", 100*ended/total, human.Duration(elapsed.Round(time.Second))) +
		Estimate(total-ended, p.ran.Load(), time.Duration(p.lastEnd.Load()), elapsed)
	if status := strings.Join(lines, "; "); p.ErrTerminal {
		p.screen.draw(append([]string{summary}, lines...))
	} else if time.Since(p.logged) >= logInterval && status != "" && status != p.lastStatus {
		p.logged, p.lastStatus = time.Now(), status
		fmt.Fprintln(p.Err, summary+"; "+human.OneLine(status, 300))
	}
}

// Estimate assumes that the jobs that are left end at the rate of those that ran. It is empty once they are overdue.
func Estimate(left int, ran int64, lastEnd, now time.Duration) string {
	rest := (lastEnd/time.Duration(max(ran, 1))*time.Duration(left) - (now - lastEnd)).Round(time.Second)
	return app.TextIf(rest > 0, ", about "+human.Duration(rest)+" left")
}

// first reports whether it is called for the first time with an event of a job.
func (p *progress) first(event string, id tree.ID) bool {
	_, printed := p.printed.LoadOrStore(event+id.String(), true)
	return !printed
}

func (p *progress) printEnd(s *workconfig.Step, job store.ChildRow) {
	if !p.first("end", job.ID) {
		return
	}
	text := p.PaintErr(term.Green, "completed") + app.TextIf(p.run.CompletedEarlier(s), " earlier") +
		app.TextIf(s.Each != nil && job.Round > 0, ", "+human.Plural(job.Completed, "row"))
	if job.Skipped {
		text = firstLine(job.LastError)
		if !strings.HasPrefix(text, "skipped ") { // as the default reason does
			text = "skipped: " + text
		}
	} else if job.State == tree.Cancelled {
		text = "cancelled" + app.TextIf(job.LastError != "", ": "+firstLine(job.LastError))
	}
	fmt.Fprintf(p.Err, "%s: %s (job %d)\n", s.Name, text, job.ID)
	p.stepsEnded.Add(1)
}

func (p *progress) printSignals(ctx context.Context, jobs map[string]store.ChildRow) error {
	blocked := map[tree.ID]bool{}
	for _, job := range jobs {
		blocked[job.ID] = job.Blocked
	}
	signals, _, err := p.store.WaitingSignals(ctx, store.SignalFilter{RootID: p.run.ID})
	for _, signal := range signals {
		if !blocked[signal.ID] && p.first("signal", signal.ID) {
			p.Hint("waiting for the signal %q%s; to send it, run coppice signal send %d", signal.Name,
				app.TextIf(signal.Prompt != "", " ("+firstLine(signal.Prompt)+")"), signal.ID)
		}
	}
	return err
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return human.OneLine(line, 400)
}
