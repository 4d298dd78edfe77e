package program

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
)

// writeChildren copies the results and the dead children of a finalizer to files, a page at a time. The program starts
// only when both are complete. A reader of a pipe could not tell a failure from the end.
func writeChildren(ctx context.Context, kids *engine.Children, dir string) error {
	if err := writeLines(filepath.Join(dir, resultsFile), runner.Results(ctx, kids)); err != nil {
		return fmt.Errorf("copy the children's results: %w", err)
	}
	if err := writeLines(filepath.Join(dir, deadFile), runner.DeadChildren(ctx, kids)); err != nil {
		return fmt.Errorf("copy the list of dead children: %w", err)
	}
	return nil
}

// writeInputs copies the results of a job's dependencies to a file, and returns its path, or "" if it has no dependencies.
func writeInputs(ctx context.Context, job *runner.Job, dir string) (path string, err error) {
	inputs, err := runner.Inputs(ctx, job)
	if err == nil && inputs != nil {
		path = filepath.Join(dir, inputsFile)
		err = writeLines(path, func(yield func(any, error) bool) { yield(inputs, nil) })
	}
	if err != nil {
		return "", fmt.Errorf("copy the job's inputs: %w", err)
	}
	return path, nil
}

func writeLines[T any](path string, values iter.Seq2[T, error]) (err error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL|withoutPolling, 0o600) //nolint:gosec // G304: in the job's directory
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	buffered := bufio.NewWriter(file)
	for value, err := range values {
		if err == nil {
			_, err = buffered.WriteString(compact(value) + "\n")
		}
		if err != nil {
			return err
		}
	}
	return buffered.Flush()
}
