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

// Bounds of what a plan shows.
const (
	planSample   = 10  // dead letters that would be restored
	planKeys     = 100 // dedup keys that newer jobs hold
	plannedSteps = 10  // dead letters that died in the middle of a once-only step
)

// RestorePlan describes what a restore would do now, with the same counts as [Restored]. Planning writes and locks
// nothing, so concurrent changes may make the actual counts differ.
type RestorePlan struct {
	Restored
	// Sample lists the lowest ids among the dead letters that would be restored.
	Sample []tree.ID `json:"sample"`
	// HeldKeys lists up to 100 dedup keys that would be dropped and that newer live jobs hold, so both jobs would run.
	// KeysHeld is their total number.
	HeldKeys []HeldKey `json:"held_keys"`
	KeysHeld int       `json:"keys_held"`
	// KeysShared counts the dead letters to be restored that had the same dedup key as another of them, such as those
	// of an hourly job that kept dying. They would all run concurrently.
	KeysShared int `json:"keys_shared"`
	// InterruptedStep lists up to 10 dead letters to be restored that died during a once-only step. The step would be repeated
	// unless an edit marks it as done. InFlight is their total number; with a filter, it covers all matches.
	HalfDone []InterruptedStep `json:"half_done"`
	InFlight int               `json:"in_flight"`
	// Groups counts the groups whose live jobs would wait for jobs postponed by Delay or Spread. A restored job keeps
	// its position in its group, which is ordered by id.
	Groups int `json:"groups"`
}

// InterruptedStep is a dead letter that died during one or more once-only steps.
type InterruptedStep struct {
	ID   tree.ID `json:"id"`
	Step string  `json:"step"` // the steps' names, joined by tree.StepSeparator
}

// HeldKey is a dedup key that a dead letter once held, and the live job that holds it now.
type HeldKey struct {
	ID  tree.ID `json:"id"` // the dead letter
	Key string  `json:"key"`
	By  tree.ID `json:"by"`
}

// planSQL counts the rows of pickedSQL, using dead_jobs_pkey, dead_jobs_tree, jobs_dedup and jobs_group. $9 lists the
// parents that would wait for a reopened child, and $10 is whether jobs are postponed. It takes no locks.
var planSQL = `WITH RECURSIVE ` + pickedSQL + `, all_of AS MATERIALIZED (
	SELECT p.id, p.root_id, p.round, p.dropped_key, p.effect, p.round = 0 OR (p.sealed AND ` + jobsql.PendingAfter + ` = 0 AND ` + jobsql.Tolerated + ` AND p.id NOT IN (SELECT unnest($9::bigint[]))) AS open, h.id AS by,
		CASE WHEN $10::boolean AND (SELECT true FROM {s}.jobs g
			WHERE g.group_key = p.group_key AND g.state <> 'waiting' AND CASE WHEN g.state = 'running' THEN 0 ELSE g.id END > p.id LIMIT 1) THEN p.group_key END AS ahead
	FROM below b
	CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = b.id OFFSET 0) p
	CROSS JOIN LATERAL (SELECT -b.back AS n, -b.back AS dead) m
	LEFT JOIN LATERAL (SELECT j.id FROM {s}.jobs j WHERE j.dedup_key = p.dropped_key) h ON true
)
SELECT 1, count(DISTINCT b.root_id), count(*), count(*) FILTER (WHERE NOT open), count(dropped_key), count(by), NULL::text FROM all_of b
UNION ALL (SELECT 2, id, 0, 0, 0, 0, NULL FROM all_of ORDER BY id LIMIT ` + fmt.Sprint(planSample) + `)
UNION ALL (SELECT 3, id, by, 0, 0, 0, dropped_key FROM all_of WHERE by IS NOT NULL ORDER BY id LIMIT ` + fmt.Sprint(planKeys) + `)
UNION ALL (SELECT 4, id, count(*) OVER (), 0, 0, 0, effect FROM all_of WHERE effect IS NOT NULL ORDER BY id LIMIT ` + fmt.Sprint(plannedSteps) + `)
UNION ALL SELECT 5, coalesce(sum(n), 0)::bigint, 0, 0, 0, 0, NULL FROM (
	SELECT count(*) AS n FROM all_of WHERE dropped_key IS NOT NULL GROUP BY dropped_key HAVING count(*) > 1) shared
UNION ALL SELECT 6, 0, count(DISTINCT ahead), 0, 0, 0, NULL FROM all_of WHERE open AND ahead IS NOT NULL`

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
	if err = f.check(); err == nil {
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

func planMatching(ctx context.Context, db *pgdb.DB, tx pgx.Tx, f DeadFilter, o RestoreOptions, plan *RestorePlan) (matched int64, err error) {
	if err := locate(ctx, db, tx, &f); err != nil {
		return 0, err
	}
	text, args, err := f.count()
	if err == nil && f.narrow() {
		_, err = tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.FixedPlan}.Settings())
	}
	if err != nil {
		return 0, err
	}
	if err := tx.QueryRow(ctx, db.SQL(text), args...).Scan(&matched); err != nil {
		return 0, err
	}
	if text, args, err = deadSQL(&f, DeadPage{OldestFirst: true}, MaxRestoreEntries, "d.id, "+placeColumns); err != nil {
		return 0, err
	}
	if _, err := tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}.Settings()); err != nil {
		return 0, err
	}
	var ids []tree.ID
	var places []entryPlace
	err = pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(text), args, scanPlaces(func(id int64, at entryPlace) {
		ids, places = append(ids, tree.ID(id)), append(places, at)
	}))
	if err != nil {
		return 0, err
	}
	o.among = &f
	if err := planRestore(ctx, db, pgdb.PgxTx(tx), ids, places, o, plan); err != nil || matched <= MaxRestoreEntries {
		return matched, err
	}
	return matched, planSteps(ctx, db, tx, &f, plan)
}

// planSteps counts all matches of f that died during a once-only step and lists the first few. It uses
// dead_jobs_effect, so the number of other matches does not matter. Retrying all matches repeats these steps, which the
// user must know before confirming.
func planSteps(ctx context.Context, db *pgdb.DB, tx pgx.Tx, f *DeadFilter, plan *RestorePlan) error {
	// Order by that index, so that the planner does not scan a queue or the whole table for a few rows.
	few := sq.Select("*").From("{s}.dead_jobs").Where("effect IS NOT NULL").OrderBy("root_id").Offset(0)
	rest := *f
	rest.RootID = 0
	q := rest.placed(sq.Select("d.id, d.effect, count(*) OVER ()").PlaceholderFormat(sq.Dollar).FromSelect(few, "d").Where(rest.conditions()))
	if f.RootID != 0 {
		q = q.Where(sq.Eq{"d.root_id": int64(f.RootID)})
	}
	text, args, err := q.Limit(plannedSteps).ToSql()
	if err != nil {
		return err
	}
	plan.HalfDone, plan.InFlight = nil, 0
	return pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(text), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var h InterruptedStep
		err := row.Scan(&h.ID, &h.Step, &plan.InFlight)
		plan.HalfDone = append(plan.HalfDone, h)
		return err
	}))
}

// planRestore plans a restore within a snapshot. places corresponds to ids, or is nil if not known.
func planRestore(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID, places []entryPlace, o RestoreOptions, out *RestorePlan) error {
	e, err := restorable(ctx, db, tx, ids, places, o, jobsql.By{Actor: "plan"}, &out.Restored)
	if err != nil || len(e.roots) == 0 {
		return err
	}
	look, err := readSurvey(ctx, db, tx, e, e.roots, o)
	if err != nil {
		return err
	}
	if err := readLocked(ctx, db, tx, look, e, e.roots, ""); err != nil {
		return err
	}
	if err := decideAll(ctx, db, tx, look, e, e.roots, o); err != nil {
		return err
	}
	out.Refused = append(out.Refused, look.refused...)
	e.inOrder(out.Refused)
	if len(look.chosen) == 0 {
		return nil
	}
	out.Detached, out.Reopened = len(look.detached), len(look.reopened)
	awaits := make([]int64, 0, len(look.reopened))
	for id := range look.reopened {
		past := look.past[id]
		awaits = append(awaits, past.parent)
		if above := look.live[past.parent]; above != nil {
			look.suspend(above, &out.Restored)
		}
	}
	if err := planReopened(ctx, db, tx, pgdb.SortedKeys(look.reopened), out); err != nil {
		return err
	}
	args, takers := look.pick()
	for _, p := range takers {
		look.suspend(p, &out.Restored)
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(planSQL), append(args, awaits, o.Delay+o.Spread > 0), pgdb.EachRow(func(row pgdb.RowScanner) error {
		var what, waiting, keys, held int
		var id, n int64
		var key *string // a dedup key or a step name
		if err := row.Scan(&what, &id, &n, &waiting, &keys, &held, &key); err != nil {
			return err
		}
		switch what {
		case 1:
			out.Trees, out.Jobs, out.Waiting = int(id), int(n), waiting
			out.Keys += keys
			out.KeysHeld += held
		case 2:
			out.Sample = append(out.Sample, tree.ID(id))
		case 4:
			out.HalfDone, out.InFlight = append(out.HalfDone, InterruptedStep{ID: tree.ID(id), Step: *key}), int(n)
		case 5:
			out.KeysShared = int(id)
		case 6:
			out.Groups = int(n)
		default:
			out.HeldKeys = append(out.HeldKeys, HeldKey{ID: tree.ID(id), Key: *key, By: tree.ID(n)})
		}
		return nil
	}))
	if err != nil {
		return err
	}
	slices.SortFunc(out.HeldKeys, func(a, b HeldKey) int { return cmp.Compare(a.ID, b.ID) })
	out.HeldKeys = out.HeldKeys[:min(len(out.HeldKeys), planKeys)]
	for _, id := range look.chosen {
		out.Roots = append(out.Roots, tree.ID(id))
	}
	slices.Sort(out.Roots)
	out.Trees, out.Entries = len(look.chosen), len(look.chosen)
	if look.only != nil {
		out.Entries = len(look.only.whole)
	}
	if err := countLeft(ctx, db, tx, look, look.chosen, &out.Restored); err != nil {
		return err
	}
	if len(look.detached) > 0 {
		err := pgdb.QueryTx(ctx, tx, db.SQL(countDetachedSQL), []any{pgdb.SortedKeys(look.detached)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
			var top int64
			var n int
			err := row.Scan(&top, &n)
			if _, counted := slices.BinarySearch(out.Roots, tree.ID(look.dead[top].root)); !counted { // with its former tree
				out.Left += n
			}
			return err
		}))
		if err != nil {
			return err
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
	return pgdb.QueryTx(ctx, tx, db.SQL(`SELECT h.id, h.dedup_key, coalesce(j.id, 0) FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT id, dedup_key FROM {s}.history h WHERE h.id = u.id AND h.dedup_key IS NOT NULL LIMIT 1) h
		LEFT JOIN LATERAL (SELECT j.id FROM {s}.jobs j WHERE j.dedup_key = h.dedup_key) j ON true`), []any{ids}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var k HeldKey
		err := row.Scan(&k.ID, &k.Key, &k.By)
		out.Keys++
		if k.By != 0 {
			out.KeysHeld++
			out.HeldKeys = append(out.HeldKeys, k)
		}
		return err
	}))
}
