package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Because is the reason for an [Obstacle]: why a job does not run. The values are stable.
type Because string

// The reasons why a job does not run. The last four are for running, ended and dead jobs. The comments name the
// [Obstacle] fields that are set.
const (
	BecauseClosing   Because = "closing"    // terminating (Actor, Why); Count live children must end
	BecauseHeld      Because = "held"       // on hold (Actor, Since, Why)
	BecausePaused    Because = "paused"     // queue Key is paused (Actor, Since, Why)
	BecauseDue       Because = "due"        // due after In; Why is the error if an attempt failed
	BecauseCircuit   Because = "circuit"    // postponed for In by circuit Key, open on Count workers because of Why
	BecauseComeDue   Because = "come_due"   // due; the next claim on its queue makes it ready
	BecauseChildren  Because = "children"   // waiting for Count of its Most children; Jobs lists some
	BecauseStalled   Because = "stalled"    // blocked by Count dead letters (Since, Indirect, Cause, Why); Jobs lists some
	BecauseUnsealed  Because = "unsealed"   // open to more children (Since); In is the time to the seal deadline
	BecauseSignal    Because = "signal"     // waiting for the signal Key (Since); In is the time to its timeout, or 0 without one
	BecauseGroup     Because = "group"      // behind Jobs[0] in group Key
	BecauseLimit     Because = "limit"      // limit Key has Count of Most jobs running, or no rate token for In
	BecauseQueueFull Because = "queue_full" // its queue has Count of Most jobs running
	BecauseTreeFull  Because = "tree_full"  // its tree has Count of Most jobs running (tree.MaxRunning)
	BecauseNoWorker  Because = "no_worker"  // no live worker serves its queue, Key
	BecauseNoHandler Because = "no_handler" // its queue's live workers lack handler Why (Work, Finalize) for kind Key
	BecauseLocked    Because = "locked"     // locked by a transaction (role Actor, pid Key, Since; unset if ambiguous)
	BecauseTurn      Because = "turn"       // waiting only for a free slot, behind Count jobs (up to 1,000); Key names its share in a fair queue

	// BecauseDependencies: waiting for Count of its Most dependencies; Jobs lists some, and Key names the first. With Indirect, it
	// waits for those of an ancestor, and Jobs has its parent.
	BecauseDependencies Because = "dependencies"
	BecauseEncrypted    Because = "encrypted_condition" // its dependencies have completed, but no process with the key has read its condition

	// BecauseNeeds: waiting for steps of other runs (Since), which [Explanation.Needs] names; In is the time to its timeout, or 0.
	BecauseNeeds Because = "needs"

	// BecauseSuspect: it has lost Count workers, and may have crashed them. It runs with at most Most such jobs on a worker, or alone if
	// Most is 0. It is deferred for In or, if Worker is set, waits for that worker's other jobs to end.
	BecauseSuspect Because = "suspect"
	// BecauseReserved: every worker that could run it is reserved for a suspect that runs alone; Jobs lists some of those.
	BecauseReserved Because = "reserved"

	BecauseRunning Because = "running" // running on Worker (Since)
	BecauseEnded   Because = "ended"   // completed, skipped, or cancelled by Actor; Why says which, and the reason
	BecauseDead    Because = "dead"    // in the dead-letter queue (Why)
	BecauseLost    Because = "lost"    // running on a worker whose lease has expired; a reaper will rescue it
)

// Explanation lists why a job does not run, or says what it does instead.
type Explanation struct {
	ID     tree.ID
	RootID tree.ID
	Kind   string
	Queue  string
	State  tree.State
	// Reasons is never empty. The decisive reason comes first.
	Reasons []Obstacle
	After   []string // as in [JobRow]
	Blocked bool     // as in [JobRow]

	// Needs is nil unless the job, or the step above it, has needs, waits behind one or blocks other runs.
	Needs *tree.StepNeeds
	// StalledKey is the job's dedup key, if a stall keeps that from being freed. For a root, it is the topmost such key in the tree.
	// Otherwise it is nil.
	StalledKey *tree.StalledKey
}

// Obstacle is one reason why a job does not run. Which of the other fields are set depends on Because, whose
// constants name them. In is a time from now, and Most is a maximum or a total.
type Obstacle struct {
	Because Because
	Since   *time.Time
	In      time.Duration
	Count   int
	Most    int
	Key     string
	Actor   string
	Why     string
	Worker  tree.WorkerID
	Jobs    []ObstacleJob // at most ten
	// Indirect is set if the dead letters of a [BecauseStalled] are below the job's live children, at any depth.
	// Otherwise they are its own children. A job with both has two obstacles.
	Indirect bool
	// Cause is the dead letter whose reason and error are in Why: Jobs[0] or, if that failed fast, the descendant that
	// made it fail.
	Cause tree.ID
}

// ObstacleJob is a job that another waits for.
type ObstacleJob struct {
	ID    tree.ID
	Kind  string
	State tree.State
}

const (
	maxObstacleJobs = 10    // jobs listed per obstacle
	maxJobsAhead    = 1_000 // jobs counted for BecauseTurn
)

// Explain reports why a job is not running. A job that waits for a stalled descendant is stalled too. Explain reads the
// tree's stalled jobs and their ancestors, and otherwise a bounded number of rows through indexes, however large the
// tree or queue is. For a step with a part in needs, it also reads the runs that wait.
// The error wraps [ErrNotFound] if the job is in no table.
func (s *Store) Explain(ctx context.Context, id tree.ID) (*Explanation, error) {
	job, err := jobsql.ReadJob(ctx, s.db, id)
	if err != nil {
		return nil, err
	}
	e, err := s.explainRow(ctx, job, nil)
	if err == nil && waits.InRun(job.Meta) {
		e.Needs, err = waits.Reader{DB: s.db}.Job(ctx, id, job.RootID)
	}
	return e, err
}

// explain is Explain with the stalls of the job's tree, and without its needs.
func (s *Store) explain(ctx context.Context, id tree.ID, known stalls) (*Explanation, error) {
	job, err := jobsql.ReadJob(ctx, s.db, id)
	if err != nil {
		return nil, err
	}
	return s.explainRow(ctx, job, known)
}

// explainRow explains a job that has been read. If known is nil, it reads the stalls when it needs them.
func (s *Store) explainRow(ctx context.Context, job *JobRow, known stalls) (*Explanation, error) {
	e := &Explanation{ID: job.ID, RootID: job.RootID, Kind: job.Kind, Queue: job.Queue, State: job.State, After: job.After, Blocked: job.Blocked}
	x := explainer{db: s.db, ctx: ctx, job: job, e: e, stalls: known}
	switch {
	case job.Place == storetype.PlaceDead:
		x.add(Obstacle{Because: BecauseDead, Since: job.FailedAt, Why: string(job.Reason) + ": " + job.Error})
	case job.Place == storetype.PlaceHistory:
		why := string(job.State)
		if job.Skipped {
			why = "skipped"
		}
		if job.Error != "" {
			why += ": " + job.Error
		}
		x.add(Obstacle{Because: BecauseEnded, Since: job.FinishedAt, Actor: job.Actor, Why: why})
	case job.State == tree.Running:
		x.running()
	default:
		x.live()
	}
	if x.err != nil {
		return nil, fmt.Errorf("explain job %d: %w", job.ID, x.err)
	}
	return e, nil
}

// explainer collects obstacles. After its first error it runs no more queries.
type explainer struct {
	db  *pgdb.DB
	ctx context.Context //nolint:containedctx // an explainer lasts for one call
	job *JobRow
	e   *Explanation
	err error

	stalls stalls // nil: not read yet
}

func (x *explainer) add(o Obstacle) { x.e.Reasons = append(x.e.Reasons, o) }

// collect returns the rows of a query, whose columns are in the order of T's fields. Like queryRow, it runs under
// pgdb.FixedPlan, so that the query uses its documented index regardless of statistics.
func collect[T any](x *explainer, sql string, args ...any) (rows []T) {
	if x.err == nil {
		rows, x.err = pgdb.QueryAll(x.ctx, x.db, pgdb.TxOptions{}, pgx.RowToStructByPos[T], sql, args...)
	}
	return rows
}

// queryRow scans the row of a query, and reports whether there is one.
func (x *explainer) queryRow(into []any, sql string, args ...any) bool {
	if x.err != nil {
		return false
	}
	scan := func(row pgx.CollectableRow) (bool, error) { return true, row.Scan(into...) }
	rows, err := pgdb.QueryAll(x.ctx, x.db, pgdb.TxOptions{}, scan, sql, args...)
	x.err = err
	return err == nil && len(rows) > 0
}
