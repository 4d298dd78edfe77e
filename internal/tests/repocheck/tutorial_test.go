package repocheck_test

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
)

// tutorialPatience is how long one block of a tutorial may take, with all its repetitions.
const tutorialPatience = 5 * time.Minute

// TestTutorialsPrintWhatTheyShow follows each tutorial as a reader would: in one shell, in an empty folder and with a new private
// server. The text after a code block's opening fence says what the test does with the block:
//
//	yaml, python   saves it as the file that the comment in its first line names
//	sh run         runs it, and requires that every command succeeds
//	sh run fails   runs it, and requires the exit code 1
//	sh run repeat  runs it until the output matches, because the output depends on workers in the background
//	text           compares it with the output of the block before it; see [showsOutput]
//	sh             nothing
func TestTutorialsPrintWhatTheyShow(t *testing.T) {
	t.Parallel()
	skipUnlessReadmeCheck(t)
	bin := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", bin, "./cmd/coppice")
	build.Dir = root(t)
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)

	pages, err := fs.Glob(os.DirFS(root(t)), "docs/tutorial-*.md")
	require.NoError(t, err)
	require.NotEmpty(t, pages)
	for _, page := range append(pages, "docs/operations/daily-deployment.md") {
		t.Run(path.Base(page), func(t *testing.T) {
			t.Parallel()
			// The other tutorials need the Python tools, which may be in root's home.
			startShell(t, bin, page == "docs/tutorial-pipeline.md").follow(t, codeBlocks(withoutTickSoon(read(t, page))))
		})
	}
}

// withoutTickSoon moves a nightly schedule by twelve hours if it could start a run during the test.
func withoutTickSoon(page string) string {
	if time.Now().UTC().Hour() < 6 { // 04:00 in Berlin is 02:00 or 03:00 UTC
		return strings.ReplaceAll(page, "0 4 * * *", "0 16 * * *")
	}
	return page
}

// readerShell is a bash process that keeps its variables and background jobs from one block to the next.
type readerShell struct {
	dir       string
	input     io.Writer
	exitCodes chan string // one for each script; closed when bash ends
}

func startShell(t *testing.T, bin string, neverAsRoot bool) *readerShell {
	t.Helper()
	s := &readerShell{dir: t.TempDir(), exitCodes: make(chan string, 1)}
	bash := exec.CommandContext(t.Context(), "bash", "-o", "pipefail")
	bash.Dir = s.dir
	bash.Env = append(os.Environ(), pglocal.CacheDirEnv+"="+databaseFolder(t), "COPPICE_DATABASE_URL=", "COPPICE_ARCHIVE_DIR=", "CLONE="+root(t),
		"PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	if neverAsRoot && os.Geteuid() == 0 {
		asOrdinaryUser(t, bash, bin)
	}
	input, err := bash.StdinPipe()
	require.NoError(t, err)
	output, err := bash.StdoutPipe()
	require.NoError(t, err)
	// Unlike the default SIGKILL, SIGTERM lets the trap below stop the workers of a tutorial that has failed.
	bash.Cancel = func() error { return bash.Process.Signal(syscall.SIGTERM) }
	bash.WaitDelay = time.Minute
	require.NoError(t, bash.Start())
	t.Cleanup(func() { _ = bash.Wait() })
	go func() {
		defer close(s.exitCodes)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			s.exitCodes <- lines.Text()
		}
	}()
	s.input = input
	s.run(t, `trap 'exit_code=$?' ERR; trap 'kill $(jobs -p); wait' EXIT`)
	if neverAsRoot {
		_, exitCode := s.run(t, `test "$EUID" != 0`)
		require.Equal(t, "0", exitCode, "the shell is root's")
	}
	return s
}

// asOrdinaryUser makes a shell run as the account nobody, with the shell's folder as its home and the private server there.
func asOrdinaryUser(t *testing.T, bash *exec.Cmd, bin string) {
	t.Helper()
	const nobody = 65534
	setpriv, err := exec.LookPath("setpriv")
	if err != nil {
		t.Skip("root needs setpriv to become an ordinary user")
	}
	for _, folder := range []string{filepath.Dir(bin), filepath.Dir(bash.Dir)} {
		require.NoError(t, os.Chmod(folder, 0o755))
	}
	require.NoError(t, os.Chown(bash.Dir, nobody, nobody))
	become := []string{fmt.Sprint("--reuid=", nobody), fmt.Sprint("--regid=", nobody), "--clear-groups"}
	bash.Path = setpriv
	bash.Args = slices.Concat([]string{setpriv}, become, bash.Args)
	bash.Env = append(bash.Env, "HOME="+bash.Dir, "USER=nobody", "LOGNAME=nobody", "XDG_CACHE_HOME=", pglocal.CacheDirEnv+"=")
	t.Cleanup(func() { // a tutorial that has failed leaves its server running
		stop := exec.Command(setpriv, append(become, filepath.Join(bin, "coppice"), "db", "stop", "--force")...)
		stop.Env = bash.Env
		out, err := stop.CombinedOutput()
		assert.NoError(t, err, "%s", out)
	})
}

// run returns what a script prints to both streams, and the exit code of the last command that failed, or "0".
func (s *readerShell) run(t *testing.T, script string) (output, exitCode string) {
	t.Helper()
	fmt.Fprintf(s.input, "exit_code=0; {\n%s\n} < /dev/null > .output 2>&1; echo $exit_code\n", script)
	select {
	case exitCode = <-s.exitCodes:
	case <-time.After(tutorialPatience):
	}
	text, err := os.ReadFile(filepath.Join(s.dir, ".output"))
	require.NoError(t, err)
	require.NotEmpty(t, exitCode, "the script hung, or ended the shell:\n%s\n%s", script, text)
	return string(text), exitCode
}

func (s *readerShell) follow(t *testing.T, blocks []codeBlock) {
	t.Helper()
	checked := false
	for i := 0; i < len(blocks); i++ {
		switch block := blocks[i]; block.info {
		case "yaml", "python":
			name := regexp.MustCompile(`^# ([\w/]+\.\w+)\n`).FindStringSubmatch(block.text)
			require.NotNil(t, name, "the first line names no file:\n%s", block.text)
			s.run(t, "touch "+name[1]) // so that the shell's user owns it
			require.NoError(t, os.WriteFile(filepath.Join(s.dir, name[1]), []byte(block.text), 0o600))
		case "sh run", "sh run fails", "sh run repeat":
			shown := omitted
			if i+1 < len(blocks) && blocks[i+1].info == "text" {
				i++
				shown = blocks[i].text
			}
			if strings.Contains(block.text, "coppice db stop") {
				s.assertInvariants(t)
				checked = true
			}
			s.requireOutput(t, block, shown)
		default:
			require.Equal(t, "sh", block.info, "a block that would not be checked:\n%s", block.text)
		}
	}
	assert.True(t, checked, "a tutorial ends with coppice db stop")
}

func (s *readerShell) requireOutput(t *testing.T, block codeBlock, shown string) {
	t.Helper()
	wantCode := "0"
	if block.info == "sh run fails" {
		wantCode = "1"
	}
	began := time.Now()
	for {
		output, code := s.run(t, block.text)
		if code == wantCode && showsOutput(shown, output) {
			return
		}
		if block.info != "sh run repeat" || time.Since(began) > tutorialPatience {
			t.Fatalf("%s\nexited with %s (expected %s), and printed:\n%s\nThe page shows:\n%s", block.text, code, wantCode, output, shown)
		}
		time.Sleep(200 * time.Millisecond) // like a reader, the test gets no signal from the workers
	}
}

func (s *readerShell) assertInvariants(t *testing.T) {
	t.Helper()
	settings, _ := s.run(t, `echo "$COPPICE_SCHEMA $COPPICE_DATABASE_URL"`)
	schema, url, _ := strings.Cut(strings.TrimSpace(settings), " ")
	require.NotEmpty(t, url)
	pool, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{Schema: schema})
	require.NoError(t, err)
	testcheck.AssertInvariants(t, client.Store())
}
