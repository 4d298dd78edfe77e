//go:build unix

package conformance

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/coppicehq/coppice/tree"
)

// variable returns one of a job's variables that holds JSON, or the zero value if it is empty.
func variable[T any](name string) T {
	return fromJSON[T]([]byte(cmp.Or(os.Getenv("COPPICE_"+name), "null")))
}

// runProgram runs one attempt for "coppice work".
func runProgram([]string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	args, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	write := func(file string, text []byte) error { return os.WriteFile(os.Getenv("COPPICE_"+file), text, 0o600) }
	a := attempt{
		facts: facts{
			ID: variable[tree.ID]("JOB_ID"), RootID: variable[tree.ID]("ROOT_ID"), ParentID: variable[tree.ID]("PARENT_ID"),
			Kind: path(os.Getenv("COPPICE_KIND")), Queue: os.Getenv("COPPICE_QUEUE"), Key: os.Getenv("COPPICE_KEY"),
			Priority: variable[int]("PRIORITY"), Attempt: variable[int]("ATTEMPT"), MaxAttempts: variable[int]("MAX_ATTEMPTS"),
			Round: variable[int]("ROUND"), Finalizer: os.Getenv("COPPICE_FINALIZER") != "", Children: variable[counts]("CHILDREN"),
			Tags: variable[[]string]("TAGS"), Meta: variable[map[string]string]("META"), Checkpoint: variable[json.RawMessage]("CHECKPOINT"),
		},
		Args: fromJSON[script](args), log: os.Stderr,
		progress: func(fraction float64, checkpoint json.RawMessage) error {
			return write("PROGRESS_FILE", toJSON(map[string]any{"progress": fraction, "checkpoint": checkpoint}))
		},
		family: func() (family, error) {
			results, err := readLines[childResult]("RESULTS_FILE")
			dead, deadErr := readLines[deadChild]("DEAD_FILE")
			return family{results, dead}, errors.Join(err, deadErr)
		},
	}
	if reason := os.Getenv("COPPICE_FAILURE_REASON"); reason != "" {
		a.Failure = &tree.Failure{Tree: variable[tree.ID]("FAILED_TREE"), Reason: tree.FailureReason(reason), Job: variable[tree.ID]("FAILED_JOB")}
	}
	if at := os.Getenv("COPPICE_SCHEDULED_AT"); at != "" {
		a.Tick = &tick{os.Getenv("COPPICE_SCHEDULE"), at, os.Getenv("COPPICE_SCHEDULE_ZONE"), os.Getenv("COPPICE_SCHEDULE_CAUSE")}
	}
	if file := os.Getenv("COPPICE_INPUTS_FILE"); file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		a.Inputs = fromJSON[map[string]json.RawMessage](text)
	}
	outcome, err := a.run(ctx)
	if err != nil {
		return err
	}
	switch outcome.Do {
	case "retry":
		return errors.New(fromJSON[string](outcome.Value))
	case "fatal":
		fmt.Fprintln(os.Stderr, fromJSON[string](outcome.Value))
		os.Exit(65)
	case "snooze":
		return write("OUTCOME_FILE", []byte("snooze "+string(outcome.Value)))
	case "cancel", "skip", "not_done":
		return write("OUTCOME_FILE", []byte(outcome.Do+" "+fromJSON[string](outcome.Value)))
	case "fan_out":
		var lines []byte
		for _, child := range fromJSON[[]json.RawMessage](outcome.Value) {
			lines = append(append(lines, child...), '\n')
		}
		return write("FAN_OUT_FILE", lines)
	}
	_, err = os.Stdout.Write(outcome.Value)
	return err
}

func readLines[T any](file string) (values []T, err error) {
	text, err := os.ReadFile(os.Getenv("COPPICE_" + file))
	for line := range bytes.Lines(text) {
		values = append(values, fromJSON[T](line))
	}
	return values, err
}
