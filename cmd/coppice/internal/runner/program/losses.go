package program

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
)

// decision is an error of package engine that says what becomes of the job.
type decision interface {
	error
	Cancels() bool
	Skips() bool
}

// checkLosses returns a failure in place of an outcome that would drop the program's children, or give its next run an old checkpoint.
func (a *attempt) checkLosses(outcome error) error {
	d, ok := errors.AsType[decision](outcome)
	switch {
	case !ok || engine.Failed(outcome):
	case d.Skips() || d.Cancels():
		if a.wroteChildren() {
			return runner.BadFanOut(errors.New("the program wrote children to COPPICE_FAN_OUT_FILE, but its outcome would drop them; write only one of the two"))
		}
	case a.checkpointErr != nil:
		return fmt.Errorf("COPPICE_PROGRESS_FILE: the program's next run would not get its last checkpoint: %w", a.checkpointErr)
	}
	return outcome
}

func (a *attempt) wroteChildren() (wrote bool) {
	exists, err := a.readFile(fanOutFile, maxFanOutBytes, func(r io.ReadSeeker) error {
		start, err := io.ReadAll(io.LimitReader(r, maxStderrBytes))
		wrote = len(bytes.Trim(start, "[] \t\r\n")) > 0
		return err
	})
	return exists && (wrote || err != nil)
}

// endsWithInvalidCheckpoint reports whether the last checkpoint in the end of a progress file cannot be read.
func endsWithInvalidCheckpoint(text string) bool {
	for _, line := range slices.Backward(slices.Collect(strings.Lines(text))) {
		if strings.Contains(line, "checkpoint") || len(line) >= progressWindow {
			_, err := parseProgress(strings.TrimSpace(line), true)
			return err != nil
		}
	}
	return false
}
