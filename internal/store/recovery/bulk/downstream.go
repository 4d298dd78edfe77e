package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrPlanChanged means that a repair would no longer do what its caller has confirmed.
var ErrPlanChanged = errors.New("the plan has changed, so nothing was started; review it, and confirm again")

// CheckDownstream is Check for a bulk rerun that also repeats what was built on its selection.
func (p RerunSpec) CheckDownstream() error {
	var err error
	selections := pgdb.Without([]bool{p.Tree != 0, p.Where != nil, p.Schedule != ""}, func(given bool) bool { return !given })
	switch {
	case len(selections) != 1:
		err = errors.New("select either a tree, or jobs by conditions, or periods of a schedule")
	case p.Schedule == "" && p.Backfill != (schedule.BackfillOptions{}):
		err = errors.New("the options of a backfill need a schedule")
	case p.Schedule != "" && (p.From != 0 || p.FromKey != ""):
		err = errors.New("a backfill runs whole periods; to start from a step, rerun their trees")
	case p.Where != nil && p.From != 0:
		err = errors.New("the job to start from must be named by its key, because an ID belongs to only one tree")
	case p.Where != nil:
		return p.Check()
	default:
		err = cmp.Or(skipstep.CheckKeys(p.Skip), p.Allow.Check())
	}
	if err != nil {
		return fmt.Errorf("%w: %w", jobsql.ErrBadFilter, err)
	}
	return cmp.Or(checkPace(p.Pace), jobsql.CheckSearchTerm("key", p.FromKey))
}

// DownstreamPlan is what such an operation would do.
type DownstreamPlan struct {
	*downstream.Plan
	Backfill scheduletype.Backfill // the plan of the selected periods
	ToRetry  []tree.ID             // the failed runs whose periods that backfill leaves out
	Part     Part                  // for [StartParts]

	LeavesOut bool // selected work, for any reason

	spec RerunSpec
}

// PlanDownstream plans the operation on the node that has the schedules. It takes no locks. Errors: [jobsql.ErrBadFilter]; for one
// tree, [jobsql.ErrNotFound] and [rerun.ErrRefused]; [ErrPlanChanged]; [tree.ErrStrict]; and those of a backfill.
func PlanDownstream(ctx context.Context, all *pgdb.DB, spec RerunSpec) (*DownstreamPlan, error) {
	if err := spec.CheckDownstream(); err != nil {
		return nil, err
	}
	home, err := cluster.Home(ctx, all)
	if err != nil {
		return nil, err
	}
	db := home.DB
	p := &RerunPlan{Spec: spec, RefusedBy: map[deadletter.RefusedBecause]int64{}}
	out := &DownstreamPlan{Part: Part{DB: db, Node: home, Rerun: p}, spec: spec}
	request := downstream.Request{Options: spec.Options, Queues: spec.Queues, Schedule: spec.Schedule, Asked: spec.asked()}
	var selection *schedule.Selection
	switch {
	case spec.Tree != 0:
		request.Trees = []tree.ID{spec.Tree}
		p.Spec.Where = []string{"root=" + spec.Tree.String()}
	case spec.Schedule != "":
		p.Spec.Where = []string{"schedule=" + spec.Schedule}
		selection, err = schedule.SelectBackfill(ctx, db, spec.Schedule, spec.Backfill,
			func(ctx context.Context, tx pgdb.Tx, c schedule.Continuation) (schedule.Continued, error) {
				return rerun.Continue(ctx, db, tx, c)
			})
		request.Periods = selection.Periods
	default:
		err = p.selectSources(ctx, db, &request)
	}
	if err != nil {
		return nil, err
	}
	if out.Plan, err = downstream.NewPlan(ctx, db, request); err != nil {
		return nil, db.ExplainMissing(err)
	}
	if spec.PlanDigest != "" && spec.PlanDigest != out.Digest() {
		return nil, ErrPlanChanged
	}
	leftOut := out.PassedOver
	if spec.Tree != 0 && len(out.Runs) == 0 {
		p.LeftUndone = "it repeats nothing of tree " + spec.Tree.String()
	}
	if selection != nil {
		repeated := out.PeriodsOf(spec.Schedule)
		p.LeftUndone = selection.Shortfall(func(b *schedule.BackfillPeriod) bool { return repeated[b.Key] })
		out.addBackfill(selection)
		leftOut = selection.LeftOut()
	}
	out.Warnings = append(p.Warnings, out.Warnings...)
	p.downstream = out.Plan
	p.Trees = pgdb.Column(out.Runs, func(r downstream.Run) tree.ID { return r.Tree })
	for _, l := range out.LeftOut {
		refusal := rerun.Refuse(l.Because, "%s", l.Detail)
		if spec.Tree != 0 && l.Tree == spec.Tree && !l.Because.IsStop() { // the plan shows a stop, with what allows it
			if _, err := jobsql.ReadJob(ctx, all, l.Tree); err != nil && l.Schedule == "" {
				return nil, err
			}
			return nil, fmt.Errorf("rerun tree %d: %w", l.Tree, refusal)
		}
		p.refuse(l.Tree, refusal)
	}
	p.Findings = out.Findings
	out.LeavesOut = leftOut != "" || p.Refused > 0
	return out, p.checkStrict(leftOut)
}

// addBackfill adds the notes and the warning of a backfill. A period that the plan repeats for its outdated steps is no longer left out.
func (p *DownstreamPlan) addBackfill(s *schedule.Selection) {
	repeated := p.PeriodsOf(p.spec.Schedule)
	s.Periods = pgdb.Without(s.Periods, func(b *schedule.BackfillPeriod) bool { return repeated[b.Key] && !b.Runs() })
	p.Backfill, p.ToRetry = s.Plan(), s.RunsToRetry()
	p.Backfill.Preview.Findings = nil // the repair repeats more than the backfill would, and has its own
	p.Warnings = append(nonEmpty(p.Backfill.Warning), p.Warnings...)
}

// Recheck is for a caller that has kept the plan for a while, as during a prompt. Any plan repeats at most the steps that it lists. If it
// is strict or bound to a digest, it must also still be what a new plan would be. Errors: those of [PlanDownstream].
func (p *DownstreamPlan) Recheck(ctx context.Context, all *pgdb.DB) error {
	spec := p.spec
	if !spec.Strict && spec.PlanDigest == "" {
		return nil
	}
	spec.PlanDigest = p.Digest()
	_, err := PlanDownstream(ctx, all, spec)
	return err
}

// selectSources selects trees as any bulk rerun does. Of those that it refuses, what is outdated is still repaired.
func (p *RerunPlan) selectSources(ctx context.Context, db *pgdb.DB, request *downstream.Request) error {
	if err := p.selectTrees(ctx, db, nil); err != nil {
		return err
	}
	if err := p.compareRuns(ctx, db); err != nil {
		return err
	}
	request.Trees = p.Trees
	request.Examined = p.refusedTrees
	for _, because := range slices.Sorted(maps.Keys(p.RefusedBy)) {
		example := p.Refusals[slices.IndexFunc(p.Refusals, func(r deadletter.Refusal) bool { return r.Because == because })]
		p.Warnings = append(p.Warnings, fmt.Sprintf("for %s, only outdated steps run, as for %s",
			human.Plural(p.RefusedBy[because], "selected tree"), example.Detail))
	}
	if p.Unevaluated > 0 {
		p.Warnings = append(p.Warnings, "the conditions could not be evaluated for "+human.Plural(p.Unevaluated, "job"))
	}
	return p.warnOfExpired(ctx, db)
}

// expiredBeforeSQL finds a schedule in which the period before that of one of the trees $1 has lost its jobs. It uses the primary keys
// and history_id, without locks.
const expiredBeforeSQL = `SELECT r.schedule || ' ' || p.value FROM {s}.period_runs r CROSS JOIN LATERAL (
		SELECT * FROM {s}.periods WHERE schedule = r.schedule AND starts_at < r.starts_at ORDER BY starts_at DESC LIMIT 1) p
	WHERE r.root_id = ANY ($1::bigint[]) AND p.state = 'completed' AND (SELECT true FROM {s}.history WHERE id = p.root_id LIMIT 1) IS NULL LIMIT 1`

// warnOfExpired is for conditions that reach the end of the history, and so may select fewer periods than were meant.
func (p *RerunPlan) warnOfExpired(ctx context.Context, db *pgdb.DB) error {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[string], expiredBeforeSQL, pgdb.Bigints(p.Selected))
	for _, run := range found {
		p.Warnings = append(p.Warnings, "conditions cannot select a run whose jobs have expired, such as "+run+"; name its tree, or backfill its period")
	}
	return err
}

// These statements use job_bulk_entries_pkey. Each list of such an operation has one run, with its plan as the progress.
const (
	storeRunsSQL = `INSERT INTO {s}.job_bulk_entries (bulk_id, list, ids, progress)
		SELECT $1::bigint, n, ARRAY[coalesce((run ->> 'tree')::bigint, 0)], run FROM json_array_elements($2::text::json) WITH ORDINALITY AS u(run, n)`
	postponeRunSQL = `UPDATE {s}.job_bulk_entries SET list = (SELECT max(list) + 1 FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint)
		WHERE bulk_id = $1::bigint AND list = $2::bigint`
)

// startDownstream gives a new bulk rerun the runs of a plan as its entries.
func startDownstream(ctx context.Context, db *pgdb.DB, tx pgx.Tx, id ID, p *downstream.Plan) error {
	held, err := downstream.Hold(ctx, db, pgdb.PgxTx(tx), p)
	if err != nil {
		return err
	}
	runs, err := json.Marshal(held)
	if err != nil {
		return err
	}
	err = pgdb.ExecSteps(ctx, pgdb.PgxTx(tx), []pgdb.Step{
		{SQL: db.SQL(deleteEntriesSQL), Args: []any{int64(id)}},
		{SQL: db.SQL(storeRunsSQL), Args: []any{int64(id), string(runs)}},
	})
	if err != nil {
		return err
	}
	return downstream.Mark(ctx, db, pgdb.PgxTx(tx), int64(id), p)
}

// stepDownstream is stepRerun for such an operation. Its marks keep the order, so a run that is busy goes to the end of the entries.
func stepDownstream(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, out *StepResult, after *afterStep) error {
	var list int64
	var stored []byte
	err := tx.QueryRow(ctx, db.SQL(firstListSQL), int64(b.ID)).Scan(&list, nil, &stored)
	if errors.Is(err, pgx.ErrNoRows) {
		b.State = StateDone
		return nil
	}
	var run downstream.Run
	if err := cmp.Or(err, decodeJSON(stored, &run)); err != nil {
		return err
	}
	operation := downstream.Operation{Options: b.Rerun.RerunOptions, Queues: b.Rerun.Queues, ID: int64(b.ID), StartedAt: b.StartedAt, By: b.By}
	var result rerun.Result
	err = pgdb.WithSavepoint(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) (err error) {
		result, err = operation.Repeat(ctx, db, tx, run)
		return err
	})
	name := run.Schedule + " " + run.Name
	switch refusal, refused := rerun.AsRefusal(run.Tree, err); {
	case err == nil:
		b.Entries++
		b.Trees++
		b.Jobs += int64(result.Repeated)
		b.tokens--
		after.restored.Woken = result.Queues
	case pgdb.IsLockTimeout(err): // such a lock is brief, and periods should take their turns in order
		if b.lockedWait() > idleWait { // it has lasted longer than a scheduler's would
			b.Why = fmt.Sprintf("waiting for %s, which is locked by %v", name, storetype.Locker{})
		}
		b.idle = true
		out.Locked = true
		out.Wait = busyWait
		return nil
	case errors.Is(err, payload.ErrDecrypt):
		return postponeRun(ctx, db, tx, b, list, out, "a reaper or command that has the keys for the params of "+name)
	case refusal.Because == deadletter.RefusedBusy:
		return postponeRun(ctx, db, tx, b, list, out, name+", "+refusal.Detail)
	case refused:
		refusal.Detail = name + ", " + refusal.Detail
		b.refuse([]deadletter.Refusal{refusal})
	case pgdb.IsItemError(err), errors.Is(err, tree.ErrInvalid):
		b.fail([]tree.ID{run.Tree}, fmt.Errorf("%s: %w", name, err))
	default:
		return err
	}
	b.Done++
	b.Why = ""
	b.carried.Locked = 0
	out.Taken = 1
	if b.Left() == 0 {
		b.State = StateDone
	} else {
		out.Wait = b.paceWait(1)
	}
	if err := dropLists(ctx, db, tx, deleteListSQL, int64(b.ID), list); err != nil {
		return err
	}
	return downstream.Unmark(ctx, db, pgdb.PgxTx(tx), int64(b.ID), run, err == nil)
}

// dropRest removes what an operation that ends has not reached.
func dropRest(ctx context.Context, db *pgdb.DB, tx pgx.Tx, id ID, isRerun bool) error {
	if err := dropLists(ctx, db, tx, deleteEntriesSQL, int64(id)); err != nil {
		return err
	}
	if !isRerun {
		_, err := dropParts(ctx, db, pgdb.PgxTx(tx), id) // workers find the finalizers at their next poll
		return err
	}
	return downstream.Withdraw(ctx, db, pgdb.PgxTx(tx), int64(id))
}

// dropLists runs a statement that deletes entries of any operation, and lifts the holds that a repair has in their trees.
func dropLists(ctx context.Context, db *pgdb.DB, tx pgx.Tx, statement string, args ...any) error {
	text := `WITH deleted AS (` + statement + ` RETURNING CASE WHEN progress ->> 'holds' = 'true' THEN ids[1] END AS root)
		SELECT array_agg(root) FROM deleted WHERE root IS NOT NULL`
	var roots []int64
	if err := tx.QueryRow(ctx, db.SQL(text), args...).Scan(&roots); err != nil || len(roots) == 0 {
		return err
	}
	return control.ReleaseFromRepair(ctx, db, pgdb.PgxTx(tx), roots)
}

func postponeRun(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, list int64, out *StepResult, awaited string) error {
	b.idle = true
	b.carried.Locked++
	if b.carried.Locked >= b.Left() { // every remaining run has been tried since the last progress
		b.carried.Locked = 0
		b.Why = "waiting for " + awaited
		out.Locked = true
		out.Wait = b.lockedWait()
	}
	_, err := tx.Exec(ctx, db.SQL(postponeRunSQL), int64(b.ID), list)
	return err
}
