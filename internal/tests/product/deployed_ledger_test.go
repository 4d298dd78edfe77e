//go:build unix

package product

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/tree"
)

const (
	oneAttempt   property = "a step uses its one attempt if, and only if, its program starts"
	paramsArrive property = "every program sees the params of its run"
	plansHold    property = "an action changes exactly what its plan counted"
	adviceWorks  property = "every command that a refusal suggests is accepted"
)

// A long search must meet each of these, or it would pass without having tested them.
const (
	eventFailureJob     = "on_failure ran"
	eventInterrupted    = "a shutdown interrupted a program"
	eventReadFailed     = "a read of the worker failed"
	eventExpired        = "jobs expired"
	eventAdviceFollowed = "a suggested command ran"
	eventParamMissing   = "the file lacked a param of the run"
)

// deployedLedger is what the programs have recorded, and what the operator has asked for. It takes from the database which jobs
// exist and how they are related, but neither their params nor their counts of attempts.
type deployedLedger struct {
	trees   map[tree.ID]*treeRecord
	runs    int
	names   map[tree.ID]string
	started map[string]bool     // by name: the program has started since an operator last restored the job
	waiting map[claimOfJob]bool // the programs that have not been told how to end
	read    int                 // bytes of the programs' file
}

func newDeployedLedger() deployedLedger {
	return deployedLedger{
		trees: map[tree.ID]*treeRecord{}, names: map[tree.ID]string{}, started: map[string]bool{}, waiting: map[claimOfJob]bool{},
	}
}

// treeRecord describes a run, a failure job, or a job that was detached from its run.
type treeRecord struct {
	name     string
	params   paramValues
	failed   *treeRecord // of a failure job: its run
	derived  int         // the number of its reruns and failure jobs
	detached bool
}

// derive returns the record of a tree that takes its params from this one.
func (r *treeRecord) derive(role string) *treeRecord {
	r.derived++
	return &treeRecord{name: fmt.Sprint(r.name, ".", role, r.derived), params: r.params, failed: r.failed, detached: r.detached}
}

type claimOfJob struct {
	Job   tree.ID
	Claim int64
}

// programStart is a line of the programs' file.
type programStart struct {
	claimOfJob
	Params paramValues
}

// newStarts reads the lines that programs have added.
func (d *deployment) newStarts() (starts []programStart) {
	text, err := os.ReadFile(d.path("ledger"))
	d.check(nil, err)
	end := bytes.LastIndexByte(text, '\n') + 1
	for line := range bytes.Lines(text[d.read:end]) {
		var start programStart
		d.check(nil, json.Unmarshal(line, &start))
		d.waiting[start.claimOfJob] = true
		starts = append(starts, start)
	}
	d.read = end
	return starts
}

// identify names a job whose parent has a name, and records a new tree.
func (d *deployment) identify(j *storedJob, by *commandLine) {
	if d.names[j.ID] == "" && j.isRoot() {
		d.trees[j.ID] = d.newTree(j, by)
		d.names[j.ID] = d.trees[j.ID].name
		d.logf("    tree %d is %s, with %v", j.ID, d.names[j.ID], d.trees[j.ID].params)
	}
	if d.names[j.ID] == "" {
		d.names[j.ID] = d.names[j.Parent] + "/" + j.Key
	}
	j.name = d.names[j.ID]
}

func (d *deployment) newTree(root *storedJob, by *commandLine) *treeRecord {
	related := func(key string) *treeRecord {
		id, _ := strconv.ParseInt(root.meta(key), 10, 64)
		return d.trees[tree.ID(id)]
	}
	if source := related(reserved.RerunOf); source != nil && by != nil {
		return source.derive("rerun")
	}
	if run := related(reserved.FailedTree); run != nil {
		record := run.derive("on_failure")
		record.failed = run
		return record
	}
	if by == nil {
		d.check(nil, fmt.Errorf("nobody asked for the tree %+v", *root))
		return nil
	}
	d.runs++
	return &treeRecord{name: fmt.Sprint("run", d.runs), params: d.paramsOfNewRun(root, *by)}
}

// paramsOfNewRun returns what a command has asked for: the defaults of its file or schedule, the day before the tick, and --param.
func (d *deployment) paramsOfNewRun(root *storedJob, by commandLine) paramValues {
	params := maps.Clone(d.file.defaults)
	if by[0] == "schedule" {
		tick, err := time.Parse(time.RFC3339Nano, root.meta(reserved.ScheduledAt))
		d.check(nil, err)
		params = d.schedules[by[2]].with("day", tick.In(d.file.zone).AddDate(0, 0, -1).Format(time.DateOnly))
	}
	maps.Copy(params, by.assignments("--param"))
	return params
}

func (d *deployment) enterStart(start programStart) {
	j := d.jobs[start.Job]
	d.logf("    %v starts with %v", j, start.Params)
	if d.started[j.name] {
		d.breachf(oneAttempt, "%v starts a second time, and no operator has retried it", j)
	}
	d.started[j.name] = true
	record := d.trees[j.Root]
	if record.failed != nil {
		d.count(eventFailureJob)
	}
	for _, name := range slices.Sorted(maps.Keys(start.Params)) {
		got := start.Params[name]
		want := cmp.Or(record.params[name], d.file.defaults[name])
		switch {
		case got == want:
		case got != "" && record.failed != nil && got == record.failed.params[name]: // the run was edited after it had failed
		default:
			d.breachf(paramsArrive, "%v sees %s=%q instead of %q", j, name, got, want)
		}
	}
}

// enterChange records what has become of a job. old is nil for a new one.
func (d *deployment) enterChange(old, j *storedJob, by *commandLine) {
	if old != nil && old.Root != j.Root && j.isRoot() {
		d.trees[j.ID] = &treeRecord{name: j.name, params: d.trees[old.Root].params, detached: true}
	}
	if old != nil && (old.State == j.State || (old.isLive() && j.isLive())) {
		return
	}
	if old != nil || !j.isLive() {
		d.logf("    %v is %s %s", j, j.State, j.Error)
	}
	switch {
	case j.isLive() && by != nil:
		delete(d.started, j.name)
	case !j.isDead() || d.started[j.name] || by != nil:
	case d.file.defaults[optionalParam] == "" && strings.Contains(d.causeOf(j), `the run has the param "`+optionalParam):
		d.count(eventParamMissing)
	case d.trees[j.Root].detached: // the operator detaches only what a refusal has told them to
		d.breachf(adviceWorks, "%v was detached as suggested, and cannot run: %s", j, j.Error)
	default:
		d.breachf(oneAttempt, "%v dies, although no program has started: %s", j, j.Error)
	}
}

// causeOf returns why a job has died. An encrypted run has some causes only in the log of the last attempt.
func (d *deployment) causeOf(j *storedJob) string {
	if !strings.Contains(j.Error, "the reason is in the job's log") {
		return j.Error
	}
	var log struct{ Attempts []struct{ Text string } }
	d.check(nil, json.Unmarshal([]byte(d.quietly("job", "logs", j.ID.String(), "--json").stdout), &log))
	if len(log.Attempts) == 0 {
		return j.Error
	}
	return log.Attempts[len(log.Attempts)-1].Text
}

// enterEdit records an edit that was accepted. Whichever job it names, the operator now expects the run to use the value.
func (d *deployment) enterEdit(c commandLine) {
	for _, j := range d.jobsWhere(func(j *storedJob) bool { return j.ID.String() == c[2] }) {
		record := d.trees[j.Root]
		for name, value := range c.assignments("--set") {
			record.params = record.params.with(name, value)
		}
	}
}
