package deadletter

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/clip"
	runparams "github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// This file refuses edits that would give a job of a pipeline a value that never reaches its program or handler.

// fileRun is the root of a pipeline file's run, as an edit reads it.
type fileRun struct {
	queue, kind, args string
	state             tree.State
	hidden            bool
	begun             bool                 // a step has used its params
	hasSteps          bool                 // it has a live or dead step, and is not just another program's job with a similar kind
	hasSchedule       bool                 // workers have declared the file, so a trigger can start a run
	declared          []scheduletype.Param // by that schedule
}

func (r *fileRun) name() string { return strings.TrimPrefix(r.kind, runparams.RootKindPrefix) }

func (j editedJob) isFileStep() bool {
	return j.run != nil && j.parent == j.root && strings.HasPrefix(j.kind, j.run.name()+":")
}

const (
	fileRunColumns = `SELECT id, parent_id, queue, kind, args, state, completed, cancelled, removed`
	pipelineName   = `substr(p.kind, length('` + runparams.RootKindPrefix + `') + 1)`
	ownSteps       = ` WHERE root_id = p.id AND parent_id = p.id AND starts_with(kind, ` + pipelineName + ` || ':')`
)

// fileRunsSQL reads the runs among the roots $1. It uses the primary keys, history_id, jobs_tree and dead_jobs_tree, and takes no locks.
var fileRunsSQL = sync.OnceValue(func() string {
	return `SELECT p.id, p.queue, p.kind, p.args::text, p.state, (` + jobsql.RedactJSON(`'0'::json`, "p.queue") + `)::text <> '0',
		` + isBegunFileRun + `,
		(SELECT true FROM {s}.jobs` + ownSteps + ` UNION ALL SELECT true FROM {s}.dead_jobs` + ownSteps + ` LIMIT 1) IS TRUE,
		(SELECT coalesce(params::text, '[]') FROM {s}.schedules WHERE name = ` + pipelineName + ` AND kind = p.kind)
	FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (` + fileRunColumns + ` FROM {s}.jobs WHERE id = u.id
		UNION ALL ` + fileRunColumns + ` FROM {s}.dead_jobs WHERE id = u.id
		UNION ALL ` + fileRunColumns + ` FROM {s}.history WHERE id = u.id LIMIT 1) p
	WHERE ` + isFileRun
})

// addFileRuns sets the run of each job that has one.
func addFileRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs map[int64]editedJob) error {
	runs := map[int64]*fileRun{}
	for _, job := range jobs {
		if job.parent != 0 || strings.HasPrefix(job.kind, runparams.RootKindPrefix) {
			runs[int64(job.root)] = nil
		}
	}
	if len(runs) == 0 {
		return nil
	}
	err := pgdb.QueryTx(ctx, tx, db.SQL(fileRunsSQL()), []any{pgdb.SortedKeys(runs)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		var r fileRun
		var declared []byte
		err := row.Scan(&id, &r.queue, &r.kind, &r.args, &r.state, &r.hidden, &r.begun, &r.hasSteps, &declared)
		runs[id] = &r
		if err != nil || declared == nil {
			return err
		}
		r.hasSchedule = true
		return json.Unmarshal(declared, &r.declared)
	}))
	for id, job := range jobs {
		job.run = runs[int64(job.root)]
		jobs[id] = job
	}
	return err
}

// argsChange is an edit of a job's args. Its maps are nil for args that are no object, or cannot be decrypted.
type argsChange struct {
	editedJob

	before, after map[string]json.RawMessage
	params        map[string]json.RawMessage // of its run
	opaque        bool                       // the new args cannot be decrypted
}

func newArgsChange(c payload.Cipher, job editedJob, args []byte) argsChange {
	fieldsOf := func(kind string, args []byte) (fields map[string]json.RawMessage) {
		if plain, err := c.Decrypt(payload.Args(kind), args); err != nil || json.Unmarshal(plain, &fields) != nil {
			return nil
		}
		return fields
	}
	change := argsChange{editedJob: job}
	if job.run == nil && job.parent == 0 {
		return change
	}
	change.before = fieldsOf(job.kind, []byte(job.args))
	change.after = fieldsOf(job.kind, args)
	change.opaque = change.after == nil && payload.IsEncrypted(args)
	if job.run != nil {
		change.params = fieldsOf(job.run.kind, []byte(job.run.args))
	}
	return change
}

func refuseEdit(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrEditRefused, fmt.Sprintf(format, args...))
}

// check returns an error if the new args would not have their effect.
func (c argsChange) check() error {
	local := strings.HasPrefix(c.queue, backlog.LocalRunPrefix)
	switch {
	case c.run == nil && c.parent == 0 && c.kind == c.queue+":on_failure" && !local:
		return refuseEdit("the on_failure of a pipeline file does not read its args; it gets the params of the run that failed")
	case c.hasMorePages:
		return refuseEdit("its pages so far, and its cursor, were made with the old args; insert a new job instead")
	case c.run == nil:
		return c.checkStage()
	case c.sharesRow && local:
		return refuseEdit(`each step of a row has its own copy of it; correct the row in its list, and use "coppice run" again`)
	case c.sharesRow:
		return refuseEdit("each step of a row has its own copy of it; correct the row in its list, and list the rows again: "+
			"coppice tree rerun %d --replace --from STEP", c.root)
	case c.parent == 0 && c.run.begun:
		return fmt.Errorf("%w: they are the params of a run, and a step is running or has made progress with the old ones; %s",
			ErrBadPatch, c.remedy())
	case c.parent == 0 && local:
		return refuseEdit("%s", c.remedy())
	case c.parent == 0:
		return c.checkParams()
	case c.isFileStep() && !local: // in a local run, the args become its standard input
		return refuseEdit("a step of a pipeline file does not read its args; the params are the args of its root, job %d; %s", c.root, c.remedy())
	}
	for _, name := range c.addedKeys() {
		if c.params[name] != nil {
			return refuseEdit("%q is a param, which the job takes from its root, job %d; %s", name, c.root, c.remedy())
		}
	}
	return nil
}

func (c argsChange) addedKeys() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.after)), func(key string) bool { return c.before[key] != nil })
}

var stageVersion = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^"[0-9a-f]{12}"$`) })

// checkStage refuses a new field beside those in which package pipeline wraps the input and the args of a stage.
func (c argsChange) checkStage() error {
	isForeign := func(key string) bool {
		return !slices.Contains([]string{"input", "args", "version", "after", "items"}, key)
	}
	if c.before["args"] == nil || !stageVersion().Match(c.before["version"]) || slices.ContainsFunc(slices.Collect(maps.Keys(c.before)), isForeign) {
		return nil
	}
	for _, key := range c.addedKeys() {
		if isForeign(key) {
			return refuseEdit("a stage of a pipeline would not read this field; set input.%s for its input, or .args.%[1]s for its copy of the "+
				"pipeline's args", clip.String(key, 80))
		}
	}
	return nil
}

// checkParams refuses args of a root that its steps would ignore or reject.
func (c argsChange) checkParams() error {
	if !c.run.hasSteps || c.opaque {
		return nil
	}
	if c.after == nil {
		return refuseEdit("the args of a run are its params, and must be an object of strings")
	}
	for _, name := range slices.Sorted(maps.Keys(c.after)) {
		if err := c.checkParam(name); err != nil {
			return refuseEdit("%v", err)
		}
		if c.after[name][0] != '"' {
			return refuseEdit(`the param %q must be a string; put its value in double quotes, as in '%[1]s="7"'`, name)
		}
	}
	return nil
}

// checkParam checks a new value. A run can have the params that it began with, and those that its file has gained since.
func (c argsChange) checkParam(name string) error {
	var known []scheduletype.Param
	for _, p := range c.run.declared {
		if !p.FromClock() {
			p.Default = new("")
		}
		known = append(known, p)
	}
	for _, own := range slices.Sorted(maps.Keys(c.params)) {
		if !c.declares(own) && (own == name || !c.confidential()) { // the error lists the names
			known = append(known, scheduletype.Param{Name: own, Default: new("")})
		}
	}
	_, err := runparams.Complete(known, map[string]string{name: paramText(c.after[name])}, time.Unix(0, 0)) // the defaults are not used
	return err
}

func (c argsChange) declares(name string) bool {
	return slices.ContainsFunc(c.run.declared, func(p scheduletype.Param) bool { return p.Name == name })
}

// confidential reports whether an error must not quote the run's params. Whoever edits the job may lack access to another queue.
func (c argsChange) confidential() bool {
	return c.run.hidden || c.run.queue != c.queue || payload.IsEncrypted([]byte(c.run.args))
}

func paramText(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// remedy returns the command that gives a run the values of the edit.
func (c argsChange) remedy() string {
	given := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.after)) {
		if c.parent != 0 && !c.isFileStep() && (c.before[name] != nil || c.params[name] == nil) { // a column of a row
			continue
		}
		if err := c.checkParam(name); err != nil {
			return err.Error()
		}
		given[name] = paramText(c.after[name])
		if c.parent == 0 && c.confidential() { // a patch has copied the old values
			given[name] = "VALUE"
		}
	}
	switch {
	case len(given) == 0:
		return "start a new run instead"
	case strings.HasPrefix(c.queue, backlog.LocalRunPrefix):
		return `"coppice run" takes the params from its command line; run it with` + asFlags("param", given)
	case !c.run.begun && c.run.state.Live():
		return fmt.Sprintf("to change them before the step runs, use coppice job edit %d%s", c.root, asEdit(given))
	case !c.run.begun && c.run.state == tree.Dead:
		return fmt.Sprintf("to change them, use coppice dlq edit %d%s --retry", c.root, asEdit(given))
	}
	return c.newRun(given)
}

// asEdit returns the flags that set params. Without quotes, a new param that looks like a number would not become a string.
func asEdit(given map[string]string) string {
	for name, text := range given {
		if json.Valid([]byte(text)) {
			quoted, _ := json.Marshal(text)
			given[name] = string(quoted)
		}
	}
	return asFlags("set", given)
}

// newRun returns the command that starts a run with the given params, and with the others as they are.
func (c argsChange) newRun(given map[string]string) string {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !c.run.hasSchedule || c.declares(name) {
			continue
		}
		if paramText(c.after[name]) != paramText(c.params[name]) {
			return fmt.Sprintf("a new run cannot have %q either, because the pipeline's file no longer has that param", name)
		}
		delete(given, name) // a patch has copied it, and a trigger would refuse it
	}
	advice := "start a new run instead, which repeats all steps"
	if c.confidential() {
		advice += ", and add its other params"
	} else {
		for name, value := range c.params {
			if _, set := given[name]; !set && (c.declares(name) || !c.run.hasSchedule) {
				given[name] = paramText(value)
			}
		}
	}
	if c.run.hasSchedule {
		return advice + ": coppice schedule trigger " + shell.Quote(c.run.name()) + asFlags("param", given)
	}
	return advice + ": coppice tree insert FILE" + asFlags("param", given)
}

func asFlags(flag string, values map[string]string) (flags string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		flags += " --" + flag + " " + name + "=" + shell.Quote(values[name])
	}
	return flags
}
