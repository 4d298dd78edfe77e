package standing

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// State says what stands of a step of a period (rule 1). The SQL function standing_steps decides it.
type State string

// The states.
const (
	Completed State = "completed" // its last real completion stands, in whichever tree
	Pending   State = "pending"   // the period's current run has yet to end it
	Doubtful  State = "doubtful"  // a repeat started and did not finish
	Undone    State = "undone"    // an undo job has removed its work
	Absent    State = "absent"    // it has never completed
)

// Work is a step of a period. Its Job and Tree are those of the period's current run.
type Work struct {
	tree.StepRef

	State             State
	DoneJob, DoneTree tree.ID      // its last completion, or a copy of that; 0: none
	Recorded          period.State // how the current run has ended it
	ByOperator        bool         // an operator completed or skipped it there
	Start             *time.Time   // of its period; nil: the run has other params than the period that it names
	GivenUp           bool         // its period
	PassesOldResult   bool         // the current run found this once-only work done, but it has completed again since
	Inputs            []string     // the steps of its own run that it comes after, or has as conditions

	unstarted      bool // the current run has cancelled it before it began
	conditions     []string
	changedInputs  []string // the inputs that have changed since its work began
	changedAt      *time.Time
	acceptedInputs []string // those for which an operator has accepted that
	acceptedAt     *time.Time
}

// hasEdgesOf reports whether the needs of a job say what the step's work was built on. A run that ended without starting the step has
// used nothing, so the job that did the work still counts. A dismissed job has left no work that a repair could bring up to date.
func (s *Work) hasEdgesOf(job tree.ID) bool {
	isEarlierWork := s.State == Completed && s.Recorded != period.Skipped
	if job == s.Job {
		return !s.unstarted && s.Recorded != period.Dismissed
	}
	return job == s.DoneJob && isEarlierWork
}

// stepsSQL reads the steps of the runs $1. It uses the primary keys and period_runs_period, without locks.
const stepsSQL = `SELECT (step).root_id, (step).job_id, (step).name, standing, coalesce((done).job_id, 0), coalesce((done).root_id, 0), (step).state,
	(step).by_operator, coalesce((step).dependencies, '[]'), (step).conditions, (step).outdated_by, (step).outdated_at, (step).accepted_inputs, (step).accepted_at,
	(step).state = 'cancelled' AND (step).children = 0 AND num_nonnulls((step).started_at, (step).ran_in) = 0,
	((step).state = 'skipped' AND (step).once AND (step).started_at < (done).ended_at AND ((step).has_result OR (done).has_result)) IS TRUE
	FROM {s}.standing_steps({name}, $1::bigint[], NULL)`

// runsSQL describes the runs $1, with the outlines of those that are plain (plain_runs.go). With $2, it leaves out all but the latest
// runs of periods. It uses the primary keys and period_runs_period, without locks.
const runsSQL = `SELECT r.root_id, schedule, coalesce(value, named_value, ''), starts_at, p.given_up_at IS NOT NULL AND r.state <> 'completed',
		coalesce((` + outlineSQL + `), '')
	FROM {s}.period_runs r LEFT JOIN LATERAL (SELECT root_id, given_up_at FROM {s}.periods p
		WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind) OFFSET 0) p ON true
	WHERE r.root_id = ANY ($1::bigint[]) AND (p.root_id = r.root_id OR NOT $2::boolean) IS TRUE`

// selection says which of the given runs are read.
type selection int

const (
	allRuns    selection = iota
	latestRuns           // those that have a period, and that no other run has replaced
)

// ReadSteps returns what stands of the steps of some runs, in the order of their jobs. Each run should be the current one of its period.
func ReadSteps(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []tree.ID) ([]*Work, error) {
	runs, err := newStepReader(db, tx).read(ctx, roots, allRuns)
	steps := slices.Concat(slices.Collect(maps.Values(runs))...)
	slices.SortFunc(steps, byJob)
	return steps, err
}

func byJob(a, b *Work) int { return cmp.Compare(a.Job, b.Job) }

// stepReader reads the steps of runs. Every period of a schedule has the same few lists of steps and inputs, so it parses each list once.
type stepReader struct {
	db *pgdb.DB
	tx pgdb.Tx

	outlines map[string][]Work   // by their JSON
	after    map[string][]string // likewise
}

func newStepReader(db *pgdb.DB, tx pgdb.Tx) *stepReader {
	return &stepReader{db: db, tx: tx, outlines: map[string][]Work{}, after: map[string][]string{}}
}

// read returns the steps of each run that has any, in the order of their jobs.
func (r *stepReader) read(ctx context.Context, roots []tree.ID, which selection) (map[tree.ID][]*Work, error) {
	steps := make(map[tree.ID][]*Work, len(roots))
	others := map[tree.ID]runOfPeriod{}
	args := []any{pgdb.Bigints(roots), which == latestRuns}
	err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(runsSQL), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var run runOfPeriod
		var outline string
		err := row.Scan((*int64)(&run.root), &run.schedule, &run.period, &run.start, &run.givenUp, &outline)
		if err != nil || outline == "" {
			others[run.root] = run
			return err
		}
		steps[run.root], err = r.plainSteps(run, outline)
		return err
	}))
	if err != nil || len(others) == 0 {
		return steps, err
	}
	return steps, r.readStanding(ctx, others, steps)
}

// readStanding asks standing_steps about some runs.
func (r *stepReader) readStanding(ctx context.Context, runs map[tree.ID]runOfPeriod, into map[tree.ID][]*Work) error {
	roots := slices.Collect(maps.Keys(runs))
	err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(stepsSQL), []any{pgdb.Bigints(roots)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		s := &Work{}
		var after string
		err := row.Scan((*int64)(&s.Tree), (*int64)(&s.Job), &s.Step, (*string)(&s.State), (*int64)(&s.DoneJob), (*int64)(&s.DoneTree),
			(*string)(&s.Recorded), &s.ByOperator, &after, &s.conditions, &s.changedInputs, &s.changedAt, &s.acceptedInputs, &s.acceptedAt, &s.unstarted,
			&s.PassesOldResult)
		if err != nil {
			return err
		}
		runs[s.Tree].describe(s)
		into[s.Tree] = append(into[s.Tree], s)
		return r.setInputs(s, after)
	}))
	for _, root := range roots {
		slices.SortFunc(into[root], byJob)
	}
	return err
}

// setInputs joins a step's conditions with the steps that it comes after, which are given as JSON.
func (r *stepReader) setInputs(s *Work, after string) (err error) {
	if s.Inputs = r.after[after]; s.Inputs == nil {
		err = json.Unmarshal([]byte(after), &s.Inputs)
		r.after[after] = s.Inputs
	}
	if s.conditions != nil {
		s.Inputs = pgdb.SortedUnique(slices.Concat(s.Inputs, s.conditions))
	}
	return err
}

// runOfPeriod is what the steps of a run have in common.
type runOfPeriod struct {
	root             tree.ID
	schedule, period string
	start            *time.Time
	givenUp          bool
}

func (r runOfPeriod) describe(s *Work) {
	s.Tree = r.root
	s.Schedule = r.schedule
	s.Period = r.period
	s.Start = r.start
	s.GivenUp = r.givenUp
}

// revertsToSQL uses the primary keys and jobs_tree, without locks. A cancellation starts the undo job of a run that has one.
const revertsToSQL = `SELECT e.root_id
	FROM {s}.period_runs r JOIN {s}.periods p USING (schedule, starts_at, position, kind, root_id), {s}.run_before_repeat({name}, r) e
	WHERE r.root_id = $1::bigint AND r.state = 'running' AND e.state <> 'cancelled'
		AND (SELECT started_at IS NULL AND meta ->> '` + reserved.OnFailureUndoes + `' IS NULL FROM {s}.jobs WHERE id = $1::bigint)
		AND NOT EXISTS (SELECT FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND (started_at IS NOT NULL OR completed > 0))`

// RevertsTo returns the earlier run that a period goes back to if an operator cancels its current run now. It returns 0
// if the period would be left unfinished.
func RevertsTo(ctx context.Context, db *pgdb.DB, root tree.ID) (earlier tree.ID, err error) {
	err = pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(revertsToSQL), []any{int64(root)}, pgdb.ScanTxRow(&earlier))
	return earlier, err
}
