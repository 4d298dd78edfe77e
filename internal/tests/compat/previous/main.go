package main

import (
	"context"
	"crypto/sha256"
	_ "embed" // for the exceptions
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/coppicehq/coppice/internal/tests/compat"
)

const module = "github.com/coppicehq/coppice"

//go:embed exceptions.txt
var exceptionsText string

// check is one run of a release's tests.
type check struct {
	root       string   // the repository
	workspace  string   // the folder for its copy, which is replaced
	commit     string   // of the release
	patterns   []string // such as ./engine/...
	flags      []string // of go test
	exceptions exceptions
	out        io.Writer
}

func main() {
	if err := runCommand(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runCommand(ctx context.Context) (err error) {
	c := check{commit: compat.LastCommit, out: os.Stdout}
	for _, name := range []string{"run", "short", "p", "parallel", "timeout"} {
		flag.Func(name, "as in go test", func(value string) error {
			c.flags = append(c.flags, "-"+name+"="+value)
			return nil
		})
	}
	flag.Parse()
	c.patterns = flag.Args()
	if c.exceptions, err = parseExceptions(exceptionsText); err != nil {
		return err
	}
	if c.root, err = os.Getwd(); err != nil {
		return err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	// The build cache goes by path, so a checkout always uses the same folder.
	c.workspace = filepath.Join(cache, fmt.Sprintf("coppice-previous-%.4x", sha256.Sum256([]byte(c.root))))
	if err := os.MkdirAll(cache, 0o750); err != nil {
		return err
	}
	lock := flock.New(c.workspace + ".lock")
	if err := lock.Lock(); err != nil {
		return fmt.Errorf("wait for another run: %w", err)
	}
	fmt.Fprintf(c.out, "The tests of %s and the current code are in %s\n", compat.LastVersion, c.workspace)
	err = c.run(ctx)
	return errors.Join(err, lock.Unlock())
}

// run prints the report, and returns an error if the current code breaks the release.
func (c *check) run(ctx context.Context) error {
	folders, err := c.assemble(ctx)
	if err != nil {
		return err
	}
	results, err := c.test(ctx, c.workspace, folders, c.flags...)
	if err != nil {
		return err
	}
	var r report
	rejected := false
	for _, folder := range folders {
		got := results[folder]
		if got.compileErrors != "" {
			rejected = true
			if got, err = c.testWhatCompiles(ctx, folder, &r); err != nil {
				return err
			}
		}
		r.add(folder, got, c.exceptions[folder])
	}
	if rejected {
		if err := c.compareAPI(ctx, &r); err != nil {
			return err
		}
	}
	r.print(c.out)
	return r.err()
}

// testWhatCompiles takes declarations out of a folder's tests until they run. If the errors are elsewhere, its result still has them.
func (c *check) testWhatCompiles(ctx context.Context, folder string, r *report) (*result, error) {
	s, err := readSuite(c.workspace, c.root, folder)
	if err != nil {
		return nil, err
	}
	flags := append([]string{"-gcflags=-e -l -dwarf=false"}, c.flags...) // without -e, the compiler stops after ten errors
	// The package is first compiled again alone, because go test reports a missing import in only one of the packages that have it.
	for {
		results, err := c.test(ctx, c.workspace, []string{folder}, flags...)
		if err != nil {
			return nil, err
		}
		if got := results[folder]; !s.reject(got.compileErrors) {
			r.addLosses(s)
			return got, nil
		}
		if err := s.write(c.workspace); err != nil {
			return nil, err
		}
	}
}

// compareAPI reports a failure unless every public name of every release is unchanged.
func (c *check) compareAPI(ctx context.Context, r *report) error {
	const folder, test = "internal/tests/compat", "TestReleasedAPIIsKept"
	results, err := c.test(ctx, c.root, []string{folder}, "-run=^"+test+"$")
	if err != nil {
		return err
	}
	if got := results[folder]; got.outcomes[test] != passed {
		r.fail("a compile error may come from a public name, because "+test+" did not pass", got.unexplainedOutput())
	}
	return nil
}
