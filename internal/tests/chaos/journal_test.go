//go:build unix

package chaos_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// event is the kind of a journal line.
type event string

const (
	started  event = "started"  // a handler is about to run
	returned event = "returned" // it has returned a result or a fan-out, which is not written yet
	gaveUp   event = "gave-up"  // it has returned an error: its own, a shutdown or an expired lease
	lostJob  event = "lost"     // it has returned an error because its claim was lost
	settled  event = "settled"  // the server has confirmed the result or the fan-out. The line may be late, or missing after a fault
)

// entry is a line of the journal.
type entry struct {
	event event
	job   tree.ID
	round int
}

// lineSize divides the size of a page, so that SIGKILL cannot tear a line.
const lineSize = 32

// journal is a file that all workers of a test append to in chronological order. It survives them and the database.
type journal struct {
	file    *os.File
	crashes []crash // of the server; only the test's own process knows them
}

func openJournal(path string) (*journal, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	return &journal{file: file}, err
}

func newJournal(t *testing.T) *journal {
	t.Helper()
	j, err := openJournal(filepath.Join(t.TempDir(), "journal"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, j.file.Close()) })
	return j
}

// env makes a worker process write to the journal.
func (j *journal) env() string { return journalEnv + "=" + j.file.Name() }

func (j *journal) add(e entry) error {
	_, err := fmt.Fprintf(j.file, "%-8s %19d %2d\n", e.event, int64(e.job), e.round)
	return err
}

func (j *journal) read(t testing.TB) (entries []entry) {
	t.Helper()
	text, err := os.ReadFile(j.file.Name())
	require.NoError(t, err)
	for line := range slices.Chunk(text, lineSize) {
		var e entry
		if _, err := fmt.Sscan(string(line), &e.event, &e.job, &e.round); err != nil {
			t.Fatalf("line %q of the journal: %v", line, err)
		}
		entries = append(entries, e)
	}
	return entries
}

// count returns the number of lines with the event.
func (j *journal) count(t testing.TB, of event) int {
	t.Helper()
	return len(slices.DeleteFunc(j.read(t), func(e entry) bool { return e.event != of }))
}

// worker creates a worker that runs the load's handlers, writes to the journal and logs to log.
func (j *journal) worker(client *engine.Client, log slog.Handler, config engine.WorkerConfig) (*engine.Worker, error) {
	config.Middleware, config.Logger = []engine.Middleware{j.recordRuns}, slog.New(settleLog{log, j})
	return engine.NewWorker(client, newRegistry(), config)
}

func (j *journal) recordRuns(next engine.Next) engine.Next {
	return func(ctx context.Context, job *engine.JobInfo) error {
		if err := j.add(entry{started, job.ID, job.Round}); err != nil {
			return engine.Fatal(err)
		}
		err := next(ctx, job)
		end := gaveUp
		switch {
		case !engine.Failed(err):
			end = returned
		case context.Cause(ctx) == engine.ErrClaimLost: //nolint:errorlint // the cause of a lapsed lease wraps it
			end = lostJob
		}
		if err := j.add(entry{end, job.ID, job.Round}); err != nil {
			return engine.Fatal(err)
		}
		return err
	}
}

// settleLog copies the settles that a worker logs at Debug into the journal.
type settleLog struct {
	slog.Handler // gets Info and above
	journal      *journal
}

func (settleLog) Enabled(context.Context, slog.Level) bool { return true }

func (l settleLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		return l.Handler.Handle(ctx, r)
	}
	if r.Message != "coppice: job completed" && r.Message != "coppice: job fanned out" {
		return nil
	}
	e := entry{event: settled}
	for a := range r.Attrs {
		switch a.Key {
		case "job_id":
			e.job = tree.ID(a.Value.Int64())
		case "round":
			e.round = int(a.Value.Int64())
		}
	}
	return l.journal.add(e)
}
