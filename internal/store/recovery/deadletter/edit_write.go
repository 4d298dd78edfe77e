package deadletter

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// jobEdit is the edit of one job, without a move.
type jobEdit struct {
	Edit

	id     int64
	locked *editedJob // the job, if the caller has read it under its lock and not changed it since

	// [jobEdit.prepare] sets these.
	key    string // the new key of a dead letter; "": it stays
	before []byte // the old args for the audit log; nil: the stored ones serve
}

// editedDetail is the audit detail of an edit, from the old row and the edit in p, and the new row d.
const editedDetail = `
	'before', json_build_object('args', coalesce(p.args_before::json, p.args), 'tags', p.tags, 'priority', p.priority,
		'max_attempts', p.max_attempts),
	'after', json_build_object('args', d.args, 'tags', d.tags, 'priority', d.priority, 'max_attempts', d.max_attempts)`

// editDeadSQL changes dead letters (dead_jobs_pkey) and saves their old values in the audit. A step marked as done moves
// from the comma-separated list of steps in flight to the completed steps.
var editDeadSQL = editTableSQL(deadTable, `CASE WHEN p.step IS NULL THEN d.effect ELSE nullif(left(right(
	replace(', ' || d.effect || ', ', ', ' || p.step || ', ', ', '), -2), -2), '') END`)

// editLiveSQL is editDeadSQL for live jobs that are not running, and so have no step in flight (jobs_pkey).
var editLiveSQL = editTableSQL(liveTable, "NULL")

// editTableSQL returns the statement for the edits $1 to $9, in which NULL keeps a value. It locks the jobs in that order, and returns those
// that exist, each with whether it was changed. It is not if the edit's step is not in flight.
func editTableSQL(table, effect string) string {
	return `WITH found AS MATERIALIZED (
		SELECT u.*, j.* FROM unnest($1::bigint[], $2::text[], $3::text[], $4::smallint[], $5::integer[], $6::text[], $7::text[], $8::text[], $9::text[])
			AS u(id, new_args, new_tags, new_priority, new_max_attempts, new_key, step, step_result, args_before)
		CROSS JOIN LATERAL (
			SELECT root_id, queue, args, tags, priority, max_attempts,
				(u.step IS NULL OR strpos(', ' || effect || ', ', ', ' || u.step || ', ') > 0) IS TRUE AS fits
			FROM {s}.` + table + ` WHERE id = u.id OFFSET 0 FOR UPDATE) j
	), edited AS (
		UPDATE {s}.` + table + ` d SET args = coalesce(p.new_args::json, d.args),
			tags = CASE WHEN p.new_tags IS NULL THEN d.tags ELSE nullif(ARRAY(SELECT json_array_elements_text(p.new_tags::json)), '{}') END,
			priority = coalesce(p.new_priority, d.priority), max_attempts = coalesce(p.new_max_attempts, d.max_attempts),
			dropped_key = coalesce(p.new_key, d.dropped_key), effect = ` + effect + `, restores = 0,
			steps = CASE WHEN p.step IS NULL THEN d.steps ELSE ` + jobsql.AppendStep("d", "p.step", "p.step_result") + ` END
		FROM found p WHERE d.id = ANY (ARRAY[p.id]) AND p.fits
		RETURNING p.root_id, p.id, p.queue, CASE WHEN p.step IS NULL THEN json_build_object(` + editedDetail + `)
			ELSE json_build_object(` + editedDetail + `, 'step_done', p.step, 'step_result', p.step_result::json) END AS detail
	), audited AS (
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT root_id, id, 'edit', queue, $10::text, $11::text, detail FROM edited
	)
	SELECT id, fits FROM found`
}

// writeEdits patches, encrypts, stores and audits the edits of distinct jobs in the table dead_jobs or jobs. After an error, the
// transaction must be rolled back.
func writeEdits(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, table string, edits []jobEdit, by storetype.By) error {
	if len(edits) == 0 {
		return nil
	}
	if err := prepareEdits(ctx, db, tx, table, edits); err != nil {
		return err
	}
	change := editDeadSQL
	if table == liveTable {
		change = editLiveSQL
	}
	texts := func(of func(jobEdit) string) []*string {
		return pgdb.Column(edits, func(e jobEdit) *string { return pgdb.OrNull(of(e)) })
	}
	args := []any{
		pgdb.Column(edits, func(e jobEdit) int64 { return e.id }),
		texts(func(e jobEdit) string { return string(e.Args) }),
		texts(jobEdit.tagsJSON),
		pgdb.Column(edits, func(e jobEdit) *int { return e.Priority }),
		pgdb.Column(edits, func(e jobEdit) *int { return e.MaxAttempts }),
		texts(func(e jobEdit) string { return e.key }),
		texts(func(e jobEdit) string { return e.StepDone }),
		texts(func(e jobEdit) string { return cmp.Or(string(e.StepResult), "null") }),
		texts(func(e jobEdit) string { return string(e.before) }),
		by.Actor, pgdb.OrNull(by.Reason),
	}
	changed := make(map[int64]bool, len(edits))
	var id int64
	var fits bool
	if err := pgdb.QueryTx(ctx, tx, db.SQL(change), args, pgdb.ScanEach([]any{&id, &fits}, func() { changed[id] = fits })); err != nil {
		return fmt.Errorf("write edits: %w", err)
	}
	for _, e := range edits {
		if fits, found := changed[e.id]; !found {
			return editError(table, e.id, ErrNotDead)
		} else if !fits {
			return editError(table, e.id, fmt.Errorf("%w: %q", ErrNotInStep, e.StepDone))
		}
	}
	return nil
}

// editError names the job whose edit has failed.
func editError(table string, id int64, err error) error {
	if table == liveTable {
		return fmt.Errorf("edit job %d: %w", id, err)
	}
	return fmt.Errorf("edit dead letter %d: %w", id, err)
}

// prepareEdits locks and reads the jobs, if the edits depend on them. It follows any move, since a ciphertext is bound to its job's kind.
func prepareEdits(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, table string, edits []jobEdit) error {
	if !db.Cipher().Encrypts() && !slices.ContainsFunc(edits, func(e jobEdit) bool { return e.readsArgs() }) {
		return nil
	}
	jobs, err := lockUnread(ctx, db, tx, table, edits)
	if err != nil {
		return err
	}
	for i, e := range edits {
		job, found := jobs[e.id]
		if !found {
			return editError(table, e.id, ErrNotDead)
		}
		if err := edits[i].prepare(ctx, db, tx, job); err != nil {
			return editError(table, e.id, err)
		}
	}
	return nil
}

// lockUnread returns the jobs of the edits. It locks and reads those that the caller has not.
func lockUnread(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, table string, edits []jobEdit) (jobs map[int64]editedJob, err error) {
	jobs = map[int64]editedJob{}
	if unread := pgdb.Without(edits, func(e jobEdit) bool { return e.locked != nil }); len(unread) > 0 {
		named := make(map[tree.ID]Edit, len(unread))
		for _, e := range unread {
			named[tree.ID(e.id)] = e.Edit
		}
		if jobs, err = readEditedJobs(ctx, db, tx, table, forUpdate, pgdb.Column(unread, func(e jobEdit) int64 { return e.id })); err != nil {
			return nil, err
		}
		err = addEarlierArgs(ctx, db, tx, jobs, named)
	}
	for _, e := range edits {
		if e.locked != nil {
			jobs[e.id] = *e.locked
		}
	}
	return jobs, err
}

// prepare resolves and encrypts the edit, and moves a run to the period that its new args name.
func (e *jobEdit) prepare(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, job editedJob) (err error) {
	c := db.Cipher()
	if err := e.checkCurrent(c, job); err != nil {
		return err
	}
	if e.Edit, err = e.resolve(c, job); err != nil {
		return err
	}
	if job.scheduledRoot && e.Args != nil {
		if err := standing.FollowEdit(ctx, db, tx, tree.ID(job.id), job.kind, e.Args); err != nil {
			return err
		}
	}
	e.key = e.newKey(c, job)
	e.before, err = e.encrypt(c, job)
	return err
}

// tagsJSON returns the new tags as an array, or "" if they stay.
func (e jobEdit) tagsJSON() string {
	if e.Tags == nil {
		return ""
	}
	text, _ := json.Marshal(append([]string{}, *e.Tags...)) // strings cannot fail
	return string(text)
}
