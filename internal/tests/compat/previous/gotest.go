package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strings"
)

// The outcomes of a test or package, as go test -json names them.
const (
	passed  = "pass"
	failed  = "fail"
	skipped = "skip"
)

// result is what go test reported about one package. In its maps, the name "" stands for the package itself.
type result struct {
	compileErrors string
	finished      bool              // no panic, exit or timeout cut the tests short
	outcomes      map[string]string // by test or subtest
	output        map[string]string // of those that failed or did not end
}

// unexplainedOutput returns all that may explain why the package failed.
func (r *result) unexplainedOutput() string {
	texts := []string{r.compileErrors}
	for _, name := range slices.Sorted(maps.Keys(r.output)) {
		texts = append(texts, r.output[name])
	}
	return strings.Join(texts, "")
}

// test runs go test in dir, and returns a result for each folder.
func (c *check) test(ctx context.Context, dir string, folders []string, flags ...string) (map[string]*result, error) {
	cmd := exec.CommandContext(ctx, "go", "test", "-json", "-count=1", "-vet=off")
	cmd.Args = append(cmd.Args, flags...)
	results := map[string]*result{}
	for _, folder := range folders {
		cmd.Args = append(cmd.Args, "./"+folder)
		results[folder] = &result{outcomes: map[string]string{}, output: map[string]string{}}
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.Dir = dir
	// The release's tests must neither rewrite the files that they check, nor join the lists of current tests that .ci/run keeps.
	cmd.Env = append(cmd.Environ(), "UPDATE_DOCS=", "COPPICE_SKIPPED=")
	events, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if err := c.readEvents(events, results); err != nil {
		return nil, errors.Join(err, cmd.Process.Kill(), cmd.Wait())
	}
	exit := cmd.Wait() // it is an error even if every failure has an exception
	for folder, r := range results {
		if r.outcomes[""] == "" {
			return nil, errors.Join(fmt.Errorf("go test has no result for ./%s: %s", folder, &stderr), exit)
		}
	}
	return results, nil
}

// readEvents fills in the results, and prints a line for each package whose tests have run.
func (c *check) readEvents(events io.Reader, results map[string]*result) error {
	builds := map[string]string{}
	for decoder := json.NewDecoder(events); decoder.More(); {
		var e struct {
			Action, Package, Test, Output, ImportPath, FailedBuild string
			Elapsed                                                float64
		}
		if err := decoder.Decode(&e); err != nil {
			return fmt.Errorf("read the output of go test: %w", err)
		}
		folder := strings.TrimPrefix(e.Package, module+"/")
		r, isPackage := results[folder]
		if !isPackage {
			builds[e.ImportPath] += e.Output
			continue
		}
		switch e.Action {
		case "output":
			if e.Test == "" && (e.Output == "PASS\n" || e.Output == "FAIL\n") {
				r.finished = true
			}
			if !strings.HasPrefix(e.Output, "=== ") {
				r.output[e.Test] += e.Output
			}
		case passed, skipped, failed:
			r.outcomes[e.Test] = e.Action
			if e.Action != failed {
				delete(r.output, e.Test)
			}
			if e.FailedBuild != "" {
				r.compileErrors = builds[e.FailedBuild]
			} else if e.Test == "" {
				fmt.Fprintf(c.out, "%s  ./%s  %.0f s\n", e.Action, folder, e.Elapsed)
			}
		}
	}
	return nil
}
