package program

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/util/bounded"
	"github.com/coppicehq/coppice/internal/util/human"
)

// request is what a launcher needs to start a program.
type request struct {
	Path      string
	Args, Env []string
	Dir       string
	KillAfter time.Duration
}

// exit is how a program ended.
type exit struct {
	Code    int    // -1 after a signal
	Signal  string // such as "SIGKILL"
	Stopped bool   // it was still running when it was asked to stop

	OutputCut bool // it had ended, but a descendant that still had its standard output open was stopped
}

// attempt is one run of a program.
type attempt struct {
	config    *Config
	command   *Command
	job       *runner.Job
	secrets   *secret.Masker
	slot      *slot
	dir       string
	finalizer bool

	logReference string // see [runner.LogReference]

	stdout    head
	printed   joblog.Buffer // both ends of standard output, masked
	endless   bool          // it printed more than maxPrintedBytes
	stderr    tail
	fannedOut bool

	leftNoFiles   bool  // it succeeded, and its directory is empty
	checkpointErr error // why its last checkpoint is not recorded
}

func (a *attempt) warn(ctx context.Context, message string, attrs ...slog.Attr) {
	a.config.Logger.LogAttrs(ctx, slog.LevelWarn, message, append(a.job.LogAttrs(), attrs...)...)
}

// run runs the program until it and its descendants have ended. It stops them if ctx ends or the output does not.
func (a *attempt) run(ctx context.Context, req *request) (exit, error) {
	var ours, theirs [3]*os.File
	closeAll := func(files *[3]*os.File) {
		for _, f := range files {
			_ = f.Close() // it may be nil or closed
		}
	}
	defer closeAll(&ours)
	defer closeAll(&theirs)
	var errs [3]error
	input := compact(a.job.Args.RawMessage) + "\n"
	theirs[0], ours[0], errs[0] = inputPipe(input)
	ours[1], theirs[1], errs[1] = outputPipe()
	ours[2], theirs[2], errs[2] = outputPipe()
	if err := errors.Join(append(errs[:], ctx.Err())...); err != nil {
		return exit{}, err
	}
	if err := runner.Pass(ctx); err != nil {
		return exit{}, err
	}
	if err := a.slot.launcher.start(req, theirs); err != nil {
		return exit{}, a.startError(req.Path, err)
	}
	startgate.Started(ctx)
	closeAll(&theirs)

	running, stop := context.WithCancel(ctx)
	defer stop()
	stderr := io.MultiWriter(&a.stderr, a.job.LogWriter())
	if a.config.Stderr != nil {
		lines := &lineWriter{out: a.config.Stderr, prefix: fmt.Sprintf("%s %d: ", a.job.Kind, a.job.ID)}
		defer lines.flush()
		stderr = io.MultiWriter(stderr, lines)
	}
	var tasks sync.WaitGroup
	var readErr error
	if ours[0] != nil {
		tasks.Go(func() {
			_, _ = io.WriteString(ours[0], input) // the program need not read it
			_ = ours[0].Close()
		})
	}
	outputClosed := make(chan struct{})
	tasks.Go(func() {
		defer close(outputClosed)
		printed := a.secrets.Writer(&a.printed)
		readErr = copyPipe(io.MultiWriter(&a.stdout, printed), ours[1], a.slot.buffers[0][:], bounded.Limits{Bytes: maxPrintedBytes})
		_ = printed.Flush()
		if errors.As(readErr, new(*bounded.Error)) {
			a.endless, readErr = true, nil
			stop()
		}
	})
	tasks.Go(func() {
		masked := a.secrets.Writer(stderr) // before anything cuts the text
		_ = copyPipe(masked, ours[2], a.slot.buffers[1][:], bounded.Limits{})
		_ = masked.Flush()
	})
	done := make(chan struct{})
	tasks.Go(func() { a.reportProgress(ctx, done) })

	ended, err := a.slot.launcher.wait(running, outputClosed)
	close(done)
	for _, f := range ours { // a process that is not a descendant may hold the other end
		_ = f.SetDeadline(time.Now())
	}
	tasks.Wait()
	return ended, errors.Join(err, readErr)
}

// logOutput adds the standard output of a program that failed to its log. It leaves room for the end of standard error, which
// usually has the cause.
func (a *attempt) logOutput() {
	text, log := a.printed.Text(), a.job.LogWriter()
	if text.Size() == 0 {
		return
	}
	if n := len(a.stderr.data); n > 0 && a.stderr.data[n-1] != '\n' {
		fmt.Fprintln(log)
	}
	fmt.Fprint(log, "--- standard output\n", text.Within(joblog.HeadBytes/2, joblog.TailBytes/2).Marked())
}

// copyPipe copies until the end of the pipe or its deadline, and then what the pipe still holds.
func copyPipe(w io.Writer, pipe *os.File, buffer []byte, limits bounded.Limits) error {
	_, err := io.CopyBuffer(w, bounded.NewReader(pipe, limits), buffer)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return drainPipe(w, pipe, buffer)
	}
	return err
}

// maxPrintedBytes is the standard output from which a program is taken to be in an endless loop. With less it may finish
// its work, even if the output is too large for a result.
const maxPrintedBytes = 256 << 20

// head keeps the first bytes that are written to it.
type head struct {
	data []byte
	cut  bool
}

func (h *head) Write(p []byte) (int, error) {
	room := runner.MaxOutputBytes - len(h.data)
	h.data, h.cut = append(h.data, p[:min(len(p), room)]...), h.cut || len(p) > room
	return len(p), nil
}

// maxStderrBytes is how much of the end of standard error is recorded.
const maxStderrBytes = 4 << 10

// tail keeps the last bytes that are written to it.
type tail struct {
	data []byte
	cut  bool
}

func (t *tail) Write(p []byte) (int, error) {
	t.data = append(t.data, p...)
	if extra := len(t.data) - maxStderrBytes; extra > 0 {
		t.data, t.cut = t.data[:copy(t.data, t.data[extra:])], true
	}
	return len(p), nil
}

// lineWriter writes whole lines with a prefix, and without the characters that control a terminal. It splits long ones.
type lineWriter struct {
	out     io.Writer
	prefix  string
	pending []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		if w.pending = append(w.pending, line...); line[len(line)-1] == '\n' || len(w.pending) >= maxStderrBytes {
			w.flush()
		}
	}
	return len(p), nil
}

func (w *lineWriter) flush() {
	if len(w.pending) > 0 {
		fmt.Fprintf(w.out, "%s\n", human.Sanitize(w.prefix+string(bytes.TrimRight(w.pending, "\r\n"))))
		w.pending = w.pending[:0]
	}
}
