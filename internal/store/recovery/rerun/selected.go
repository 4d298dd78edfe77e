package rerun

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Selected reruns trees that a selection has found. Nobody has looked at each of them, so it refuses two things of which a single
// rerun only warns: work that has been rerun before, and once-only effects.
type Selected struct {
	Options

	Again, RepeatOnceOnly bool    // accept those two
	NewestRun             tree.ID // from [NewestRun] at the time of the selection; Again does not extend to later reruns
	Bulk                  int64   // the operation; zero in a dry run
}

const (
	// newestRunSQL uses reruns_pkey, without locks.
	newestRunSQL = `SELECT coalesce(max(root_id), 0) FROM {s}.reruns`
	// earlierWorkSQL returns, for those of the trees $1 that have several runs, the bulk operation that last repeated one, and
	// another run that is live. It uses reruns_pkey, reruns_original and jobs_pkey, without locks.
	earlierWorkSQL = `SELECT u.root, coalesce(max(o.bulk_id), 0),
			coalesce(max(o.root_id) FILTER (WHERE o.root_id <> u.root AND (SELECT true FROM {s}.jobs WHERE id = o.root_id)), 0)
		FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
			SELECT * FROM {s}.reruns WHERE original_id = (SELECT original_id FROM {s}.reruns WHERE root_id = u.root) OFFSET 0) o
		GROUP BY u.root`
	// markSQL records bulk operation $2 in the row of the original $1, which is already locked. It uses reruns_pkey.
	markSQL = `UPDATE {s}.reruns SET bulk_id = $2::bigint WHERE root_id = $1::bigint`
)

// NewestRun returns the latest tree that is a rerun, or zero.
func NewestRun(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) (id tree.ID, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(newestRunSQL), nil, pgdb.ScanTxRow(&id))
	return id, err
}

// Candidate is a selected tree.
type Candidate struct {
	Root    tree.ID
	Runs    []tree.ID // the original and its reruns, ascending; they include Root
	Refused error     // why its other runs rule it out; nil: they do not
}

const againRemedy = "the option again repeats it all the same"

// RefuseRepaired returns the refusal of a tree that matches only through the copies that it reused, or nil. Those keep the version
// and the result of the old run, and say nothing about what the rerun did.
func (s Selected) RefuseRepaired() error {
	if s.Again {
		return nil
	}
	return refuseAs(deadletter.RefusedRerun, "it is already a rerun, and only jobs that it reused match; "+againRemedy)
}

// Candidates compares trees with their other runs, which is much cheaper than a dry run of each. It takes no locks.
func (s Selected) Candidates(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) ([]Candidate, error) {
	states, err := endstate.OfTrees(ctx, db, tx, roots)
	if err != nil {
		return nil, err
	}
	var id, bulk, live int64
	bulks, liveRuns := map[int64]int64{}, map[int64]int64{}
	read := pgdb.ScanEach([]any{&id, &bulk, &live}, func() { bulks[id], liveRuns[id] = bulk, live })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(earlierWorkSQL), []any{roots}, read); err != nil {
		return nil, err
	}
	return pgdb.Column(roots, func(root int64) Candidate {
		remedy := againRemedy
		if live := liveRuns[root]; live != 0 {
			remedy = fmt.Sprintf("tree %d does that work, and has not ended", live)
		}
		state := states[root]
		c := Candidate{Root: tree.ID(root), Runs: pgdb.Union(state.Runs, []tree.ID{tree.ID(root)})}
		switch superseded := state.Find(endstate.Superseded); {
		case state.FailureJobOf != 0: // only the plans of older releases select one
			c.Refused = refuse("it is a failure job, which belongs to one failure of tree %d", state.FailureJobOf)
		case bulks[root] != 0 && !s.Again:
			c.Refused = refuseAs(deadletter.RefusedRerunBefore, "bulk operation %d has already rerun this work; %s", bulks[root], remedy)
		case superseded != nil && !s.Again:
			c.Refused = refuseAs(deadletter.RefusedRerun, "%v; %s", superseded, remedy)
		case superseded != nil && superseded.Tree > s.NewestRun:
			c.Refused = refuseAs(deadletter.RefusedRerun, "it has been rerun as tree %d since it was selected", superseded.Tree)
		case liveRuns[root] != 0:
			c.Refused = refuseAs(deadletter.RefusedNotEnded,
				"tree %d does the same work, and has not ended; wait for it, retry its dead letters, or cancel it first", liveRuns[root])
		}
		return c
	}), nil
}

// Run repeats one tree in tx, which the caller must roll back after an error. Locks: as the function [Run].
func (s Selected) Run(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, by jobsql.By) (Result, error) {
	candidates, err := s.Candidates(ctx, db, tx, []int64{int64(root)})
	if err != nil {
		return Result{}, err
	}
	before := candidates[0]
	if before.Refused != nil {
		return Result{}, before.Refused
	}
	out, err := run(ctx, db, tx, root, s.Options, by)
	switch {
	case err != nil:
		return out, err
	case out.OnceOnly > 0 && !s.RepeatOnceOnly: // describe puts these warnings first
		return out, refuseAs(deadletter.RefusedOnceOnly, "%s; the option repeat-once-only accepts that", out.Warnings[0])
	case s.DryRun:
		return out, nil
	}
	// The rerun has locked the row of the original, so any concurrent rerun of the same work has committed or is waiting.
	after, err := endstate.OfTree(ctx, db, tx, out.Tree)
	if err != nil {
		return out, err
	}
	if slices.ContainsFunc(after.Runs, func(id tree.ID) bool { return id != out.Tree && !slices.Contains(before.Runs, id) }) {
		return out, refuseAs(deadletter.RefusedRerun, "another operation has just rerun it")
	}
	return out, db.ExecTx(ctx, tx, markSQL, int64(before.Runs[0]), s.Bulk)
}
