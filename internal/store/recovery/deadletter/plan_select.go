package deadletter

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// PlanRestore reports what [Restore] would do with these dead letters now. It reads every row that would be
// restored, but writes nothing and takes no locks.
func PlanRestore(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions) (plan *RestorePlan, err error) {
	if err = cmp.Or(CheckOptions(o), checkEntryCount(len(ids))); err == nil {
		o, err = Compare(ctx, db, byIDs(ids), o, nil)
	}
	if err == nil {
		err = db.Read(ctx, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}.Settings()); err != nil {
				return err
			}
			p := newPlanner(db, pgdb.PgxTx(tx), o)
			plan = p.plan
			return p.add(ctx, planBatch{ids: ids})
		})
	}
	if err != nil {
		return nil, fmt.Errorf("plan a restore: %w", err)
	}
	return plan, nil
}

// PlanMatching plans a restore of all dead letters that match f, and counts them, in one snapshot. It writes nothing and
// takes no locks. Its time grows with the number of matches, and its memory with the largest tree. Errors: [ErrAll],
// [jobsql.ErrBadFilter].
func PlanMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions) (plan *RestorePlan, matched int64, err error) {
	return planMatching(ctx, db, f, o, MaxRestoreEntries)
}

// planMatching is PlanMatching with batches of about size entries.
func planMatching(ctx context.Context, db *pgdb.DB,
	f DeadFilter, o RestoreOptions, size int,
) (plan *RestorePlan, matched int64, err error) {
	if f.IsZero() {
		return nil, 0, ErrAll
	}
	if err = CheckOptions(o); err == nil {
		err = Prepare(ctx, db, &f)
	}
	if err == nil {
		o, err = Compare(ctx, db, f, o, nil)
	}
	if err == nil {
		err = db.Read(ctx, func(tx pgx.Tx) (err error) {
			if err := readDeadTx(ctx, db, tx, &f, false, f.count, pgdb.ScanValue(&matched)); err != nil {
				return err
			}
			o.filter = cmp.Or(o.filter, &f)
			p := newPlanner(db, pgdb.PgxTx(tx), o)
			if plan = p.plan; matched > int64(size) {
				return p.addByTree(ctx, int(matched), size)
			}
			return p.addOldestFirst(ctx, &f, size)
		})
	}
	if err != nil {
		return nil, 0, fmt.Errorf("plan a restore: %w", err)
	}
	return plan, matched, nil
}

// cachePlans sets the planner for the statements of a restore.
func (p *planner) cachePlans(ctx context.Context) error {
	return pgdb.QueryTx(ctx, p.tx, pgdb.TxOptions{Plan: pgdb.CachedPlan}.Settings(), nil, pgdb.DiscardRows)
}

// addOldestFirst plans matches that fit in one batch, using the same index as [DeadLetters].
func (p *planner) addOldestFirst(ctx context.Context, f *DeadFilter, size int) error {
	if err := p.cachePlans(ctx); err != nil {
		return err
	}
	var batch planBatch
	oldest := f.selectPage(DeadPage{OldestFirst: true}, size, "d.id, "+entryColumns)
	err := queryBuilt(ctx, p.db, p.tx, oldest, scanEntries(func(id int64, info entryInfo) {
		batch.ids, batch.infos = append(batch.ids, tree.ID(id)), append(batch.infos, info)
	}))
	if err != nil {
		return err
	}
	return p.add(ctx, batch)
}

// simpleJob returns the condition that dead letter d has no children, and that the plan must look at nothing but its tree and its key.
func (p *planner) simpleJob() string {
	if p.o.SupersededBy != "" { // any of them may be superseded
		return `false`
	}
	condition := `d.round = 0 AND d.effect IS NULL AND d.once_ms IS NULL AND (d.reason <> 'lost' OR d.max_attempts <> 1 OR d.parent_id IS NULL)`
	if p.o.Delay+p.o.Spread > 0 {
		condition += ` AND d.group_key IS NULL`
	}
	return condition
}

// plainLeaf returns the condition that dead letter d can stand for its siblings that also meet it.
func (p *planner) plainLeaf() string {
	condition := p.simpleJob() + ` AND d.dedup_ms IS NULL`
	if p.o.Only || p.o.Detach || p.o.skips() { // otherwise planSQL finds the siblings and their keys
		condition += ` AND d.dropped_key IS NULL`
	}
	return condition
}

// loneJob returns the condition that dead letter d is a whole tree without a rerun, a period or a failure job, so that no rule
// refuses it. If it has a key, that must not be kept after a completion, and the retry must not be one that skips superseded jobs.
func (p *planner) loneJob() string {
	return fmt.Sprintf(`%s AND d.parent_id IS NULL AND (d.dropped_key IS NULL OR %t AND d.dedup_ms IS NULL) AND d.restores < %d AND NOT %s`,
		p.simpleJob(), !p.o.skips(), MaxRestores, endstate.HasStates("d.id"))
}

// addByTree plans any number of matches. The server sorts them by tree, and a cursor returns them in batches that end
// with a tree. Once a batch is full, one plain leaf stands for its siblings. Most outages leave lone jobs, which need no
// decision: those without a key are only counted, and for the others only the keys are looked up.
func (p *planner) addByTree(ctx context.Context, matched, size int) error {
	f := p.o.filter
	single := `(d.dropped_key IS NULL AND ` + p.loneJob() + `)`
	q := f.selectFrom("d.id", entryColumns, `CASE WHEN `+p.plainLeaf()+` THEN coalesce(d.parent_id, 0) ELSE 0 END`,
		`(`+p.loneJob()+`) IS TRUE`)
	q = f.withQueueAndTimes(q).Where("NOT "+single).OrderBy("d.root_id + 0", "d.id").Prefix("DECLARE plan_entries NO SCROLL CURSOR FOR")
	if err := queryBuilt(ctx, p.db, p.tx, q, pgdb.DiscardRows); err != nil {
		return err
	}
	var singles []int64
	sample := f.withQueueAndTimes(f.selectFrom("d.id")).Where(single).Limit(planSample)
	if err := queryBuilt(ctx, p.db, p.tx, sample, scanIDs(&singles)); err != nil {
		return err
	}
	p.plan.Sample = treeIDs(singles)
	if err := p.cachePlans(ctx); err != nil {
		return err
	}
	read, err := p.addFromCursor(ctx, size)
	p.plan.Add(&Restored{Entries: matched - read, Trees: matched - read, Jobs: matched - read})
	return err
}

// cursorEntry is a row of the cursor of addByTree.
type cursorEntry struct {
	id int64
	entryInfo
	parent int64 // of a plain leaf; otherwise zero
	lone   bool  // see loneJob; it has a key
}

// addFromCursor plans the rows of the cursor, and returns their number.
func (p *planner) addFromCursor(ctx context.Context, size int) (read int, err error) {
	type siblings struct{ parent, restores int64 }
	batch, first := planBatch{alike: map[int64]int{}}, map[siblings]int64{}
	var row cursorEntry
	var rows, lone []cursorEntry
	scan := pgdb.ScanEach(append(append([]any{&row.id}, row.targets()...), &row.parent, &row.lone), func() {
		if row.lone {
			lone = append(lone, row)
		} else {
			rows = append(rows, row)
		}
	})
	for more := true; more; more = len(rows)+len(lone) == size {
		rows = rows[:0]
		lone = lone[:0]
		if err := pgdb.QueryTx(ctx, p.tx, fmt.Sprintf("FETCH %d FROM plan_entries", size), nil, scan); err != nil {
			return 0, err
		}
		read += len(rows) + len(lone)
		if err := p.addLoneJobs(ctx, lone); err != nil {
			return 0, err
		}
		for _, entry := range rows {
			if n := len(batch.ids); n >= size && batch.infos[n-1].root != entry.root {
				if err := p.add(ctx, batch); err != nil {
					return 0, err
				}
				batch, first = planBatch{alike: map[int64]int{}}, map[siblings]int64{}
			}
			if key := (siblings{entry.parent, int64(entry.restores)}); len(batch.ids) >= size && key.parent != 0 {
				if first[key] != 0 {
					batch.alike[first[key]]++
					continue
				}
				first[key] = entry.id
			}
			batch.ids, batch.infos = append(batch.ids, tree.ID(entry.id)), append(batch.infos, entry.entryInfo)
		}
	}
	return read, p.add(ctx, batch)
}

// addLoneJobs plans lone jobs that have keys.
func (p *planner) addLoneJobs(ctx context.Context, jobs []cursorEntry) error {
	if len(jobs) == 0 {
		return nil
	}
	ids := pgdb.Column(jobs, func(job cursorEntry) int64 { return job.id })
	list, err := readSuccessors(ctx, p.db, p.tx, &readSet{}, ids)
	if err != nil {
		return err
	}
	for _, s := range list {
		p.addKey(s)
	}
	roots := treeIDs(ids)
	p.plan.Add(&Restored{Entries: len(ids), Trees: len(ids), Jobs: len(ids), Keys: len(ids), Roots: roots})
	p.plan.Sample = append(p.plan.Sample, roots[:min(len(roots), planSample)]...)
	p.plan.trim()
	return nil
}
