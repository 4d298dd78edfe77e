package rerun

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Repair is the rerun of several steps of a scheduled run, for package downstream. It replaces a live tree at a moment when none of
// its jobs is running, because that tree may itself be waiting for the repair.
type Repair struct {
	Options // From is a job below one of the steps, or zero

	Intent    gate.Intent // it has the old tree and the period
	Whole     bool
	Steps     []PlannedStep
	Upstreams []string   // the steps after a skipped one take over its needs of these schedules
	Deadlines *tree.Plan // the definition whose deadlines apply; nil: those of the old tree
	Turn      gate.Turn  // zero in a dry run

	// A rebuilt tree is made from the current definition. It lacks the steps that are neither planned nor reused.
	Rebuilt  bool
	IsStored bool      // the old root is
	Earlier  []tree.ID // further trees that it supersedes
}

// PlannedStep is a step with the planner's decision.
type PlannedStep struct {
	Step
	Decision
}

// startsOver reports whether the step runs whatever has become of it since it was read. An unfinished one may have completed meanwhile.
func (s PlannedStep) startsOver() bool {
	switch s.Why {
	case "", WhyUnfinished:
		return false
	case WhyInput:
		return !s.Skipped
	default:
		return !s.Continues
	}
}

// isPlanned reports whether a step of this name runs or is skipped.
func (r *Repair) isPlanned(name string) bool {
	return slices.ContainsFunc(r.Steps, func(s PlannedStep) bool { return s.Name == name && s.Why != "" })
}

// stepName is the name of a child of the root in the record.
func (j *job) stepName() string { return cmp.Or(j.Key, j.Kind) }

// step returns the child of the root that is the job or its ancestor.
func (j *job) step() *job {
	for j.depth > 1 {
		j = j.parent
	}
	return j
}

// FindStep returns the step with the job that the options name, and that job if it is below the step. It takes no locks.
func FindStep(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, o Options) (name string, below tree.ID, err error) {
	jobs, err := read(ctx, db, tx, root, maxJobs, func(*job) error { return nil })
	if err != nil {
		return "", 0, err
	}
	from, err := find(jobs, o)
	if err != nil {
		return "", 0, err
	}
	if from.depth > 1 {
		below = from.ID
	}
	return from.step().stepName(), below, nil
}

// assignSQL makes the new tree $1 a tree of operation $2. It uses the primary keys, and the row of the original is locked.
const assignSQL = `WITH outcome AS (
		INSERT INTO {s}.rerun_outcomes (root_id, bulk_id) VALUES ($1::bigint, $2::bigint) ON CONFLICT (root_id) DO UPDATE SET bulk_id = $2::bigint
	) UPDATE {s}.reruns SET bulk_id = $2::bigint WHERE root_id = (SELECT original_id FROM {s}.reruns WHERE root_id = $1::bigint)`

// Insert inserts the new tree. Unless it is a dry run, tx has locked the schedule. Locks: as [Run].
func (r *Repair) Insert(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, by storetype.By) (Result, error) {
	d := &draft{Options: r.Options, db: db, tx: tx, asked: r.Intent.Asked, whenIdle: true, upstreams: r.Upstreams, deadlines: r.Deadlines}
	d.Replace = true
	build := r.copyOld
	if r.Rebuilt {
		build = r.rebuild
	}
	if err := build(ctx, d, by); err != nil || r.DryRun {
		return d.out, err
	}
	if err := db.ExecTx(ctx, tx, assignSQL, int64(d.out.Tree), r.Turn.Bulk); err != nil {
		return d.out, err
	}
	return d.out, schedule.TakeTurn(ctx, db, tx, d.out.Tree) // only now has the old tree given up its own
}

func (r *Repair) copyOld(ctx context.Context, d *draft, by storetype.By) error {
	named, err := d.read(ctx, r.Intent.Tree)
	if err != nil {
		return err
	}
	if err := cmp.Or(d.plan(ctx, r.request(d.jobs[0], named)), r.checkPlanned(d.jobs[0])); err != nil {
		return err
	}
	intent := r.Intent
	intent.Repeats = d.out.Intent.Repeats
	intent.InnerInputs = d.out.Intent.InnerInputs
	_, err = d.writeInBulk(ctx, intent, r.Turn, by)
	return err
}

// request marks the steps to repeat, and returns the job that the rerun starts from, given the one that its options name.
func (r *Repair) request(root, named *job) *job {
	if r.Whole {
		return named
	}
	for _, s := range r.Steps {
		j := byID(root.children, s.Job)
		if j != nil {
			j.stays = s.Stays
		}
		if j != nil && s.TakesLatest {
			j.latest = s.Latest
		}
		if j == nil || j == named.step() || !s.startsOver() {
			continue
		}
		j.requested = true
		if named == root && !s.Skipped {
			named = j
		}
	}
	if named == root {
		return &job{} // only the unfinished jobs run
	}
	return named
}

// checkPlanned refuses to repeat a completed step that the caller did not foresee, as when the root has to start over.
func (r *Repair) checkPlanned(root *job) error {
	for _, j := range root.children {
		isRepeated := j.hasResult() && j.repeatsWork()
		if isRepeated && j.parentRound == 0 && !r.isPlanned(j.stepName()) {
			return refuse("%v would have to run too; rerun the whole tree", j)
		}
	}
	return nil
}

func planOf(document *treedoc.Job) (*tree.Plan, error) {
	node, err := document.Node()
	if err != nil {
		return nil, err
	}
	return tree.NewPlan(node)
}

// busyJobSQL finds a live job of tree $1 that would lose something if the tree were replaced: its attempt, its progress between two
// attempts, or an operator's hold. It uses the primary keys and jobs_tree, without locks.
const busyJobSQL = `SELECT id, CASE WHEN held AND state <> 'running' THEN 'held' ELSE 'in progress' END
	FROM (SELECT * FROM {s}.jobs WHERE id = $1::bigint UNION ALL SELECT * FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL) j
	WHERE state = 'running' OR closing IS NOT NULL OR (state <> 'waiting' AND NOT held AND (` + jobsql.StepsOfRound + ` IS NOT NULL OR checkpoint IS NOT NULL))
		OR (held AND (hold_below OR NOT ` + control.AwaitsRepair + ` AND NOT EXISTS (SELECT FROM {s}.schedule_waits
			WHERE schedule = (SELECT schedule FROM {s}.period_runs WHERE root_id = $1::bigint) AND root_id = $1::bigint))) LIMIT 1`

func checkIdle(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID) error {
	var id tree.ID
	var state string
	if err := pgdb.QueryTx(ctx, tx, db.SQL(busyJobSQL), []any{int64(root)}, pgdb.ScanTxRow(&id, &state)); err != nil || id == 0 {
		return err
	}
	return Refuse(deadletter.RefusedBusy, "job %d is %s", id, state)
}

// ReadsResults reports whether a root of this kind may compute something from the results of its steps.
func ReadsResults(rootKind string) bool {
	return rootKind != tree.GroupKind && !strings.HasPrefix(rootKind, params.RootKindPrefix)
}

// lostResultsSQL lists the steps of the trees $1 that were reused after their results had expired. It uses period_steps_pkey and history_id,
// without locks.
const lostResultsSQL = `SELECT job_id FROM {s}.period_steps s WHERE root_id = ANY ($1::bigint[]) AND reused AND has_result
	AND (SELECT result IS NULL FROM {s}.history WHERE id = s.job_id LIMIT 1)`

// checkLostResults refuses to run a job without an input that it once had.
func checkLostResults(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) error {
	steps := jobs[0].children
	if !slices.ContainsFunc(steps, func(j *job) bool { return j.copyOf != 0 }) {
		return nil
	}
	ids, err := db.QueryIDsTx(ctx, tx, lostResultsSQL, []int64{int64(jobs[0].ID)})
	for _, id := range ids {
		lost := byID(jobs, tree.ID(id))
		if lost == nil || lost.next.action == repeat || lost.skippedWith != nil {
			continue
		}
		readsIt := func(j *job) bool {
			return j.repeatsWork() && (slices.Contains(j.after, lost.Key) || slices.Contains(j.conditions, lost.Key))
		}
		if lost.runs() || (lost.latest == 0 && slices.ContainsFunc(steps, readsIt)) {
			return refuse("the result of %v has expired, and a repeated job reads it; start from that step", lost)
		}
	}
	return err
}
