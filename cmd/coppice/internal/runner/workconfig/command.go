package workconfig

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
)

// commandValues holds the fields of a kind that only commands have, until all are known.
type commandValues struct {
	command, script, finalizer, dir, env, passEnv, secrets, fatalCodes *value

	steps *value // of a step, in place of a command
	first *value // the first of them in the file

	defaultEnv, defaultPassEnv, defaultSecrets *value // the variables that a step gets from "defaults"
}

func (l *loader) commandFields(c *commandValues) fields {
	keep := func(into **value) func(value) error {
		return func(v value) error {
			if *into = &v; c.first == nil {
				c.first = &v
			}
			return nil
		}
	}
	return fields{
		"command": keep(&c.command), "script": keep(&c.script), "finalizer": keep(&c.finalizer), "dir": keep(&c.dir),
		"env": keep(&c.env), "pass_env": keep(&c.passEnv), "secrets": l.secrets(keep(&c.secrets)), "fatal_codes": keep(&c.fatalCodes),
	}
}

// work returns the command or the script, or nil.
func (c *commandValues) work() *value { return cmp.Or(c.command, c.script) }

func (l *loader) command(values *commandValues) (*program.Command, error) {
	c := &program.Command{Dir: l.dir}
	if l.named != "" {
		c.HasMoved = l.isGone
	}
	pass := func(v value) error { return v.oneOrMore(func(name value) error { return l.passVariable(c, name) }) }
	set := func(v value) error {
		return v.entries(func(name, entry value) error { return setVariable(c, name, entry) })
	}
	for _, field := range []struct {
		value *value
		read  func(value) error
	}{
		{values.dir, parsed(&c.Dir, func(text string) (string, error) {
			dir := l.resolve(text)
			if l.getenv == nil {
				return dir, nil
			}
			_, err := os.Stat(dir + string(os.PathSeparator) + ".")
			return dir, err
		})},
		{l.fileSecrets, pass},
		{values.defaultSecrets, pass},
		{values.defaultPassEnv, pass},
		{values.defaultEnv, set},
		{values.secrets, pass},
		{values.passEnv, pass},
		{values.env, set},
		{values.command, func(v value) (err error) { c.Work, err = l.program(c, v); return err }},
		{values.script, func(v value) (err error) { c.Work, err = l.script(v); return err }},
		{values.finalizer, func(v value) (err error) { c.Finalize, err = l.program(c, v); return err }},
		{values.fatalCodes, func(v value) error {
			c.FatalCodes = []int{}
			return v.oneOrMore(func(v value) error {
				c.FatalCodes = append(c.FatalCodes, 0)
				return integer(&c.FatalCodes[len(c.FatalCodes)-1], 1, 255)(v)
			})
		}},
	} {
		if field.value == nil {
			continue
		}
		if err := field.read(*field.value); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (l *loader) program(c *program.Command, v value) (*program.Program, error) {
	if v.node.Kind != yaml.SequenceNode || len(v.node.Content) == 0 {
		return nil, v.errorf(`expected a list of the program and its arguments, such as [python3, job.py]; for a shell, use "script" or [sh, -c, "..."]`)
	}
	args, err := v.texts()
	if err != nil {
		return nil, err
	}
	key := [2]string{args[0]}
	for _, variable := range c.Env {
		if strings.HasPrefix(variable, "PATH=") {
			key[1] = variable
		}
	}
	if path, ok := l.found[key]; ok || l.getenv == nil {
		return &program.Program{Path: path, Args: args}, nil
	}
	p, err := l.findProgram(args, c.Env)
	if err == nil && l.found != nil {
		l.found[key] = p.Path
	}
	return p, v.wrap(err)
}

func (l *loader) script(v value) (*program.Program, error) {
	if v.node.Kind != yaml.ScalarNode {
		return nil, v.errorf(`expected text; write "script: |", and indent the script's lines below it`)
	}
	text, err := v.text()
	if err = cmp.Or(err, v.wrap(program.CheckScript(text))); err != nil || l.getenv == nil {
		return &program.Program{Args: program.ScriptArgs(text)}, err
	}
	p, err := program.Script(text)
	return p, v.wrap(err)
}

func (l *loader) passVariable(c *program.Command, v value) error {
	name, err := v.text()
	if err != nil {
		return err
	}
	if strings.Contains(name, "=") {
		return v.errorf(`expected the name of a variable; to set a value, use "env"`)
	}
	if l.getenv == nil {
		return v.wrap(program.CheckVariableName(name))
	}
	variable, err := program.Variable(name, l.getenv)
	c.Env = append(c.Env, variable)
	if !slices.Contains(l.config.Passed, variable) { // running steps read their commands again, and must not write here
		l.config.Passed = append(l.config.Passed, variable)
	}
	return v.wrap(err)
}

func setVariable(c *program.Command, name, entry value) error {
	text, err := entry.text()
	switch {
	case err != nil:
		return err
	case entry.isNull():
		return entry.errorf(`has no value; write "" for an empty one, or list the name in "pass_env" to pass the worker's, or in "secrets" to mask it too`)
	}
	c.Env = append(c.Env, name.node.Value+"="+text)
	return name.wrap(program.CheckVariableName(name.node.Value))
}
