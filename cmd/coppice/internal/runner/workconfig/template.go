package workconfig

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
)

// Values are what a command of the file gets from the database. They only ever become text in arguments and variables.
type Values struct {
	Params map[string]string          // of the run; those that the file does not declare are ignored
	Row    json.RawMessage            // nil unless the job is a row
	Inputs map[string]json.RawMessage // the results of the step's dependencies, nil for a skipped one; see [Step.NeedsInputs]

	// Results replaces Inputs in [Step.CommandFor], so that the rows of a step convert them only once. It may be nil.
	Results *Results
}

// template is a command as the file has it, before it gets the values of a job.
type template struct {
	params          []scheduletype.Param
	args, finalizer []string
	script          string   // if it is set, args run it, and have no placeholders
	env             []string // NAME=VALUE, from "env"
	variables       []string // the names in "env", "pass_env" and "secrets"
	folder          folder   // of the file
	dir             string   // the working directory, as it was written
	allowOptions    bool
	hasRows         bool // args are run only with a row
}

// isTaken reports whether a variable is a param, is set by the command's own fields, or is reserved.
func (t *template) isTaken(name string) bool {
	isParam := slices.ContainsFunc(t.params, func(p scheduletype.Param) bool { return p.Name == name })
	return isParam || slices.Contains(t.variables, name) || isReservedVariable(name)
}

// readTemplate reads the parts of a command that take values, and refuses placeholders that no value could make valid.
func (l *loader) readTemplate(t *template, values *commandValues, hasRows bool) error {
	if values.script != nil && values.command != nil {
		return values.script.errorf(`cannot be used with "command"`)
	}
	written, err := (&loader{}).command(values)
	if err != nil {
		return err
	}
	t.params, t.env = l.params, written.Env
	if written.Work != nil { // a step may have inner steps instead
		t.args = written.Work.Args
	}
	t.folder = l.folder
	t.dir = written.Dir
	if written.Finalize != nil {
		t.finalizer = written.Finalize.Args
	}
	if values.script != nil {
		t.script = values.script.node.Value
	}
	if err := l.readVariableNames(t, values); err != nil || len(l.params) == 0 {
		return err
	}
	sample := placeholder.Values{Params: l.sampleParams}
	if _, err := sample.Fill(t.finalizer, true); err != nil {
		return values.finalizer.wrap(err)
	}
	switch {
	case placeholder.FillText(written.Dir, l.sampleParams) != written.Dir:
		return values.dir.errorf(`cannot have a placeholder; use "cd" in a script`)
	case t.script != "", values.work() == nil:
		return nil
	case hasRows:
		err = sample.CheckPlaces(t.args)
	default:
		_, err = sample.Fill(t.args, true)
	}
	return values.work().wrap(err)
}

func (l *loader) readVariableNames(t *template, values *commandValues) (err error) {
	add := func(name value) error {
		t.variables = append(t.variables, name.node.Value)
		if _, isParam := l.sampleParams[name.node.Value]; isParam {
			return name.errorf("is already set by the param of that name")
		}
		return nil
	}
	for _, v := range present(l.fileSecrets, values.defaultSecrets, values.defaultPassEnv, values.secrets, values.passEnv) {
		err = cmp.Or(err, v.oneOrMore(add))
	}
	for _, v := range present(values.defaultEnv, values.env) {
		err = cmp.Or(err, v.entries(func(name, _ value) error { return add(name) }))
	}
	return err
}

// paramValues returns the value of each declared param. A run that began before the file declared a param gets its default. If it has
// none, only the commands that mention the param fail, also if they do so in a shell file that they call.
// more are further texts with placeholders.
func (t *template) paramValues(given map[string]string, more ...string) (map[string]string, error) {
	values := make(map[string]string, len(t.params))
	for _, p := range t.params {
		text, ok := given[p.Name]
		if !ok && p.Default != nil {
			text, ok = *p.Default, true
		}
		expands := func(script string) bool { return wordsOf(script).expanded[p.Name] }
		mentions := func(text string) bool { return expands(text) || strings.Contains(text, "{"+p.Name+"}") }
		switch err := t.checkScriptValue(text); {
		case err != nil:
			return nil, fmt.Errorf("param %q: %w", p.Name, err)
		case ok:
			values[p.Name] = text
		case slices.ContainsFunc(slices.Concat(t.args, t.finalizer, t.env, more), mentions), t.anyShellCode(expands):
			return nil, fmt.Errorf("the run has no value for the param %q; give it a default in the file, or start a new run", p.Name)
		}
	}
	return values, nil
}

// fill returns a copy of a command with the values of a job.
func (t *template) fill(c program.Command, v Values) (*program.Command, error) {
	values, err := t.paramValues(v.Params)
	if err != nil {
		return nil, err
	}
	with := placeholder.Values{Params: values}
	if v.Row != nil {
		if json.Unmarshal(v.Row, &with.Row) != nil || with.Row == nil {
			return nil, errors.New("the row is not a JSON object")
		}
		c.Finalize = nil // it belongs to the step
	}
	c.Work = new(*cmp.Or(c.Work, &program.Program{}))
	switch {
	case t.script != "" && v.Row != nil:
		c.Work.Args, err = t.withRow(c.Work.Args, with.Row, v.Row)
	case t.script == "" && (v.Row != nil || !t.hasRows):
		err = t.fillArguments(c.Work, with)
	}
	if err == nil && c.Finalize != nil {
		c.Finalize = new(*c.Finalize)
		err = t.fillArguments(c.Finalize, with)
	}
	if err != nil {
		return nil, err
	}
	c.Env = slices.Clone(c.Env)
	for _, variable := range t.env {
		name, text, _ := strings.Cut(variable, "=")
		if filled := placeholder.FillText(text, values); filled != text {
			if err := t.checkFilled(text, filled); err != nil {
				return nil, err
			}
			c.Env = append(c.Env, name+"="+filled) // the last value of a name wins
		}
	}
	for name, text := range values {
		c.Env = append(c.Env, name+"="+text)
	}
	return &c, nil
}

// fillArguments replaces the placeholders of a program, and refuses the values that a shell behind it would run.
func (t *template) fillArguments(p *program.Program, with placeholder.Values) (err error) {
	written := p.Args
	if p.Args, err = with.Fill(written, t.allowOptions); err != nil {
		return err
	}
	for i, arg := range p.Args {
		if err := t.checkFilled(written[i], arg); err != nil {
			return err
		}
	}
	if runtime.GOOS == "windows" {
		return program.CheckBatchArguments(p, written)
	}
	return nil
}

// CommandFor returns the command of one job of a kind that is not a webhook. Another attempt would get the same error.
func (k *Kind) CommandFor(v Values) (*program.Command, error) {
	c, err := k.currentCommand()
	if err != nil {
		return nil, err
	}
	return k.template.fill(*c, Values{Params: v.Params})
}

// template returns the step's template with the fields that a caller may have set.
func (s *Step) template() *template {
	t := s.Kind.template
	t.args, t.allowOptions, t.hasRows = s.Args, s.AllowOptions, s.getsRow()
	return &t
}

// CommandFor locates the programs of a step, and returns the command of its own job or of one of its rows. Another attempt would get
// the same error.
func (s *Step) CommandFor(v Values) (*program.Command, error) {
	c, err := s.Command()
	if err != nil {
		return nil, err
	}
	if c, err = s.template().fill(*c, v); err != nil {
		return nil, err
	}
	if v.Results == nil {
		v.Results = s.Results(v.Inputs)
	}
	c.Env = slices.Concat(v.Results.env, c.Env)
	return c, v.Results.err
}

// Fill returns the arguments of a step's command, and locates no program. Without a row, a step with rows keeps its placeholders.
func (s *Step) Fill(v Values) ([]string, error) {
	t := s.template()
	c, err := t.fill(program.Command{Work: &program.Program{Args: t.args}, Finalize: &program.Program{Args: t.finalizer}}, v)
	if err != nil {
		return nil, err
	}
	return c.Work.Args, nil
}

// Script returns the text of the step's script, or "" if it has none.
func (s *Step) Script() string { return s.Kind.template.script }

// EachFor returns where the rows of a run come from, with the params in the name of the file or in the items of the list.
func (s *Step) EachFor(given map[string]string) (*Each, error) {
	if s.Each == nil {
		return s.Each, nil
	}
	e := *s.Each
	for _, step := range s.RowSteps() {
		e.command = append(e.command, step.Args...)
	}
	if e.folder.isGone() {
		e.folder = *e.folder.current()
		e.File = e.folder.resolve(e.name)
	}
	if len(s.Kind.template.params) == 0 {
		return &e, nil
	}
	values, err := s.template().paramValues(given, append([]string{e.name}, e.List...)...)
	if err != nil {
		return nil, err
	}
	e.List = slices.Clone(e.List)
	for i, item := range e.List {
		e.List[i] = placeholder.FillText(item, values)
	}
	if e.File != "" {
		e.File, err = placeholder.FillPath(e.name, values)
		e.File = e.folder.resolve(e.File)
	}
	return &e, err
}

// CheckPlaces refuses a placeholder of a row whose value would be run, whatever the rows are.
func (s *Step) CheckPlaces() error {
	if !s.getsRow() || s.Kind.template.script != "" {
		return nil
	}
	return placeholder.Values{Row: placeholder.Row{}}.CheckPlaces(s.Args)
}

// IgnoresRow reports whether a row has one column, for which the step's command has no placeholder.
func (s *Step) IgnoresRow(row json.RawMessage) bool {
	var v placeholder.Values
	if s.Kind.template.script != "" || json.Unmarshal(row, &v.Row) != nil || len(v.Row) != 1 {
		return false
	}
	ofRow := func(name string) bool { return v.Row[name] != nil || strings.Trim(name, "./") == "" }
	return !slices.ContainsFunc(s.Args, func(arg string) bool { return slices.ContainsFunc(v.Names(arg), ofRow) })
}

// CheckValues refuses params that one of the pipeline's commands would refuse, so that a run does not fail half-way.
func (p *Pipeline) CheckValues(given map[string]string) error {
	if len(p.Params) == 0 {
		return nil
	}
	for _, s := range append(p.WithInner(), p.OnFailure) {
		if s == nil || s.Args == nil && s.Steps == nil {
			continue
		}
		_, ofCommand := s.Fill(Values{Params: given})
		_, ofRows := s.EachFor(given)
		if err := cmp.Or(ofCommand, ofRows, s.checkWithAnyRow(given)); err != nil {
			return fmt.Errorf("%s: %w", s.Position, err)
		}
	}
	for _, k := range p.Kinds {
		if k.Command == nil {
			continue
		}
		if _, err := k.CommandFor(Values{Params: given}); err != nil {
			return fmt.Errorf("kinds.%s: %w", k.Name, err)
		}
	}
	return nil
}

// checkWithAnyRow checks the params in the command of rows that are not known yet.
func (s *Step) checkWithAnyRow(given map[string]string) error {
	t := s.template()
	values, err := t.paramValues(given)
	if err != nil || !t.hasRows || t.script != "" {
		return err
	}
	return placeholder.CheckParams(t.args, values, t.allowOptions)
}
