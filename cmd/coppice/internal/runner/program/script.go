package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// MaxArgumentBytes limits a script, and each value that it gets as an argument or a variable. Linux refuses twice as much.
const MaxArgumentBytes = 64 << 10

// shellLine matches a first line that names a shell, and gives it no option that a script would miss.
var shellLine = regexp.MustCompile(`^#!.*[/ ](ba|da|a)?sh( -e)?\s*(\n|$)`)

// plainShellLine matches those that ask for nothing but a shell in a usual place.
var plainShellLine = regexp.MustCompile(`^#! *(\S*/env +(-S +)?)?((/usr|/usr/local|/opt/homebrew)?/bin/)?(ba|da|a)?sh( -e)?\s*(\n|$)`)

// IgnoresFirstLine reports whether a script's #! line asks for something that [Script] does not do, such as setting a variable.
func IgnoresFirstLine(text string) bool {
	return strings.HasPrefix(text, "#!") && !plainShellLine.MatchString(text)
}

// CheckScript refuses a text that cannot be run as a shell script.
func CheckScript(text string) error {
	switch {
	case strings.TrimSpace(text) == "":
		return errors.New("is empty")
	case len(text) > MaxArgumentBytes:
		return fmt.Errorf(`is longer than %d KiB; put it in a file, and run that with "command"`, MaxArgumentBytes>>10)
	case strings.HasPrefix(text, "#!") && !shellLine.MatchString(text):
		return errors.New(`always runs in a shell, which ignores the #! line; use "command" for another interpreter, or "set" for options`)
	}
	return nil
}

// ScriptArgs returns a command line that runs a script, for people to read. Unlike that of [Script], it is the same on every machine.
func ScriptArgs(text string) []string {
	return []string{"bash", "-e", "-o", "pipefail", "-c", strings.ReplaceAll(text, "\r\n", "\n"), "script"}
}

// Script returns the program that runs a shell script, and stops at its first error, also within a pipe. Arguments that are
// appended to it become $1 and so on.
func Script(text string) (*Program, error) {
	start, err := shell()
	if err != nil {
		return nil, err
	}
	return scriptIn(start, text), nil
}

// mayReadPipeStatus matches a script that reads PIPESTATUS, or that includes a file which might.
var mayReadPipeStatus = regexp.MustCompile(`PIPESTATUS|(^|[\n;&|({]|\b(then|else|do)\s)\s*(\.|source|eval)\s`)

func scriptIn(start []string, text string) *Program {
	trapIsSafe := isNewBash(start) || !mayReadPipeStatus.MatchString(text) // in bash 3.2, a trap's commands overwrite that variable
	if filepath.Base(start[0]) == "bash" && trapIsSafe && strings.Contains(strings.TrimSpace(text), "\n") {
		text = recordLine + text
	}
	return &Program{Path: start[0], Args: slices.Concat(start, ScriptArgs(text)[1:])}
}

// OldShell returns the path of the shell that runs scripts, unless it is bash 4.4 or newer. Other shells miss some failures.
func OldShell() string {
	if start, err := shell(); err == nil && !isNewBash(start) {
		return start[0]
	}
	return ""
}

func isNewBash(start []string) bool { return slices.Contains(start, "inherit_errexit") }

// lineSuffix turns the name of the outcome file into that of the file with the line at which a script stopped.
const lineSuffix = ".line"

// recordLine makes bash write that file. It shares the script's first line, so that the numbers stay right. It ignores failures in
// subshells and after "set +e", which need not end the script. It prints nothing, because lists show the last line of standard error.
const recordLine = `set -E; trap '{ [[ $BASH_SUBSHELL$- != 0*e* ]] || echo $LINENO >"$COPPICE_OUTCOME_FILE` + lineSuffix +
	`" || :; } 2>/dev/null' ERR; `

// exitStatus describes an exit code, with the line of the command that stopped a script.
func (a *attempt) exitStatus(code int) string {
	var line int
	found, err := a.readFile(outcomeFile+lineSuffix, maxStderrBytes, func(r io.ReadSeeker) error {
		_, err := fmt.Fscan(r, &line)
		return err
	})
	if found && err == nil {
		return fmt.Sprintf("exit status %d at line %d of the script", code, line)
	}
	return fmt.Sprintf("exit status %d", code)
}

var shell = sync.OnceValues(func() ([]string, error) { return findShell(exec.LookPath) }) //nolint:gochecknoglobals // a fact of the machine

// findShell returns the path and the first options of a shell that has pipefail. Each candidate is tried, because the sh of Debian 12
// lacks pipefail, and the bash of macOS lacks inherit_errexit, without which an error within $(...) does not stop a script.
func findShell(lookPath func(string) (string, error)) ([]string, error) {
	return newSearch(lookPath).shell()
}

func (s *search) shell() ([]string, error) {
	// A newer bash may follow the old one in PATH.
	dirs := slices.DeleteFunc(filepath.SplitList(s.getenv("PATH")), func(dir string) bool { return !filepath.IsAbs(dir) })
	dirs = slices.Concat([]string{""}, dirs, s.bashDirs())
	for _, candidate := range []string{"bash --norc -O inherit_errexit", "bash --norc", "sh"} {
		for _, dir := range dirs {
			args := strings.Fields(candidate)
			path := s.find(filepath.Join(dir, args[0]))
			if path == "" {
				continue
			}
			args[0] = path
			if runsScripts(args) {
				return args, nil
			}
		}
	}
	if s.sawWSL {
		return nil, errOnlyWSL
	}
	return nil, errors.New(`needs bash, or an sh with "set -o pipefail", to stop at an error within a pipe; install bash, or use "command"`)
}

// runsScripts tries a shell. A SIGHUP for the worker's process group reaches it too, and says nothing about the shell.
func runsScripts(args []string) bool {
	for range 100 {
		probe := exec.CommandContext(context.Background(), args[0], slices.Concat(args[1:], ScriptArgs(":")[1:])...) //nolint:gosec // G204: a shell
		probe.Env = []string{}
		err := probe.Run()
		if !endedByHangup(probe) {
			return err == nil
		}
	}
	return false
}

func endedByHangup(cmd *exec.Cmd) bool {
	return cmd.ProcessState != nil && cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGHUP
}
