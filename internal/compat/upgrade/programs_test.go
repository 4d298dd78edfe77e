package upgrade_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	releaseCommit = "d7cabd3" // 0.1.0
	repository    = "../../.."
	pipelinePath  = "internal/compat/upgrade/pipeline"
)

// programs are the coppice command and the pipeline, built from one version of the code.
type programs struct{ coppice, pipeline string }

// build builds the programs from the module in source.
func build(t *testing.T, source string) programs {
	t.Helper()
	bin := t.TempDir()
	cmd := exec.Command("go", "build", "-buildvcs=false", "-o", bin, "./cmd/coppice", "./"+pipelinePath+"/cmd")
	cmd.Dir = source
	succeed(t, cmd)
	return programs{coppice: filepath.Join(bin, "coppice"), pipeline: filepath.Join(bin, "cmd")}
}

// buildRelease builds the programs from the release, which it takes from the repository's history.
func buildRelease(t *testing.T) programs {
	t.Helper()
	source := t.TempDir()
	archive := filepath.Join(source, "release.tar")
	succeed(t, exec.Command("git", "-C", repository, "archive", "--output", archive, releaseCommit))
	succeed(t, exec.Command("tar", "-x", "-f", archive, "-C", source))
	require.NoError(t, os.CopyFS(filepath.Join(source, pipelinePath), os.DirFS("pipeline")))
	return build(t, source)
}

// succeed runs a command that must exit with 0, and returns its output.
func succeed(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", cmd, out)
	return string(out)
}

// on returns a command that works on the database of url.
func on(t *testing.T, url, program string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "COPPICE_DATABASE_URL="+url)
	return cmd
}

// process is a program that runs until it is stopped.
type process struct {
	*exec.Cmd

	out bytes.Buffer
}

func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{Cmd: cmd}
	cmd.Stdout, cmd.Stderr = &p.out, &p.out
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has ended, which kills it
	return p
}

// stop ends the process in order, and returns its output.
func (p *process) stop(t *testing.T) string {
	t.Helper()
	require.NoError(t, p.Process.Signal(syscall.SIGTERM))
	err := p.Wait()
	require.NoError(t, err, p.out.String())
	return p.out.String()
}
