package rerun

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Selected reruns trees that a selection has found. Nobody has looked at each of them, so it refuses two things of which a single
// rerun only warns: work that has been rerun before, and jobs that an operator completed.
type Selected struct {
	Options

	Asked     gate.Request
	NewestRun tree.ID // from [NewestRun] at the time of the selection; Again does not extend to later reruns
	Bulk      int64   // the operation; zero in a dry run
}

// newestRunSQL uses reruns_pkey, without locks.
const newestRunSQL = `SELECT coalesce(max(root_id), 0) FROM {s}.reruns`

// didWork is true if a job of the cancelled tree u.root has run and completed, or if that is no longer known. Children that the root counts
// as completed did so unless they are stored as reused or skipped. It uses period_steps_pkey, history_id and history_tree.
const didWork = `coalesce(
	(SELECT true FROM {s}.history j WHERE root_id = u.root AND parent_id IS NOT NULL AND state = 'completed' AND skipped IS NOT TRUE
		AND ` + jobsql.ReusedFrom + ` IS NULL LIMIT 1),
	(SELECT completed > (SELECT count(*) FROM {s}.history WHERE root_id = u.root AND parent_id = u.root AND state = 'completed')
		FROM {s}.history WHERE id = u.root LIMIT 1),
	(SELECT bool_or(NOT reused AND (state = 'completed' OR children > 0)) FROM {s}.period_steps WHERE root_id = u.root), true)`

// outcomesSQL returns the outcomes of the trees $1 and, for an original, the bulk operation that last repeated one of its runs. It
// uses reruns_pkey and the indexes of [endstate.OutcomeOf], without locks.
var outcomesSQL = `SELECT u.root, CASE WHEN outcome <> 'cancelled' THEN outcome WHEN ` + didWork + ` THEN '` + cutShort + `' ELSE outcome END,
		coalesce((SELECT bulk_id FROM {s}.reruns WHERE root_id = u.root), 0)
	FROM (SELECT u.root, ` + endstate.OutcomeOf("u.root") + ` AS outcome FROM unnest($1::bigint[]) AS u(root) OFFSET 0) u`

// cutShort is the outcome of a tree that was cancelled after it had done some of its work. If a rerun has paid, stalled and been
// cancelled, the same command must not pay again.
const cutShort = "cut short"

// RefusedCutShort is the reason for a tree whose latest rerun has that outcome.
const RefusedCutShort deadletter.RefusedBecause = "cut_short"

// runOutcome is a row of outcomesSQL.
type runOutcome struct {
	outcome string
	bulk    int64
}

func (o runOutcome) isLive() bool { return o.outcome == "live" || o.outcome == "stalled" }

// counts reports whether a rerun has done work, or is doing it. If that is not known it counts, so that nothing is repeated unasked.
func (o runOutcome) counts() bool {
	return !slices.Contains([]string{"stalled", "dead", "cancelled"}, o.outcome)
}

// NewestRun returns the latest tree that is a rerun, or zero.
func NewestRun(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) (id tree.ID, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(newestRunSQL), nil, pgdb.ScanTxRow(&id))
	return id, err
}

// Candidate is a selected tree.
type Candidate struct {
	Root    tree.ID
	Runs    []tree.ID // those of [endstate.Tree.SameWork]; they include Root
	Refused error     // why its other runs rule it out; nil: they do not

	unfinished bool // it has other runs, and has failed or was cancelled
	isCutShort bool
}

const againRemedy = "the option again repeats it all the same"

func refuseCutShort(run tree.ID, remedy string) error {
	return Refuse(RefusedCutShort, "tree %d was cancelled after it had done some of the work; %s", run, remedy)
}

// RefuseRepaired returns the refusal of a tree that matches only through the copies that it reused, or nil. Those keep the version
// and the result of the old run, and say nothing about what the rerun did.
func (s Selected) RefuseRepaired(c Candidate) error {
	if s.Again || c.unfinished {
		return nil
	}
	if c.isCutShort {
		return refuseCutShort(c.Root, againRemedy)
	}
	return Refuse(deadletter.RefusedRerun, "it is already a rerun, and only jobs that it reused match; "+againRemedy)
}

// Candidates compares trees with their other runs, which is much cheaper than a dry run of each. It takes no locks.
func (s Selected) Candidates(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) ([]Candidate, error) {
	states, err := endstate.OfTrees(ctx, db, tx, roots)
	if err != nil {
		return nil, err
	}
	var related []int64
	for _, state := range states {
		related = append(related, pgdb.Bigints(state.SameWork())...)
	}
	var id tree.ID
	var o runOutcome
	outcomes := map[tree.ID]runOutcome{}
	read := pgdb.ScanEach([]any{&id, &o.outcome, &o.bulk}, func() { outcomes[id] = o })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(outcomesSQL), []any{pgdb.SortedUnique(related)}, read); err != nil {
		return nil, err
	}
	return pgdb.Column(roots, func(id int64) Candidate {
		root := tree.ID(id)
		return Candidate{
			Root: root, Runs: pgdb.Union(states[id].SameWork(), []tree.ID{root}),
			Refused: s.compare(root, states[id], outcomes), unfinished: !outcomes[root].counts(), isCutShort: outcomes[root].outcome == cutShort,
		}
	}), nil
}

// compare returns why the other runs of a tree rule it out, or nil.
func (s Selected) compare(root tree.ID, state endstate.Tree, outcomes map[tree.ID]runOutcome) error {
	var live, repeated, newest tree.ID
	var bulk int64
	for _, run := range state.SameWork() {
		if run != root && outcomes[run].isLive() {
			live = run
		}
		if run > root && outcomes[run].counts() {
			repeated = run
		}
	}
	for i, run := range state.Runs {
		newest = run
		if i > 0 && run >= root && outcomes[run].counts() {
			bulk = outcomes[state.Runs[0]].bulk
		}
	}
	remedy := againRemedy
	last := max(repeated, root)
	isRerun := (bulk != 0 || repeated != 0) && !s.Again
	if live != 0 {
		remedy = fmt.Sprintf("tree %d does that work, and has not ended", live)
	}
	switch givenUp := state.Find(endstate.GivenUp); {
	case state.FailureJobOf != 0: // only an operation that was stored before plans left them out has one
		return refuse("it is a failure job, which belongs to one failure of tree %d", state.FailureJobOf)
	case isRerun && outcomes[last].outcome == cutShort && givenUp == nil:
		return refuseCutShort(last, remedy)
	case isRerun && bulk != 0:
		return Refuse(deadletter.RefusedRerunBefore, "bulk operation %d has already rerun this work; %s", bulk, remedy)
	case isRerun:
		return Refuse(deadletter.RefusedRerun, "%v; %s", endstate.Fact{State: endstate.Superseded, Tree: repeated}, remedy)
	case newest > max(root, s.NewestRun):
		return Refuse(deadletter.RefusedRerun, "it has been rerun as tree %d since it was selected", newest)
	case givenUp != nil:
		return Refuse(deadletter.RefusedGivenUp, "%v; to run it after all, rerun the tree by its id", givenUp)
	case live > root && outcomes[live].outcome == "stalled":
		return Refuse(deadletter.RefusedNotEnded,
			"tree %d does the same work, and is stalled; retry its dead letters, or rerun that tree, which requires the option replace", live)
	case live != 0 && (outcomes[live].outcome != "stalled" || slices.Contains(state.Runs, live)):
		return Refuse(deadletter.RefusedNotEnded,
			"tree %d does the same work, and has not ended; wait for it, retry its dead letters, or cancel it first", live)
	}
	return nil
}

// writeInBulk is write for a tree that nobody has looked at. A dry run does not pass the gate, because its plan judges all trees together.
func (d *draft) writeInBulk(ctx context.Context, intent gate.Intent, turn gate.Turn, by storetype.By) (Result, error) {
	switch {
	case d.out.OnceOnly > 0 && !d.RepeatOnceOnly: // describe puts those warnings first
		return Result{}, Refuse(deadletter.RefusedOnceOnly, "%s; the option repeat-once-only accepts that", d.out.Warnings[0])
	case d.DryRun:
		return d.out, nil
	}
	assessed, err := d.admit(ctx, intent, turn)
	if err != nil {
		return Result{}, err
	}
	return d.write(ctx, assessed, by)
}

// Run repeats one tree in tx, which the caller must roll back after an error. Locks: as the function [Run].
func (s Selected) Run(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, by storetype.By) (Result, error) {
	candidates, err := s.Candidates(ctx, db, tx, []int64{int64(root)})
	if err != nil {
		return Result{}, err
	}
	before := candidates[0]
	if before.Refused != nil {
		return Result{}, before.Refused
	}
	d, err := prepare(ctx, db, tx, root, s.Options, s.Asked)
	if err != nil {
		return Result{}, err
	}
	out, err := d.writeInBulk(ctx, d.out.Intent, gate.Turn{Bulk: s.Bulk}, by)
	if err != nil || s.DryRun {
		return out, err
	}
	// The rerun has locked the row of the original, so any concurrent rerun of the same work has committed or is waiting.
	after, err := endstate.OfTree(ctx, db, tx, out.Tree)
	if err != nil {
		return out, err
	}
	if slices.ContainsFunc(after.Runs, func(id tree.ID) bool { return id != out.Tree && !slices.Contains(before.Runs, id) }) {
		return out, Refuse(deadletter.RefusedRerun, "another operation has just rerun it")
	}
	return out, db.ExecTx(ctx, tx, assignSQL, int64(out.Tree), s.Bulk)
}
