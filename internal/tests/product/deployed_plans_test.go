//go:build unix

package product

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// commandLine is the arguments of a command. The first two name it.
type commandLine []string

func (c commandLine) String() string { return `"coppice ` + strings.Join(c, " ") + `"` }

func (c commandLine) name() string { return strings.Join(c[:min(len(c), 2)], " ") }

func (c commandLine) with(args ...string) commandLine { return slices.Concat(c, args) }

// assignments returns the values of a flag that takes NAME=VALUE.
func (c commandLine) assignments(flag string) paramValues {
	values := paramValues{}
	for i, arg := range c[1:] {
		if name, value, ok := strings.Cut(arg, "="); ok && c[i] == flag {
			values[name] = value
		}
	}
	return values
}

// changes counts jobs by what an action does to them.
type changes struct {
	Restored, Cancelled, Completed, Dismissed, Died, Edited int
	Runs, FailureJobs                                       int // new trees
	Repeated, Reused                                        int // the jobs of new runs
}

func (c changes) String() string {
	var parts []string
	for field, value := range reflect.ValueOf(c).Fields() {
		if !value.IsZero() {
			parts = append(parts, fmt.Sprint(field.Name, ": ", value))
		}
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

// add counts the difference between two states of a job. old is nil for a new one.
func (c *changes) add(old, j *storedJob) {
	if old == nil {
		c.addNew(j)
		return
	}
	if old.Args != j.Args {
		c.Edited++
	}
	switch {
	case old.State == j.State, old.isLive() && j.isLive():
	case j.isLive():
		c.Restored++
	case j.State == tree.Cancelled:
		c.Cancelled++
	case j.State == stateDismissed:
		c.Dismissed++
	case j.isDead():
		c.Died++
	default:
		c.Completed++
	}
}

func (c *changes) addNew(j *storedJob) {
	switch {
	case j.isFailureJob() && !j.isRerun():
		c.FailureJobs++
	case j.isRoot():
		c.Runs++
		c.Repeated++
	case j.isLive():
		c.Repeated++
	default:
		c.Reused++
	}
}

// printedPlan has the counts that the commands print with --dry-run --json.
type printedPlan map[string]any

// count returns the number at a path of fields, or zero.
func (p printedPlan) count(path ...string) int {
	if len(path) > 1 {
		return p.part(path[0]).count(path[1:]...)
	}
	n, _ := p[path[0]].(float64)
	return int(n)
}

func (p printedPlan) part(name string) printedPlan {
	part, _ := p[name].(object)
	return part
}

// promise returns the changes that the plan of a command announces. It reports false for a command without a plan.
func (p printedPlan) promise(command string) (c changes, ok bool) {
	switch command {
	case "dlq retry":
		c.Restored = p.count("jobs") + p.count("reopened")
		c.Cancelled = p.count("skipped") + p.count("cancelled")
	case "dlq edit", "job edit":
		c, _ = p.part("retry").promise("dlq retry")
		c.Edited = p.count("changed")
	case "dlq dismiss":
		c.Dismissed = p.count("changed")
		c.Cancelled = p.count("cancelled")
	case "dlq complete":
		c.Completed = p.count("changed")
		c.Cancelled = p.count("cancelled")
	case "dlq delete":
		c.Cancelled = p.count("requiring")
	case "job cancel", "tree cancel":
		c.Cancelled = p.count("reached", "jobs") + p.count("finalizers", "cancelled")
		c.Died = p.count("failing")
	case "tree rerun":
		c.Runs = max(p.count("matched"), min(p.count("source"), 1))
		c.Repeated = p.count("repeated")
		c.Reused = p.count("reused")
	case "schedule backfill":
		c.Runs = p.count("ticks")
		c.Cancelled = p.count("cancels_jobs")
	default:
		return c, false
	}
	c.FailureJobs += p.count("failure_jobs", "jobs")
	return c, true
}

// operate runs an operator's command, and takes its advice if it refuses. It reports whether anything has changed.
func (d *deployment) operate(args ...string) bool {
	out, changed := d.planAndApply(args)
	return d.takeAdvice(args, out) || changed
}

// planAndApply runs a command after its dry run, and compares the changes with the plan.
func (d *deployment) planAndApply(c commandLine) (out output, changed bool) {
	c = c.insisting()
	dryRun := d.quietly(c.with("--why", "test", "--dry-run", "--json")...)
	var printed printedPlan
	if dryRun.stdout != "" {
		d.check(nil, json.Unmarshal([]byte(dryRun.stdout), &printed))
	}
	want, _ := printed.promise(c.name())
	out = d.command(c.with("--why", "test", "--yes")...)
	d.awaitScheduler(c)
	got := d.observe(&c)
	if c[0] == "schedule" { // its plan counts runs, and the file says which jobs they have
		got.Repeated = 0
	}
	if got != want {
		d.logf("the plan was: %s", strings.Join(strings.Fields(dryRun.stderr+dryRun.stdout), " "))
		d.breachf(plansHold, "%v plans %v, and does %v", c, want, got)
	}
	if got.Edited > 0 {
		d.enterEdit(c)
	}
	d.observe(nil)
	return out, got != changes{}
}
