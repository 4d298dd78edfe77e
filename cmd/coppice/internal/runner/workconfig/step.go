package workconfig

import (
	"cmp"
	"errors"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Step is a job of a pipeline, and how it runs.
type Step struct {
	Name     string
	Position string      // the file, line and path, for errors
	Job      treedoc.Job // it has a queue only if the file names one
	Kind     Kind        // its Command may be incomplete
	Each     *Each       // nil: the command runs once

	Steps       []*Step // the inner steps, which run for each row in place of a command; nil: none
	Outer       *Step   // of an inner step
	RowPriority int     // of the job that collects the result of a row with inner steps

	Description string // may be empty

	If         string   // the step whose result decides whether it runs; "": none
	Conditions []string // it is skipped unless one of these steps has a true result; nil: it always runs
	Optional   bool     // later steps run although it has died

	IsCondition, ListsRows bool // another step names it in "if", or in "each"

	MaxRunning int // how many of its rows or children may run at once; 0: no limit

	Args         []string // of the command, with placeholders; nil for a signal step, and with Steps
	HasFinalizer bool
	AllowOptions bool       // a placeholder may begin an argument with a dash
	Definition   [][]string // what determines its result, apart from its dependencies and rows

	// Command locates the programs, which an earlier step may have to build.
	Command func() (*program.Command, error)

	at      position
	needsAt []position        // of each of Job.Needs
	needed  bool              // another step depends on it
	results map[string]string // the dependencies that its script names, by variable
}

// WorkDefinition returns the step's Definition without the finalizer, on which the results of its rows do not depend.
func (s *Step) WorkDefinition() [][]string {
	if s.Definition == nil {
		return nil
	}
	const finalizer = 1
	return slices.Delete(slices.Clone(s.Definition), finalizer, finalizer+1)
}

// Each says where the rows of a step come from: a step's result, a file, or else a list.
type Each struct {
	Step   string
	File   string
	Format map[string]string // of File, by the names of the flags of an import
	List   []string

	folder folder
	name   string // File is name, as it was written, relative to folder

	command []string // of the step
}

// UsesColumn reports whether the step's command has a placeholder of that name.
func (e *Each) UsesColumn(name string) bool {
	return slices.ContainsFunc(e.command, func(arg string) bool { return strings.Contains(arg, "{"+name+"}") })
}

// NewStep returns a step that has one attempt, and nothing to run yet.
func NewStep(name string) *Step { return newStep(StepKindPrefix, name) }

func newStep(kindPrefix, name string) *Step {
	kind := kindPrefix + name
	return &Step{Name: name, Kind: Kind{Name: kind}, Job: treedoc.Job{Kind: kind, Key: &name, MaxAttempts: new(1)}}
}

func (l *pipelineLoader) addStep(name, v value) error {
	s := newStep(l.prefix(), name.node.Value)
	s.Outer = l.outer
	if s.Name == failureStep {
		return name.errorf(`belongs beside "steps", not in it`)
	}
	if len(l.Steps) == MaxSteps && !l.isSmall {
		return name.errorf(`a file can have at most %d steps if it is larger than 1 MiB; use "each" to run one command for many rows`, MaxSteps)
	}
	l.Steps, l.values[s], l.byName[s.Name] = append(l.Steps, s), v, s
	variable := resultVariable(s.Name)
	put(&l.byVariable, variable, append(l.byVariable[variable], s.Name))
	return name.wrap(errors.Join(validate.Key(s.Name), validate.Kind(s.Kind.Name)))
}

// stepFields returns the fields that a step can have.
func (l *pipelineLoader) stepFields(s *Step, command *commandValues) fields {
	known := l.commandFields(command)
	known["description"] = description(&s.Description)
	known["timeout"] = parsed(&s.Kind.Timeout, Timeout)
	known["backoff"] = s.Kind.readBackoff
	known["max_attempts"] = integer(s.Job.MaxAttempts, 1, 10_000)
	known["allow_options"] = parsed(&s.AllowOptions, boolean)
	known["queue"] = parsed(&s.Job.Queue, optional)
	known["limit"] = parsed(&s.Job.Limit, optional)
	known["priority"] = integer(&s.Job.Priority, math.MinInt16, math.MaxInt16)
	known["once"] = parsed(&s.Job.Once, boolean)
	if s != l.OnFailure {
		known["after"] = func(v value) (err error) { s.Job.After, err = v.texts(); return err }
		known["needs"] = func(v value) error { return l.readNeeds(s, v) }
		known["each"] = func(v value) error { return l.each(s, v) }
		known["steps"] = kept(&command.steps)
		known["max_running"] = integer(&s.MaxRunning, 1, tree.MaxRunningLimit)
		known["tolerate"] = s.readTolerate
		known["tolerate_ratio"] = parsed(&s.Job.TolerateRatio, input.Share)
		known["wait_for"] = s.readSignal
		known["if"] = func(value) error { return nil } // see readIf
		known["optional"] = parsed(&s.Optional, boolean)
	}
	return known
}

func (l *pipelineLoader) step(s *Step, v value) error {
	if v.node.Kind != yaml.MappingNode {
		return v.errorf(`expected an object with "command" or "script"`)
	}
	var command commandValues
	known := l.stepFields(s, &command)
	if l.outer != nil {
		if err := cmp.Or(checkInnerFields(v, known), l.checkInnerAfter(v)); err != nil {
			return err
		}
	}
	if err := cmp.Or(v.object(known), v.entries(refuseEmptyEach)); err != nil {
		return err
	}
	if err := l.applyDefaults(s, v, known, &command); err != nil {
		return err
	}
	if err := cmp.Or(l.readIf(s, v), s.applyOptional(v)); err != nil {
		return err
	}
	if s.Each != nil && s.Each.Step != "" && !slices.Contains(s.Job.After, s.Each.Step) {
		s.Job.After = append(s.Job.After, s.Each.Step)
	}
	forChildren := s.Job.Tolerate > 0 || s.Job.TolerateRatio > 0
	forWorkers := s.MaxRunning > 0 || s.Kind.Timeout != 0 || s.Job.Queue != nil || s.Job.Limit != nil || s.Job.Priority != 0
	forWorkers = forWorkers || s.Job.Once
	switch {
	case s.Job.WaitFor != nil && (command.first != nil || command.steps != nil || s.Each != nil || forChildren || forWorkers):
		return v.errorf(`a step with "wait_for" runs nothing, and takes only "after", "needs", "if" and "description"`)
	case s.Job.WaitFor != nil:
		s.Job.Kind, s.Job.MaxAttempts = tree.SignalKind, nil
		return nil
	case command.steps != nil:
		if err := checkOuter(s, v, &command); err != nil {
			return err
		}
	case command.work() == nil && s.Outer != nil:
		return v.errorf(`needs "command" or "script"`)
	case command.work() == nil && s.Each != nil:
		return v.errorf(`needs "command", "script" or "steps"`)
	case command.work() == nil:
		return v.errorf(`needs "command", "script" or "wait_for"`)
	case forChildren && s.Each == nil && len(l.Kinds) == 0:
		return v.errorf(`"tolerate" applies to the rows or children of a step, and this step has no "each"`)
	}
	if err := l.readTemplate(&s.Kind.template, &command, s.getsRow()); err != nil {
		return err
	}
	s.at = position{l.path, cmp.Or(command.work(), &v).node.Line, v.path}
	s.Position = s.at.String()
	if err := l.stepCommand(s, &command); err != nil {
		return err
	}
	if s.Job.Once && s.HasFinalizer && s.Each == nil {
		return v.errorf(`"once" cannot protect the children that a program adds; list them with "each" instead`)
	}
	if s.Job.Once {
		l.checkOnce(s, v)
	}
	r := review{loader: l.loader, template: &s.Kind.template, owner: v, after: s.Job.After, hasRows: s.getsRow(), outside: l.outside}
	r.check(&command)
	if s.Each != nil {
		at, _ := v.field("each")
		r.filledText(at, s.Each.name+strings.Join(s.Each.List, " "), slices.ContainsFunc(s.Each.List, hasSpace)) // a row may be a line of code
	}
	if command.steps != nil {
		return l.readInnerSteps(s, v, *command.steps, &command)
	}
	return command.work().wrap(l.findResults(s))
}

func (s *Step) readTolerate(v value) error {
	if strings.HasSuffix(v.node.Value, "%") {
		return v.errorf(`expected a number of rows; for a share, use "tolerate_ratio"`)
	}
	return integer(&s.Job.Tolerate, 0, tree.MaxNodes)(v)
}

// stepCommand checks all of a command, except for files that an earlier step may create.
func (l *pipelineLoader) stepCommand(s *Step, values *commandValues) error {
	s.Command = l.locator(values)
	s.HasFinalizer = values.finalizer != nil
	early := *values
	for _, field := range []**value{&early.command, &early.finalizer, &early.dir} {
		var words []string
		if v := *field; v != nil {
			var err error
			if words, err = v.texts(); err != nil {
				return err
			}
			isPath := v.node.Kind == yaml.SequenceNode && len(words) > 0 && filepath.Base(words[0]) != words[0]
			if s.followsOthers() && (isPath || field == &early.dir) {
				*field = nil
			}
		}
		s.Definition = append(s.Definition, words)
	}
	s.Args = s.Kind.template.args
	s.Definition[0] = s.Args
	// What "pass_env" and "secrets" pass may change between runs.
	s.Definition = append(s.Definition, slices.Sorted(slices.Values(s.Kind.template.env)))
	var err error
	s.Kind.Command, err = l.command(&early)
	return err
}

// followsOthers reports whether a step runs after another, which may create its program.
func (s *Step) followsOthers() bool {
	return len(s.Job.After) > 0 || s.Outer != nil && s.Outer.followsOthers()
}

// refuseEmptyEach checks a field of a step. Other fields without a value count as absent, but a command that was written for rows
// must not run without one.
func refuseEmptyEach(name, entry value) error {
	switch {
	case name.node.Value != "each":
		return nil
	case entry.isNull(), entry.node.Kind == yaml.ScalarNode && entry.node.Value == "":
		return name.errorf("has no value; expected a list, a step or a file")
	}
	return entry.oneOrMore(func(item value) error {
		if item.isNull() && !strings.EqualFold(item.node.Value, "null") { // the word is text, like true and no
			return item.errorf("is empty; remove the item, or put its text in quotes")
		}
		return nil
	})
}

// each reads a list of values, the name of a step or file, or an object with a file and its format.
func (l *pipelineLoader) each(s *Step, v value) (err error) {
	e := &Each{Format: map[string]string{}}
	s.Each = e
	file := parsed(&e.File, func(name string) (string, error) {
		e.folder = l.folder
		e.name = name
		_, err := placeholder.FillPath(name, l.sampleParams)
		return l.resolve(name), err
	})
	switch {
	case v.node.Kind == yaml.SequenceNode:
		e.List, err = v.texts()
		return err
	case v.node.Kind == yaml.ScalarNode && l.Step(v.node.Value) != nil:
		e.Step = v.node.Value
		l.Step(e.Step).ListsRows = true
		return nil
	case v.node.Kind == yaml.ScalarNode:
		return file(v)
	}
	known := fields{"file": file}
	for name := range strings.FieldsSeq("format lines null sheet delimiter encoding quotes header_row columns pad_rows") {
		known[name] = func(v value) error {
			words, err := v.texts()
			e.Format[strings.ReplaceAll(name, "_", "-")] = strings.Join(words, ",")
			return err
		}
	}
	if err = v.object(known); err == nil && e.File == "" {
		return v.errorf(`needs "file"`)
	}
	return err
}

// readSignal reads the name of a signal, or its settings.
func (s *Step) readSignal(v value) error {
	w := &treedoc.WaitFor{Name: s.Name}
	s.Job.WaitFor = w
	text := func(into *string) func(value) error {
		return func(v value) (err error) { *into, err = v.text(); return err }
	}
	if v.node.Kind == yaml.ScalarNode {
		return text(&w.Name)(v)
	}
	return v.object(fields{
		"name": text(&w.Name), "prompt": text(&w.Prompt), "timeout": text((*string)(&w.Timeout)),
		"skip_on_timeout": parsed(&w.SkipOnTimeout, boolean),
	})
}
