package workconfig

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/offset"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

const (
	previousNeed = "previous"
	maxNeeds     = 100_000 // of all steps together, which an alias can multiply
	needForms    = `expected PIPELINE:STEP, PIPELINE or "previous"`
)

// DescribeNeeds lists the step's needs.
func (s *Step) DescribeNeeds() string {
	var names []string
	for _, declared := range s.Job.Needs {
		need, _ := declared.Parse() // it was checked
		names = append(names, need.String())
	}
	return strings.Join(names, ", ")
}

// readNeeds reads one need or a list of them.
func (l *pipelineLoader) readNeeds(s *Step, v value) error {
	return v.oneOrMore(func(v value) error {
		if v.node.Kind == yaml.ScalarNode {
			return l.readNeedName(s, v, treedoc.Need{})
		}
		if v.node.Kind != yaml.MappingNode || len(v.node.Content) == 0 {
			return v.errorf(needForms)
		}
		if hasNeedSettings(v) {
			return l.readNeedSettings(s, v)
		}
		return v.entries(func(pipeline, steps value) error { // with a space, "orders: load" is an object
			if steps.isNull() || (steps.node.Kind == yaml.SequenceNode && len(steps.node.Content) == 0) {
				return pipeline.errorf("has no step after the colon; " + needForms)
			}
			return steps.oneOrMore(func(step value) error {
				if step.node.Kind != yaml.ScalarNode || step.node.Value == "" {
					return step.errorf("expected the name of a step; for settings, write {step: orders:load, from: -6d}")
				}
				return l.addNeed(s, step, treedoc.Need{Schedule: pipeline.node.Value, Step: step.node.Value})
			})
		})
	})
}

// hasNeedSettings reports whether an object is meant as the settings of a need, even misspelled ones, and not as "PIPELINE: STEP".
func hasNeedSettings(v value) (has bool) {
	settings := []string{"step", "steps", "pipeline", "schedule", "from", "to", "timeout", previousNeed}
	_ = v.entries(func(name, entry value) error { // whoever reads the object reports its errors
		isLatest := name.node.Value == "latest" && entry.node.Tag == "!!bool" // a pipeline may have that name
		isSetting := isLatest || slices.Contains(settings, name.node.Value)
		has = has || isSetting || strings.Contains(entry.node.Value, ":")
		return nil
	})
	return has
}

func (l *pipelineLoader) readNeedSettings(s *Step, v value) error {
	if at, found := v.field(previousNeed); found {
		return at.errorf(`write just "previous", or {step: previous, timeout: 6h}`)
	}
	var need treedoc.Need
	var step *value
	err := v.object(fields{
		"step": kept(&step), "pipeline": parsed(&need.Schedule, verbatim), "latest": parsed(&need.Latest, boolean),
		"from": parsed(&need.From, needOffset), "to": parsed(&need.To, needOffset), "timeout": parsed(&need.Timeout, needTimeout),
	})
	switch {
	case err != nil:
		return err
	case need.Latest && need.From+need.To != "":
		return v.errorf(`"latest" names one run, so it takes no "from" or "to"`)
	case step == nil && need.Schedule == "":
		return v.errorf(`has no "step", as in {step: orders:load, from: -6d}`)
	case need.Schedule == "":
		return l.readNeedName(s, *step, need)
	case step != nil:
		if need.Step, err = step.text(); err != nil {
			return err
		}
	}
	return l.addNeed(s, v, need)
}

func needOffset(text string) (string, error) {
	_, err := offset.Parse(text)
	return text, err
}

func needTimeout(text string) (treedoc.Duration, error) {
	_, err := treedoc.Need{Timeout: treedoc.Duration(text)}.Parse()
	return treedoc.Duration(text), err
}

// readNeedName completes a need with what a text names, and adds it.
func (l *pipelineLoader) readNeedName(s *Step, v value, need treedoc.Need) error {
	text := strings.TrimSpace(v.node.Value)
	pipeline, step, hasStep := strings.Cut(text, ":")
	isSibling := l.Step(text) != nil && text != s.Name // a step is often named after the pipeline that it reads
	isMoved := need.From != "" || need.To != ""
	switch {
	case v.isNull(), text == "", hasStep && step == "":
		return v.errorf(needForms)
	case text == previousNeed && isMoved:
		return v.errorf(`"previous" takes no "from" or "to"; for other periods of this step, name it as %s`, s.Kind.Name)
	case text == previousNeed && need.Latest:
		return v.errorf(`"previous" is the period before, so it takes no "latest"`)
	case text == previousNeed:
		need.Previous = true
	case isSibling && isMoved:
		return v.errorf("%q is a step of this file; for its other periods, name it as %s", text, l.Step(text).Kind.Name)
	case isSibling:
		return v.errorf(`%q is a step of this file, so use "after"; for a pipeline with that name, write {pipeline: %[1]s}`, text)
	case strings.Contains(text, ","):
		return v.errorf("has a comma; put several needs in brackets, as in [orders:load, previous]")
	default:
		need.Schedule = strings.TrimSpace(pipeline)
		need.Step = strings.TrimSpace(step)
	}
	return l.addNeed(s, v, need)
}

func (l *pipelineLoader) addNeed(s *Step, v value, need treedoc.Need) error {
	switch {
	case len(s.Job.Needs) == tree.MaxNeeds:
		return v.errorf("a step can have at most %d needs", tree.MaxNeeds)
	case l.needs == maxNeeds:
		return v.errorf("the steps have more than %d needs in all; give shared needs to one step, and put the others after it", maxNeeds)
	case need.Previous:
	case !schedule.IsName(need.Schedule):
		return v.errorf("%q cannot be the name of a pipeline; "+needForms, clip.String(need.Schedule, 80))
	case need.Schedule == l.Name && need.From == "" && need.To == "":
		return v.errorf(`names this very run; use "after" for one of its steps, or "previous" for this step in the period before`)
	}
	l.needs++
	s.Job.Needs = append(s.Job.Needs, need)
	s.needsAt = append(s.needsAt, l.positionOf(v))
	return nil
}
