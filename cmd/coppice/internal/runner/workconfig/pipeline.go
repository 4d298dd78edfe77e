package workconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// StepKindPrefix begins the kinds of the steps in a file without a name. It keeps a worker of the kind "build" from taking a step
// with that name.
const StepKindPrefix = "run:"

// failureStep is the name of [Pipeline.OnFailure].
const failureStep = "on_failure"

// Pipeline is a pipeline file: a worker's configuration with steps. Its kinds are those that steps fan out to.
type Pipeline struct {
	Config
	Name      string               // may be empty
	Params    []scheduletype.Param // in the order of the file
	Zone      string               // of dates and of the schedule; may be empty
	Schedule  *Schedule            // may be nil
	Deadline  time.Duration        // of a run; 0: none
	Steps     []*Step              // in the order of the file
	OnFailure *Step                // may be nil

	Description string // may be empty
	Path        string // of the file; absolute
	Digest      string // of its text, apart from the name and line endings
	DateNote    string // see [Pipeline.NoteDates]

	byName map[string]*Step // the steps that were read from the file
	inner  map[string]*Step // the inner steps, by kind
}

// Step returns the step with a name, or nil.
func (p *Pipeline) Step(name string) *Step {
	if len(p.byName) == len(p.Steps) { // otherwise the caller has set the steps
		return p.byName[name]
	}
	if i := slices.IndexFunc(p.Steps, func(s *Step) bool { return s.Name == name }); i >= 0 {
		return p.Steps[i]
	}
	return nil
}

// StepOf returns the step whose job or rows have a kind, or nil.
func (p *Pipeline) StepOf(kind string) *Step {
	if name, ok := strings.CutPrefix(kind, p.kindPrefix()); ok {
		return p.Step(name)
	}
	return nil
}

func (p *Pipeline) kindPrefix() string {
	if p.Name == "" {
		return StepKindPrefix
	}
	return p.Name + ":"
}

// IsLast reports whether no step depends on s.
func (p *Pipeline) IsLast(s *Step) bool { return !s.needed }

type pipelineLoader struct {
	*loader
	*Pipeline
	values map[*Step]value
	needs  int // of all steps so far

	defaults     *value // may be nil
	defaultsSize int    // how many values they add to each step

	// These are set while inner steps are read. Steps and byName then have only those.
	outer   *Step
	outside map[string]*Step // the steps of the file, by name
}

func newPipelineLoader(path string, getenv func(name string) string) *pipelineLoader {
	p := &Pipeline{byName: map[string]*Step{}}
	return &pipelineLoader{
		loader:   &loader{config: &p.Config, path: path, getenv: getenv, sampleParams: map[string]string{}, found: map[[2]string]string{}},
		Pipeline: p, values: map[*Step]value{},
	}
}

// LoadPipeline reads and checks a pipeline in YAML or JSON. Its errors name the file, the line and the field.
func LoadPipeline(path string, getenv func(name string) string) (*Pipeline, error) {
	l := newPipelineLoader(path, getenv)
	err := l.loadPipeline()
	var secrets secret.Masker
	if getenv == nil { // the secrets are not required, but this process may have them
		getenv = os.Getenv
	}
	secrets.Add(l.SecretsIn(getenv)...)
	for i, warning := range l.Warnings {
		l.Warnings[i] = secrets.Mask(warning)
	}
	for i, m := range l.mistakes {
		l.mistakes[i].Problem = secrets.Mask(m.Problem)
	}
	return l.Pipeline, secrets.MaskError(err)
}

func (l *pipelineLoader) loadPipeline() error {
	err := l.load(l.path, func(text string, mustBeJSON bool) error {
		invalid := l.parse(text, mustBeJSON)
		l.Path, _ = filepath.Abs(l.path) // load has reported its error
		l.Digest = digestOf(text, l.Name)
		return invalid
	})
	l.found = nil
	l.values = nil
	l.defaults = nil
	l.reading = reading{}
	return err
}

// ReadPipeline is [LoadPipeline] for a file that runs on other machines. It looks up no program, directory, variable or secret, so
// the pipeline has its shape and settings, but cannot be run.
func ReadPipeline(path string) (*Pipeline, error) { return LoadPipeline(path, nil) }

// stepsField matches the line with which the steps usually begin.
var stepsField = regexp.MustCompile(`(^|[\r\n])steps:`)

// stepsInJSON matches steps of which one runs something, which data is unlikely to have.
var stepsInJSON = regexp.MustCompile(`(?s)"steps"\s*:?\s*\{.*"(command|script|wait_for)"`)

// IsPipeline reports whether a file is meant as a pipeline, even an invalid one, and not as a worker's configuration or a tree
// document. It is false for a file that cannot be read, or that can be read only once, such as a pipe.
func IsPipeline(path string) bool {
	is, _ := Recognize(path)
	return is
}

// Recognize is [IsPipeline]. If the file is invalid JSON that only resembles a pipeline, it also returns the syntax error.
func Recognize(path string) (is bool, invalid error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false, nil
	}
	_ = new(loader).load(path, func(text string, mustBeJSON bool) error {
		if !strings.Contains(text, "steps") {
			return nil
		}
		node, err := parseSyntax(text, mustBeJSON, "steps")
		if err == nil {
			_, is = value{node: node}.field("steps")
		} else {
			is = stepsField.MatchString(text) || (mustBeJSON && stepsInJSON.MatchString(text))
			if is && !stepsField.MatchString(text) {
				invalid = err
			}
		}
		return err
	})
	return is, invalid
}

func (l *pipelineLoader) parse(text string, mustBeJSON bool) error {
	node, err := l.parseSyntax(text, mustBeJSON, "steps")
	if err != nil {
		return err
	}
	root, known := value{node: node}, l.settings()
	delete(known, "queues")                          // the steps name them
	known["$schema"] = parsed(new(string), verbatim) // for editors
	known["name"] = parsed(&l.Name, pipelineName)
	known["description"] = description(&l.Description)
	known["zone"] = parsed(&l.Zone, zoneName)
	known["params"] = func(v value) error { return v.entries(l.addParam) }
	known["deadline"] = duration(&l.Deadline, time.Millisecond, tree.MaxDuration)
	// These need the name and the params, wherever the file has them.
	later := []struct {
		name  string
		read  func(value) error
		value *value
	}{
		{name: "schedule", read: l.readSchedule},
		{name: "kinds", read: known["kinds"]},
		{name: "defaults", read: l.readDefaults},
		{name: "steps", read: l.readSteps},
		{name: failureStep, read: l.readFailureStep},
	}
	for i := range later {
		known[later[i].name] = kept(&later[i].value)
	}
	l.noteLines(root)
	var list listError
	list.add(root.object(known))
	if list.orNil() != nil && !l.canContinue(root, known) {
		return &list
	}
	for _, field := range later {
		if field.value == nil {
			continue
		}
		err = field.read(*field.value)
		list.add(err)
		if err != nil && (field.name == "defaults" || (field.name == "kinds" && len(l.Kinds) == 0)) { // the steps depend on them
			break
		}
	}
	if list.orNil() == nil && len(l.Steps) == 0 {
		return root.errorf(`"steps" must have at least one step`)
	}
	if list.orNil() == nil {
		l.findSilentConditions()
		l.findArrayRows()
		l.warnOfTimes(time.Now())
	}
	return list.orNil()
}

// canContinue reports whether the fields on which others depend are sound, although the top of the file has an error. Otherwise that
// error would cause false ones.
func (l *pipelineLoader) canContinue(root value, known fields) bool {
	basic := []string{"name", "zone", "params", "kinds", "defaults"}
	scratch := newPipelineLoader(l.path, nil)
	return root.entries(func(name, entry value) error {
		switch field := name.node.Value; {
		case known[field] == nil:
			if meant := input.Nearest(field, slices.Sorted(maps.Keys(known))); meant == "" || slices.Contains(basic, meant) {
				return name.unknownField(known)
			}
		case entry.isNull():
		case field == "params":
			return entry.entries(scratch.addParam)
		case slices.Contains(basic, field):
			return known[field](entry)
		}
		return nil
	}) == nil
}

// validName matches what can be the name of a schedule and of a queue, and the part of a kind before its colon.
var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

func pipelineName(name string) (string, error) {
	switch {
	case !validName.MatchString(name):
		return "", errors.New(`expected 1 to 64 characters of A-Z, a-z, 0-9 and "._-", beginning with a letter or digit`)
	case name+":" == StepKindPrefix, name+":" == params.RootKindPrefix, strings.HasPrefix(name, "coppice."):
		return "", fmt.Errorf("%q is reserved for the kinds of other jobs; choose another name", name)
	}
	return name, nil
}

// maxDependencies limits the dependencies of all steps together, which an alias can multiply even in a small file.
const maxDependencies = 100 * MaxSteps

func (l *pipelineLoader) readSteps(v value) error {
	if err := cmp.Or(v.entries(l.addStep), checkExpansion(v)); err != nil {
		return err
	}
	dependencies := 0
	var list listError
	for _, s := range l.Steps { // only now, since "each" may name a later one
		if err := l.step(s, l.values[s]); err != nil {
			list.add(err)
			l.clearStep(s)
		}
		if list.isFull() {
			return &list
		}
		if dependencies += len(s.Job.After); dependencies > maxDependencies {
			return l.values[s].errorf("the steps have more than %d dependencies in all; put one step between two large groups", maxDependencies)
		}
		for _, name := range s.Job.After {
			if dependency := l.Step(name); dependency != nil {
				dependency.needed = true
			}
		}
	}
	for range maxErrors {
		invalid, err := l.findInvalidJob(l.Steps)
		list.add(err)
		if err == nil {
			list.add(l.checkOwnNeeds(), l.passOnConditions())
		}
		if invalid == nil {
			break
		}
		l.clearStep(invalid)
	}
	return list.orNil()
}

// clearStep empties a step that has an error, so that the check can continue with the steps that refer to it.
func (l *pipelineLoader) clearStep(s *Step) { *s = *newStep(l.prefix(), s.Name) }

func (l *pipelineLoader) readFailureStep(v value) error {
	l.OnFailure = newStep(l.kindPrefix(), failureStep)
	l.values[l.OnFailure] = v
	if err := l.step(l.OnFailure, v); err != nil {
		return err
	}
	return l.checkJobs(l.OnFailure)
}

// checkJobs checks steps as the children of one job, and moves an error to its place in the file.
func (l *pipelineLoader) checkJobs(steps ...*Step) error {
	_, err := l.findInvalidJob(steps)
	return err
}

// findInvalidJob is checkJobs, and also returns the step with the error, if that is known.
func (l *pipelineLoader) findInvalidJob(steps []*Step) (*Step, error) {
	document := treedoc.Job{Kind: tree.GroupKind}
	for _, s := range steps {
		document.Children = append(document.Children, &s.Job)
	}
	_, err := document.Plan()
	invalid, ok := errors.AsType[*treedoc.Error](err)
	if !ok {
		return nil, err
	}
	var index int
	var path string
	if n, _ := fmt.Sscanf(invalid.Path, "children[%d].%s", &index, &path); n == 0 {
		return nil, err
	}
	if end := strings.IndexAny(path, ".["); end >= 0 {
		path = path[:end]
	}
	at, found := l.values[steps[index]].field(path)
	if !found && path == "after" { // which "if" implies
		at, _ = at.field("if")
	}
	return steps[index], at.errorf("%s", strings.ReplaceAll(invalid.Problem, "sibling", "step"))
}
