package downstream

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
)

// Operation is a bulk operation that carries out a plan.
type Operation struct {
	rerun.Options
	Queues    []string // as in a request
	ID        int64
	StartedAt time.Time
	By        storetype.By
}

// The operation's row protects its marks in need_repeats.
const (
	// markSQL marks steps for operation $6. Its checks also reach the edges that a releaser has not committed yet. It locks only new rows.
	markSQL = `WITH marked AS (
			INSERT INTO {s}.need_repeats (schedule, starts_at, position, kind, step, bulk_id)
			SELECT *, $6::bigint FROM unnest($1::text[], $2::timestamptz[], $3::integer[], $4::text[], $5::text[])
			ON CONFLICT DO NOTHING RETURNING schedule, starts_at
		)
		INSERT INTO {s}.need_checks (upstream, starts_at, doubtful) SELECT DISTINCT schedule, starts_at, true FROM marked`
	// blockUsersSQL blocks the steps that need a period which operation $1 has marked, and have not begun. It uses need_repeats_bulk,
	// need_edges_upstream and jobs_pkey, and skips locked rows.
	blockUsersSQL = `SELECT {s}.examine_edges({name}, array_agg(e), true)
		FROM (SELECT DISTINCT schedule, starts_at FROM {s}.need_repeats WHERE bulk_id = $1::bigint) r CROSS JOIN LATERAL (
			SELECT e FROM {s}.need_edges e
			WHERE upstream = r.schedule AND starts_at = r.starts_at AND (SELECT true FROM {s}.jobs WHERE id = e.job_id) OFFSET 0) x
		HAVING count(*) > 0`
)

// unmarkSQL removes the marks of operation $1 that meet a condition, and has the steps that wait for them examined again. Unless the
// marked steps were repeated ($2), they meet no need until review_unrepaired finds that they are not outdated. It uses need_repeats_bulk
// or the primary keys, and skips locked steps.
func unmarkSQL(condition string) string {
	return `WITH unmarked AS (
		DELETE FROM {s}.need_repeats WHERE bulk_id = $1::bigint AND ` + condition + ` RETURNING *
	), left_behind AS (
		UPDATE {s}.period_steps SET unrepaired = true WHERE ctid = ANY (ARRAY(SELECT s.ctid FROM unmarked r CROSS JOIN LATERAL (
			SELECT ctid FROM {s}.period_steps WHERE root_id = (
				SELECT root_id FROM {s}.periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (r.schedule, r.starts_at, r.position, r.kind))
			AND r.step IN ('', name) AND NOT $2::boolean FOR UPDATE SKIP LOCKED) s)) RETURNING root_id
	)
	INSERT INTO {s}.need_checks (upstream, starts_at, root_id)
	SELECT schedule, starts_at, NULL FROM unmarked UNION SELECT NULL, NULL, root_id FROM left_behind`
}

// Mark makes the steps of a plan count as not completed, so that whatever needs them waits, in any order of the new trees.
func Mark(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk int64, p *Plan) error {
	var keys []key
	var names []string
	for _, r := range p.Runs {
		for _, s := range r.Steps {
			if s.Why != rerun.WhyUnfinished && r.Period.Kind != "" { // nothing needs a run without a period
				keys = append(keys, key{schedule: r.Schedule, Key: r.Period.Key})
				names = append(names, s.Name)
			}
		}
	}
	if err := db.ExecTx(ctx, tx, markSQL, append(keyArgs(keys), names, bulk)...); err != nil {
		return err
	}
	return pgdb.WithFixedPlan(ctx, tx, func() error { return db.ExecTx(ctx, tx, blockUsersSQL, bulk) })
}

// Hold keeps the old trees from starting the steps that the plan skips, or that operators have held. It returns the runs as the
// operation must store them. Locks: as [control.HoldForRepair].
func Hold(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, p *Plan) ([]Run, error) {
	var replaced, skipped []int64
	for _, r := range p.Runs {
		if r.replaces {
			replaced = append(replaced, int64(r.Tree))
			skipped = append(skipped, r.skippedJobs...)
		}
	}
	held, err := control.HoldForRepair(ctx, db, tx, replaced, skipped)
	runs := append([]Run{}, p.Runs...)
	for i, r := range runs {
		runs[i].Holds = slices.Contains(held, int64(r.Tree))
	}
	return runs, err
}

// Unmark removes the marks of a run that the operation has repeated or refused.
func Unmark(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk int64, r Run, repeated bool) error {
	const ofRun = `(schedule, starts_at, position, kind) = ($3::text, $4::timestamptz, $5::integer, $6::text)`
	return db.ExecTx(ctx, tx, unmarkSQL(ofRun), bulk, repeated, r.Schedule, r.Period.Start, int32(r.Period.Position), string(r.Period.Kind))
}

// Withdraw follows the end of any bulk rerun. It removes the marks that are left, and has the runs examined that may wait for it.
func Withdraw(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk int64) error {
	if err := db.ExecTx(ctx, tx, unmarkSQL(`true`), bulk, false); err != nil {
		return err
	}
	return standing.RequestWithdrawn(ctx, db, tx)
}

// Repeat inserts the new tree of a planned run. The period may have changed since the plan, so it decides again, and refuses to repeat
// any step that the plan did not show. The caller must roll tx back after an error. Locks: the schedule, and then as [rerun.Run].
func (o Operation) Repeat(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, planned Run) (out rerun.Result, err error) {
	if err := schedule.Lock(ctx, db, tx, planned.Schedule); err != nil {
		return out, err
	}
	reader := newReader(db, tx, o.Options, o.Queues)
	found, err := reader.readTrees(ctx, planned.Tree)
	k := cmp.Or(found[planned.Tree].key, key{schedule: planned.Schedule, Key: planned.Period.Key}) // the period may have no tree yet
	if err == nil {
		err = reader.read(ctx, []key{k})
	}
	if err != nil {
		return out, err
	}
	r := reader.runs[k]
	if r.hidden || (r.root == 0 && planned.Tree != 0) {
		return out, rerun.Refuse(deadletter.RefusedNotRepeatable, "its schedule or its record has been deleted or moved")
	}
	o.follow(r, planned)
	if !r.repeats {
		return out, rerun.Refuse(deadletter.RefusedRerun, "tree %d has repeated these steps meanwhile", r.root)
	}
	for _, s := range r.steps {
		isPlanned := slices.ContainsFunc(planned.Steps, func(p Step) bool { return p.Name == s.Name })
		if s.Runs() && !isPlanned && s.state != period.Pending {
			return out, rerun.Refuse(deadletter.RefusedNotRepeatable, "the step %q would run too, which the plan did not show; make a new plan", s.Name)
		}
	}
	if err := r.check(o.Options); err != nil {
		return out, err
	}
	return reader.insert(ctx, r, gate.Turn{Bulk: o.ID, PlannedAt: planned.PlannedAt}, o.By)
}

// follow applies a plan to the run that its period has now.
func (o Operation) follow(r *run, planned Run) {
	isSameTree := r.root == planned.Tree
	r.isSource = planned.Stopped
	r.asked = planned.Asked
	r.asked.Allow, r.asked.RepeatOnceOnly = o.Allow, o.RepeatOnceOnly // which is all that a plan of 0.6.0 has
	r.skip = planned.Skipped
	r.repeat = planned.Repeat
	r.upstreams = planned.Upstreams
	if isSameTree {
		r.scope = planned.Scope
		r.from = planned.From
		r.gainsStep = planned.NewStep
		r.earlier = planned.Earlier
		r.value = planned.Period.Value
		r.tick = planned.Period.Tick
		r.arrange()
	} else if planned.Tree == 0 || planned.Scope == restOfRun { // another run has made the period up
		return
	}
	for _, s := range r.named(planned.Starts...) {
		if isSameTree || s.predates(o.StartedAt) {
			s.start(rerun.WhySelected)
		}
	}
	r.decide()
}

// predates reports whether a step still has the work that an operation set out to repeat, although its period has got another tree.
func (s *step) predates(operation time.Time) bool {
	isUpToDate := s.state == period.Completed && !s.Outdated && !s.lacksNeed
	switch {
	case isUpToDate && s.startedAt != nil && s.startedAt.After(operation):
		return false // another operation has repeated it, perhaps in a tree before this one
	case s.reused, s.WasSkipped() && !s.isSkipped():
		return true
	}
	// In a tree that began after the operation, the marks have kept each step from running on the old data.
	return s.hasStarted() && s.run.startedAt.Before(operation)
}

// insert inserts the new tree of a run whose steps are decided. Without a turn, it only checks.
func (r *reader) insert(ctx context.Context, run *run, turn gate.Turn, by storetype.By) (rerun.Result, error) {
	repair := rerun.Repair{
		Options: r.Options, Intent: run.intent(), Turn: turn, Upstreams: run.upstreams, Whole: run.scope == wholeTree,
		Rebuilt: run.fromDefinition, IsStored: run.rootJob.kind != "", Earlier: run.earlier,
		Steps: pgdb.Column(run.steps, func(s *step) rerun.PlannedStep { return s.PlannedStep }),
	}
	repair.From = run.from
	repair.FromKey = ""
	repair.Skip = run.skipped()
	repair.Repeat = run.repeated()
	repair.DryRun = turn.Bulk == 0
	if run.scope == restOfRun {
		repair.Deadlines = run.definition.plan
	}
	return repair.Insert(ctx, r.db, r.tx, by)
}
