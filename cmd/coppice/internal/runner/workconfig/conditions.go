package workconfig

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/tree"
)

// maxConditionBytes limits a step's Conditions as JSON, which must fit into its metadata after being escaped again.
const maxConditionBytes = tree.MaxMetaBytes / 4

// readIf reads "if" among the entries of a step. Other fields without a value count as absent, but a step that was written for a
// condition must not run without one.
func (l *pipelineLoader) readIf(s *Step, step value) error {
	return step.entries(func(name, v value) error {
		if name.node.Value != "if" {
			return nil
		}
		if err := l.checkCondition(s, v); err != nil {
			return err
		}
		s.If = v.node.Value
		l.Step(s.If).IsCondition = true
		if !slices.Contains(s.Job.After, s.If) {
			s.Job.After = append(s.Job.After, s.If)
		}
		return nil
	})
}

func (l *pipelineLoader) checkCondition(s *Step, v value) error {
	const advice = "add a step that makes the test and prints true or false, and name that"
	name := v.node.Value
	switch {
	case v.node.Kind != yaml.ScalarNode:
		return v.errorf("expected the name of one step; for any other condition, %s", advice)
	case name == "":
		return v.errorf("has no value; expected the name of a step")
	case name == s.Name:
		return v.errorf("a step cannot be its own condition")
	case l.Step(name) != nil:
		return nil
	case slices.ContainsFunc(l.Params, func(p scheduletype.Param) bool { return p.Name == strings.Trim(name, "${}") }):
		return v.errorf("%q is a param, and a condition must be a step; %s", name, advice)
	case strings.ContainsAny(name, " =!<>&|(${"), strings.EqualFold(name, "true"), strings.EqualFold(name, "false"):
		return v.errorf("takes the name of a step, not an expression; %s", advice)
	}
	if similar := input.Nearest(name, slices.Sorted(maps.Keys(l.byName))); similar != "" && similar != s.Name {
		return v.errorf("there is no step %q; did you mean %q?", clip.String(name, 100), similar)
	}
	return v.errorf("there is no step %q", clip.String(name, 100))
}

// passOnConditions sets the Conditions of all steps, whose dependencies must exist and have no cycle.
func (l *pipelineLoader) passOnConditions() error {
	if !l.HasConditions() {
		return nil
	}
	done := map[*Step]bool{}
	for _, s := range l.Steps {
		if l.conditionsOf(s, done) == nil {
			continue
		}
		list, _ := json.Marshal(s.Conditions) // strings always encode
		if len(list) > maxConditionBytes {
			return l.values[s].errorf(`joins the branches of %d conditions, which is too many; give it an "if", `+
				"or a dependency that always runs", len(s.Conditions))
		}
		put(&s.Job.Meta, reserved.If, string(list))
	}
	return nil
}

// conditionsOf sets and returns a step's Conditions. A step without "if" runs if any of its dependencies does. A step with "if" needs
// no other test, because a condition that was skipped has no result.
func (l *pipelineLoader) conditionsOf(s *Step, done map[*Step]bool) []string {
	if done[s] {
		return s.Conditions
	}
	done[s] = true
	if s.If != "" {
		s.Conditions = []string{s.If}
		return s.Conditions
	}
	all := map[string]bool{}
	for _, name := range s.Job.After {
		inherited := l.conditionsOf(l.Step(name), done)
		if inherited == nil {
			return nil
		}
		for _, condition := range inherited {
			all[condition] = true
		}
	}
	s.Conditions = slices.Sorted(maps.Keys(all))
	return s.Conditions
}

// HasConditions reports whether any step has "if".
func (p *Pipeline) HasConditions() bool {
	return slices.ContainsFunc(p.WithInner(), func(s *Step) bool { return s.If != "" })
}
