package enginetest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// Job is a job with its descendants, at the moment when it was read. Payloads are decrypted, also in hidden queues.
type Job struct {
	ID       tree.ID // 0 in an [Attempt]
	ParentID tree.ID // 0: a root
	Kind     string
	Key      string          // its key among its siblings; "": none
	Args     json.RawMessage // see [Decode]
	// Options has the job's options. For a job in the database, Delay and DueAt both describe its current due time.
	Options tree.Spec

	State      tree.State      // "" in an [Attempt]
	Attempt    int             // attempts started in this round
	Round      int             // 0: it has no children; n: the nth round of a finalizer
	Result     json.RawMessage // nil: none; see [Result]
	Checkpoint json.RawMessage // nil: none
	Reason     tree.Reason     // why it is dead
	Error      string          // why it died, was cancelled or was skipped; for a live job, its last error

	Children Jobs // in the order of their ids

	unreached bool          // it belongs to a stage that its pipeline inserted in advance, and has not reached
	txAge     time.Duration // of the transaction that read it
}

// Jobs is a list of jobs. Its methods also cover their descendants.
type Jobs []*Job

// String describes the job in one line.
func (j *Job) String() string {
	text := j.Kind
	if j.ID != 0 {
		text = fmt.Sprintf("job %d (%s): %s", j.ID, j.Kind, j.State)
	}
	if j.Reason != "" {
		text += " (" + string(j.Reason) + ")"
	}
	if j.Error != "" {
		text += ": " + shorten(j.Error)
	}
	return text
}

func (j *Job) result() (json.RawMessage, bool) { return j.Result, j.State == tree.Completed }

// All returns the jobs and their descendants, each once and before its children.
func (jobs Jobs) All() Jobs {
	var all Jobs
	seen := map[*Job]bool{}
	jobs.walk(0, func(j *Job, _ int) {
		if !seen[j] {
			all, seen[j] = append(all, j), true
		}
	})
	return all
}

func (jobs Jobs) walk(depth int, visit func(j *Job, depth int)) {
	for _, j := range jobs {
		visit(j, depth)
		j.Children.walk(depth+1, visit)
	}
}

// RequireOne stops the test unless exactly one job matches, and returns it.
func (jobs Jobs) RequireOne(t testing.TB, p Pattern) *Job {
	t.Helper()
	return jobs.RequireCount(t, 1, p)[0]
}

// RequireNone stops the test if a job matches.
func (jobs Jobs) RequireNone(t testing.TB, p Pattern) {
	t.Helper()
	jobs.RequireCount(t, 0, p)
}

// RequireMany stops the test unless the jobs of the patterns' kinds match the patterns one for one, in the order of their
// inserts. It returns those jobs. Jobs of other kinds are ignored.
func (jobs Jobs) RequireMany(t testing.TB, patterns ...Pattern) Jobs {
	t.Helper()
	if len(patterns) == 0 {
		t.Fatalf("enginetest: RequireMany needs a pattern")
	}
	var want, got []string
	for _, p := range patterns {
		check(t, p.check(), "match jobs")
		want = append(want, p.kind)
	}
	found := slices.DeleteFunc(jobs.All(), func(j *Job) bool { return !slices.Contains(want, j.Kind) })
	slices.SortStableFunc(found, func(a, b *Job) int { return cmp.Compare(a.ID, b.ID) })
	for _, j := range found {
		got = append(got, j.Kind)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("enginetest: want jobs of the kinds %q, found %q", want, got)
	}
	for i, p := range patterns {
		differences, err := p.compare(found[i])
		check(t, err, "match jobs")
		if len(differences) > 0 {
			t.Fatalf("enginetest: %s differs from pattern %d, %v:\n%s", found[i].label(i), i+1, p, indent(strings.Join(differences, "\n")))
		}
	}
	return found
}

// maxListed is how many jobs a message lists.
const maxListed = 5

// RequireCount stops the test unless exactly n jobs match, and returns them. The message shows how the closest jobs differ.
func (jobs Jobs) RequireCount(t testing.TB, n int, p Pattern) Jobs {
	t.Helper()
	check(t, p.check(), "match jobs")
	var found Jobs
	var labels []string // of found
	var misses []miss
	others := map[string]bool{}
	for i, j := range jobs.All() {
		if j.Kind != p.kind {
			others[j.Kind] = true
			continue
		}
		differences, err := p.compare(j)
		check(t, err, "match jobs")
		if len(differences) == 0 {
			found, labels = append(found, j), append(labels, j.label(i))
		} else {
			misses = append(misses, miss{j.label(i), differences})
		}
	}
	if len(found) == n {
		return found
	}
	var b strings.Builder
	fmt.Fprintf(&b, "enginetest: want %d of %v, found %d", n, p, len(found))
	switch {
	case len(found) > n:
		for i, j := range found[:min(len(found), maxListed)] {
			fmt.Fprintf(&b, "\n  %s has args %s", labels[i], shorten(string(j.Args)))
		}
	case len(misses) > 0:
		slices.SortStableFunc(misses, func(a, b miss) int { return len(a.differences) - len(b.differences) })
		for _, m := range misses[:min(len(misses), maxListed)] {
			fmt.Fprintf(&b, "\n  %s differs:\n%s", m.label, indent(indent(strings.Join(m.differences, "\n"))))
		}
	case len(others) > 0:
		fmt.Fprintf(&b, "\n  the other kinds are %q", sortedKeys(others))
	case len(found) == 0:
		b.WriteString("\n  there are no jobs")
	}
	t.Fatalf("%s", b.String())
	return nil
}

// miss is a job of the right kind that does not match.
type miss struct {
	label       string
	differences []string
}

// label names the job by its id, or else by its index in a list.
func (j *Job) label(index int) string {
	if j.ID != 0 {
		return fmt.Sprintf("job %d", j.ID)
	}
	return fmt.Sprintf("job #%d", index+1)
}

// plannedJobs returns the jobs of an insert.
func plannedJobs(in *engine.Insertion) (roots Jobs) {
	all := make(Jobs, in.Len())
	for i, spec := range in.Jobs() {
		all[i] = &Job{Kind: spec.Kind, Key: spec.ChildKey, Args: spec.Args, Options: spec}
		if spec.Parent < 0 {
			roots = append(roots, all[i])
		} else {
			all[spec.Parent].Children = append(all[spec.Parent].Children, all[i])
		}
	}
	return roots
}

// shortest returns the shortest decimal number that rounds to f, so that 0.1 is 0.1 again.
func shortest(f float32) float64 {
	out, _ := strconv.ParseFloat(strconv.FormatFloat(float64(f), 'g', -1, 32), 64)
	return out
}
