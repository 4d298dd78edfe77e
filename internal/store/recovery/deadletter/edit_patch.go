package deadletter

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/clip"
	runparams "github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// MaxEditFields is how many fields of the args one edit may patch.
const MaxEditFields = 1_000

// Bounds of an [dlqtype.EditDiff].
const (
	maxDiffChanges    = 100
	maxDiffValueBytes = 1_000
)

// ErrBadPatch is wrapped by the error returned for a patch that does not fit a job's args.
var ErrBadPatch = errors.New("the patch does not fit the args")

// FieldEdit sets or removes one field of the args. dlq.FieldEdit documents the fields.
type FieldEdit struct {
	Path       string
	Value      json.RawMessage
	KeepString bool
}

// patchOps validates the edit's patch and fields, and returns their changes in order.
func (e *Edit) patchOps() (ops []jsonedit.Op, err error) {
	check := func(value json.RawMessage) error {
		switch {
		case len(value) <= tree.MaxArgsBytes && !json.Valid(value):
			return fmt.Errorf("invalid JSON: %s", clip.String(string(value), 80))
		case string(bytes.TrimSpace(value)) == jobsql.HiddenJSON:
			return fmt.Errorf("%s is the placeholder for a redacted value", jobsql.HiddenJSON)
		}
		return validate.JSON(value, tree.MaxArgsBytes)
	}
	if e.Patch != nil {
		if err = check(e.Patch); err == nil {
			ops, err = jsonedit.MergePatch(e.Patch)
		}
		if err != nil {
			return nil, fmt.Errorf("coppice: the patch: %w", err)
		}
	}
	for _, f := range e.Fields {
		path, err := jsonedit.ParsePath(f.Path)
		if err == nil && len(path) > 1 && path[0] == "args" && strings.HasPrefix(f.Path, "args") { // as a diff prints it
			err = errors.New(`a path starts inside the args: omit "args", or write ".args" for a field of that name`)
		}
		if err == nil && f.Value != nil {
			err = check(f.Value)
		}
		if err != nil {
			return nil, validate.About("fields", fmt.Errorf("coppice: field %q: %w", clip.String(f.Path, 80), err))
		}
		ops = append(ops, jsonedit.Op{Path: path, Value: f.Value, KeepString: f.KeepString})
	}
	if len(ops) > MaxEditFields {
		return nil, fmt.Errorf("coppice: an edit can patch at most %d fields; replace the args instead", MaxEditFields)
	}
	return ops, nil
}

// The steps of a pipeline file read the params from their root's args at every attempt. These conditions are on job p.
const (
	isFileRun = `p.parent_id IS NULL AND starts_with(p.kind, '` + runparams.RootKindPrefix + `')`
	// isBegunFileRun is true if a step is running, has ended, or has children or progress that its next attempt would keep. It uses
	// jobs_tree and dead_jobs_tree.
	isBegunFileRun = `(` + isFileRun + ` AND (p.completed + p.cancelled + p.removed > 0 OR (
		SELECT true FROM {s}.jobs` + begunSteps + ` UNION ALL SELECT true FROM {s}.dead_jobs` + begunSteps + ` LIMIT 1) IS TRUE))`
	begunSteps = ` WHERE root_id = p.id AND parent_id = p.id AND (state = 'running' OR num_nonnulls(checkpoint, steps) > 0
		OR pending + completed + cancelled + removed + dead > 0 OR round > 0 AND sealed) IS TRUE`
)

// editedJob is a job as an edit reads it.
type editedJob struct {
	id                    int64
	queue, kind, args     string
	tags                  []string
	priority, maxAttempts int
	steps                 string   // in flight
	hidden                bool     // its args must not reach the caller
	begunRun              bool     // it is a pipeline's run, and stages have copies of its args
	run                   *fileRun // the run of a pipeline file to which it belongs; nil: none
	parent                tree.ID
	state                 tree.State
	root                  tree.ID
	attempts              int
	hasDedupKey           bool
	droppedKey            string // of a dead letter
	scheduledRoot         bool
	hasMorePages          bool // it is a paged job with a cursor
	sharesRow             bool // in a pipeline file, it is a row with several steps, or one of those

	earlierArgs [][]byte // before its last edits, newest first; see [addEarlierArgs]
}

// readEditedJobs reads jobs in array order, using the table's primary key.
func readEditedJobs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, table, lock string, ids []int64) (jobs map[int64]editedJob, err error) {
	jobs = make(map[int64]editedJob, len(ids))
	droppedKey := `''`
	if table == deadTable {
		droppedKey = `coalesce(p.dropped_key, '')`
	}
	text := `SELECT p.id, p.queue, p.kind, p.args::text, coalesce(array_to_json(p.tags), '[]')::text, p.priority, p.max_attempts,
			coalesce(p.effect, ''), (` + jobsql.RedactJSON(`'0'::json`, "p.queue") + `)::text <> '0', ` + jobsql.IsBegunRun + `,
			coalesce(p.parent_id, 0), p.state, p.root_id, p.attempt, p.dedup_key IS NOT NULL, ` + droppedKey + `,
			(p.parent_id IS NULL AND ` + jobsql.MayHaveSchedule + `) IS TRUE, p.more_pages IS TRUE,
			(p.parent_id <> p.root_id AND (` + jobsql.IsRowOfSteps + ` OR right(p.kind, length(p.child_key) + 1) = '/' || p.child_key)) IS TRUE
		FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT * FROM {s}.` + table + ` p WHERE p.id = u.id OFFSET 0` + lock + `) p`
	err = pgdb.QueryTx(ctx, tx, db.SQL(text), []any{ids}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var j editedJob
		var tags []byte
		err := row.Scan(&j.id, &j.queue, &j.kind, &j.args, &tags, &j.priority, &j.maxAttempts, &j.steps, &j.hidden, &j.begunRun,
			&j.parent, &j.state, &j.root, &j.attempts, &j.hasDedupKey, &j.droppedKey, &j.scheduledRoot, &j.hasMorePages, &j.sharesRow)
		if err != nil {
			return err
		}
		err = json.Unmarshal(tags, &j.tags)
		jobs[j.id] = j
		return err
	}))
	if err != nil {
		return nil, err
	}
	return jobs, addFileRuns(ctx, db, tx, jobs)
}

// resolve returns the edit with the args that the job is to have, if it may have them.
func (e Edit) resolve(c payload.Cipher, job editedJob) (Edit, error) {
	e, err := e.patched(c, job)
	e.resolved = true
	switch {
	case err != nil, e.Args == nil:
		return e, err
	case job.begunRun:
		err = fmt.Errorf("%w: stages of this pipeline run already have the old ones; insert a new run instead", ErrBadPatch)
	default:
		err = newArgsChange(c, job, e.Args).check()
	}
	if err != nil && e.changesArgs(job) { // last, because the comparison costs most
		return e, err
	}
	return e, nil
}

// changesArgs reports whether a patched edit gives the job other args.
func (e *Edit) changesArgs(job editedJob) bool {
	return len((&Edit{Args: e.Args}).diff(job).Changes) > 0
}

// patched returns the edit with its patch and fields applied to the job's args, or to its own new args.
func (e Edit) patched(c payload.Cipher, job editedJob) (Edit, error) {
	ops, err := e.patchOps()
	if err == nil {
		err = e.checkEncrypted(c, job, len(ops) > 0)
	}
	if err != nil || len(ops) == 0 {
		return e, err
	}
	if e.Args == nil {
		if job.hidden { // whether a patch fits would reveal their shape and size
			return e, fmt.Errorf("%w: the queue is hidden, so the args can only be replaced as a whole", ErrBadPatch)
		}
		e.Args = json.RawMessage(job.args)
	}
	if e.Args, err = jsonedit.Apply(e.Args, ops); err == nil {
		if err = validate.Args(e.Args); err != nil {
			err = fmt.Errorf("args: %w", err)
		}
	}
	if e.Patch, e.Fields = nil, nil; err != nil {
		return e, fmt.Errorf("%w: %w", ErrBadPatch, err)
	}
	return e, nil
}

// diff compares a job with a resolved edit. Hidden or encrypted args always count as changed, since equality would
// reveal them.
func (e *Edit) diff(job editedJob) dlqtype.EditDiff {
	out := dlqtype.EditDiff{ID: tree.ID(job.id), Changes: []dlqtype.FieldChange{}}
	add := func(field, before, after string) {
		if len(out.Changes) == maxDiffChanges {
			out.More++
			return
		}
		clip := func(text string) string { return clip.String(text, maxDiffValueBytes) }
		out.Changes = append(out.Changes, dlqtype.FieldChange{Field: clip(field), Before: clip(before), After: clip(after)})
	}
	switch {
	case e.Args == nil:
	case job.hidden:
		add("args", jobsql.HiddenJSON, jobsql.HiddenJSON)
	case payload.IsEncrypted([]byte(job.args)):
		add("args", encryptedJSON, encryptedJSON)
	default:
		jsonedit.Diff(jsonedit.Path{"args"}, []byte(job.args), e.Args, func(path jsonedit.Path, before, after string) {
			add(path.String(), before, after)
		})
	}
	if e.Tags != nil && !slices.Equal(job.tags, *e.Tags) {
		list := func(tags []string) string {
			return "[" + strings.Join(pgdb.Column(tags, func(tag string) string { return string(jsonedit.Quote(tag)) }), ",") + "]"
		}
		add("tags", list(job.tags), list(*e.Tags))
	}
	if e.Priority != nil && *e.Priority != job.priority {
		add("priority", strconv.Itoa(job.priority), strconv.Itoa(*e.Priority))
	}
	if e.MaxAttempts != nil && *e.MaxAttempts != job.maxAttempts {
		add("max_attempts", strconv.Itoa(job.maxAttempts), strconv.Itoa(*e.MaxAttempts))
	}
	for _, c := range []dlqtype.FieldChange{{Field: "queue", Before: job.queue, After: e.Move.Queue}, {Field: "kind", Before: job.kind, After: e.Move.Kind}} {
		if c.After != "" && c.After != c.Before {
			add(c.Field, string(jsonedit.Quote(c.Before)), string(jsonedit.Quote(c.After)))
		}
	}
	if e.StepDone != "" {
		add("step_done", "", string(jsonedit.Quote(e.StepDone)))
	}
	return out
}
