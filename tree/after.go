package tree

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/validate"
)

// MaxAfter is how many siblings one job can wait for. For more, wait for a parent of them. Their keys do not count toward
// [MaxMetaBytes].
const MaxAfter = 10_000

// Each dependent of a signal step gets a copy of that step's dependencies, so a small tree could take gigabytes. One insert may
// therefore copy at most maxPassedOnBytes of keys to the jobs that end up with more than fewDependencies.
const (
	maxPassedOnBytes = 4 << 20
	fewDependencies  = 100
)

// After blocks a job and its descendants until the siblings with these keys ([Key]) have completed. They can read those
// siblings' results with engine.Input. The siblings must be part of the same insert or fan-out, in any order, and their
// parent must not tolerate dead children. Several calls accumulate.
//
// While a dependency is a dead letter, the job waits. If a dependency leaves without completing, the job is cancelled, unless
// it has [OnMissing] with [MissingProceed] and the dependency is no [WaitFor] step. [MaxAge] and the timeouts of [WaitFor] and
// [Open] start when the job is unblocked; [Delay] and [Deadline] count from the insert.
//
// A blocked [WaitFor] step accepts its signal early, so a job that depends on it also gets its dependencies.
func After(keys ...string) Option {
	keys = slices.Clone(keys)
	return func(s *Spec) { s.after = append(slices.Clip(s.after), keys...) }
}

// After returns the keys of the job's dependencies, sorted.
func (s *Spec) After() []string { return slices.Clone(s.after) }

// Blocked reports whether the job or an ancestor in its plan has dependencies or needs.
func (s *Spec) Blocked() bool { return s.blocked }

// checkAfter validates the job's own dependencies, and stores them in the metadata. It drops those of copied metadata.
func (s *Spec) checkAfter() error {
	if s.blocked = s.blocked || len(s.after) > 0; !s.blocked && s.Meta[reserved.After] == "" {
		return nil
	}
	s.after = slices.Compact(slices.Sorted(slices.Values(s.after)))
	for _, key := range s.after {
		if err := validate.Key(key); err != nil {
			return fieldErrorf("after", "%v", err)
		}
	}
	switch {
	case s.blocked && !s.child:
		return fieldErrorf("after", "applies only to children, and this job is a root; give it and its dependencies one parent")
	case len(s.after) > MaxAfter:
		return fieldErrorf("after", "%d dependencies are more than %d; give them a parent, and wait for that", len(s.after), MaxAfter)
	}
	meta := make(map[string]string, len(s.Meta)+1)
	maps.Copy(meta, s.Meta)
	delete(meta, reserved.After)
	delete(meta, reserved.OpenMillis)
	if s.blocked {
		keys, _ := json.Marshal(append([]string{}, s.after...)) // strings always encode
		meta[reserved.After] = string(keys)
	}
	if s.blocked && s.Finalizes {
		meta[reserved.OpenMillis] = strconv.FormatInt((s.SealBy + time.Millisecond - 1).Milliseconds(), 10)
	}
	if s.Meta = meta; len(meta) == 0 {
		s.Meta = nil
	}
	return nil
}

// sibling names a child by its parent's index and its key.
type sibling struct {
	parent int
	key    string
}

// dependencyCheck is a depth-first search of a plan's dependencies.
type dependencyCheck struct {
	*Plan
	byKey map[sibling]int
	done  map[int]bool // false while a job is on the path
	path  []string

	passedOn int // the bytes that count toward maxPassedOnBytes
}

// checkDependencies rejects unknown keys and cycles, and passes the dependencies of signal steps on.
func (p *Plan) checkDependencies(byKey map[sibling]int) error {
	c := dependencyCheck{Plan: p, byKey: byKey}
	for i := range p.Specs {
		if err := c.visit(i); err != nil {
			return err
		}
	}
	return nil
}

func (c *dependencyCheck) visit(i int) error {
	s := &c.Specs[i]
	if len(s.after) == 0 || c.done[i] {
		return nil
	}
	if s.Parent >= 0 {
		if p := &c.Specs[s.Parent]; p.OnDead == Proceed || p.Tolerate > 0 || p.TolerateRatio > 0 {
			return c.invalid(i, "after", "its parent tolerates dead children; give an optional step a tolerant parent of its own instead")
		}
	}
	if c.done == nil {
		c.done = map[int]bool{}
	}
	c.done[i], c.path = false, append(c.path, s.ChildKey)
	own := len(s.after)
	for _, key := range s.after {
		d, known := c.byKey[sibling{s.Parent, key}]
		switch done, seen := c.done[d]; {
		case !known:
			return c.invalid(i, "after", fmt.Sprintf("no sibling that is inserted with it has the key %q", key))
		case seen && !done:
			cycle := slices.Concat(c.path[slices.Index(c.path, key):], []string{key})
			return c.invalid(i, "after", "the dependencies form a cycle: "+clip.String(strings.Join(cycle, " after "), 500))
		case c.Specs[d].OnDuplicate == Skip:
			return c.invalid(i, "after", fmt.Sprintf("%q may be skipped as a duplicate, so nothing can depend on it", key))
		}
		if err := c.visit(d); err != nil {
			return err
		}
		if c.Specs[d].Kind == SignalKind {
			s.after = append(s.after, c.Specs[d].after...)
		}
	}
	c.done[i], c.path = true, c.path[:len(c.path)-1]
	if len(s.after) > own {
		return c.storePassedOn(i, s.after[own:])
	}
	return nil
}

// storePassedOn validates and stores the dependencies of job i, to which signal steps have added the given ones.
func (c *dependencyCheck) storePassedOn(i int, added []string) error {
	if err := c.Apply(i); err != nil || len(c.Specs[i].after) <= fewDependencies {
		return err
	}
	for _, key := range added {
		c.passedOn += len(key)
	}
	if c.passedOn > maxPassedOnBytes {
		return c.invalid(i, "after", "signal steps pass too many dependencies on to their dependents; give those dependencies a parent, and wait for that")
	}
	return nil
}
