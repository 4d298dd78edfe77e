package compat_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/testdata/inprocess"
	"github.com/coppicehq/coppice/internal/tests/compat"
)

// commandTimeout ends a command that hangs.
const commandTimeout = 3 * time.Minute

// invocation is a program to run.
type invocation struct {
	args      []string // the first is the program's name
	env       map[string]string
	stdin     string
	interrupt bool // press Ctrl-C after the first line of output
	server    bool // return when it has printed its URL, and leave it running
}

// result is what a program did.
type result struct {
	code           int
	stdout, stderr string
	url            string        // of a server
	process        *os.Process   // of a server
	stop           func() result // presses Ctrl-C in a server
}

// runner runs programs.
type runner func(testing.TB, invocation) result

// lineWatcher collects output, and calls onLine when it has a complete line.
type lineWatcher struct {
	text   strings.Builder
	onLine func()
}

func (w *lineWatcher) Write(p []byte) (int, error) {
	w.text.Write(p)
	if w.onLine != nil && strings.Contains(string(p), "\n") {
		w.onLine()
		w.onLine = nil
	}
	return len(p), nil
}

// inProcess runs the current coppice command without building it.
func inProcess(t testing.TB, in invocation) result {
	t.Helper()
	require.Equal(t, "coppice", in.args[0], "only slow scripts can run other programs")
	require.False(t, in.server, "only slow scripts can start servers")
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	var stdout, stderr lineWatcher
	if in.interrupt {
		stdout.onLine = cancel
	}
	code := inprocess.Run(ctx, in.args[1:], in.env, in.stdin, &stdout, &stderr)
	return result{code: code, stdout: stdout.text.String(), stderr: stderr.text.String()}
}

// binaries runs the coppice command in one file, and the other programs in a folder.
func binaries(command, programs string) runner {
	return func(t testing.TB, in invocation) result {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
		t.Cleanup(cancel)
		var stdout, stderr lineWatcher
		path := command
		if in.args[0] != "coppice" {
			path = filepath.Join(programs, in.args[0])
		}
		cmd := exec.CommandContext(ctx, path, in.args[1:]...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(in.stdin), &stdout, &stderr
		for _, name := range []string{"PATH", "HOME", "TMPDIR", "LD_LIBRARY_PATH", "COPPICE_POSTGRES"} {
			if value, ok := os.LookupEnv(name); ok {
				cmd.Env = append(cmd.Env, name+"="+value)
			}
		}
		for name, value := range in.env {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		if in.interrupt {
			stdout.onLine = func() { _ = cmd.Process.Signal(os.Interrupt) }
		}
		if in.server {
			return startServer(t, cmd)
		}
		var exit *exec.ExitError
		if err := cmd.Run(); !errors.As(err, &exit) {
			require.NoError(t, err)
		}
		return result{code: cmd.ProcessState.ExitCode(), stdout: stdout.text.String(), stderr: stderr.text.String()}
	}
}

// startServer returns when the program has printed a URL on loopback.
func startServer(t testing.TB, cmd *exec.Cmd) result {
	t.Helper()
	url, wait := compat.StartServer(t, cmd)
	return result{url: url, process: cmd.Process, stop: func() result {
		_ = cmd.Process.Signal(os.Interrupt) // if it has ended, its exit code tells
		output := wait()
		return result{code: cmd.ProcessState.ExitCode(), stderr: output}
	}}
}

func goBuild(t testing.TB, source, output string, args ...string) {
	t.Helper()
	goCommand(t, source, append([]string{"build", "-buildvcs=false", "-ldflags=-s -w", "-o", output}, args...)...)
}

// buildCommand compiles the coppice command of the checkout in source, and returns its file.
func buildCommand(t testing.TB, source string) string {
	t.Helper()
	command := filepath.Join(t.TempDir(), "coppice")
	goBuild(t, source, command, "./cmd/coppice")
	return command
}

// buildPrograms compiles the programs of r against the library of the checkout in source, and returns their folder.
// A program is named after its folder in examples.
func buildPrograms(t testing.TB, source string, r release) string {
	t.Helper()
	source, err := filepath.Abs(source)
	require.NoError(t, err)
	bin := t.TempDir()

	// The overlay puts the released programs in the place of the current examples, so that their imports resolve unchanged.
	replace := map[string]string{}
	examples := filepath.Join(source, "examples")
	for _, name := range filesIn(t, examples) {
		replace[filepath.Join(examples, name)] = ""
	}
	programs := filesIn(t, r.path("programs"))
	for _, name := range programs {
		replace[filepath.Join(examples, name)], err = filepath.Abs(r.path("programs", name))
		require.NoError(t, err)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	overlayFile := filepath.Join(bin, "overlay.json")
	writeFile(t, overlayFile, string(overlay))
	for _, name := range programs {
		if dir, ok := strings.CutSuffix(name, "/main.go"); ok {
			goBuild(t, source, filepath.Join(bin, programName(name)), "-overlay", overlayFile, module+"/examples/"+dir)
		}
	}
	return bin
}

// programName returns the program that a file below programs belongs to.
func programName(file string) string {
	name, _, _ := strings.Cut(file, "/")
	return name
}
