package pipeline

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// ErrChanged is wrapped by the error of an attempt whose run began with stages that the worker has not registered. It
// is retried like any other error, since another worker may have them.
var ErrChanged = errors.New("the pipeline has changed")

// version is a validated list of stages.
type version struct {
	kind   string // of the pipeline's job
	stages []stage
	layout []string // the form and name of each stage
	id     string   // a hash of the layout
	steps  []int    // for each child of the pipeline's job, the index of its stage
	// linked is the same version for runs whose stages depend on each other. It is nil in that version itself.
	linked *version
}

// linkedMark ends the layout of a run whose stages depend on each other. It gives such a run another version ID. It is
// stored in jobs, and must not change.
const linkedMark = "(as dependencies)"

// versions are the registered versions of a pipeline, the current one first.
type versions []*version

func (known versions) find(id string) *version {
	for _, v := range known {
		switch id {
		case v.id:
			return v
		case v.linked.id:
			return v.linked
		}
	}
	return nil
}

// changed returns the error for a run that began with other stages.
func (known versions) changed(began string) error {
	return fmt.Errorf("%w: this run began with %s, and the worker has %q; pass the former version to Register, or cancel the run",
		ErrChanged, began, known[0].layout)
}

// versionID hashes a layout. The result is stored in jobs, and must not change.
func versionID(layout []string) string {
	sum := sha256.Sum256([]byte(strings.Join(layout, "\x00")))
	return hex.EncodeToString(sum[:6])
}

func (v *version) kindOf(i int) string { return v.kind + "." + v.stages[i].name }

// streamed reports whether the items of the merge at index i come from a Stream.
func (v *version) streamed(i int) bool { return i >= 2 && v.stages[i-2].form == stream }

// follows reports whether step n can be inserted with the one before, as its dependent.
func (v *version) follows(n int) bool {
	i := v.steps[n]
	s := v.stages[i]
	switch {
	case v.linked != nil, s.form == await, v.stages[v.steps[n-1]].form == await: // the pipeline's job checks a signal's payload
		return false
	case s.form == merge && v.streamed(i):
		return s.canWait() && v.stages[i-2].canWait()
	case s.form == merge: // its job would insert the items, which must not wait for its queue or limits
		own := s.spec()
		return s.canWait() && own.Queue == "" && own.GroupKey == "" && own.LimitKey == ""
	}
	return s.canWait()
}

func (p *Pipeline[A, Out]) version() (*version, error) {
	if p == nil || len(p.stages) == 0 {
		return nil, errors.New("it has no stages")
	}
	var args A
	if t := reflect.TypeFor[A](); t.Kind() == reflect.Pointer {
		args = reflect.New(t.Elem()).Interface().(A)
	}
	kind, err := tree.KindOf(args)
	if err != nil {
		return nil, fmt.Errorf("kind: %w", err)
	}
	v := &version{kind: kind, stages: p.stages}
	for i, s := range v.stages {
		if err := v.checkStage(i); err != nil {
			return nil, fmt.Errorf("stage %q: %w", s.name, err)
		}
		v.layout = append(v.layout, string(s.form)+" "+s.name)
		if s.form != stream && s.form != each {
			v.steps = append(v.steps, i)
		}
	}
	linked := *v
	linked.layout = append(slices.Clip(v.layout), linkedMark)
	v.id, linked.id, v.linked = versionID(v.layout), versionID(linked.layout), &linked
	return v, nil
}

func (v *version) checkStage(i int) error {
	s := v.stages[i]
	if err := validate.Kind(s.name); err != nil {
		return fmt.Errorf("the name %w", err)
	}
	switch {
	case slices.ContainsFunc(v.stages[:i], func(other stage) bool { return other.name == s.name }):
		return errors.New("another stage has the same name")
	case s.run == nil && s.form != await:
		return errors.New("the handler is nil")
	case s.form == stream && (i+1 == len(v.stages) || v.stages[i+1].form != each):
		return errors.New("a Stream must be followed by Each, because its items are not stored as a list")
	}
	plan, err := tree.NewFanOut(run{version: v, defaults: defaults{Queue: tree.DefaultQueue}}.node(i, stageArgs{}))
	if invalid, ok := errors.AsType[*tree.InvalidError](err); ok {
		return fmt.Errorf("%s: %s", invalid.Field, invalid.Problem)
	}
	if err != nil {
		return err
	}
	switch spec := plan.Specs[0]; {
	case spec.ChildKey != "" || spec.SealBy != 0 && s.form != await:
		return errors.New("tree.Key and tree.Open cannot be used, because the pipeline sets them")
	case spec.DedupKey != "":
		return errors.New("tree.Dedup cannot be used, because all runs would share the key; give it to the pipeline's job")
	case s.form != each && s.form != merge && (spec.OnDead != tree.Wait || spec.Tolerate != 0 || spec.TolerateRatio != 0):
		return errors.New("a policy for dead children applies only to Each and Merge, because the next stage needs this one's output")
	}
	return nil
}
