package deadletter

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	runparams "github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// A pipeline file without a date or time param cannot tell its steps which day they are for, so each run replaces the work of the one
// before. If Monday's run failed after it had fetched the prices, and Tuesday's completed, a retry would publish Monday's prices again.
// With such a param, each run is meant to write only its own period. Coppice cannot check that, so it is a note.

// lateRuns are the restored runs of one schedule that would go on after another.
type lateRuns struct {
	runs  []period.Run
	later int64 // one that came after the first
}

// addLaterRuns adds a finding for each pipeline file with such runs. A superseded run has other findings.
func (c *stateCheck) addLaterRuns(ctx context.Context, outlook *gate.Outlook, scheduled, branched []int64) error {
	isSuperseded := func(root int64) bool { return c.trees[root].Find(endstate.Superseded) != nil }
	records, err := c.readInsertedRuns(ctx, pgdb.Without(branched, func(root int64) bool { return c.scheduled[root] || isSuperseded(root) }))
	if scheduled = pgdb.Without(scheduled, isSuperseded); err == nil && len(scheduled) > 0 {
		var recorded map[tree.ID]period.Run
		recorded, err = period.OfTrees(ctx, c.db, c.tx, treeIDs(scheduled))
		maps.Copy(records, recorded)
	}
	if err != nil || len(records) == 0 {
		return err
	}
	roots := pgdb.Bigints(slices.Sorted(maps.Keys(records)))
	names := pgdb.Column(slices.Collect(maps.Values(records)), func(r period.Run) string { return r.Schedule })
	completed, inputs, err := readCompletedRuns(ctx, c.db, c.tx, names, roots)
	if err != nil {
		return err
	}
	newer, err := c.readNewerWork(ctx, records, inputs)
	if err != nil {
		return err
	}
	dated, undated := map[string]lateRuns{}, map[string]lateRuns{}
	for _, root := range slices.Sorted(maps.Keys(records)) {
		run, own := records[root], inputs[int64(root)]
		found := undated
		if own.record.value != "" {
			found = dated
		}
		later := slices.Concat(completed[run.Schedule], newer[int64(root)])
		i := slices.IndexFunc(later, func(other completedRun) bool { return isOvertaken(run, own, other, inputs[other.root]) })
		if i >= 0 && strings.HasPrefix(own.kind, runparams.RootKindPrefix) {
			late := found[run.Schedule]
			if late.runs == nil {
				late.later = later[i].root
			}
			late.runs = append(late.runs, run)
			found[run.Schedule] = late
		}
	}
	for _, name := range slices.Sorted(maps.Keys(dated)) {
		outlook.Add(dated[name].finding("that is right only if its steps write nothing but the data of their own period"))
	}
	asked := c.o.asked()
	asked.NamesRun = asked.NamesRun && !c.o.isAdvice
	for _, name := range slices.Sorted(maps.Keys(undated)) {
		f := undated[name].finding("the pipeline has no date or time param, so old data may replace the new; dismiss the old dead letters, or retry them by ID")
		if f = gate.Judge(gate.Retry, asked, f, gate.Facts{WithoutDate: true}); f.Stops || f.Allowed { // otherwise the plan's differences say it
			outlook.Add(f, pgdb.Column(undated[name].runs, func(r period.Run) tree.ID { return r.Root })...)
		}
	}
	return nil
}

// insertedRunsSQL finds the runs of pipeline files on workers among the trees $1, with their schedules. It looks nothing up while there is no
// schedule. It uses history_id and the primary keys, without locks.
const insertedRunsSQL = `SELECT u.id, s.name, r.created_at, coalesce(s.params::text, '[]') FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT kind, queue, created_at FROM {s}.jobs WHERE id = u.id
		UNION ALL SELECT kind, queue, created_at FROM {s}.dead_jobs WHERE id = u.id
		UNION ALL SELECT kind, queue, created_at FROM {s}.history WHERE id = u.id LIMIT 1) r
	CROSS JOIN LATERAL (SELECT name, params FROM {s}.schedules WHERE starts_with(r.kind, '` + runparams.RootKindPrefix + `')
		AND name = substr(r.kind, length('` + runparams.RootKindPrefix + `') + 1) AND kind = r.kind OFFSET 0) s
	WHERE (SELECT true FROM {s}.schedules ORDER BY name DESC LIMIT 1) AND NOT starts_with(r.queue, '` + jobsql.LocalRunPrefix + `')`

// readInsertedRuns makes up the records of those trees that are inserted runs of a file without a date. The insert counts as the tick.
func (c *stateCheck) readInsertedRuns(ctx context.Context, roots []int64) (map[tree.ID]period.Run, error) {
	runs := map[tree.ID]period.Run{}
	if len(roots) == 0 {
		return runs, nil
	}
	var run period.Run
	var text string
	err := pgdb.QueryTx(ctx, c.tx, c.db.SQL(insertedRunsSQL), []any{roots}, pgdb.ScanEach([]any{&run.Root, &run.Schedule, &run.Tick, &text}, func() {
		var declared []scheduletype.Param
		if json.Unmarshal([]byte(text), &declared) == nil && !slices.ContainsFunc(declared, scheduletype.Param.FromClock) {
			runs[run.Root] = run
		}
	}))
	return runs, err
}

// newerWorkSQL finds later runs for each of the runs $1 that readCompletedRuns does not know. $2 to $4 are their kinds, schedules and ticks. One
// of the schedule counts if it is under way, because the retry would then follow it, or if it has completed a step that the retry would run.
// An inserted run has no record, so the newest 10,000 trees of each table are searched for the last 100. It uses period_runs_period, jobs_roots,
// history_roots and the primary keys, without locks.
const newerWorkSQL = `WITH inserted AS MATERIALIZED (SELECT id, kind, created_at, row_number() OVER (PARTITION BY kind ORDER BY id DESC) AS nth FROM (
		(SELECT id, kind, created_at, stalled_at IS NULL AND closing IS NULL AS counts FROM {s}.jobs
			WHERE parent_id IS NULL AND round > 0 AND id > (SELECT min(id) FROM unnest($1::bigint[]) AS u(id)) ORDER BY id DESC LIMIT 10000)
		UNION ALL (SELECT id, kind, created_at, state = 'completed' FROM {s}.history
			WHERE parent_id IS NULL AND round > 0 AND id > (SELECT min(id) FROM unnest($1::bigint[]) AS u(id)) ORDER BY id DESC LIMIT 10000)) t
	WHERE counts AND kind = ANY ($2::text[]) AND (SELECT true FROM {s}.period_runs WHERE root_id = t.id) IS NULL
), own AS MATERIALIZED (
	SELECT * FROM unnest($1::bigint[], $2::text[], $3::text[], $4::timestamptz[]) AS u(root_id, kind, schedule, tick)
), unfinished AS MATERIALIZED (
	SELECT r.* FROM (SELECT DISTINCT schedule FROM own) s CROSS JOIN LATERAL (SELECT root_id, schedule, tick, state FROM {s}.period_runs
		WHERE schedule = s.schedule AND state NOT IN ('completed', 'ended') AND NOT undone ORDER BY tick DESC LIMIT 100) r)
SELECT own.root_id, r.root_id, r.tick FROM own JOIN unfinished r ON r.schedule = own.schedule AND r.tick > own.tick
WHERE r.state = 'running' OR EXISTS (SELECT FROM {s}.period_steps done WHERE done.root_id = r.root_id AND done.state = 'completed'
	AND (SELECT bool_or(state NOT IN ('completed', 'skipped')) FROM {s}.period_steps WHERE root_id = own.root_id AND name = done.name))
UNION ALL SELECT own.root_id, i.id, greatest(i.created_at, own.tick + interval '1 microsecond') FROM own
JOIN inserted i ON i.kind = own.kind AND i.id > own.root_id AND i.nth <= 100`

// readNewerWork returns such runs for each run of a pipeline file without a date, and adds their inputs.
func (c *stateCheck) readNewerWork(ctx context.Context, records map[tree.ID]period.Run, inputs map[int64]runInput) (map[int64][]completedRun, error) {
	var roots, others []int64
	var kinds, schedules []string
	var ticks []time.Time
	for root, run := range records {
		if own := inputs[int64(root)]; own.record.value == "" && strings.HasPrefix(own.kind, runparams.RootKindPrefix) {
			roots, kinds = append(roots, int64(root)), append(kinds, own.kind)
			schedules, ticks = append(schedules, run.Schedule), append(ticks, run.Tick)
		}
	}
	newer := map[int64][]completedRun{}
	if len(roots) == 0 {
		return newer, nil
	}
	var own int64
	var later completedRun
	args := []any{roots, kinds, schedules, ticks}
	err := pgdb.QueryTx(ctx, c.tx, c.db.SQL(newerWorkSQL), args, pgdb.ScanEach([]any{&own, &later.root, &later.tick}, func() {
		newer[own], others = append(newer[own], later), append(others, later.root)
	}))
	if err != nil || len(others) == 0 {
		return newer, err
	}
	more, err := readInputs(ctx, c.db, c.tx, others)
	maps.Copy(inputs, more)
	return newer, err
}

// isOvertaken reports whether another run has completed a later period or, without periods, the same work for a later tick.
func isOvertaken(run period.Run, own runInput, other completedRun, theirs runInput) bool {
	if own.record.value != "" {
		return run.Kind != "" && period.Named(run.Kind, theirs.record.value).Start.After(run.Start)
	}
	theirs.hasParams = theirs.hasParams || other.hasParams
	return run.Tick.Before(other.tick) && own.compare(theirs) != otherWork
}

func (l lateRuns) finding(consequence string) tree.Finding {
	first := l.runs[0]
	subject := fmt.Sprintf("tree %d", first.Root)
	if more := len(l.runs) - 1; more > 0 {
		subject += " and " + human.Plural(more, "more run")
	}
	return tree.Finding{
		Code: tree.FindingLaterRun, Count: len(l.runs),
		Steps: pgdb.Column(l.runs[:min(len(l.runs), planExamples)], func(r period.Run) tree.StepRef {
			return tree.StepRef{Schedule: r.Schedule, Period: r.Value, Tree: r.Root}
		}),
		Text: fmt.Sprintf("%s of %s would go on after a later run (tree %d); %s", subject, first.Schedule, l.later, consequence),
	}
}
