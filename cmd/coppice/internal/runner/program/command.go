package program

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
)

// Command says how the jobs of a kind are run.
type Command struct {
	Work       *Program
	Finalize   *Program // nil: Work
	Dir        string   // the working directory; empty: the worker's
	Env        []string // NAME=VALUE, added to what programs inherit
	FatalCodes []int    // the exit codes that dead-letter a job; nil: 65

	// HasMoved reports whether the folder of these paths was deleted, so that the next try gets others. It may be nil.
	HasMoved func() bool
}

// Program is an executable file and its arguments.
type Program struct {
	Path string   // absolute
	Args []string // including the name
}

// Find locates the program args[0]. A name with a separator is relative to dir. Any other is searched for in PATH, which
// env may override.
func Find(args []string, dir string, env []string) (*Program, error) {
	name := args[0]
	if name == "" {
		return nil, errors.New("the program's name is empty (is a shell variable unset?)")
	}
	local := name
	if !filepath.IsAbs(name) {
		local = filepath.Join(dir, name)
	}
	quoted := fmt.Sprintf("%q", clip.String(name, 200))
	if filepath.Base(name) != name {
		path, err := exec.LookPath(local)
		if err == nil {
			return &Program{path, args}, checkInterpreter(path)
		}
		if info, statErr := os.Stat(local); statErr == nil && info.IsDir() {
			return nil, fmt.Errorf("program %s is a directory", quoted)
		} else if errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("program %s is not executable; run chmod +x on it, or name its interpreter first", quoted)
		}
	} else if path, err := newSearch(exec.LookPath).inPath(name, dir, env); err != nil {
		return nil, err
	} else if path != "" {
		return &Program{path, args}, checkInterpreter(path)
	} else if info, err := os.Stat(local); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("program %s is not in PATH; for the file in %s, write ./%s", quoted, dir, name)
	}
	switch {
	case strings.ContainsAny(name, " |;"):
		return nil, fmt.Errorf("program %s not found; give each argument separately, or run a shell line with sh -c", quoted)
	case filepath.Base(name) == name:
		return nil, fmt.Errorf("program %s not found in PATH", quoted)
	}
	return nil, fmt.Errorf("program %s not found: there is no file %s", quoted, local)
}

// inPath returns the path of a program in PATH, or "".
func (s *search) inPath(name, dir string, env []string) (string, error) {
	list := s.getenv("PATH")
	for _, variable := range env {
		if value, ok := strings.CutPrefix(variable, "PATH="); ok {
			list = value
		}
	}
	for _, entry := range slices.DeleteFunc(filepath.SplitList(list), func(entry string) bool { return entry == "" }) {
		if !filepath.IsAbs(entry) {
			entry = filepath.Join(dir, entry)
		}
		if path := s.find(filepath.Join(entry, name)); path != "" {
			return path, nil
		}
	}
	if !s.sawWSL {
		return "", nil
	}
	for _, entry := range s.bashDirs() {
		if path := s.find(filepath.Join(entry, name)); path != "" {
			return path, nil
		}
	}
	return "", fmt.Errorf("%w; to use the launcher anyway, give its full path", errOnlyWSL)
}

// checkInterpreter rejects a script that the system would refuse to start, with an error that does not name the cause.
func checkInterpreter(path string) error {
	if os.PathSeparator != '/' {
		return nil
	}
	file, err := os.OpenFile(path, os.O_RDONLY|withoutPolling, 0) //nolint:gosec // G304: the user names the program
	if err != nil {
		return nil // a binary need not be readable
	}
	defer func() { _ = file.Close() }()
	start := make([]byte, 256)
	n, _ := file.Read(start)
	line, _, _ := strings.Cut(string(start[:n]), "\n")
	interpreter, isScript := strings.CutPrefix(line, "#!")
	words := strings.Fields(interpreter)
	switch {
	case input.MarkedEncoding(start[:n]) != "":
		return fmt.Errorf("%s begins with a byte order mark; save it as UTF-8 without one", path)
	case !isScript && slices.Contains(start[:n], 0): // a binary
		return nil
	case !isScript || len(words) == 0:
		return fmt.Errorf("%s does not begin with a line such as #!/bin/sh; add one, or name its interpreter first", path)
	case strings.HasSuffix(line, "\r"):
		return fmt.Errorf("%s has Windows line endings (CRLF); save it with LF", path)
	}
	if _, err := os.Stat(words[0]); err != nil && filepath.IsAbs(words[0]) {
		return fmt.Errorf("the interpreter of %s, %s, does not exist", path, words[0])
	}
	return nil
}

// CheckVariableName checks the name of an environment variable.
func CheckVariableName(name string) error {
	if name == "" || strings.ContainsAny(name, "= \x00") {
		return fmt.Errorf("invalid variable name %q", clip.String(name, 60))
	}
	return nil
}

// Variable returns NAME=VALUE for text of that form, or for the name of one of the worker's variables.
func Variable(text string, getenv func(name string) string) (string, error) {
	name, value, hasValue := strings.Cut(text, "=")
	if err := CheckVariableName(name); err != nil {
		return "", err
	}
	if !hasValue {
		if value = getenv(name); value == "" {
			return "", fmt.Errorf("the variable %s is not set", name)
		}
	}
	return name + "=" + value, nil
}
