package downstream

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// key names a period among those of all schedules. A run whose other params differ from those of its tick has no period, and is known by
// its latest rerun. It has needs, but nothing needs it. An earlier upload of a day has a period, but is known by its latest rerun too,
// because the period's current run is other work.
type key struct {
	schedule string
	period.Key
	latest tree.ID // 0: the period's current run
}

func (k key) hasPeriod() bool { return k.Kind != "" }

// keyColumns is the key of row r of period_runs. It uses the indexes of reruns.
const keyColumns = `r.schedule, coalesce(r.starts_at, '0001-01-01 00:00Z'), coalesce(r.position, 0), coalesce(r.kind, ''),
	coalesce(CASE WHEN r.kind IS NULL THEN ` + period.LatestRerun + ` WHEN ` + period.MaybeSame + ` THEN (
		SELECT ` + period.LatestRerun + ` FROM {s}.periods p WHERE (schedule, starts_at, position, kind) = (r.schedule, r.starts_at, r.position, r.kind)
			AND p.root_id <> r.root_id AND ((SELECT original_id FROM {s}.reruns WHERE root_id = p.root_id)
				= (SELECT original_id FROM {s}.reruns WHERE root_id = r.root_id)) IS NOT TRUE) END, 0)`

// scan reads keyColumns, followed by more.
func (k *key) scan(row pgdb.RowScanner, more ...any) error {
	err := row.Scan(append([]any{&k.schedule, &k.Start, &k.Position, &k.Kind, &k.latest}, more...)...)
	k.Start = k.Start.UTC()
	return err
}

// keysSQL is the FROM item u of the periods that keyArgs lists.
const keysSQL = `unnest($1::text[], $2::timestamptz[], $3::integer[], $4::text[]) WITH ORDINALITY AS u(schedule, starts_at, position, kind, n)`

// isPeriod is true for a row of the period u.
const isPeriod = `(schedule, starts_at, position, kind) = (u.schedule, u.starts_at, u.position, u.kind)`

func keyArgs(keys []key) []any {
	return []any{
		pgdb.Column(keys, func(k key) string { return k.schedule }), pgdb.Column(keys, func(k key) time.Time { return k.Start }),
		pgdb.Column(keys, func(k key) int32 { return int32(k.Position) }), pgdb.Column(keys, func(k key) string { return string(k.Kind) }),
	}
}

func keysOf(runs []*run) []key { return pgdb.Column(runs, func(r *run) key { return r.key }) }

// definition is what a schedule would insert now.
type definition struct {
	document *treedoc.Job
	plan     *tree.Plan
	steps    []*tree.Spec // the root's children
	zone     *time.Location
	removed  bool
}

func nameOf(s *tree.Spec) string { return cmp.Or(s.ChildKey, s.Kind) }

func (d *definition) has(name string) bool {
	return slices.ContainsFunc(d.steps, func(s *tree.Spec) bool { return nameOf(s) == name })
}

// reader reads many runs with each statement, and each run once. It takes no locks.
type reader struct {
	rerun.Options
	queues      []string
	db          *pgdb.DB
	tx          pgdb.Tx
	runs        map[key]*run
	definitions map[string]*definition // nil: there is no such schedule within the queues

	users      map[work][]user
	olderSince map[string]time.Time // from which period of a schedule those include the steps that completed before they had the need
}

func newReader(db *pgdb.DB, tx pgdb.Tx, o rerun.Options, queues []string) *reader {
	return &reader{
		Options: o, queues: queues, db: db, tx: tx, runs: map[key]*run{}, definitions: map[string]*definition{},
		users: map[work][]user{}, olderSince: map[string]time.Time{},
	}
}

func (r *reader) each(ctx context.Context, text string, args []any, scan func(pgdb.RowScanner) error) error {
	return pgdb.QueryTx(ctx, r.tx, r.db.SQL(text), args, pgdb.EachRow(scan))
}

// definitionsSQL uses schedules_pkey.
const definitionsSQL = `SELECT name, zone, removed_at IS NOT NULL, job::text FROM {s}.schedules
	WHERE name = ANY ($1::text[]) AND (queues <@ $2::text[]) IS NOT FALSE`

func (r *reader) readDefinitions(ctx context.Context, names []string) error {
	var unknown []string
	for _, name := range names {
		if _, known := r.definitions[name]; !known {
			r.definitions[name] = nil
			unknown = append(unknown, name)
		}
	}
	if unknown == nil {
		return nil
	}
	return r.each(ctx, definitionsSQL, []any{unknown, r.queues}, func(row pgdb.RowScanner) error {
		d := &definition{}
		var name, zone string
		var document []byte
		if err := row.Scan(&name, &zone, &d.removed, &document); err != nil {
			return err
		}
		location, _ := cron.LoadZone(zone) // this program may not know it
		d.zone = cmp.Or(location, time.UTC)
		r.definitions[name] = d
		return d.parse(document)
	})
}

func (d *definition) parse(document []byte) (err error) {
	if d.document, err = treedoc.Parse(document); err != nil {
		return err
	}
	node, err := d.document.Node()
	if err != nil {
		return err
	}
	if d.plan, err = tree.NewPlan(node); err != nil {
		return err
	}
	for i := 1; i < len(d.plan.Specs); i++ {
		if d.plan.Specs[i].Parent == 0 {
			d.steps = append(d.steps, &d.plan.Specs[i])
		}
	}
	return nil
}

// namedTree is a tree that the caller has named. Its key is zero if it is no run of a schedule.
type namedTree struct {
	key
	root  tree.ID
	state period.State
}

// namedSQL uses period_runs_pkey.
const namedSQL = `SELECT ` + keyColumns + `, r.root_id, r.state FROM {s}.period_runs r WHERE root_id = ANY ($1::bigint[])`

// readTrees reads the current runs of the periods of some trees.
func (r *reader) readTrees(ctx context.Context, roots ...tree.ID) (map[tree.ID]namedTree, error) {
	found := map[tree.ID]namedTree{}
	err := r.each(ctx, namedSQL, []any{pgdb.Bigints(roots)}, func(row pgdb.RowScanner) error {
		var t namedTree
		err := t.scan(row, &t.root, &t.state)
		found[t.root] = t
		return err
	})
	if err != nil {
		return nil, err
	}
	return found, r.read(ctx, pgdb.Column(roots, func(id tree.ID) key { return found[id].key }))
}

// runsSQL reads the records of periods, or else of the trees $5, and lists their runs that have decisions. It uses the primary keys and
// period_runs_period.
const runsSQL = `SELECT u.n, coalesce(p.value, r.named_value, ''), coalesce(p.tick, r.tick), coalesce(r.root_id, p.root_id, 0),
		CASE WHEN r.root_id <> p.root_id THEN r.state ELSE coalesce(p.state, r.state) END,
		p.given_up_at IS NOT NULL, coalesce(r.started_at, p.tick), r.partial IS TRUE, r.undo_failed IS TRUE, r.undone IS TRUE,
		r.root_id IS NOT NULL AND ` + period.MaybeSame + `,
		(SELECT p.tick < start_at OR p.tick > end_at FROM {s}.schedules WHERE name = u.schedule) IS TRUE, m.steps, coalesce(m.bulk, 0), d.trees,
		CASE WHEN r.kind IS NULL AND ` + period.HasDecidedJob + ` THEN ARRAY[r.root_id] ELSE d.decided END
	FROM ` + keysSQL + ` LEFT JOIN LATERAL (SELECT * FROM {s}.periods WHERE ` + isPeriod + ` OFFSET 0) p ON true
	LEFT JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = coalesce(nullif(($5::bigint[])[u.n], 0), p.root_id) OFFSET 0) r ON true
	CROSS JOIN LATERAL (SELECT array_agg(root_id) FILTER (WHERE ` + period.HasDecidedJob + `) AS decided, count(*) AS trees
		FROM {s}.period_runs r WHERE ` + isPeriod + `) d
	CROSS JOIN LATERAL (SELECT array_agg(step) AS steps, max(bulk_id) AS bulk FROM {s}.need_repeats WHERE ` + isPeriod + `) m
	WHERE coalesce(p.state, r.state) IS NOT NULL`

// read reads those of the periods that are not known yet.
func (r *reader) read(ctx context.Context, keys []key) error {
	if err := r.readDefinitions(ctx, pgdb.Column(keys, func(k key) string { return k.schedule })); err != nil {
		return err
	}
	var runs []*run
	for _, k := range keys {
		if r.runs[k] == nil {
			d := r.definitions[k.schedule]
			r.runs[k] = &run{key: k, definition: d, hidden: d == nil}
			runs = append(runs, r.runs[k])
		}
	}
	if runs == nil {
		return nil
	}
	runOfTree := map[tree.ID]*run{}
	args := append(keyArgs(keysOf(runs)), pgdb.Column(runs, func(run *run) int64 { return int64(run.latest) }))
	err := r.each(ctx, runsSQL, args, func(row pgdb.RowScanner) error {
		var n int
		var c record
		var decided []int64
		err := row.Scan(&n, &c.value, &c.tick, &c.root, &c.state, &c.givenUp, &c.startedAt, &c.partial, &c.undoFailed, &c.undone,
			&c.maybeSame, &c.outOfBounds, &c.marked, &c.markedBy, &c.trees, &decided)
		if err != nil {
			return err
		}
		runs[n-1].record = c
		for _, root := range decided {
			runOfTree[tree.ID(root)] = runs[n-1]
		}
		return nil
	})
	if err != nil {
		return err
	}
	decisions, err := standing.ReadDecisions(ctx, r.db, r.tx, slices.Sorted(maps.Keys(runOfTree))...)
	if err != nil {
		return err
	}
	for _, d := range pgdb.Without(decisions, func(d standing.Decision) bool { return !d.Withholds() }) {
		if run := runOfTree[d.Tree]; run.hidden || !d.IsCheckedAtStart(run.definition.document.OnceOnlySteps()) {
			run.decisions = append(run.decisions, d)
		}
	}
	if err := r.readSteps(ctx, runs); err != nil {
		return err
	}
	for _, run := range runs {
		if !run.hidden {
			run.arrange()
		}
	}
	return nil
}

// stepsSQL reads the recorded steps of the trees $1. It uses the primary keys. A repair starts only from the steps that are directly
// outdated, and reaches those that inherit from them. Repeated alone, such a step would read the same old input again.
const stepsSQL = `SELECT u.n, p.job_id, p.name, p.state, p.by_operator, p.reused, p.once, p.children > 0, p.has_result,
		d.outdated IS TRUE OR ` + standing.RepairsWithinRun + `, d.waived IS TRUE, p.started_at,
		coalesce((SELECT declared FROM {s}.need_steps WHERE job_id = p.job_id), '')
	FROM unnest($1::bigint[]) WITH ORDINALITY AS u(root, n) CROSS JOIN LATERAL (SELECT * FROM {s}.period_steps WHERE root_id = u.root OFFSET 0) p
	CROSS JOIN LATERAL (SELECT bool_or(` + needs.Outdated + `) AS outdated,
			bool_or(e.waived_at IS NOT NULL AND e.outdated_at IS NULL AND e.used_at IS NULL) AS waived
		FROM {s}.need_steps s CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges WHERE job_id = s.job_id OFFSET 0) e WHERE s.job_id = p.job_id) d
	ORDER BY u.n, p.job_id`

// jobsSQL reads the roots $1 and their steps, as far as they are stored. It uses the primary keys, history_id and the indexes of trees.
var jobsSQL = sync.OnceValue(func() string {
	from := func(table, facts string) string {
		text := `SELECT id, kind, child_key, queue, meta, steps, effect, round, ` + facts + ` FROM {s}.` + table
		return text + ` WHERE id = u.root UNION ALL ` + text + ` WHERE root_id = u.root AND parent_id = u.root AND parent_round IS NULL`
	}
	return `SELECT u.n, id, coalesce(child_key, kind), kind, queue, state, unstarted, has_result, ` + jobsql.DeclaredAfter + `, ` + jobsql.Conditions + `,
		` + jobsql.IsOptional + `, round, (` + jobsql.HasUndoJob + `) IS TRUE, id = u.root AND ` + jobsql.RequiresChildren("meta") + `,
		steps IS NOT NULL OR effect IS NOT NULL OR round > 1
	FROM unnest($1::bigint[]) WITH ORDINALITY AS u(root, n) CROSS JOIN LATERAL (
		` + from("jobs", `'pending' AS state, state <> 'running' AND (round = 0 OR (`+jobsql.BlockedBeforeStart+`) IS TRUE) AS unstarted,
			false AS has_result`) + `
		UNION ALL ` + from("dead_jobs", `'dead', `+jobsql.Blocked+`, false`) + `
		UNION ALL ` + from("history", `state, `+jobsql.Blocked+`, result IS NOT NULL`) + ` OFFSET 0) j ORDER BY u.n, id`
})

func (r *reader) readSteps(ctx context.Context, runs []*run) error {
	args := []any{pgdb.Column(runs, func(run *run) int64 { return int64(run.root) })}
	byID := map[tree.ID]*step{}
	unknownResult := map[tree.ID]bool{} // older records do not say whether a step had one
	var n int
	err := r.each(ctx, stepsSQL, args, func(row pgdb.RowScanner) error {
		s := &step{}
		s.Presence = rerun.Expired // unless its job is found
		var hadResult *bool
		var declared string
		err := row.Scan(&n, &s.Job, &s.Name, &s.state, &s.ByOperator, &s.reused, &s.wasOnce, &s.HasChildren, &hadResult, &s.Outdated, &s.waived,
			&s.startedAt, &declared)
		if err != nil {
			return err
		}
		unknownResult[s.Job] = hadResult == nil
		mayHaveHadResult := s.state == period.Completed && hadResult == nil
		if mayHaveHadResult || (hadResult != nil && *hadResult) { // also a once-only step that was skipped, and passed on the earlier result
			s.Output = rerun.OutputLost
		}
		s.lacksNeed = runs[n-1].definition.hasNewNeed(s.Name, declared)
		byID[s.Job] = s
		runs[n-1].steps = append(runs[n-1].steps, s)
		return nil
	})
	if err != nil {
		return err
	}
	if err := r.markSuperseded(ctx, runs, byID); err != nil {
		return err
	}
	return r.each(ctx, jobsSQL(), args, func(row pgdb.RowScanner) error {
		var j step
		var own rootJob
		var queue string
		var hasResult, special bool
		err := row.Scan(&n, &j.Job, &j.Name, &own.kind, &queue, &j.state, &j.Unstarted, &hasResult, &j.After, &j.Conditions,
			&j.Optional, &own.round, &own.hasUndo, &own.requiresChildren, &special)
		if err != nil {
			return err
		}
		run := runs[n-1]
		run.special = cmp.Or(run.special, special, own.hasUndo, own.kind == tree.SignalKind)
		run.hidden = run.hidden || (r.queues != nil && !slices.Contains(r.queues, queue))
		if j.Job == run.root {
			run.rootJob = own
			return nil
		}
		s := byID[j.Job]
		if s == nil { // the record has only the first steps of a large run
			s = &j
			run.steps = append(run.steps, s)
		}
		if hasResult {
			s.Output = rerun.OutputStored
		} else if unknownResult[s.Job] {
			s.Output = rerun.NoOutput
		}
		s.Presence = rerun.Stored
		s.Unstarted = j.Unstarted
		s.Optional = j.Optional
		s.Essential = own.kind == tree.SignalKind
		s.After = j.After
		s.Conditions = j.Conditions
		return nil
	})
}

// storedResultsSQL lists those of the jobs $1 whose results are stored in the queues $2, and whether an operator has supplied each.
// It uses history_id.
const storedResultsSQL = `SELECT h.id, h.actor IS NOT NULL FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT * FROM {s}.history h WHERE h.id = u.id LIMIT 1) h
	WHERE h.result IS NOT NULL AND (h.queue = ANY ($2::text[])) IS NOT FALSE`

// markSuperseded finds the steps whose results are not those of the work that stands, as after the rerun of an older tree of the period.
// Most periods have had only one tree, and need no look.
func (r *reader) markSuperseded(ctx context.Context, runs []*run, byID map[tree.ID]*step) error {
	repeated := pgdb.Without(runs, func(run *run) bool { return run.hasPeriod() && run.trees < 2 })
	if len(repeated) == 0 {
		return nil
	}
	found, err := standing.ReadSteps(ctx, r.db, r.tx, pgdb.Column(repeated, func(run *run) tree.ID { return run.root }))
	byLatest := map[int64]*step{}
	for _, w := range found {
		s := byID[w.Job]
		if s == nil {
			continue
		}
		s.Superseded = w.PassesOldResult
		if w.Recorded == period.Completed {
			isOlder := w.DoneJob != 0 && w.DoneJob != w.Job // which matters only if it passes on a result
			s.Superseded = w.State == standing.Doubtful || (isOlder && s.Output != rerun.NoOutput)
		}
		if s.Superseded && w.State == standing.Completed {
			byLatest[int64(w.DoneJob)] = s
		}
	}
	if err != nil || len(byLatest) == 0 {
		return err
	}
	var id int64
	var byOperator bool
	scan := pgdb.ScanEach([]any{&id, &byOperator}, func() {
		byLatest[id].Latest = tree.ID(id)
		byLatest[id].LatestByOperator = byOperator
	})
	return pgdb.QueryTx(ctx, r.tx, r.db.SQL(storedResultsSQL), []any{pgdb.SortedKeys(byLatest), r.queues}, scan)
}

// user is a step of a current run that needs another step.
type user struct {
	key
	step               string
	released, outdated bool
}

// usersSQL lists the steps that need the periods u. It uses need_edges_upstream and the primary keys.
const usersSQL = `SELECT ` + keyColumns + `, u.n, e.step, s.name, s.released_at IS NOT NULL, (` + needs.Outdated + `) IS TRUE
	FROM ` + keysSQL + ` CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges
		WHERE (upstream, starts_at, position, kind) = (u.schedule, u.starts_at, u.position, u.kind) OFFSET 0) e
	CROSS JOIN LATERAL (SELECT * FROM {s}.need_steps WHERE job_id = e.job_id OFFSET 0) s
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = s.root_id OFFSET 0) r
	WHERE CASE WHEN r.kind IS NULL THEN s.released_at IS NOT NULL AND ` + period.CurrentWithoutPeriod + `
		ELSE r.root_id = (SELECT root_id FROM {s}.periods WHERE (schedule, starts_at, position, kind) = (r.schedule, r.starts_at, r.position, r.kind)) END
	ORDER BY r.kind IS NULL, r.schedule, s.job_id`

// readUsers sets the users of the runs of some steps.
func (r *reader) readUsers(ctx context.Context, steps []*step) error {
	var runs []*run
	for _, s := range steps {
		if !s.run.hasUsers {
			s.run.hasUsers = true
			runs = append(runs, s.run)
		}
	}
	if runs == nil {
		return nil
	}
	return r.each(ctx, usersSQL, keyArgs(keysOf(runs)), func(row pgdb.RowScanner) error {
		var n int
		var needed string
		var u user
		if err := u.scan(row, &n, &needed, &u.step, &u.released, &u.outdated); err != nil {
			return err
		}
		w := work{runs[n-1].key, needed}
		r.users[w] = append(r.users[w], u)
		return nil
	})
}
