package rerun

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// otherRuns is what the other runs of a tree, and the parts that were detached from any run, have done that must happen only once.
type otherRuns struct {
	done    []*job  // jobs whose work the rerun may repeat, although the old tree never did it
	unknown tree.ID // a tree that is live or has lost jobs, so that more may be done; 0: none
}

const (
	// detachedSQL lists the trees that were detached from the trees $1. It uses audit_tree, without locks.
	detachedSQL = `SELECT job_id FROM {s}.audit WHERE root_id = ANY ($1::bigint[]) AND action = 'detach' AND job_id <> root_id`

	selectOther = `SELECT id, kind, child_key, steps, effect, pending + completed + cancelled + removed + dead AS children, `
	// jobsOfTree is the FROM item of the jobs of tree u.root. It uses the primary keys, history_id and the three indexes of trees,
	// without locks.
	jobsOfTree = `(` + selectOther + `'live' AS state FROM {s}.jobs WHERE id = u.root
		UNION ALL ` + selectOther + `'live' FROM {s}.jobs WHERE root_id = u.root AND parent_id IS NOT NULL
		UNION ALL ` + selectOther + endstate.OfDeadRow + ` FROM {s}.dead_jobs WHERE root_id = u.root
		UNION ALL ` + selectOther + endstate.OfHistoryRow + ` FROM {s}.history j WHERE id = u.root
		UNION ALL ` + selectOther + endstate.OfHistoryRow + ` FROM {s}.history j WHERE root_id = u.root AND parent_id IS NOT NULL OFFSET 0) j`

	// doneSQL lists the jobs of the trees $1 that have once-only effects or that an operator completed, latest first.
	doneSQL = `SELECT id, kind, coalesce(child_key, ''), ` + jobsql.EffectNames + `
		FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL ` + jobsOfTree + `
		WHERE steps IS NOT NULL OR ` + jobsql.NamedEffects + ` IS NOT NULL OR state = '` + string(endstate.CompletedByOperator) + `' ORDER BY id DESC`
	// unknownSQL finds the latest of the trees $1 that is live, or has fewer jobs than its root and the children that it counts.
	unknownSQL = `SELECT coalesce(max(u.root), 0) FROM unnest($1::bigint[]) AS u(root)
		WHERE (SELECT bool_or(state = 'live') OR count(*) < 1 + coalesce(sum(children), 0) OR min(id) > u.root FROM ` + jobsOfTree + `)`
)

// readOtherRuns compares the other runs with the old tree. Jobs correspond if they have the same kind and key. One that corresponds
// to none counts too, because a fan-out may add it.
func readOtherRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job, state endstate.Tree) (out otherRuns, err error) {
	root := int64(jobs[0].ID)
	runs := pgdb.Union(pgdb.Bigints(state.Runs), []int64{root})
	others, err := db.QueryIDsTx(ctx, tx, detachedSQL, runs)
	others = append(others, pgdb.Without(runs, func(id int64) bool { return id == root })...)
	if err != nil || len(others) == 0 {
		return out, err
	}
	uncounted := map[Job]int{} // the jobs that run again, and for which the old tree gives no warning
	rewound := map[Job]bool{}  // those of which a round before the last runs again
	for _, j := range jobs {
		if j.repeatsEarlierRound() {
			rewound[Job{Kind: j.Kind, Key: j.Key}] = true
		}
		n := uncounted[Job{Kind: j.Kind, Key: j.Key}]
		hasWarning := j.repeatsEffects() || j.runsOnRequest()
		if j.repeatsWork() && !hasWarning && !j.isOnce { // a once-only job checks the other runs when it starts
			n++
		}
		uncounted[Job{Kind: j.Kind, Key: j.Key}] = n
	}
	var other job
	read := pgdb.ScanEach([]any{&other.ID, &other.Kind, &other.Key, &other.steps}, func() {
		name := Job{Kind: other.Kind, Key: other.Key}
		isReached := other.steps != jobsql.EarlierEffects || rewound[name]
		if n, known := uncounted[name]; n > 0 && isReached || !known {
			out.done, uncounted[name] = append(out.done, new(other)), n-1
		}
	})
	if err := pgdb.QueryTx(ctx, tx, db.SQL(doneSQL), []any{others}, read); err != nil {
		return out, err
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(unknownSQL), []any{others}, pgdb.ScanTxRow(&out.unknown))
	return out, err
}

// warnings says where once-only effects may have run without a record.
func (o otherRuns) warnings(jobs []*job) []string {
	const mayRepeat = "once-only effects may run again without being listed here: "
	if o.unknown != 0 {
		return []string{fmt.Sprintf(mayRepeat+"tree %d does the same work, and is live or no longer has all its jobs", o.unknown)}
	}
	if j := first(jobs, (*job).repeatsLostChildren); j != nil {
		return []string{fmt.Sprintf(mayRepeat+"%v no longer has all its children", j)}
	}
	return nil
}
