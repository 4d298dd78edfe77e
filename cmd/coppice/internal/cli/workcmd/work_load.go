package workcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// maxReadings is how often the files are read if they keep changing.
const maxReadings = 10

// loading is one reading of a worker's files and flags.
type loading struct {
	*setup // incomplete if there are errors

	flags    *workFlags
	machine  workconfig.Machine
	paths    []string
	broken   []string // for each file that could not be read, the name of its pipeline, or "" if that is unknown
	errs     []*workconfig.FileError
	warnings []string
	declared []string            // NAME=VALUE for the secrets of all files, even broken ones
	missing  map[string][]string // what [workconfig.Machine.Lacks] got, by noun
}

// read reads the files, applies the flags and defaults, checks all that needs no database, and prints the warnings. A start,
// --dry-run and a reload share it, so that they cannot disagree.
func (f *workFlags) read(secrets *secret.Masker) *loading {
	l := f.readOnce()
	// If a deployment replaces the folder meanwhile, some files may be old and some new.
	for tries := 1; !maps.Equal(l.hashes, f.hashFiles()); tries++ {
		if tries == maxReadings {
			l.failFlagf("the files keep changing while they are read; try again when the copy has finished")
			break
		}
		l = f.readOnce()
	}
	l.mask(secrets)
	// A worker asks no question, because it may restart unattended in a container that has a terminal.
	f.app.WarnOfFile(l.warnings)
	return l
}

// mask adds the files' secrets to those of the process, and masks the errors and warnings, which may quote a file. After a failed
// reload, programs that were copied over the old ones run all the same, so their secrets stay masked. They fail no job yet.
func (l *loading) mask(secrets *secret.Masker) {
	secrets.AddForMasking(slices.Concat(l.declared, l.secretVariables)...)
	for _, e := range l.errs {
		e.Problem = secrets.Mask(e.Problem)
	}
	for i, warning := range l.warnings {
		l.warnings[i] = secrets.Mask(warning)
	}
}

func (f *workFlags) newLoading() *loading {
	return &loading{
		setup: &setup{Config: &workconfig.Config{}, slots: map[string]int{}, versions: map[string]fileVersion{}, emptyFolders: map[string]bool{}},
		flags: f, machine: workconfig.Machine{Env: f.app.Env, ResolvesLinks: f.reload}, missing: map[string][]string{},
	}
}

func (f *workFlags) readOnce() *loading {
	l := f.newLoading()
	l.hashes = f.hashFiles()
	if f.dryRun {
		l.machine.Lacks = func(noun, name string) { l.missing[noun] = append(l.missing[noun], name) }
	}
	shared := l.sharedCommand()
	if len(f.program) > 0 {
		l.addProgram(shared)
	} else {
		l.addFiles()
		l.selectKinds()
		l.share(shared)
		l.warnOfSubfolders()
		l.warnOfRootQueues()
	}
	l.fail("", f.apply(f.cmd, l.setup))
	slices.SortStableFunc(l.errs, func(a, b *workconfig.FileError) int { return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line) })
	return l
}

// load returns a setup that can replace old, from the files as they are now. The text of its error has a line for each mistake.
// It describes the reading in last, also after an error.
func (f *workFlags) load(old *setup, secrets *secret.Masker, last *reading) (*setup, error) {
	*last = newReading()
	l := f.read(secrets)
	last.secrets = namesOf(l.declared)
	l.checkReplaces(old)
	if len(l.errs) > 0 {
		return nil, errors.New(strings.Join(l.errorLines(), "\n"))
	}
	return l.setup, nil
}

// loadFirst is [workFlags.load] for a start or --dry-run. It also checks the settings of the connection, and prints the errors.
func (f *workFlags) loadFirst() (*setup, error) {
	l := f.read(new(secret.Masker))
	ofFiles := len(l.errs)
	ofConnection := f.app.CheckConnectionSettings()
	l.fail("", ofConnection...)
	if f.dryRun {
		if err := l.reportDryRun(); err != nil {
			return nil, err
		}
	}
	lines := l.errorLines()
	switch {
	case len(lines) == 0 && f.strict && len(l.warnings) > 0:
		return nil, errors.New("--strict: the check has warnings")
	case len(lines) == 0:
		return l.setup, nil
	case ofFiles == 0: // the first decides the exit code
		for _, line := range lines[1:] {
			fmt.Fprintln(f.app.Err, line)
		}
		return nil, ofConnection[0]
	case len(lines) == 1:
		return nil, app.Usage(f.cmd, "%s", lines[0])
	}
	f.app.Hint("%s", strings.Join(lines, "\n")) // a command's error would be cut short
	return nil, app.Usage(f.cmd, "found %s", human.Plural(len(l.errs), "error"))
}

// fail records the errors that are not nil. path is empty unless they are about a file.
func (l *loading) fail(path string, errs ...error) {
	for _, err := range errs {
		if usage, ok := errors.AsType[*app.UsageError](err); ok {
			err = errors.New(usage.Problem)
		}
		l.errs = append(l.errs, workconfig.FileErrors(path, err)...)
	}
}

func (l *loading) failFlagf(format string, args ...any) { l.fail("", fmt.Errorf(format, args...)) }

// sharedCommand returns the settings that flags give every command.
func (l *loading) sharedCommand() *program.Command {
	c := &program.Command{}
	for _, text := range l.flags.env {
		if variable, err := program.Variable(text, l.machine.Getenv); err != nil {
			l.failFlagf("--env: %v", err)
		} else {
			c.Env = append(c.Env, variable)
		}
	}
	for text := range strings.SplitSeq(strings.Join(l.flags.fatalCodes, ","), ",") {
		if code, err := input.Int(text); err == nil && code >= 1 && code <= 255 {
			c.FatalCodes = append(c.FatalCodes, int(code))
		} else if len(l.flags.fatalCodes) > 0 {
			l.failFlagf("invalid --fatal-code %s: expected 1 to 255", strconv.Quote(text))
		}
	}
	return c
}

// addProgram adds the kinds that the program of the command line runs.
func (l *loading) addProgram(command *program.Command) {
	dir, err := os.Getwd()
	if err == nil {
		command.Work, err = program.Find(l.flags.program, dir, command.Env)
	}
	l.fail("", err)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(l.flags.kinds))) {
		kind := &workconfig.Kind{Name: name, Command: command}
		if invalid := cmp.Or(tree.CheckKind(name), checkRegistration(kind)); invalid != nil {
			l.failFlagf("--kind: %v", invalid)
		}
		if strings.Contains(name, ",") {
			l.warnings = append(l.warnings, fmt.Sprintf("%q is one kind; for several, repeat --kind", name))
		}
		l.Kinds = append(l.Kinds, kind)
	}
}

// selectKinds applies --kind to the files.
func (l *loading) selectKinds() {
	if len(l.flags.kinds) == 0 {
		return
	}
	known := l.kindNames()
	for _, name := range l.flags.kinds {
		if !slices.Contains(known, name) && len(l.broken) == 0 { // otherwise a broken file may have it
			l.failFlagf("--kind: %s has no kind %q; it has %s",
				strings.Join(l.flags.configs, ", "), name, human.OneLine(strings.Join(known, ", "), 1000))
		}
	}
	l.only = l.flags.kinds
	l.Kinds = slices.DeleteFunc(l.Kinds, func(k *workconfig.Kind) bool { return !l.selects(k.Name) })
}

// share gives the commands of the files the settings of the flags, on which their warnings depend.
func (l *loading) share(shared *program.Command) {
	a := l.flags.app
	for _, file := range l.configs {
		l.warnings = append(l.warnings, file.WarningsWith(shared.Env)...)
		l.secretVariables = append(l.secretVariables, file.SecretVariables(shared.Env)...)
	}
	for _, file := range l.pipelines {
		l.warnings = append(l.warnings, file.WarningsWith(shared.Env)...)
		for _, mistake := range file.Mistakes {
			if l.flags.dryRun {
				l.fail(file.Path, mistake)
			} else {
				l.warnings = append(l.warnings, fmt.Sprintf("%s: %v", file.Path, mistake))
			}
		}
		l.secretVariables = append(l.secretVariables, file.SecretVariables(shared.Env)...)
		file.Env = shared.Env
		file.FatalCodes = shared.FatalCodes
		file.ReadFile = func(ctx context.Context, e *workconfig.Each) ([]tabular.Row, error) {
			return jobcmd.ReadEach(ctx, a, e, true)
		}
	}
	for _, kind := range l.Kinds {
		if c := kind.Command; c != nil {
			c.Env = slices.Concat(shared.Env, c.Env)
			if c.FatalCodes == nil {
				c.FatalCodes = shared.FatalCodes
			}
		}
	}
}
