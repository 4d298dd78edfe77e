package pglocal

import (
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// missingPartError reports that this system lacks something that a program of PostgreSQL is linked to.
type missingPartError struct{ program, part, remedy string }

func (e *missingPartError) Error() string {
	return fmt.Sprintf("%s needs %s, which this system lacks; %s", filepath.Base(e.program), e.part, e.remedy)
}

var (
	// missingLibrary matches what the loaders of glibc, musl and macOS print.
	missingLibrary = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`shared libraries: (\S+): cannot open|Error loading shared library (\S+): No such|Library not loaded: (\S+)`)
	})
	missingVersion = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("(\\S+): version `(\\S+)' not found") })
)

// statusDLLNotFound is the exit code with which Windows refuses a program. It does not say which library is missing.
const statusDLLNotFound = 0xC0000135

// missingPart returns what a program that has failed with this output lacks, or nil if it has failed for another reason.
func missingPart(program, output string, err error) error {
	var names []string
	for line := range strings.Lines(output) {
		if match := missingLibrary().FindStringSubmatch(line); match != nil {
			names = append(names, strings.Join(match[1:], ""))
		}
	}
	if len(names) > 0 {
		names = slices.Compact(slices.Sorted(slices.Values(names)))
		return &missingPartError{program, strings.Join(names, ", "), "install " + packagesOf(names)}
	}
	if match := missingVersion().FindStringSubmatch(output); match != nil {
		return &missingPartError{program, "version " + match[2] + " of " + filepath.Base(match[1]), "upgrade that library"}
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && uint32(exit.ExitCode()) == statusDLLNotFound {
		return &missingPartError{program, "a DLL", "install the Microsoft Visual C++ Redistributable, which is the usual cause"}
	}
	if loader := loaderOf(program); loader != "" && errors.Is(err, fs.ErrNotExist) { // the error names the program, which exists
		return &missingPartError{program, "the loader " + loader, "it was built for a system with another C library"}
	}
	return nil
}

func packagesOf(libraries []string) string {
	if len(libraries) == 1 {
		return "the package that has this library"
	}
	return "the packages that have these libraries"
}
