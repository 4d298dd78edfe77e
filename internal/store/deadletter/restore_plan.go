package deadletter

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// planSQL counts the rows of pickedSQL, using dead_jobs_pkey, dead_jobs_tree, jobs_dedup and jobs_group. $9 lists the
// parents that would wait for a reopened child, and $10 is whether jobs are postponed. It takes no locks.
var planSQL = `WITH RECURSIVE ` + pickedSQL + `, planned AS MATERIALIZED (
	SELECT p.id, p.dropped_key, p.effect,
		p.round = 0 OR (p.sealed AND ` + jobsql.PendingAfter + ` = 0 AND ` + jobsql.Tolerated + `
			AND p.id NOT IN (SELECT unnest($9::bigint[]))) AS open, h.id AS holder,
		CASE WHEN $10::boolean AND (SELECT true FROM {s}.jobs g
			WHERE g.group_key = p.group_key AND g.state <> 'waiting' AND CASE WHEN g.state = 'running' THEN 0 ELSE g.id END > p.id LIMIT 1)
				THEN p.group_key END AS blocked_group
	FROM subtree b
	CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = b.id OFFSET 0) p
	CROSS JOIN LATERAL (SELECT -b.regained AS n, -b.regained AS dead) m
	LEFT JOIN LATERAL (SELECT j.id FROM {s}.jobs j WHERE j.dedup_key = p.dropped_key) h ON true
)
SELECT 1, 0, count(*), count(*) FILTER (WHERE NOT open), count(dropped_key), count(holder), NULL::text FROM planned
UNION ALL (SELECT 2, id, 0, 0, 0, 0, NULL FROM planned ORDER BY id LIMIT ` + fmt.Sprint(planSample) + `)
UNION ALL (SELECT 3, id, holder, 0, 0, 0, dropped_key FROM planned WHERE holder IS NOT NULL ORDER BY id LIMIT ` + fmt.Sprint(planExamples) + `)
UNION ALL (SELECT 4, id, count(*) OVER (), 0, 0, 0, effect FROM planned
	WHERE effect IS NOT NULL ORDER BY id LIMIT ` + fmt.Sprint(planSample) + `)
UNION ALL SELECT 5, coalesce(sum(n), 0)::bigint, 0, 0, 0, 0, NULL FROM (
	SELECT count(*) AS n FROM planned WHERE dropped_key IS NOT NULL GROUP BY dropped_key HAVING count(*) > 1) shared
UNION ALL SELECT 6, 0, count(DISTINCT blocked_group), 0, 0, 0, NULL FROM planned WHERE open AND blocked_group IS NOT NULL`

// PlanRestore reports what [Restore] would do with these dead letters now. It reads every row that would be
// restored, but writes nothing and takes no locks.
func PlanRestore(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions) (*RestorePlan, error) {
	out := &RestorePlan{}
	err := db.Read(ctx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}.Settings()); err != nil {
			return err
		}
		return planRestore(ctx, db, pgdb.PgxTx(tx), ids, nil, o, out)
	})
	if err != nil {
		return nil, fmt.Errorf("plan a restore: %w", err)
	}
	return out, nil
}

// PlanMatching plans a restore of the oldest [MaxRestoreEntries] dead letters that match f, and counts all matches in
// the same snapshot. It writes nothing and takes no locks. The count costs as much as [CountDead]. Errors:
// [ErrAll], [jobsql.ErrBadFilter].
func PlanMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions) (plan *RestorePlan, matched int64, err error) {
	if f.IsZero() {
		return nil, 0, ErrAll
	}
	if err = Prepare(ctx, db, &f); err == nil {
		plan = &RestorePlan{}
		err = db.Read(ctx, func(tx pgx.Tx) (err error) {
			matched, err = planMatching(ctx, db, tx, f, o, plan)
			return err
		})
	}
	if err != nil {
		return nil, 0, fmt.Errorf("plan a restore: %w", err)
	}
	return plan, matched, nil
}

func planMatching(ctx context.Context, db *pgdb.DB, tx pgx.Tx,
	f DeadFilter, o RestoreOptions, plan *RestorePlan,
) (matched int64, err error) {
	if err := resolveParentTree(ctx, db, tx, &f); err != nil {
		return 0, err
	}
	if matched, err = queryCount(ctx, db, tx, &f, f.count()); err != nil {
		return 0, err
	}
	if _, err := tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}.Settings()); err != nil {
		return 0, err
	}
	var ids []tree.ID
	var infos []entryInfo
	oldest := f.selectPage(DeadPage{OldestFirst: true}, MaxRestoreEntries, "d.id, "+entryColumns)
	err = queryBuilt(ctx, db, pgdb.PgxTx(tx), oldest, scanEntries(func(id int64, at entryInfo) {
		ids, infos = append(ids, tree.ID(id)), append(infos, at)
	}))
	if err != nil {
		return 0, err
	}
	o.filter = &f
	if err := planRestore(ctx, db, pgdb.PgxTx(tx), ids, infos, o, plan); err != nil || matched <= MaxRestoreEntries {
		return matched, err
	}
	return matched, planInterrupted(ctx, db, tx, &f, plan)
}

// planInterrupted counts all matches of f that died during a once-only step and lists the first few. It uses
// dead_jobs_effect, so the number of other matches does not matter. Retrying all matches repeats these steps, which the
// user must know before confirming.
func planInterrupted(ctx context.Context, db *pgdb.DB, tx pgx.Tx, f *DeadFilter, plan *RestorePlan) error {
	// Order by that index, so that the planner does not scan a queue or the whole table for a few rows.
	interrupted := sq.Select("*").From("{s}.dead_jobs").Where("effect IS NOT NULL").OrderBy("root_id").Offset(0)
	anyTree := *f
	anyTree.RootID = 0
	q := sq.Select("d.id, d.effect, count(*) OVER ()").PlaceholderFormat(sq.Dollar).FromSelect(interrupted, "d")
	q = f.withQueueAndTimes(q.Where(anyTree.conditions()))
	if f.RootID != 0 {
		q = q.Where(sq.Eq{"d.root_id": int64(f.RootID)})
	}
	plan.HalfDone, plan.InFlight = nil, 0
	var step InterruptedStep
	return queryBuilt(ctx, db, pgdb.PgxTx(tx), q.Limit(planSample), scanEach([]any{&step.ID, &step.Step, &plan.InFlight}, func() {
		plan.HalfDone = append(plan.HalfDone, step)
	}))
}

// planRestore plans a restore within a snapshot. infos corresponds to ids, or is nil if not known.
func planRestore(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID, infos []entryInfo, o RestoreOptions, out *RestorePlan) error {
	e, refused, err := loadEntries(ctx, db, tx, ids, infos, o, jobsql.By{Actor: "plan"})
	out.Refused = refused
	if err != nil || len(e.roots) == 0 {
		return err
	}
	rs, err := loadReadSet(ctx, db, tx, e, e.roots, o, noLock)
	if err != nil {
		return err
	}
	if err := decideEntries(ctx, db, tx, rs, e, e.roots, o); err != nil {
		return err
	}
	out.Refused = append(out.Refused, rs.refused...)
	sortRefusals(out.Refused, e.order)
	if len(rs.chosen) == 0 {
		return nil
	}
	out.Detached, out.Reopened = len(rs.detached), len(rs.reopened)
	waitingParents := make([]int64, 0, len(rs.reopened))
	for id := range rs.reopened {
		ended := rs.ended[id]
		waitingParents = append(waitingParents, ended.parent)
		if parent := rs.live[ended.parent]; parent != nil {
			rs.suspend(parent, &out.Restored)
		}
	}
	if err := planReopened(ctx, db, tx, pgdb.SortedKeys(rs.reopened), out); err != nil {
		return err
	}
	args, parents := rs.pickedArgs()
	for _, p := range parents {
		rs.suspend(p, &out.Restored)
	}
	var kind, waiting, keys, held int
	var id, n int64
	var key *string // a dedup key or a step name
	args = append(args, waitingParents, o.Delay+o.Spread > 0)
	err = pgdb.QueryTx(ctx, tx, db.SQL(planSQL), args, scanEach([]any{&kind, &id, &n, &waiting, &keys, &held, &key}, func() {
		switch kind {
		case 1:
			out.Jobs, out.Waiting = int(n), waiting
			out.Keys += keys
			out.KeysHeld += held
		case 2:
			out.Sample = append(out.Sample, tree.ID(id))
		case 3:
			out.HeldKeys = append(out.HeldKeys, HeldKey{ID: tree.ID(id), Key: *key, By: tree.ID(n)})
		case 4:
			out.HalfDone, out.InFlight = append(out.HalfDone, InterruptedStep{ID: tree.ID(id), Step: *key}), int(n)
		case 5:
			out.KeysShared = int(id)
		case 6:
			out.Groups = int(n)
		}
	}))
	if err != nil {
		return err
	}
	slices.SortFunc(out.HeldKeys, func(a, b HeldKey) int { return cmp.Compare(a.ID, b.ID) })
	out.HeldKeys = out.HeldKeys[:min(len(out.HeldKeys), planExamples)]
	rs.reportTrees(slices.Sorted(slices.Values(rs.chosen)), &out.Restored)
	if err := countLeft(ctx, db, tx, rs, rs.chosen, &out.Restored); err != nil {
		return err
	}
	if len(rs.detached) > 0 {
		size := map[int64]int{}
		if err := pgdb.QueryTx(ctx, tx, db.SQL(countDetachedSQL), []any{pgdb.SortedKeys(rs.detached)}, scanMap(size)); err != nil {
			return err
		}
		for top, n := range size {
			if _, counted := slices.BinarySearch(out.Roots, tree.ID(rs.dead[top].root)); !counted { // with its former tree
				out.Left += n
			}
		}
	}
	out.Left = max(out.Left-out.Jobs, 0)
	return nil
}

// planReopened counts the dedup keys of the ancestors that would be reopened and lists those held by newer jobs, using
// history_id and jobs_dedup.
func planReopened(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64, out *RestorePlan) error {
	if len(ids) == 0 {
		return nil
	}
	const keysSQL = `SELECT h.id, h.dedup_key, coalesce(j.id, 0) FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT id, dedup_key FROM {s}.history h WHERE h.id = u.id AND h.dedup_key IS NOT NULL LIMIT 1) h
		LEFT JOIN LATERAL (SELECT j.id FROM {s}.jobs j WHERE j.dedup_key = h.dedup_key) j ON true`
	var k HeldKey
	return pgdb.QueryTx(ctx, tx, db.SQL(keysSQL), []any{ids}, scanEach([]any{&k.ID, &k.Key, &k.By}, func() {
		out.Keys++
		if k.By != 0 {
			out.KeysHeld++
			out.HeldKeys = append(out.HeldKeys, k)
		}
	}))
}
