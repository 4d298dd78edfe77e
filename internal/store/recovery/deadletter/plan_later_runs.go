package deadletter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	runparams "github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
	"github.com/coppicehq/coppice/internal/store/base/where"
)

// A dead letter of a scheduled run may be out of date if a later run has done the same work. A run with other params, such as another
// day, has done other work, and advice to skip the dead letter would lose its day.

// runInput identifies what a run was given. The zero value means that its root is no longer stored.
type runInput struct {
	kind      string
	args      standing.Args
	hasParams bool
	record    runRecord

	superseded bool // the plan says so already, and needs no guess
}

// runRecord is what period_runs says about the params of a run. The zero value says nothing.
type runRecord struct {
	value string // of its date or time param
	usual bool   // the other params are those of a tick
}

// runRecordColumns reads a [runRecord] from the row r of period_runs.
const runRecordColumns = `CASE WHEN r.kind = 'tick' THEN '' ELSE coalesce(r.value, r.named_value, '') END, r.kind IS NOT NULL`

func newRunInput(db *pgdb.DB, kind string, stored []byte, record runRecord) runInput {
	args := standing.ArgsOf(db.Cipher(), kind, stored)
	return runInput{kind: kind, args: args, record: record, hasParams: strings.HasPrefix(kind, runparams.RootKindPrefix) && !args.Empty}
}

// sameWork compares two runs of a schedule. If their args cannot be compared, it relies on the fact that only params vary by tick.
func (in runInput) sameWork(other runInput) bool {
	if in.kind == other.kind {
		return in.args == other.args
	}
	return !in.hasParams && !other.hasParams
}

// maybeSameWork compares the records of two runs, if the args of either have expired or cannot be decrypted.
func (in runInput) maybeSameWork(other runInput) bool {
	readable := in.args.Readable && other.args.Readable
	return !readable && in.record != runRecord{} && in.record == other.record
}

// completedRun is a run of a schedule.
type completedRun struct {
	tick  time.Time
	input runInput
}

// completedRunsSQL lists the latest 100 completed runs of each schedule, latest first, and whether their params differ from run to
// run, which the record still knows when the args have expired. A run does not count if it was skipped, an operator completed it, or
// its date or time has run again since. It uses period_runs_period, history_id and the primary keys.
const completedRunsSQL = `SELECT s.name, r.tick, coalesce(h.kind, ''), h.args::text, coalesce(r.kind <> 'tick', s.params IS NOT NULL),
		` + runRecordColumns + `
	FROM {s}.schedules s
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE schedule = s.name AND state IN ('completed', 'ended') ORDER BY tick DESC LIMIT 100) r
	LEFT JOIN LATERAL (SELECT * FROM {s}.history WHERE id = r.root_id LIMIT 1) h ON true
	WHERE s.name = ANY ($1::text[]) AND 'completed' IN (r.state, h.state)
		AND h.skipped IS NOT TRUE AND h.actor IS NULL AND (h.id IS NOT NULL OR NOT r.operator_completed)
		AND (SELECT p.kind <> 'tick' AND p.root_id <> r.root_id FROM {s}.periods p
			WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind)) IS NOT TRUE
	ORDER BY r.tick DESC`

// rootInputsSQL uses the primary keys and history_id.
const rootInputsSQL = `SELECT u.id, j.kind, j.args::text, ` + runRecordColumns + ` FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
	SELECT kind, args FROM {s}.jobs WHERE id = u.id UNION ALL SELECT kind, args FROM {s}.dead_jobs WHERE id = u.id
	UNION ALL SELECT kind, args FROM {s}.history WHERE id = u.id LIMIT 1) j
	LEFT JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.id OFFSET 0) r ON true`

func readInputs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (map[int64]runInput, error) {
	inputs := map[int64]runInput{}
	var root int64
	var kind string
	var args []byte
	var record runRecord
	targets := []any{&root, &kind, &args, &record.value, &record.usual}
	return inputs, pgdb.QueryTx(ctx, tx, db.SQL(rootInputsSQL), []any{pgdb.SortedUnique(roots)}, pgdb.ScanEach(targets, func() {
		inputs[root] = newRunInput(db, kind, args, record)
	}))
}

// countOtherParams counts the dead letters of a batch that are cancelled for a job whose run is not known to have their params.
func (p *planner) countOtherParams(ctx context.Context, rs *readSet) (n int, _ error) {
	if p.o.compared == nil {
		return 0, nil
	}
	var pairs []int64 // the root of a dead letter, and that of the newer job
	for id, job := range rs.skip.jobs {
		if newer := p.o.compared.verdicts[id].newerRoot; newer != 0 && job.root != id {
			pairs = append(pairs, job.root, newer)
		}
	}
	if len(pairs) == 0 {
		return 0, nil
	}
	inputs, err := readInputs(ctx, p.db, p.tx, slices.Clone(pairs))
	for pair := range slices.Chunk(pairs, 2) {
		if own := inputs[pair[0]]; own.hasParams && !own.sameWork(inputs[pair[1]]) {
			n++
		}
	}
	return n, err
}

// readRuns reads the runs of the examined dead letters, and the completed runs of their schedules.
func (e *evidence) readRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	jobs := slices.DeleteFunc(slices.Clone(e.jobs), func(job *examinedJob) bool { return job.schedule == "" })
	if len(jobs) == 0 {
		return nil
	}
	inputs, err := readInputs(ctx, db, tx, pgdb.Column(jobs, func(job *examinedJob) int64 { return int64(job.root) }))
	if err != nil {
		return err
	}
	states, err := endstate.OfTrees(ctx, db, tx, pgdb.SortedKeys(inputs))
	if err != nil {
		return err
	}
	for _, job := range jobs {
		job.input = inputs[int64(job.root)]
		job.input.superseded = states[int64(job.root)].Find(endstate.Superseded) != nil
	}
	var name, kind string
	var args []byte
	var tick time.Time
	var hasParams bool
	var record runRecord
	targets := []any{&name, &tick, &kind, &args, &hasParams, &record.value, &record.usual}
	names := pgdb.SortedUnique(pgdb.Column(jobs, func(job *examinedJob) string { return job.schedule }))
	return pgdb.QueryTx(ctx, tx, db.SQL(completedRunsSQL), []any{names}, pgdb.ScanEach(targets, func() {
		input := newRunInput(db, kind, args, record)
		input.hasParams = input.hasParams || hasParams
		e.completed[name] = append(e.completed[name], completedRun{tick, input})
	}))
}

// maxListedRuns bounds the runs that a condition names.
const maxListedRuns = 100

// laterRuns proposes a split for each schedule that has completed the work of some dead letter's run since.
func (e *evidence) laterRuns() (found []proposal) {
	outdated := map[string][]*examinedJob{}
	mixed := map[string]bool{} // schedules with earlier runs that are not outdated
	unsure := map[string]bool{}
	for _, job := range e.jobs {
		switch runs := e.completed[job.schedule]; {
		case job.input.superseded || job.tick == nil || len(runs) == 0 || !job.tick.Before(runs[0].tick):
		case slices.ContainsFunc(runs, func(r completedRun) bool { return job.tick.Before(r.tick) && job.input.sameWork(r.input) }):
			outdated[job.schedule] = append(outdated[job.schedule], job)
		case slices.ContainsFunc(runs, func(r completedRun) bool { return job.tick.Before(r.tick) && job.input.maybeSameWork(r.input) }):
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
		if mixed[name] || (e.more && outdated[name][0].input.hasParams) {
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
