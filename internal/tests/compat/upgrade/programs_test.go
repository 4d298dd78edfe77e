package upgrade_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testrelease"
)

// applications returns the folders of the programs that run beside the coppice command.
func applications() []string { return []string{"reports", "digest", "payments"} }

// programs are the coppice command and the tests' applications, built from the version of the code in source.
type programs struct{ source, coppice, pipeline, reports, digest, payments string }

// packagePath returns the folder of this package, relative to the repository.
func packagePath(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	path, err := filepath.Rel(compat.Root(t), dir)
	require.NoError(t, err)
	return path
}

// build builds the command and the applications in the folders more, from the module in source.
func build(t *testing.T, source string, more ...string) programs {
	t.Helper()
	bin := t.TempDir()
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", bin, "./cmd/coppice")
	for _, dir := range more {
		cmd.Args = append(cmd.Args, "./"+filepath.Join(packagePath(t), dir))
	}
	cmd.Dir = source
	succeed(t, cmd)
	path := func(name string) string { return filepath.Join(bin, name) }
	return programs{source, path("coppice"), path("cmd"), path("reports"), path("digest"), path("payments")}
}

// buildRelease is like build for a commit, which it takes from the repository's history. Only a recording uses it.
func buildRelease(t *testing.T, commit string, more ...string) programs {
	t.Helper()
	return build(t, releaseSource(t, commit), more...)
}

// releaseSource returns a folder with the files of a commit, and this package's present ones.
func releaseSource(t *testing.T, commit string) string {
	t.Helper()
	source := testrelease.Source(t, commit)
	here := filepath.Join(source, packagePath(t))
	require.NoError(t, os.RemoveAll(here))
	require.NoError(t, os.CopyFS(here, os.DirFS(".")))
	return source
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
	t.Cleanup(func() {
		_ = cmd.Wait() // the test's context has ended, which kills it
		if t.Failed() {
			t.Logf("%s:\n%.4000s", cmd, &p.out)
		}
	})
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
