package pipeline

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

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
	rounds []int    // for each child of the pipeline's job, the index of its stage
}

// versions are the registered versions of a pipeline, the current one first.
type versions []*version

func (known versions) find(id string) *version {
	if i := slices.IndexFunc(known, func(v *version) bool { return v.id == id }); i >= 0 {
		return known[i]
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
			v.rounds = append(v.rounds, i)
		}
	}
	v.id = versionID(v.layout)
	return v, nil
}

func (v *version) checkStage(i int) error {
	s := v.stages[i]
	if err := tree.CheckKind(s.name); err != nil {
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
