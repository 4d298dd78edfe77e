// Package skipstep leaves steps out of a new tree, for the option skip of reruns and backfills (docs/internals/reruns.md, Skipped steps).
package skipstep

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

var (
	// ErrRefused means that a step cannot be skipped. The error that wraps it says why.
	ErrRefused = errors.New("cannot skip")
	// ErrNoStep is wrapped beside [ErrRefused] if no job has the key.
	ErrNoStep = errors.New("there is no such step")
)

// maxListed is the number of steps that an error suggests.
const maxListed = 20

// Job is what [Find] needs to know of a job.
type Job struct {
	ID       tree.ID
	Parent   tree.ID // 0: it is the root
	Key      string
	After    []string
	Signal   bool // it waits for a signal, and its timeout does not skip it
	Producer bool
}

// sibling is a job as the other children of its parent name it.
type sibling struct {
	parent tree.ID
	key    string
}

// CheckKeys refuses the keys that no step can have.
func CheckKeys(keys []string) error {
	for _, key := range keys {
		if key == "" {
			return fmt.Errorf("%w a step with an empty name", ErrRefused)
		}
		if jobsql.CheckSearchTerm("key", key) != nil {
			return fmt.Errorf("%w %q: %w", ErrRefused, clip.String(key, 100), ErrNoStep)
		}
	}
	return nil
}

// Check reports whether [Apply] would accept the keys for the tree of a document.
func Check(root *treedoc.Job, keys []string) error {
	var jobs []Job
	var add func(doc *treedoc.Job, parent tree.ID)
	add = func(doc *treedoc.Job, parent tree.ID) {
		j := Job{
			ID: tree.ID(len(jobs) + 1), Parent: parent, After: doc.After,
			Signal: doc.WaitFor != nil && !doc.WaitFor.SkipOnTimeout, Producer: doc.Meta[reserved.Producer] != "",
		}
		if doc.Key != nil {
			j.Key = *doc.Key
		}
		jobs = append(jobs, j)
		for _, child := range doc.Children {
			add(child, j.ID)
		}
	}
	add(root, 0)
	_, err := Find(jobs, keys)
	return err
}

// Find returns the steps with the keys, in ascending order. Of several jobs with one key, it takes the one nearest to the root. The
// jobs must have parents before their children. Errors: [ErrRefused].
func Find(jobs []Job, keys []string) ([]tree.ID, error) {
	if err := CheckKeys(keys); err != nil {
		return nil, err
	}
	depth := map[tree.ID]int{}
	nearest := map[string][]Job{}
	for _, j := range jobs[1:] {
		depth[j.ID] = depth[j.Parent] + 1
		switch others := nearest[j.Key]; {
		case others == nil || depth[j.ID] < depth[others[0].ID]:
			nearest[j.Key] = []Job{j}
		case len(others) == 1 && depth[j.ID] == depth[others[0].ID]:
			nearest[j.Key] = append(others, j)
		}
	}
	var steps []tree.ID
	for _, key := range keys {
		switch found := nearest[key]; {
		case found == nil:
			return nil, fmt.Errorf("%w %q: %w; %s", ErrRefused, clip.String(key, 100), ErrNoStep, listSteps(jobs))
		case len(found) > 1:
			return nil, fmt.Errorf("%w %q: several jobs have that key", ErrRefused, key)
		case found[0].Producer:
			return nil, fmt.Errorf("%w %q: it adds the other children of its parent; skip the parent instead", ErrRefused, key)
		default:
			steps = append(steps, found[0].ID)
		}
	}
	slices.Sort(steps)
	steps = slices.Compact(steps)
	for _, key := range keys {
		if err := checkSignal(jobs, nearest[key][0], steps); err != nil {
			return nil, err
		}
	}
	return steps, nil
}

// checkSignal refuses to skip a signal step if other work would then run without its approval.
func checkSignal(jobs []Job, step Job, skipped []tree.ID) error {
	if !step.Signal {
		return nil
	}
	guarded := []string{step.Key}
	for i := 0; i < len(guarded); i++ {
		for _, j := range jobs {
			if j.Parent != step.Parent || !slices.Contains(j.After, guarded[i]) || slices.Contains(guarded, j.Key) {
				continue
			}
			if !slices.Contains(skipped, j.ID) {
				return fmt.Errorf("%w %q: the step %q must not run without its signal; skip that step too, or send the signal", ErrRefused, step.Key, j.Key)
			}
			guarded = append(guarded, j.Key)
		}
	}
	if len(guarded) == 1 {
		return fmt.Errorf("%w %q: its parent must not go on without its signal; send the signal instead", ErrRefused, step.Key)
	}
	return nil
}

func listSteps(jobs []Job) string {
	var keys []string
	for _, j := range jobs {
		if j.Parent == jobs[0].ID && j.Key != "" {
			keys = append(keys, clip.String(j.Key, 100))
		}
	}
	switch {
	case len(keys) == 0:
		return "the root has no children with keys"
	case len(keys) > maxListed:
		keys = append(keys[:maxListed], fmt.Sprintf("and %d more", len(keys)-maxListed))
	}
	return "the steps are " + strings.Join(keys, ", ")
}
