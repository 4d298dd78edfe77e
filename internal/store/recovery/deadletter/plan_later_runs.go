package deadletter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	runparams "github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
)

// A dead letter of a scheduled run may be out of date if a later run has done the same work. A run with other params, such as another
// day, has done other work, and advice to skip the dead letter would lose its day.

// runInput identifies what a run was given.
type runInput struct {
	kind      string // of its root; "": that is no longer stored
	args      standing.Args
	hasParams bool
	record    runRecord
}

// runRecord is what period_runs says about the params of a run. The zero value says nothing.
type runRecord struct {
	value string // of its date or time param
	usual bool   // the other params are those of a tick
}

// likeness says whether two runs of a schedule did the same work.
type likeness int

const (
	otherWork likeness = iota
	maybeSameWork
	sameWork
)

// compare goes by the args. If the roots have different kinds, it relies on the fact that only params vary by tick. If the args of
// either run have expired or cannot be decrypted, the records can only rule out the same work.
func (in runInput) compare(other runInput) likeness {
	switch {
	case in.kind == other.kind && in.kind != "" && in.args == other.args:
		return sameWork
	case in.kind != other.kind && !in.hasParams && !other.hasParams:
		return sameWork
	case in.args.Readable && other.args.Readable:
		return otherWork
	case in.record != runRecord{} && in.record == other.record:
		return maybeSameWork
	}
	return otherWork
}

// completedRun is a run of a schedule.
type completedRun struct {
	root      int64
	tick      time.Time
	hasParams bool // by its record
}

// completedRunsSQL lists the latest 100 completed runs of each schedule, latest first, and whether their params differ from run to
// run, which the record still knows when the args have expired. A run does not count if it was skipped, an operator completed it, or
// its date or time has run again since. It uses period_runs_period, history_id and the primary keys.
const completedRunsSQL = `SELECT s.name, r.root_id, r.tick, coalesce(r.kind <> 'tick', s.params IS NOT NULL) FROM {s}.schedules s
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE schedule = s.name AND state IN ('completed', 'ended') ORDER BY tick DESC LIMIT 100) r
	LEFT JOIN LATERAL (SELECT * FROM {s}.history WHERE id = r.root_id LIMIT 1) h ON true
	WHERE s.name = ANY ($1::text[]) AND 'completed' IN (r.state, h.state)
		AND h.skipped IS NOT TRUE AND h.actor IS NULL AND (h.id IS NOT NULL OR NOT r.operator_completed)
		AND (SELECT p.kind <> 'tick' AND p.root_id <> r.root_id FROM {s}.periods p
			WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)) IS NOT TRUE
	ORDER BY r.tick DESC`

// rootInputsSQL uses the primary keys and history_id.
const rootInputsSQL = `SELECT u.id, coalesce(j.kind, ''), j.args::text, CASE WHEN r.kind = 'tick' THEN '' ELSE coalesce(r.value, r.named_value, '') END,
	r.kind IS NOT NULL FROM unnest($1::bigint[]) AS u(id) LEFT JOIN LATERAL (
	SELECT kind, args FROM {s}.jobs WHERE id = u.id UNION ALL SELECT kind, args FROM {s}.dead_jobs WHERE id = u.id
	UNION ALL SELECT kind, args FROM {s}.history WHERE id = u.id LIMIT 1) j ON true
	LEFT JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.id OFFSET 0) r ON true`

func readInputs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (map[int64]runInput, error) {
	inputs := map[int64]runInput{}
	var root int64
	var in runInput
	var args []byte
	targets := []any{&root, &in.kind, &args, &in.record.value, &in.record.usual}
	return inputs, pgdb.QueryTx(ctx, tx, db.SQL(rootInputsSQL), []any{pgdb.SortedUnique(roots)}, pgdb.ScanEach(targets, func() {
		in.args = standing.ArgsOf(db.Cipher(), in.kind, args)
		in.hasParams = strings.HasPrefix(in.kind, runparams.RootKindPrefix) && !in.args.Empty
		inputs[root] = in
	}))
}

// addOtherParams counts the dead letters of a batch that are cancelled for a job whose run is not known to have their params.
func (p *batchPlanner) addOtherParams(ctx context.Context) error {
	if p.o.compared == nil {
		return nil
	}
	var pairs []int64 // the root of a dead letter, and that of the newer job
	for id, job := range p.rs.skip.jobs {
		if newer := p.o.compared.verdicts[id].newerRoot; newer != 0 && job.root != id {
			pairs = append(pairs, job.root, newer)
		}
	}
	if len(pairs) == 0 {
		return nil
	}
	inputs, err := readInputs(ctx, p.db, p.tx, slices.Clone(pairs))
	for pair := range slices.Chunk(pairs, 2) {
		if own := inputs[pair[0]]; own.hasParams && own.compare(inputs[pair[1]]) != sameWork {
			p.effects.OtherParams++
		}
	}
	return err
}

// readRuns reads the runs of the examined dead letters, and the completed runs of their schedules.
func (e *evidence) readRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	jobs := slices.DeleteFunc(slices.Clone(e.jobs), func(job *examinedJob) bool { return job.schedule == "" })
	if len(jobs) == 0 {
		return nil
	}
	roots := pgdb.SortedUnique(pgdb.Column(jobs, func(job *examinedJob) int64 { return int64(job.root) }))
	states, err := endstate.OfTrees(ctx, db, tx, roots)
	if err != nil {
		return err
	}
	for _, job := range jobs {
		job.superseded = states[int64(job.root)].Find(endstate.Superseded) != nil
	}
	e.completed, e.inputs, err = readCompletedRuns(ctx, db, tx, pgdb.Column(jobs, func(job *examinedJob) string { return job.schedule }), roots)
	return err
}

// readCompletedRuns returns the completed runs by schedule, and the inputs of those and of some other runs.
func readCompletedRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedules []string, others []int64) (map[string][]completedRun, map[int64]runInput, error) {
	completed := map[string][]completedRun{}
	roots := slices.Clone(others)
	var name string
	var run completedRun
	read := pgdb.ScanEach([]any{&name, &run.root, &run.tick, &run.hasParams}, func() {
		completed[name] = append(completed[name], run)
		roots = append(roots, run.root)
	})
	if err := pgdb.QueryTx(ctx, tx, db.SQL(completedRunsSQL), []any{pgdb.SortedUnique(schedules)}, read); err != nil {
		return nil, nil, err
	}
	inputs, err := readInputs(ctx, db, tx, roots)
	return completed, inputs, err
}

// likenessOfLaterRuns compares a dead letter's run with each one that has a later tick and has completed.
func (e *evidence) likenessOfLaterRuns(job *examinedJob) (found []likeness) {
	for _, r := range e.completed[job.schedule] {
		if job.tick != nil && job.tick.Before(r.tick) {
			later := e.inputs[r.root]
			later.hasParams = later.hasParams || r.hasParams
			found = append(found, e.inputs[int64(job.root)].compare(later))
		}
	}
	return found
}

// maxListedRuns bounds the runs that a condition names.
const maxListedRuns = 100

// laterRuns proposes a split for each schedule that has completed the work of some dead letter's run since.
func (e *evidence) laterRuns() (found []proposal) {
	outdated := map[string][]*examinedJob{}
	mixed := map[string]bool{} // schedules with earlier runs that are not outdated
	unsure := map[string]bool{}
	for _, job := range e.jobs {
		switch later := e.likenessOfLaterRuns(job); {
		case job.superseded || len(later) == 0:
		case slices.Contains(later, sameWork):
			outdated[job.schedule] = append(outdated[job.schedule], job)
		case slices.Contains(later, maybeSameWork):
			outdated[job.schedule] = append(outdated[job.schedule], job)
			unsure[job.schedule] = true
		default:
			mixed[job.schedule] = true
		}
	}
	for _, name := range keysBySize(outdated) {
		tick := e.completed[name][0].tick.UTC().Format(time.RFC3339Nano)
		p := proposal{
			reason:   fmt.Sprintf("a later run of schedule %q has completed", name),
			criteria: []criterion{equals("schedule", name), {where.Format("tick", where.Less, tick), where.Format("tick", where.GreaterOrEqual, tick)}},
		}
		if mixed[name] || (e.more && e.inputs[int64(outdated[name][0].root)].hasParams) {
			roots := pgdb.SortedUnique(pgdb.Column(outdated[name], func(job *examinedJob) string { return job.root.String() }))
			list := "[" + strings.Join(roots[:min(len(roots), maxListedRuns)], ",") + "]"
			p.reason += " with the same params; the other runs may still be needed, so compare by the field root.args"
			p.criteria = []criterion{{"root=" + list, "root!=" + list}}
		}
		if unsure[name] {
			p.reason = fmt.Sprintf("a later run of schedule %q has completed; check whether it had the same params, "+
				"which have expired or are encrypted", name)
		}
		found = append(found, p)
	}
	return found
}
