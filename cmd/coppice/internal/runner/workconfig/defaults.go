package workconfig

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file gives the steps the options in "defaults". They keep their place in the file, so errors and warnings point there.

// defaultFields are the fields of a step that can have a default. The others say what it runs, and when.
const defaultFields = `allow_options backoff dir env fatal_codes limit max_attempts max_running optional pass_env priority queue secrets
	timeout tolerate tolerate_ratio`

// readDefaults checks the defaults on a step of their own, so that a mistake is reported even if no step takes that option.
func (l *pipelineLoader) readDefaults(v value) error {
	sample := newStep(l.kindPrefix(), "defaults")
	command := commandValues{script: &value{node: &yaml.Node{Kind: yaml.ScalarNode, Value: "true"}}}
	known := l.stepFields(sample, &command)
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if slices.Contains(strings.Fields(defaultFields), name) {
			continue
		}
		if at, found := v.field(name); found {
			return at.errorf("cannot have a default; write it in each step that needs it")
		}
		delete(known, name)
	}
	if err := v.object(known); err != nil {
		return err
	}
	if err := l.readTemplate(&sample.Kind.template, &command, false); err != nil {
		return err
	}
	l.defaults = &v
	l.values[sample] = v
	for _, text := range slices.Concat(sample.Kind.template.env, sample.Kind.template.variables) {
		l.defaultsSize += 1 + len(text)/bytesPerValue
	}
	if command.fatalCodes != nil {
		l.defaultsSize += len(command.fatalCodes.node.Content)
	}
	return l.checkJobs(sample)
}

// applyDefaults reads the defaults that a step can take and does not name. A step that names a field with null thus goes without it.
func (l *pipelineLoader) applyDefaults(s *Step, v value, known fields, command *commandValues) error {
	if l.defaults == nil {
		return nil
	}
	if l.defaultsSize > maxExpandedSize/max(1, len(l.Steps)) {
		return l.defaults.errorf("is too large for so many steps; together they would have more than %d values", maxExpandedSize)
	}
	names := func(field string) bool {
		_, found := v.field(field)
		return found
	}
	canHaveChildren := s.Each != nil || len(l.Kinds) > 0
	return l.defaults.entries(func(name, entry value) error {
		switch field := name.node.Value; {
		case entry.isNull(), known[field] == nil, s.Job.WaitFor != nil:
		case field == "env":
			if !names(field) || hasItems(command.env) {
				command.defaultEnv = command.withoutOwnVariables(entry)
			}
		case field == "pass_env":
			if !names(field) || hasItems(command.passEnv) {
				command.defaultPassEnv = command.withoutOwnVariables(entry)
			}
		case field == "secrets":
			if !names(field) || hasItems(command.secrets) {
				command.defaultSecrets = command.withoutOwnVariables(entry)
			}
		case field == "tolerate", field == "tolerate_ratio": // a step that tolerates 0 rows must not get a share
			if canHaveChildren && !names("tolerate") && !names("tolerate_ratio") {
				return known[field](entry)
			}
		case !names(field):
			return known[field](entry)
		}
		return nil
	})
}

func hasItems(v *value) bool {
	return v != nil && (v.node.Kind == yaml.ScalarNode || len(v.node.Content) > 0)
}

// withoutOwnVariables returns a default "env", "pass_env" or "secrets" without the variables that the step has in any of them.
func (c *commandValues) withoutOwnVariables(defaults value) *value {
	own := map[string]bool{}
	for _, v := range present(c.env, c.passEnv, c.secrets) {
		eachVariable(v, func(nodes ...*yaml.Node) { own[nodes[0].Value] = true })
	}
	rest := &yaml.Node{Kind: yaml.SequenceNode, Line: defaults.node.Line}
	if defaults.node.Kind == yaml.MappingNode {
		rest.Kind = yaml.MappingNode
	}
	result := &defaults
	eachVariable(defaults, func(nodes ...*yaml.Node) {
		if own[nodes[0].Value] {
			result = &value{rest, defaults.path}
		} else {
			rest.Content = append(rest.Content, nodes...)
		}
	})
	return result
}

// eachVariable calls f with each name in a list, or each name and value in "env". Whoever reads the field reports its errors.
func eachVariable(v value, f func(nodes ...*yaml.Node)) {
	if v.node.Kind == yaml.MappingNode {
		_ = v.entries(func(name, entry value) error { f(name.node, entry.node); return nil })
	} else {
		_ = v.oneOrMore(func(name value) error { f(name.node); return nil })
	}
}

// present returns the values that are not nil.
func present(values ...*value) (found []value) {
	for _, v := range values {
		if v != nil {
			found = append(found, *v)
		}
	}
	return found
}
