package worker

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/validate"
)

// maxReadings is how often the files are read if they keep changing.
const maxReadings = 10

// Loading is one reading of a worker's files and flags.
type Loading struct {
	*setup // incomplete if there are errors

	flags    *Options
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
func (f *Options) read(secrets *secret.Masker) *Loading {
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
	for _, warning := range l.warnings {
		f.Hint("warning: %s", warning)
	}
	return l
}

// mask adds the files' secrets to those of the process, and masks the errors and warnings, which may quote a file. After a failed
// reload, programs that were copied over the old ones run all the same, so their secrets stay masked.
func (l *Loading) mask(secrets *secret.Masker) {
	secrets.AddForMasking(slices.Concat(l.declared, l.secretVariables)...)
	for _, e := range l.errs {
		e.Problem = secrets.Mask(e.Problem)
	}
	for i, warning := range l.warnings {
		l.warnings[i] = secrets.Mask(warning)
	}
	for _, mistakes := range l.mistakes {
		for i, m := range mistakes {
			mistakes[i].Problem = secrets.Mask(m.Problem)
		}
	}
}

func (f *Options) newLoading() *Loading {
	return &Loading{
		setup: &setup{
			Config: &workconfig.Config{}, slots: map[string]int{}, mistakes: map[string][]workconfig.Mistake{},
			versions: map[string]fileVersion{}, emptyFolders: map[string]bool{},
		},
		flags: f, machine: workconfig.Machine{Env: f.Getenv, ResolvesLinks: f.Reload}, missing: map[string][]string{},
	}
}

func (f *Options) readOnce() *Loading {
	l := f.newLoading()
	l.hashes = f.hashFiles()
	if f.DryRun {
		l.machine.Lacks = func(noun, name string) { l.missing[noun] = append(l.missing[noun], name) }
	}
	shared := l.sharedCommand()
	if len(f.Program) > 0 {
		l.addProgram(shared)
	} else {
		l.addFiles()
		l.selectKinds()
		l.share(shared)
		l.warnOfSubfolders()
		l.warnOfRootQueues()
	}
	l.fail("", f.apply(l.setup))
	slices.SortStableFunc(l.errs, func(a, b *workconfig.FileError) int { return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line) })
	return l
}

// load returns a setup that can replace old, from the files as they are now. The text of its error has a line for each mistake.
// It describes the reading in last, also after an error.
func (f *Options) load(old *setup, secrets *secret.Masker, last *reading) (*setup, error) {
	*last = newReading()
	l := f.read(secrets)
	last.secrets = namesOf(l.declared)
	l.checkReplaces(old)
	l.refuseNewMistakes(old)
	if len(l.errs) > 0 {
		return nil, errors.New(strings.Join(l.ErrorLines(), "\n"))
	}
	return l.setup, nil
}

// Read reads the files for a start or --dry-run, and prints the warnings. It adds the given errors to those that it finds.
func (f *Options) Read(others ...error) *Loading {
	l := f.read(new(secret.Masker))
	l.fail("", others...)
	return l
}

// fail records the errors that are not nil. path is empty unless they are about a file.
func (l *Loading) fail(path string, errs ...error) {
	for _, err := range errs {
		l.errs = append(l.errs, workconfig.FileErrors(path, err)...)
	}
}

func (l *Loading) failFlagf(format string, args ...any) { l.fail("", fmt.Errorf(format, args...)) }

// sharedCommand returns the settings that flags give every command.
func (l *Loading) sharedCommand() *program.Command {
	c := &program.Command{}
	for _, text := range l.flags.Env {
		if variable, err := program.Variable(text, l.machine.Getenv); err != nil {
			l.failFlagf("--env: %v", err)
		} else {
			c.Env = append(c.Env, variable)
		}
	}
	for text := range strings.SplitSeq(strings.Join(l.flags.FatalCodes, ","), ",") {
		if code, err := input.Int(text); err == nil && code >= 1 && code <= 255 {
			c.FatalCodes = append(c.FatalCodes, int(code))
		} else if len(l.flags.FatalCodes) > 0 {
			l.failFlagf("invalid --fatal-code %s: expected 1 to 255", strconv.Quote(text))
		}
	}
	return c
}

// addProgram adds the kinds that the program of the command line runs.
func (l *Loading) addProgram(command *program.Command) {
	dir, err := os.Getwd()
	if err == nil {
		command.Work, err = program.Find(l.flags.Program, dir, command.Env)
	}
	l.fail("", err)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(l.flags.Kinds))) {
		kind := &workconfig.Kind{Name: name, Command: command}
		if invalid := cmp.Or(validate.Kind(name), checkRegistration(kind)); invalid != nil {
			l.failFlagf("--kind: %v", invalid)
		}
		if strings.Contains(name, ",") {
			l.warnings = append(l.warnings, fmt.Sprintf("%q is one kind; for several, repeat --kind", name))
		}
		l.Kinds = append(l.Kinds, kind)
	}
}

// selectKinds applies --kind to the files.
func (l *Loading) selectKinds() {
	if len(l.flags.Kinds) == 0 {
		return
	}
	known := l.kindNames()
	for _, name := range l.flags.Kinds {
		if !slices.Contains(known, name) && len(l.broken) == 0 { // otherwise a broken file may have it
			l.failFlagf("--kind: %s has no kind %q; it has %s",
				strings.Join(l.flags.Configs, ", "), name, human.OneLine(strings.Join(known, ", "), 1000))
		}
	}
	l.only = l.flags.Kinds
	l.Kinds = slices.DeleteFunc(l.Kinds, func(k *workconfig.Kind) bool { return !l.selects(k.Name) })
}

// share gives the commands of the files the settings of the flags, on which their warnings depend.
func (l *Loading) share(shared *program.Command) {
	for _, file := range l.configs {
		l.warnings = append(l.warnings, file.WarningsWith(shared.Env)...)
		if mistakes := file.MistakesWith(shared.Env); len(mistakes) > 0 {
			l.noteMistakes(mistakes[0].File, mistakes)
		}
		l.secretVariables = append(l.secretVariables, file.SecretVariables(shared.Env)...)
	}
	for _, file := range l.pipelines {
		l.warnings = append(l.warnings, file.WarningsWith(shared.Env)...)
		l.noteMistakes(file.Name, file.MistakesWith(shared.Env))
		l.secretVariables = append(l.secretVariables, file.SecretVariables(shared.Env)...)
		file.Env = shared.Env
		file.FatalCodes = shared.FatalCodes
		file.ReadFile = l.flags.ReadFile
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
