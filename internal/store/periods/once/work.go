package once

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/aliases"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// work is the key of a row of once_work. A dedup key has only a name.
type work struct {
	standing.Identity

	name string // the dedup key, or the step; "" is the root
	item string // the hash of a row's kind and args; "": the step itself
}

// job is a once-only job, live or dead.
type job struct {
	question
	jobsql.Fence

	root        tree.ID
	kind, queue string
	round       int
	onceMillis  int64
	key         *string
	args        []byte // unless it has a key
	insertedAt  time.Time
	terminating bool
	marked      bool // it has the marker in effect
	started     bool

	step       string // the child of its root that is or contains it; "": there is none
	isStep     bool   // it is the root, or that child and has a key
	stepIsOnce bool
	unfinished []tree.ID // the other runs of its work in which its step has not completed

	work      work
	hasRecord bool // its work has a row in once_work
	run       *run // nil: it has a key
}

// run is the tree of a step or a row.
type run struct {
	period.Run // zero outside schedules

	schedule standing.Schedule
	identity standing.Identity
	tree     tree.ID // 0: a plan asks about a new one
	original tree.ID // the tree itself, unless it is a rerun
	isLost   bool    // it is from a schedule, but has no record
	readable bool    // its identity is known
}

// jobColumns describe job j, after [withAncestors].
var jobColumns = `j.id, j.claim_seq, j.root_id, j.kind, j.queue, j.round, j.once_ms, j.once_key, CASE WHEN j.once_key IS NULL THEN j.args END,
	j.closing IS NOT NULL, ` + jobsql.HasOnceEffect("j") + `, j.started_at IS NOT NULL, coalesce(j.once_decided_at, 'epoch'),
	coalesce(greatest(j.once_repeat_at, above.repeat_at), 'epoch'), coalesce(above.step, ''), j.parent_id IS NULL OR above.is_step IS TRUE,
	above.step_is_once IS NOT FALSE, j.created_at`

// withAncestors follows job j to its root, by the primary keys and history_id. A child that a handler has added to the root is no step:
// its key may be just its number.
const withAncestors = `LEFT JOIN LATERAL (WITH RECURSIVE up AS (
		SELECT j.id, j.parent_id, j.parent_round, j.child_key, j.kind, j.once_ms, j.once_repeat_at WHERE j.parent_id IS NOT NULL
		UNION ALL SELECT p.* FROM up CROSS JOIN LATERAL (
			SELECT id, parent_id, parent_round, child_key, kind, once_ms, once_repeat_at FROM {s}.jobs WHERE id = up.parent_id
			UNION ALL SELECT id, parent_id, parent_round, child_key, kind, once_ms, once_repeat_at FROM {s}.dead_jobs WHERE id = up.parent_id
			UNION ALL SELECT id, parent_id, parent_round, child_key, kind, once_ms, once_repeat_at FROM {s}.history WHERE id = up.parent_id LIMIT 1) p
	) SELECT max(once_repeat_at) AS repeat_at, min(coalesce(child_key, kind)) FILTER (WHERE is_child) AS step,
		bool_or(is_child AND id = j.id AND child_key IS NOT NULL) AS is_step, bool_or(is_child AND once_ms IS NOT NULL) AS step_is_once
	FROM up CROSS JOIN LATERAL (SELECT parent_id = j.root_id AND parent_round IS NULL AS is_child) c) above ON true`

// scanJobs appends the rows of jobColumns.
func scanJobs(into *[]*job) func(pgdb.RowScanner) error {
	return pgdb.EachRow(func(row pgdb.RowScanner) error {
		j := &job{}
		*into = append(*into, j)
		return row.Scan((*int64)(&j.ID), &j.Seq, (*int64)(&j.root), &j.kind, &j.queue, &j.round, &j.onceMillis, &j.key, &j.args, &j.terminating,
			&j.marked, &j.started, &j.decidedAt, &j.repeatAt, &j.step, &j.isStep, &j.stepIsOnce, &j.insertedAt)
	})
}

// identify sets the work of the jobs. It returns those whose args, or whose root's args, cannot be decrypted.
func identify(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) (unreadable map[*job]bool, err error) {
	unreadable = map[*job]bool{}
	runs := map[tree.ID]*run{}
	for _, j := range jobs {
		if j.key != nil {
			j.work = work{name: *j.key}
			continue
		}
		if runs[j.root] == nil {
			if runs[j.root], err = readRun(ctx, db, tx, j.root); err != nil {
				return nil, err
			}
		}
		j.run = runs[j.root]
		j.work = work{Identity: j.run.identity, name: j.step}
		unreadable[j] = !j.run.readable
		if !j.isStep {
			item, readable := itemOf(db, j.kind, j.args)
			j.work.item = item
			unreadable[j] = unreadable[j] || !readable
		}
	}
	return unreadable, followRenames(ctx, db, tx, jobs)
}

// runColumns describe row r of period_runs, whose columns may all be NULL.
const runColumns = `coalesce(r.schedule, ''), coalesce(r.cause, ''), coalesce(r.kind, ''), coalesce(r.starts_at, 'epoch'), coalesce(r.position, 0),
	coalesce(r.value, r.named_value, ''), coalesce(r.tick, 'epoch')`

func runTargets(r *period.Run) []any {
	return []any{&r.Schedule, &r.Cause, (*string)(&r.Kind), &r.Start, &r.Position, &r.Value, &r.Tick}
}

// runSQL reads the tree $1. A failure job has the metadata of its tree's schedule, but is no run. It uses the primary keys and history_id,
// without locks.
const runSQL = `SELECT ` + runColumns + `, coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = $1::bigint), $1::bigint),
		coalesce(j.kind, ''), coalesce(j.queue, ''), j.args, j.is_scheduled IS TRUE, j.own_identity
	FROM (SELECT) one LEFT JOIN (SELECT * FROM {s}.period_runs WHERE root_id = $1::bigint OFFSET 0) r ON true
	LEFT JOIN (SELECT kind, queue, args, ` + jobsql.RootMayHaveSchedule + ` AND ` + jobsql.RootIsNoFailureJob + ` AS is_scheduled,
		CASE WHEN starts_with(queue, '` + jobsql.LocalRunPrefix + `') THEN meta ->> '` + reserved.OnceWork + `' END AS own_identity FROM (
		SELECT kind, queue, args, meta FROM {s}.jobs WHERE id = $1::bigint
		UNION ALL SELECT kind, queue, args, meta FROM {s}.dead_jobs WHERE id = $1::bigint
		UNION ALL SELECT kind, queue, args, meta FROM {s}.history WHERE id = $1::bigint LIMIT 1) r) j ON true`

func readRun(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id tree.ID) (r *run, err error) {
	r = &run{tree: id, readable: true}
	var root tree.Spec
	var isScheduled bool
	var ownIdentity []byte
	targets := append(runTargets(&r.Run), (*int64)(&r.original), &root.Kind, &root.Queue, (*[]byte)(&root.Args), &isScheduled, &ownIdentity)
	if err := pgdb.QueryTx(ctx, tx, db.SQL(runSQL), []any{int64(id)}, pgdb.ScanTxRow(targets...)); err != nil {
		return nil, err
	}
	if ownIdentity != nil && json.Unmarshal(ownIdentity, &r.identity) == nil {
		return r, nil
	}
	r.isLost = isScheduled && r.Schedule == ""
	if r.mayBeUndeclared(root) {
		if r.Run, err = standing.OfInsert(ctx, db, tx, &root); err != nil {
			return nil, err
		}
	}
	return r, r.identify(ctx, db, tx, root)
}

// identify sets the identity of a run from its record and its root.
func (r *run) identify(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.Spec) (err error) {
	if r.Value == "" {
		r.Run = period.Run{}
		r.identity = standing.Identity{Period: fmt.Sprint("tree ", r.original)}
		return nil
	}
	if r.schedule, err = standing.ReadSchedule(ctx, db, tx, r.Schedule); err != nil {
		return err
	}
	var args, required standing.Args
	if r.schedule.UsesArgs(r.Run) {
		args = standing.ArgsOf(db.Cipher(), root.Kind, root.Args)
		required = r.schedule.RequiredArgs(db.Cipher(), root.Kind, root.Args)
		r.readable = args.Readable
		named, _ := period.NewCalendar(r.schedule.Cron, r.schedule.Params).Parse(r.Value) // a value that no longer parses names no period
		r.Start = named.Start
	}
	r.identity = r.schedule.Identify(r.Run, args, required)
	return nil
}

// mayBeUndeclared reports whether the tree is from a pipeline file, and may have been inserted before a worker declared that file. It then
// has no record, although its params name a period.
func (r *run) mayBeUndeclared(root tree.Spec) bool {
	isFile := strings.HasPrefix(root.Kind, params.RootKindPrefix) && !strings.HasPrefix(root.Queue, jobsql.LocalRunPrefix)
	return isFile && r.Schedule == "" && !r.isLost
}

// startsAt is the start of the run's period, or nil.
func (r *run) startsAt() *time.Time {
	if r == nil || r.Schedule == "" {
		return nil
	}
	return &r.Start
}

// knownKeysSQL lists those of the dedup keys $1 that have a row. It uses once_work_pkey, without locks.
const knownKeysSQL = `SELECT k FROM unnest($1::text[]) AS k
	WHERE (SELECT true FROM {s}.once_work WHERE (name, schedule, period) = (k, '', '') LIMIT 1)`

// followRenames gives a job whose key begins with a renamed kind the key under which its work is on record. If there is none, all names of
// the kind agree on the first, so that two jobs which start together meet in one row.
func followRenames(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	derived := pgdb.Without(jobs, func(j *job) bool { return j.key == nil || aliases.KindOf(*j.key) == "" })
	if len(derived) == 0 {
		return nil
	}
	names, err := aliases.Read(ctx, db, tx)
	if err != nil {
		return err
	}
	keys := map[*job][]string{}
	var all []string
	for _, j := range derived {
		if kind := aliases.KindOf(*j.key); len(names[kind]) > 0 {
			keys[j] = pgdb.Column(pgdb.SortedUnique(append([]string{kind}, names[kind]...)), func(name string) string { return name + (*j.key)[len(kind):] })
			all = append(all, keys[j]...)
		}
	}
	if len(all) == 0 {
		return nil
	}
	known := map[string]bool{}
	var key string
	err = pgdb.QueryTx(ctx, tx, db.SQL(knownKeysSQL), []any{all}, pgdb.ScanEach([]any{&key}, func() { known[key] = true }))
	for j, candidates := range keys {
		j.work.name = append(pgdb.Without(candidates, func(key string) bool { return !known[key] }), candidates...)[0]
	}
	return err
}

// workArgs returns the five arrays of the jobs' keys in once_work.
func workArgs(jobs []*job) []any {
	return []any{
		pgdb.Column(jobs, func(j *job) string { return j.work.name }),
		pgdb.Column(jobs, func(j *job) string { return j.work.Schedule }),
		pgdb.Column(jobs, func(j *job) string { return j.work.Period }),
		pgdb.Column(jobs, func(j *job) string { return j.work.item }),
		pgdb.Column(jobs, func(j *job) string { return j.work.Run }),
	}
}

// insertWorkSQL begins a statement that adds a row for each job of [insertArgs], in the order of the keys. The job is u.id, in the tree u.root.
const insertWorkSQL = `INSERT INTO {s}.once_work AS w (name, schedule, period, item, run, once_ms, starts_at, original_id, due_at, `

// fromWorkSQL is the rest of that statement's query, after the values of its own columns.
const (
	workValues  = `u.name, u.schedule, u.period, u.item, u.run, u.once_ms, u.starts_at, u.original, clock_timestamp() + ` + firstCheck
	fromWorkSQL = ` FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::text[], $6::bigint[], $7::timestamptz[], $8::bigint[], $9::bigint[],
		$10::bigint[]) AS u(name, schedule, period, item, run, once_ms, starts_at, original, id, root)
	ORDER BY u.name COLLATE "C", u.schedule COLLATE "C", u.period COLLATE "C", u.item COLLATE "C", u.run COLLATE "C"`
	firstCheck = `CASE WHEN u.once_ms > 0 THEN u.once_ms * interval '1 millisecond' ELSE interval '1 day' END`
)

func insertArgs(jobs []*job) []any {
	return append(workArgs(jobs),
		pgdb.Column(jobs, func(j *job) int64 { return j.onceMillis }),
		pgdb.SparseColumn(jobs, func(j *job) *time.Time { return j.run.startsAt() }),
		pgdb.SparseColumn(jobs, func(j *job) *int64 {
			if j.run == nil {
				return nil
			}
			return (*int64)(&j.run.original)
		}),
		pgdb.Column(jobs, func(j *job) int64 { return int64(j.ID) }),
		pgdb.Column(jobs, func(j *job) int64 { return int64(j.root) }))
}
