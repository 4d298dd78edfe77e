package standing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// These bound the search for the steps that inherit. Every origin is found regardless.
const (
	maxSteps  = 500_000
	maxRounds = 1_000 // each of which follows one more need
)

const (
	// currentRun is the run under which the steps of run r are judged, or NULL if they no longer matter. A run that was replaced matters
	// only if its replacement ended before all steps. It uses the primary keys.
	currentRun = `CASE WHEN r.kind IS NULL THEN CASE WHEN ` + period.CurrentWithoutPeriod + ` THEN r.root_id END ELSE (
		SELECT p.root_id FROM {s}.periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)
			AND (p.root_id = r.root_id OR p.state IN ('cancelled', 'dead', 'stalled'))) END`

	// currentRunsSQL pairs the runs $1 with their currentRun, or 0.
	currentRunsSQL = `SELECT root_id, coalesce(` + currentRun + `, 0) FROM {s}.period_runs r WHERE root_id = ANY ($1::bigint[])`

	// edgeColumns and joinUser describe the edge e of a released step. An acceptance counts the present work as used.
	edgeColumns = `s.root_id, s.name, e.job_id, e.number, e.upstream, e.step, coalesce(e.value, ''), e.starts_at, e.outdated_at,
		CASE WHEN e.used_at IS NOT NULL THEN e.waived_at END`
	joinUser = ` CROSS JOIN LATERAL (SELECT root_id, name FROM {s}.need_steps WHERE job_id = e.job_id AND released_at IS NOT NULL OFFSET 0) s`

	// changedEdgesSQL reads the newest entries of need_edges_outdated, for [ReadOutdatedSince]. Those of runs that no longer matter do not count toward its limit.
	changedEdgesSQL = `SELECT 0::bigint, (SELECT undone FROM {s}.period_runs WHERE root_id = e.outdated_by) IS TRUE, ` + edgeColumns + `
		FROM (SELECT * FROM {s}.need_edges e WHERE outdated_at IS NOT NULL AND outdated_at >= $1::timestamptz
			AND ($2::bigint = 0 OR (SELECT bulk_id FROM {s}.rerun_outcomes WHERE root_id = e.outdated_by) IS DISTINCT FROM $2::bigint)
			ORDER BY job_id DESC OFFSET 0) e` + joinUser + `
		CROSS JOIN LATERAL (SELECT ` + currentRun + ` AS root FROM {s}.period_runs r WHERE root_id = s.root_id OFFSET 0) c
		WHERE c.root IS NOT NULL LIMIT 100000`

	// changedRunsSQL lists the current runs in which an input has changed. It uses period_steps_noted and the primary keys.
	changedRunsSQL = `SELECT n.root_id FROM (SELECT DISTINCT root_id FROM {s}.period_steps WHERE outdated_at IS NOT NULL
			AND outdated_at >= $1::timestamptz OFFSET 0) n
		WHERE CASE WHEN $2::bigint = 0 OR (SELECT bulk_id FROM {s}.rerun_outcomes WHERE root_id = n.root_id) IS DISTINCT FROM $2::bigint
			THEN n.root_id = (SELECT ` + currentRun + ` FROM {s}.period_runs r WHERE root_id = n.root_id) END`

	// usersSQL lists the edges that need the steps $2 of the periods of the runs $1. Without $3, it leaves out those that did without
	// the work. A run can have a thousand steps and as many edges, so its steps are the keys of an object, which are found by bisection.
	// It uses need_edges_upstream and the primary keys.
	usersSQL = `SELECT u.root, false, ` + edgeColumns + `
		FROM (SELECT root, jsonb_object(array_agg(step), array_agg(''::text)) AS steps FROM unnest($1::bigint[], $2::text[]) AS u(root, step)
			GROUP BY root OFFSET 0) u
		CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) o
		CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges WHERE (upstream, starts_at, position, kind) = (o.schedule, o.starts_at, o.position, o.kind)
			AND (u.steps ? step AND (used_at IS NOT NULL OR $3::boolean)) IS TRUE OFFSET 0) e` + joinUser

	// currentOfSQL pairs the trees $1 with the current runs of their periods. It uses the primary keys.
	currentOfSQL = `SELECT r.root_id, coalesce((SELECT p.root_id FROM {s}.periods p
			WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)), r.root_id)
		FROM {s}.period_runs r WHERE root_id = ANY ($1::bigint[])`

	// AnyOutdatedSQL is false if no step is outdated. It reads one entry each of need_edges_outdated and period_steps_noted.
	AnyOutdatedSQL = `(EXISTS (SELECT FROM {s}.need_edges WHERE outdated_at IS NOT NULL) OR EXISTS (SELECT FROM {s}.period_steps WHERE outdated_at IS NOT NULL))`
)

// stepName names the steps of a run that share a name. Usually that is one.
type stepName struct {
	root tree.ID
	name string
}

// run is the recorded steps of a run, in the order of their jobs. The maps hold places in that list. They depend only on the names and
// inputs of the steps, so the periods of a schedule share them.
type run struct {
	steps      []*Work
	named      map[string][]int
	dependents map[string][]int // by the name of their input
}

// newRun shares the maps of like, if they fit.
func newRun(steps []*Work, like run) run {
	if slices.EqualFunc(steps, like.steps, func(a, b *Work) bool { return a.Step == b.Step && slices.Equal(a.Inputs, b.Inputs) }) {
		return run{steps, like.named, like.dependents}
	}
	r := run{steps, map[string][]int{}, map[string][]int{}}
	for i, s := range steps {
		r.named[s.Step] = append(r.named[s.Step], i)
		for _, name := range s.Inputs {
			r.dependents[name] = append(r.dependents[name], i)
		}
	}
	return r
}

func (r run) at(places []int) []*Work {
	return pgdb.Column(places, func(i int) *Work { return r.steps[i] })
}

// search reads what was built on some steps, without locks. It reads each run once, and all runs at one distance together.
type search struct {
	*stepReader

	runs       map[tree.ID]run
	current    map[tree.ID]tree.ID // the currentRun of each run that has needed a step, or 0
	lastRuns   map[string]run      // by schedule
	unrecorded map[tree.ID]*Work   // the steps beyond maxRecordedSteps, by job
	examined   int                 // the number of recorded steps in runs
	edges      map[Edge]*Input

	uses    map[*Work][]*Input // has an entry for each step that was reached
	partial bool
}

func newSearch(db *pgdb.DB, tx pgdb.Tx) *search {
	return &search{
		stepReader: newStepReader(db, tx), runs: map[tree.ID]run{}, lastRuns: map[string]run{}, unrecorded: map[tree.ID]*Work{},
		current: map[tree.ID]tree.ID{}, edges: map[Edge]*Input{}, uses: map[*Work][]*Input{},
	}
}

func (x *search) isRead(root tree.ID) bool { return x.runs[root].steps != nil }

// readRuns reads those of the runs that are new to the search, and returns the ones that it has found.
func (x *search) readRuns(ctx context.Context, roots []tree.ID, which selection) ([]tree.ID, error) {
	if roots = pgdb.Without(pgdb.SortedUnique(roots), x.isRead); len(roots) == 0 {
		return nil, nil
	}
	found, err := x.read(ctx, roots, which)
	if err != nil {
		return nil, err
	}
	for root, steps := range found {
		schedule := steps[0].Schedule
		x.runs[root] = newRun(steps, x.lastRuns[schedule])
		x.lastRuns[schedule] = x.runs[root]
		x.examined += len(steps)
	}
	return slices.Collect(maps.Keys(found)), nil
}

// readCurrentRuns finds the currentRun of each root, and reads it. The expression names every partition of the history, so planning it
// in each round would take longer than the round's reads. It is needed only for the few runs that are not the latest of a period.
func (x *search) readCurrentRuns(ctx context.Context, roots []tree.ID) error {
	isKnown := func(root tree.ID) bool {
		_, known := x.current[root]
		return known
	}
	roots = pgdb.Without(pgdb.SortedUnique(roots), isKnown)
	latest, err := x.readRuns(ctx, roots, latestRuns)
	for _, root := range latest {
		x.current[root] = root
	}
	if roots = pgdb.Without(roots, isKnown); err != nil || len(roots) == 0 {
		return err
	}
	var root, current tree.ID
	var others []tree.ID
	err = pgdb.QueryTx(ctx, x.tx, x.db.SQL(currentRunsSQL), []any{pgdb.Bigints(roots)}, pgdb.ScanEach([]any{&root, &current}, func() {
		x.current[root] = current
		if current != 0 {
			others = append(others, current)
		}
	}))
	if err == nil {
		_, err = x.readRuns(ctx, others, allRuns)
	}
	return err
}

// named returns the recorded steps that have a name.
func (x *search) named(name stepName) []*Work {
	r := x.runs[name.root]
	return r.at(r.named[name.name])
}

// dependents returns the steps that have the named step of their own run as an input.
func (x *search) dependents(of stepName) []*Work {
	r := x.runs[of.root]
	return r.at(r.dependents[of.name])
}

// sibling returns the input that a step has in its own run.
func (s *Work) sibling(name string) *Input {
	in := &Input{StepRef: tree.StepRef{Schedule: s.Schedule, Period: s.Period, Step: name}, User: s, Start: s.Start, changedAt: s.changedAt}
	if slices.Contains(s.acceptedInputs, name) {
		in.acceptedAt = s.acceptedAt
	}
	return in
}

// eachEdge reads edges and the runs of their steps, and calls visit with each edge that still counts, and the run that it needs.
func (x *search) eachEdge(ctx context.Context, text string, args []any, visit func(needed tree.ID, in *Input)) error {
	type edgeRow struct {
		Input

		needed tree.ID
		user   stepName
		edge   Edge
	}
	var rows []*edgeRow
	var r edgeRow
	targets := []any{
		(*int64)(&r.needed), &r.Undone, (*int64)(&r.user.root), &r.user.name, (*int64)(&r.edge.Job), &r.edge.Number,
		&r.Schedule, &r.Step, &r.Period, &r.Start, &r.changedAt, &r.acceptedAt,
	}
	if err := pgdb.QueryTx(ctx, x.tx, x.db.SQL(text), args, pgdb.ScanEach(targets, func() { rows = append(rows, new(r)) })); err != nil {
		return err
	}
	if err := x.readCurrentRuns(ctx, pgdb.Column(rows, func(r *edgeRow) tree.ID { return r.user.root })); err != nil {
		return err
	}
	for _, r := range rows {
		r.Edge = &r.edge
		if r.User = x.userOf(stepName{x.current[r.user.root], r.user.name}, r.edge.Job); r.User != nil {
			in := cmp.Or(x.edges[r.edge], &r.Input)
			x.edges[r.edge] = in
			visit(r.needed, in)
		}
	}
	return nil
}

// userOf returns the step whose work was built on the needs of a job, or nil if later work has replaced that.
func (x *search) userOf(user stepName, job tree.ID) *Work {
	for _, s := range x.named(user) {
		if s.hasEdgesOf(job) {
			return s
		}
	}
	if s := x.unrecorded[job]; s != nil {
		return s
	}
	recorded := x.runs[user.root].steps
	if len(recorded) < maxRecordedSteps || job < recorded[maxRecordedSteps-1].Job {
		return nil
	}
	s := &Work{StepRef: recorded[0].StepRef, Start: recorded[0].Start, State: Completed, Recorded: period.Completed}
	s.Step = user.name
	s.Job = job
	x.unrecorded[job] = s
	return s
}

// maxRecordedSteps is how many steps of a run have records. Of a later one, only its needs are known.
const maxRecordedSteps = 1000

func usersArgs(steps []stepName, withWaived bool) []any {
	return []any{
		pgdb.Column(steps, func(s stepName) int64 { return int64(s.root) }), pgdb.Column(steps, func(s stepName) string { return s.name }), withWaived,
	}
}

// follow fills in uses, from the given steps on. Only completed work is built on anything, and has anything built on it. The users of
// other work have a changed input of their own.
func (x *search) follow(ctx context.Context, next []*Work) error {
	link := func(s *Work, in *Input) {
		if in.User.State == Completed {
			x.uses[s] = append(x.uses[s], in)
			next = append(next, in.User)
		}
	}
	for round := 0; len(next) > 0; round++ {
		if x.partial = round > 0 && (round == maxRounds || x.examined+len(x.unrecorded) > maxSteps); x.partial {
			return nil
		}
		level := map[stepName][]*Work{} // an empty name has all of a run's steps, for the needs of whole runs
		for ; len(next) > 0; next = next[1:] {
			s := next[0]
			if _, reached := x.uses[s]; reached {
				continue
			}
			x.uses[s] = nil
			if s.State != Completed && s.changedInputs == nil { // a step that its condition should not have skipped is wrong too
				continue
			}
			for _, name := range []stepName{{s.Tree, s.Step}, {s.Tree, ""}} {
				level[name] = append(level[name], s)
			}
			for _, d := range x.dependents(stepName{s.Tree, s.Step}) {
				link(s, d.sibling(s.Step))
			}
		}
		err := x.eachEdge(ctx, usersSQL, usersArgs(slices.Collect(maps.Keys(level)), false), func(needed tree.ID, in *Input) {
			for _, s := range level[stepName{needed, in.Step}] {
				link(s, in)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ReadOutdated finds the outdated steps. Its cost grows with their number, and not with that of the periods.
func ReadOutdated(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) (*Outdated, error) {
	return ReadOutdatedSince(ctx, db, tx, time.Time{}, 0)
}

// ReadOutdatedSince is [ReadOutdated] for the changes since a time. Unless bulk is zero, it leaves out those that this bulk rerun has made.
func ReadOutdatedSince(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, since time.Time, bulk int64) (*Outdated, error) {
	x := newSearch(db, tx)
	changed, err := x.readChanged(ctx, since, bulk)
	if err == nil {
		err = x.follow(ctx, pgdb.Column(changed, func(in *Input) *Work { return in.User }))
	}
	if err != nil {
		return nil, fmt.Errorf("find the outdated steps: %w", err)
	}
	out := spread(changed, x.uses)
	out.Partial = x.partial
	return out, nil
}

func (x *search) readChanged(ctx context.Context, args ...any) (changed []*Input, err error) {
	var roots []tree.ID
	var root tree.ID
	if err := pgdb.Queue(ctx, x.tx, x.db.SQL(changedRunsSQL), args, pgdb.ScanEach([]any{&root}, func() { roots = append(roots, root) })); err != nil {
		return nil, err
	}
	if err := x.eachEdge(ctx, changedEdgesSQL, args, func(_ tree.ID, in *Input) { changed = append(changed, in) }); err != nil {
		return nil, err
	}
	_, err = x.readRuns(ctx, roots, allRuns)
	for _, root := range roots {
		for _, s := range x.runs[root].steps {
			changed = append(changed, pgdb.Column(s.changedInputs, s.sibling)...)
		}
	}
	return changed, err
}

// Outdates counts the other steps that are outdated once some steps run again, which are given by their trees. The name "" is a whole run.
func Outdates(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, steps map[tree.ID][]string) (int64, error) {
	others, _, err := builtOn(ctx, db, tx, steps)
	return int64(len(others)), err
}

// NewlyOutdated returns the steps that are outdated once the work of some steps has changed, and that are not yet.
func NewlyOutdated(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, steps map[tree.ID][]string) ([]tree.StepRef, error) {
	others, dependents, err := builtOn(ctx, db, tx, steps)
	if err != nil || len(others)+len(dependents) == 0 {
		return nil, err
	}
	outdated, err := ReadOutdated(ctx, db, tx)
	if err != nil {
		return nil, err
	}
	all := pgdb.Without(slices.Concat(dependents, others), func(s *Work) bool { return outdated.Find(s.Job) != nil })
	slices.SortFunc(all, byJob)
	return pgdb.Column(slices.Compact(all), func(s *Work) tree.StepRef { return s.StepRef }), nil
}

// builtOn returns the completed steps that follow from some others. dependents are those that come directly after one in its own run.
func builtOn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, steps map[tree.ID][]string) (others, dependents []*Work, _ error) {
	if len(steps) == 0 {
		return nil, nil, nil
	}
	var repeated []stepName
	var root, current tree.ID
	err := pgdb.QueryTx(ctx, tx, db.SQL(currentOfSQL), []any{pgdb.Bigints(slices.Collect(maps.Keys(steps)))}, pgdb.ScanEach([]any{&root, &current}, func() {
		for _, name := range steps[root] {
			repeated = append(repeated, stepName{current, name})
		}
	}))
	if err != nil || repeated == nil {
		return nil, nil, err
	}
	x := newSearch(db, tx)
	if _, err := x.readRuns(ctx, pgdb.Column(repeated, func(s stepName) tree.ID { return s.root }), allRuns); err != nil {
		return nil, nil, err
	}
	var users []*Work
	if err := x.eachEdge(ctx, usersSQL, usersArgs(repeated, true), func(_ tree.ID, in *Input) { users = append(users, in.User) }); err != nil {
		return nil, nil, err
	}
	isNamed := pgdb.SetOf(repeated)
	for _, name := range repeated {
		for _, s := range x.dependents(name) { // a rerun either repeats those too or skips them, as its caller knows
			if s.State == Completed && s.Start != nil {
				isNamed[stepName{s.Tree, s.Step}] = true
				dependents = append(dependents, s)
			}
		}
	}
	err = x.follow(ctx, append(users, dependents...))
	maps.DeleteFunc(x.uses, func(s *Work, _ []*Input) bool { return isNamed[stepName{s.Tree, s.Step}] })
	return slices.Collect(maps.Keys(x.uses)), dependents, err
}

// wasOnceSQL selects those of the steps $2 of the runs $1 that were once-only there. It uses period_steps_pkey.
const wasOnceSQL = `SELECT u.job FROM unnest($1::bigint[], $2::bigint[]) AS u(root, job)
	WHERE (SELECT once FROM {s}.period_steps WHERE root_id = u.root AND job_id = u.job)`

// ReadOnceOnlySources returns the jobs of the sources that were once-only in their runs.
func (o *Outdated) ReadOnceOnlySources(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) (map[tree.ID]bool, error) {
	wasOnce := map[tree.ID]bool{}
	sources := pgdb.Without(o.Steps, func(s *OutdatedStep) bool { return s.Source != s })
	if len(sources) == 0 {
		return wasOnce, nil
	}
	args := []any{
		pgdb.Column(sources, func(s *OutdatedStep) int64 { return int64(s.Tree) }),
		pgdb.Column(sources, func(s *OutdatedStep) int64 { return int64(s.Job) }),
	}
	var job tree.ID
	err := pgdb.QueryTx(ctx, tx, db.SQL(wasOnceSQL), args, pgdb.ScanEach([]any{&job}, func() { wasOnce[job] = true }))
	return wasOnce, err
}
