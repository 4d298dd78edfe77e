package program

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// DefaultFatalCode is the exit code that dead-letters a job: EX_DATAERR of sysexits.h. No shell or common runtime uses
// it for a crash.
const DefaultFatalCode = 65

// outcome converts how a program ended, and the files that it wrote, to what a handler returns.
func (a *attempt) outcome(ctx context.Context, ended exit) (json.RawMessage, error) {
	const remedy = "send logs to standard error, and store a large result elsewhere"
	switch {
	case a.endless:
		return nil, runner.BadResult(fmt.Errorf("the program was stopped because its output is larger than %s; %s",
			human.Bytes(maxPrintedBytes), remedy))
	case ended.Stopped: // whatever its exit code, since a handler for SIGTERM often exits with 0
		why := "the program was stopped"
		if errors.Is(context.Cause(ctx), engine.ErrTimeout) {
			why = "the program timed out"
		}
		return nil, &stoppedError{a.failure(why).Error(), ctx.Err()}
	case ended.Signal != "":
		return nil, a.failure("killed by " + ended.Signal)
	}
	switch err := a.chosenOutcome(ctx, ended.Code); {
	case errors.Is(err, errComplete):
	case err != nil:
		return nil, err
	case ended.Code != 0:
		return nil, a.exitFailure(ended.Code, "")
	}
	if err := a.fanOut(ctx); err != nil {
		return nil, err
	}
	if a.stdout.cut {
		return nil, runner.BadResult(fmt.Errorf("the program finished, but its output is larger than %s, the limit of a result; %s",
			human.Bytes(tree.MaxResultBytes), remedy))
	}
	if err := a.secrets.Check(a.stdout.data); err != nil { // another attempt would repeat the work, and print the same
		return nil, runner.BadResult(err)
	}
	return runner.Result(a.stdout.data)
}

// stoppedError wraps the context's error, by which the engine knows that the program did not fail by itself.
type stoppedError struct {
	text string
	err  error
}

func (e *stoppedError) Error() string { return e.text }
func (e *stoppedError) Unwrap() error { return e.err }

// failure adds the end of standard error to a summary. Its last line also comes first, where lists show it, because a
// traceback ends with its cause. The error of an encrypted job only refers to the log, which has all the output.
func (a *attempt) failure(summary string) error {
	if a.logReference != "" {
		if len(a.stderr.data)+len(a.stdout.data) > 0 && !strings.HasSuffix(summary, a.logReference) {
			summary += ": " + a.logReference
			runner.KeepLog(a.job)
		}
		return errors.New(summary)
	}
	text := strings.TrimSpace(strings.ReplaceAll(string(a.stderr.data), "\r\n", "\n"))
	if _, rest, found := strings.Cut(text, "\n"); a.stderr.cut && found {
		text = "[...]\n" + rest
	}
	switch i := strings.LastIndexByte(text, '\n'); {
	case text == "":
		return errors.New(summary)
	case i < 0:
		return fmt.Errorf("%s: %s", summary, text)
	default:
		return fmt.Errorf("%s: %s\n\n%s", summary, clip.String(strings.TrimSpace(text[i:]), 500), text)
	}
}

// errComplete means that the program's exit code does not count.
var errComplete = errors.New("the program chose to complete")

func (a *attempt) isFatal(code int) bool {
	if a.command.FatalCodes == nil {
		return code == DefaultFatalCode
	}
	return slices.Contains(a.command.FatalCodes, code)
}

// exitFailure returns the failure that an exit code stands for. reason may be empty.
func (a *attempt) exitFailure(code int, reason string) error {
	err := a.failure(cmp.Or(reason, a.exitStatus(code)))
	if a.isFatal(code) {
		return engine.Fatal(err)
	}
	return err
}

// chosenOutcome returns the error that the program wrote to its outcome file, or nil if it wrote none.
func (a *attempt) chosenOutcome(ctx context.Context, code int) error {
	var words []string
	_, err := a.readFile(outcomeFile, maxStderrBytes, func(r io.ReadSeeker) error {
		text, err := input.Text(r, maxStderrBytes)
		words = strings.Fields(a.secrets.Mask(text))
		return err
	})
	if err == nil && len(words) == 0 {
		return nil
	}
	var outcome error
	if err == nil {
		outcome, err = a.parseOutcome(ctx, words, code)
	}
	if err != nil {
		const forms = `"complete", "retry [DELAY]", "snooze DELAY", "skip [REASON]", "fatal [REASON]", "cancel [REASON]" or "not_done [REASON]"`
		return engine.Fatal(fmt.Errorf("COPPICE_OUTCOME_FILE: %w; write %s", err, forms))
	}
	return outcome
}

// parseOutcome returns what a handler returns for the words of an outcome file, or else what is wrong with them.
func (a *attempt) parseOutcome(ctx context.Context, words []string, code int) (outcome, invalid error) {
	name, rest := strings.ToLower(words[0]), strings.Join(words[1:], " ")
	status := a.statusOfOutcome(name, code)
	delay, delayErr := input.DurationOrSeconds(rest)
	switch {
	case name == "not_done":
		return a.parseNotDone(ctx, words[1:], code)
	case name == "complete" && rest == "":
		return errComplete, nil
	case name == "complete":
		return nil, errors.New("text follows complete, but the result is standard output")
	case name == "fatal":
		return engine.Fatal(a.failure(cmp.Or(runner.Quote(ctx, rest), status))), nil
	case name == "cancel":
		return runner.Cancel(a.failure(cmp.Or(runner.Quote(ctx, rest), "cancelled by its program"))), nil
	case name == "skip":
		return engine.Skip(cmp.Or(runner.Quote(ctx, rest), "skipped by its program")), nil
	case name == "retry" && rest == "":
		return a.failure(status), nil
	case name != "retry" && name != "snooze":
		return nil, fmt.Errorf("unknown outcome %q", runner.Quote(ctx, clip.String(words[0], 60)))
	case delayErr != nil:
		return nil, runner.QuoteError(ctx, delayErr)
	case delay < 0:
		return nil, errors.New("the delay is negative")
	case name == "retry":
		return engine.RetryAfter(delay, a.failure(status)), nil
	}
	return engine.Snooze(delay), nil
}

// statusOfOutcome stands for the reason of a failure that the outcome file does not explain. An exit code of 0 would explain nothing.
func (a *attempt) statusOfOutcome(name string, code int) string {
	if code == 0 {
		return "the program wrote the outcome " + name
	}
	return a.exitStatus(code)
}

// parseNotDone is parseOutcome for the words after not_done: another outcome, a reason, or none.
func (a *attempt) parseNotDone(ctx context.Context, words []string, code int) (outcome, invalid error) {
	reason := strings.Join(words, " ")
	switch first, _, _ := strings.Cut(strings.ToLower(reason), " "); first {
	case "complete":
		return nil, errors.New("complete contradicts not_done")
	case "retry", "fatal", "cancel", "skip", "snooze":
		outcome, invalid = a.parseOutcome(ctx, words, code)
	case "":
		outcome = a.exitFailure(code, "not done: "+a.statusOfOutcome("not_done", code))
	default:
		outcome = a.exitFailure(code, runner.Quote(ctx, reason))
	}
	return engine.NotDone(outcome), invalid
}

// readFile passes read a file that the program may have written.
func (a *attempt) readFile(name string, limit int64, read func(io.ReadSeeker) error) (exists bool, err error) {
	if a.leftNoFiles {
		return false, nil
	}
	path := filepath.Join(a.dir, name)
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return true, err
	case !info.Mode().IsRegular():
		return true, errors.New("not a regular file")
	case info.Size() > limit:
		return true, fmt.Errorf("the file is larger than %d bytes", limit)
	}
	file, err := os.Open(path) //nolint:gosec // G304: in the job's directory
	if err != nil {
		return true, errors.Unwrap(err) // without the temporary path
	}
	defer func() { _ = file.Close() }()
	return true, read(io.NewSectionReader(file, 0, info.Size()))
}
