package workconfig

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/internal/reserved"
)

// A step with "each" may have "steps" in place of a command. Each row then runs these inner steps. They are read like those of a file of their
// own: "after" and "if" see only each other, and their defaults are the options of the outer step, and then those of the file.

// innerSeparator stands between the names of an outer and an inner step, as in the kind "sales:courses/export".
const innerSeparator = "/"

// FullName returns the step's name, after that of its outer step if it has one.
func (s *Step) FullName() string {
	if s.Outer == nil {
		return s.Name
	}
	return s.Outer.Name + innerSeparator + s.Name
}

// Inner returns the inner step with a name, or nil.
func (s *Step) Inner(name string) *Step {
	if i := slices.IndexFunc(s.Steps, func(inner *Step) bool { return inner.Name == name }); i >= 0 {
		return s.Steps[i]
	}
	return nil
}

// InnerOf returns the inner step whose jobs have a kind, or nil.
func (p *Pipeline) InnerOf(kind string) *Step { return p.inner[kind] }

// WithInner returns the steps, each followed by its inner steps.
func (p *Pipeline) WithInner() (all []*Step) {
	for _, s := range p.Steps {
		all = append(append(all, s), s.Steps...)
	}
	return all
}

// RowSteps returns the steps whose commands run for each row of s.
func (s *Step) RowSteps() []*Step {
	if s.Steps == nil {
		return []*Step{s}
	}
	return s.Steps
}

// HasOnce reports whether the step or an inner one is once-only.
func (s *Step) HasOnce() bool {
	return slices.ContainsFunc(s.RowSteps(), func(s *Step) bool { return s.Job.Once })
}

// ReadsOnce reports whether an inner step follows a once-only one.
func (s *Step) ReadsOnce() bool {
	return slices.ContainsFunc(s.Steps, func(inner *Step) bool { return inner.Job.Once && inner.needed })
}

// getsRow reports whether the step's command runs with a row.
func (s *Step) getsRow() bool { return s.Each != nil || s.Outer != nil }

// notInside says where a field belongs that an inner step cannot have.
func notInside(field string) string {
	switch field {
	case "each", "steps":
		return "rows have only one level of steps; let the outer step's list have a row for each combination, or add a later step beside it"
	case "wait_for":
		return `a row cannot wait for a signal; put a step with "wait_for" before or after the outer step`
	case "needs":
		return "belongs on the outer step, whose rows all wait for it"
	case "max_running":
		return `belongs on the outer step, where it limits all inner steps together; to limit only this one, use "limit"`
	case "tolerate", "tolerate_ratio", "optional":
		return `belongs on the outer step, where a row counts as failed if any of its steps has`
	case "finalizer":
		return "belongs on the outer step, where it runs after all rows; to finish one row, add a last inner step"
	}
	return ""
}

// checkInnerFields refuses those fields, and removes them from the known ones.
func checkInnerFields(v value, known fields) error {
	maps.DeleteFunc(known, func(field string, _ func(value) error) bool { return notInside(field) != "" })
	return v.entries(func(name, _ value) error {
		if problem := notInside(name.node.Value); problem != "" {
			return name.errorf("%s", problem)
		}
		return nil
	})
}

// checkOuter checks a step that has "steps".
func checkOuter(s *Step, v value, command *commandValues) error {
	at, _ := v.field("steps")
	switch {
	case s.Each == nil:
		return at.errorf(`run once for each row, and this step has no "each"; add that, or move them beside this step`)
	case command.work() != nil:
		return at.errorf(`cannot be used with "command" or "script"; make that an inner step, or the "finalizer" if it follows all rows`)
	case s.Job.Once:
		at, _ = v.field("once")
		return at.errorf("belongs on the inner steps that must not run twice")
	}
	return nil
}

// readInnerSteps reads the "steps" of the step s, whose own fields are in outer.
func (l *pipelineLoader) readInnerSteps(s *Step, outer, steps value, command *commandValues) error {
	inner := *l
	inner.outer, inner.defaults = s, innerDefaults(outer, l.defaults, command)
	all, byName, byVariable := l.Steps, l.byName, l.byVariable
	l.Steps, l.byName, l.byVariable = nil, map[string]*Step{}, maps.Clone(byVariable)
	defer func() { l.Steps, l.byName, l.byVariable = all, byName, byVariable }()
	inner.outside = byName
	if err := inner.readSteps(steps); err != nil {
		return err
	}
	if s.Steps = l.Steps; len(s.Steps) == 0 {
		return steps.errorf("must have at least one step")
	}
	for _, step := range s.Steps {
		switch at, _ := l.values[step].field("limit"); {
		case step.Job.Limit != nil && s.MaxRunning > 0:
			return at.errorf(`a job has only one limit, and the outer step's "max_running" is one; ` +
				`remove that and give each inner step a "limit", or write "limit: null" here`)
		case byName[step.FullName()] != nil:
			return l.values[step].errorf("would have the kind of the step %q; rename one of them", step.FullName())
		}
		put(&l.inner, step.Kind.Name, step)
		s.Definition = slices.Concat(s.Definition, [][]string{{step.Name, step.If}, step.Job.After}, step.Definition)
	}
	inner.findSilentConditions()
	s.prioritize()
	s.recordInnerAfter()
	if s.ReadsOnce() {
		put(&s.Job.Meta, reserved.OnceRows, reserved.OnceRowsRead)
	} else if s.HasOnce() {
		put(&s.Job.Meta, reserved.OnceRows, "true")
	}
	return nil
}

// recordInnerAfter puts the dependencies of the inner steps into the definition, so that a plan can tell that older rows lack one.
func (s *Step) recordInnerAfter() {
	after := map[string][]string{}
	for _, inner := range s.Steps {
		if len(inner.Job.After) > 0 {
			after[inner.Name] = inner.Job.After
		}
	}
	if len(after) > 0 {
		text, _ := json.Marshal(after) // strings always encode
		put(&s.Job.Meta, reserved.InnerAfter, string(text))
	}
}

// innerDefaults returns the options that inner steps take from the outer step, and from the defaults of the file.
func innerDefaults(outer value, ofFile *value, command *commandValues) *value {
	merged := &yaml.Node{Kind: yaml.MappingNode, Line: outer.node.Line}
	variables := map[string][]value{ // which add up, as they do for the outer step
		"env": present(command.defaultEnv, command.env), "pass_env": present(command.defaultPassEnv, command.passEnv),
		"secrets": present(command.defaultSecrets, command.secrets),
	}
	taken := map[string]bool{}
	for _, from := range present(&outer, ofFile) {
		_ = from.entries(func(name, entry value) error { // they have been read before
			field := name.node.Value
			if taken[field] || !slices.Contains(strings.Fields(defaultFields), field) {
				return nil
			}
			taken[field] = true
			if parts := variables[field]; len(parts) > 0 {
				entry.node = &yaml.Node{Kind: yaml.SequenceNode, Line: entry.node.Line}
				if field == "env" {
					entry.node.Kind = yaml.MappingNode
				}
				for _, part := range parts {
					eachVariable(part, func(nodes ...*yaml.Node) { entry.node.Content = append(entry.node.Content, nodes...) })
				}
			}
			merged.Content = append(merged.Content, name.node, entry.node)
			return nil
		})
	}
	return &value{merged, outer.path}
}

// checkInnerAfter refuses a dependency on a step outside the row, with more help than "there is no such step".
func (l *pipelineLoader) checkInnerAfter(v value) error {
	for _, field := range []string{"after", "if"} {
		at, _ := v.field(field)
		var names []string
		_ = v.entries(func(name, entry value) error { // the field's reader reports its errors
			if name.node.Value == field {
				names, _ = entry.texts()
			}
			return nil
		})
		if i := slices.IndexFunc(names, func(name string) bool { return l.Step(name) == nil && l.outside[name] != nil }); i >= 0 {
			return at.errorf("%q is not a step of the row; give the outer step that %q, and all rows wait for it", names[i], field)
		}
	}
	return nil
}

// prioritize gives each inner step a better priority than those before it. A queue is served in the order in which its jobs became ready, so
// the second step of the first row would otherwise wait for the first step of all rows.
func (s *Step) prioritize() {
	var depthOf func(*Step) int
	depths := map[*Step]int{}
	depthOf = func(inner *Step) int {
		if _, known := depths[inner]; !known {
			depths[inner] = 0
			for _, name := range inner.Job.After {
				depths[inner] = max(depths[inner], 1+depthOf(s.Inner(name)))
			}
		}
		return depths[inner]
	}
	s.RowPriority = s.Job.Priority
	for _, inner := range s.Steps {
		inner.Job.Priority = max(inner.Job.Priority-depthOf(inner), math.MinInt16)
		s.RowPriority = min(s.RowPriority, inner.Job.Priority)
	}
}

// prefix returns what the kinds of the steps that are being read begin with.
func (l *pipelineLoader) prefix() string {
	if l.outer == nil {
		return l.kindPrefix()
	}
	return l.outer.Kind.Name + innerSeparator
}

// notForInner says that an inner step does not get the result of a step of the file.
func notForInner(step string) string {
	return fmt.Sprintf("an inner step gets its row, the params and the results of other inner steps, but not that of %q; "+
		"put that value in each row, or in a file", step)
}
