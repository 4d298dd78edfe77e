package rerun

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// chunkJobs is the number of jobs that one statement copies.
const chunkJobs = 5_000

// row is what the statements need to know of a successor. It is n in them.
type row struct {
	Old         tree.ID           `json:"old"`
	ClaimSeq    int64             `json:"claim_seq"`
	ID          tree.ID           `json:"id"`
	Parent      tree.ID           `json:"parent,omitzero"`
	ParentRound int32             `json:"parent_round,omitzero"`
	Key         *string           `json:"key,omitzero"`
	Depth       int32             `json:"depth"`
	Round       int32             `json:"round"`
	Pending     int32             `json:"pending"`
	Completed   int32             `json:"completed"`
	Cancelled   int32             `json:"cancelled"`
	Removed     int32             `json:"removed"`
	SealMillis  int64             `json:"seal_ms,omitzero"`
	Unsealed    bool              `json:"unsealed,omitzero"`
	BlockedOn   string            `json:"blocked_on,omitzero"`
	Checkpoint  bool              `json:"checkpoint,omitzero"`
	ParentRuns  bool              `json:"parent_runs,omitzero"`
	Meta        map[string]string `json:"meta,omitempty"` // entries to set
}

// sourceRows joins the rows $1 to the old jobs p, unless these have changed, and to the limit t of the old tree $3. It uses
// history_id and the primary keys, without locks.
const sourceRows = `FROM json_to_recordset($1::text::json) AS n(old bigint, claim_seq bigint, id bigint, parent bigint, parent_round integer,
		depth integer, round integer, pending integer, completed integer, cancelled integer, removed integer, seal_ms bigint,
		unsealed boolean, blocked_on text, checkpoint boolean, parent_runs boolean, meta json, key text)
	CROSS JOIN LATERAL (
		SELECT ` + jobsql.JobColumns + `, app_version, state, actor, error, result, skipped, dismissed FROM {s}.history WHERE id = n.old
		UNION ALL SELECT ` + jobsql.JobColumns + `, app_version, 'cancelled', NULL,
			format('it died as job %s (%s), and was not repeated', id, reason), NULL, false, NULL
		FROM {s}.dead_jobs WHERE id = n.old
		UNION ALL SELECT ` + jobsql.JobColumns + `, NULL, 'cancelled', NULL, NULL, NULL, false, NULL FROM {s}.jobs WHERE id = n.old LIMIT 1) p
	CROSS JOIN (SELECT nullif((SELECT tree_limit FROM {s}.history WHERE id = $3::bigint
		UNION ALL SELECT tree_limit FROM {s}.dead_jobs WHERE id = $3::bigint
		UNION ALL SELECT tree_limit FROM {s}.jobs WHERE id = $3::bigint LIMIT 1), 0) AS max_running) t
	WHERE p.claim_seq = n.claim_seq`

// newMeta is the metadata of p with the entries of n, and without those that describe the old run. It is
// compact and sorted, as after an insert.
const newMeta = `(SELECT ('{' || string_agg(to_json(key)::text || ':' || value::text, ',' ORDER BY key COLLATE "C") || '}')::json FROM (
		SELECT * FROM json_each(p.meta) WHERE n.meta -> key IS NULL AND NOT starts_with(key, '` + reserved.EarlyPrefix + `')
			AND key NOT IN ('` + reserved.Missing + `', '` + reserved.MissingStep + `', '` + reserved.FannedOut + `', '` + reserved.ReusedFrom + `',
				'` + reserved.PassedOn + `')
			AND (key <> '` + reserved.OpenMillis + `' OR p.meta ->> '` + reserved.FannedOut + `' IS DISTINCT FROM p.id::text)
		UNION ALL SELECT * FROM json_each(n.meta)) e)`

// newColumns returns the values of jobsql.JobColumns for the successor of p in tree $2.
func newColumns(overrides map[string]string) string {
	all := map[string]string{
		"id": `n.id`, "root_id": `$2::bigint`, "parent_id": `n.parent`, "parent_round": `n.parent_round`,
		"claim_seq": `(random() * 1e12)::bigint`, "created_at": `statement_timestamp()`, "run_at": `now()`,
		"deadline_at": `statement_timestamp() + ` + jobsql.GivenDeadline,
		"seal_by":     `statement_timestamp() + n.seal_ms * interval '1 millisecond'`,
		"pending":     `n.pending`, "completed": `n.completed`, "cancelled": `n.cancelled`, "removed": `n.removed`, "dead": `0`,
		"meta": newMeta, "stalled_at": `NULL`, "bulk_id": `NULL`, "restores": `0`, "held": `false`, "hold_below": `false`, "effect": `NULL`,
		"once_decided_at": `NULL`, "once_repeat_at": `NULL`,
		"child_key": `nullif(coalesce(n.key, p.child_key), '')`,
		// Jobs that ended before their tree got its limit lack these.
		"tree_limit": `t.max_running`, "tree_level": `CASE WHEN t.max_running > 0 THEN n.depth END`,
		"limit_key": `coalesce(nullif(p.limit_key, '` + jobsql.TreeOnlyKey + `'), CASE WHEN t.max_running > 0 THEN '` + jobsql.TreeOnlyKey + `' END)`,
	}
	maps.Copy(all, overrides)
	return jobsql.RestartedColumns(all)
}

// reuseSQL copies jobs to the history, and to the results of their parents if those run. They finish now, so that they are kept for
// as long as the rest of the new tree. They keep the version that produced their results.
var reuseSQL = sync.OnceValue(func() string { return reuseText(`p.keep_ms`) })

// reuseText returns reuseSQL with an expression for keep_ms.
func reuseText(retention string) string {
	return `WITH copied AS (
		INSERT INTO {s}.history (` + jobsql.JobColumns + `, app_version, state, actor, error, result, skipped, dismissed, finished_at)
		SELECT ` + newColumns(map[string]string{
		"keep_ms": retention,
		// Children that were purged from the history are still counted.
		"completed": `greatest(` + jobsql.ChildCount + ` - n.cancelled - n.removed, 0)`,
	}) + `, p.app_version, p.state, p.actor, p.error, p.result, p.skipped, p.dismissed, statement_timestamp()
		` + sourceRows + `
		RETURNING id, parent_id, parent_round, kind, child_key, result, state,
			skipped OR (state = 'cancelled' AND ` + jobsql.IsOptional + `) AS skipped
	), stored_results AS (
		INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key, value, outcome)
		SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key, result, CASE WHEN skipped THEN 'skipped' ELSE state END
		FROM copied WHERE (result IS NOT NULL OR child_key IS NOT NULL)
			AND (id IN (SELECT id FROM json_to_recordset($1::text::json) AS n(id bigint, parent_runs boolean) WHERE parent_runs)) IS TRUE
	) SELECT count(*) FROM copied`
}

// dueAt keeps a due time that is still to come. Once a job has run, run_at is that of a retry or snooze.
const dueAt = `greatest(CASE WHEN p.started_at IS NULL THEN p.run_at END, now())`

// runSQL copies jobs to the live table.
var runSQL = sync.OnceValue(func() string {
	return `WITH copied AS (
		INSERT INTO {s}.jobs (` + jobsql.JobColumns + `, state)
		SELECT ` + newColumns(map[string]string{
		"run_at": dueAt, "round": `n.round`, "sealed": `n.unsealed IS NULL`, "blocked_on": `n.blocked_on`,
		"progress": `NULL`, "steps": `NULL`, "checkpoint": `CASE WHEN n.checkpoint THEN p.round_checkpoint END`,
		"round_checkpoint": `CASE WHEN n.checkpoint THEN p.round_checkpoint END`,
		"more_pages":       `CASE WHEN n.checkpoint THEN p.more_pages END`, "page_ratio": `CASE WHEN n.checkpoint THEN p.page_ratio END`,
		"tolerate_ratio": `coalesce(CASE WHEN n.checkpoint IS NOT TRUE THEN p.page_ratio END, p.tolerate_ratio)`,
	}) + `, CASE WHEN n.pending > 0 OR n.unsealed THEN 'waiting' WHEN ` + dueAt + ` > now() THEN 'scheduled' ELSE 'ready' END
		` + sourceRows + ` RETURNING 1
	) SELECT count(*) FROM copied`
})

// insert writes the successors, and returns the new root.
func insert(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) (tree.ID, error) {
	root := jobs[0]
	kept, err := withLatest(ctx, db, tx, those(jobs, func(j *job) bool { return j.next.action != omit }))
	if err != nil {
		return 0, err
	}
	if err := assignIDs(ctx, db, tx, kept); err != nil {
		return 0, err
	}
	var blocked []int64 // those that may need only reused jobs
	for _, j := range kept {
		if j.next.blocked && (j.parent.next.action == resume || j.parent.next.keepsResults) {
			blocked = append(blocked, int64(j.next.id))
		}
	}
	if err := copyJobs(ctx, db, tx, reuseSQL(), root, pgdb.Without(kept, (*job).runs)); err != nil {
		return 0, err
	}
	if err := copyJobs(ctx, db, tx, runSQL(), root, those(kept, (*job).runs)); err != nil || blocked == nil {
		return root.next.id, err
	}
	return root.next.id, db.ExecTx(ctx, tx, `SELECT {s}.unblock({name}, $1::bigint[], '{}')`, blocked)
}

// assignIDs gives the successors of jobs ascending ids.
func assignIDs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	var ids []int64
	err := pgdb.QueryTx(ctx, tx, db.SQL(`SELECT ARRAY(SELECT nextval({seq}) FROM generate_series(1, $1::integer))`),
		[]any{int32(len(jobs))}, pgdb.ScanTxRow(&ids))
	if err != nil {
		return err
	}
	slices.Sort(ids)
	for i, j := range jobs {
		j.next.id = tree.ID(ids[i])
	}
	return nil
}

func copyJobs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, root *job, jobs []*job) error {
	for chunk := range slices.Chunk(jobs, chunkJobs) {
		rows, _ := json.Marshal(pgdb.Column(chunk, (*job).row)) // numbers and strings always encode
		var copied int
		if err := pgdb.QueryTx(ctx, tx, db.SQL(text), []any{string(rows), int64(root.next.id), int64(root.ID)}, pgdb.ScanTxRow(&copied)); err != nil {
			return err
		}
		if copied != len(chunk) {
			return Refuse(deadletter.RefusedBusy, "the tree was retried or purged while it was being copied; try again")
		}
	}
	return nil
}

func (j *job) row() row {
	n := j.next
	r := row{
		Old: j.ID, ClaimSeq: j.claimSeq, ID: n.id, ParentRound: j.parentRound, Depth: j.depth, Round: n.round, Removed: n.removed,
		SealMillis: n.openMillis, Checkpoint: n.keepsCheckpoint, Key: n.key, Meta: map[string]string{},
		Unsealed: n.openMillis > 0 || n.blocked,
	}
	if n.after != "" {
		r.Meta[reserved.After] = n.after
	} else if j.hasPassedOn {
		declared, _ := json.Marshal(j.after) // strings always encode
		r.Meta[reserved.After] = string(declared)
	}
	if j.parent == nil {
		r.Meta[reserved.RerunOf] = j.ID.String()
	} else {
		r.Parent, r.ParentRuns = j.parent.next.id, j.parent.runs()
		if j.parent.next.startsAsFinalizer {
			r.ParentRound = 0
		}
	}
	for _, c := range j.children {
		switch {
		case c.runs():
			r.Pending++
		case c.next.action == reuse && c.state == tree.Completed:
			r.Completed++
		case c.next.action == reuse && j.runs() && j.requiresChildren: // it has tolerated the child, but a cancelled one would cancel it
			r.Removed++
		case c.next.action == reuse:
			r.Cancelled++
		}
	}
	if j.fannedOut && n.action != repeat {
		r.Meta[reserved.FannedOut] = n.id.String()
	}
	switch {
	case n.action == reuse:
		r.Meta[reserved.ReusedFrom], r.Removed = j.ID.String(), min(j.removed, j.missing())
		if j.mustNotRun() { // every copy names the job that was dismissed
			r.Meta[reserved.ReusedFrom] = cmp.Or(j.copyOf, j.ID).String()
		}
		if !j.sealed && !j.wasBlocked {
			r.SealMillis = max(j.openMillis, 0)
		}
	case n.blocked:
		r.Round, r.SealMillis, r.BlockedOn = 1, 0, jobsql.OnDependencies
		if !j.hasInputs { // it was added to an open parent
			r.Meta[reserved.After] = "[]"
		}
		if n.startsAsFinalizer {
			r.Meta[reserved.OpenMillis] = strconv.FormatInt(n.openMillis, 10)
		}
	}
	if j.Kind == tree.SignalKind && r.SealMillis == tree.MaxDuration.Milliseconds() { // it has no timeout
		r.SealMillis = 0
	}
	return r
}
