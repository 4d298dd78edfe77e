package deadletter

import (
	"context"
	"slices"
	"strings"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/tree"
)

// RootSQL reads the tree of a job in any state, using jobs_pkey, dead_jobs_pkey and history_id. It takes no locks.
const RootSQL = `SELECT coalesce((SELECT root_id FROM {s}.jobs WHERE id = $1::bigint),
	(SELECT root_id FROM {s}.dead_jobs WHERE id = $1::bigint),
	(SELECT root_id FROM {s}.history WHERE id = $1::bigint LIMIT 1), 0)`

// resolveParentTree fills in the tree of the filter's parent, because the index of dead children begins with the tree.
// A parent that no table knows any more leaves it zero, and its orphans are then found without that index.
func resolveParentTree(ctx context.Context, db *pgdb.DB, tx pgx.Tx, f *DeadFilter) error {
	if !f.needsParentTree() {
		return nil
	}
	if f.ParentID != 0 {
		return tx.QueryRow(ctx, db.SQL(RootSQL), int64(f.ParentID)).Scan(&f.RootID)
	}
	roots := make([]tree.ID, len(f.ParentIDs))
	for i, parent := range f.ParentIDs {
		if err := tx.QueryRow(ctx, db.SQL(RootSQL), int64(parent)).Scan(&roots[i]); err != nil || roots[i] == 0 {
			return err
		}
	}
	f.RootIDs = roots
	return nil
}

// readDead runs a query on the dead letters that match f, in one snapshot. query builds the statement after the tree of
// f's parent has been filled in. The planner is unrestricted unless fixed is set or the filter is narrow.
func readDead(ctx context.Context, db *pgdb.DB, f *DeadFilter, fixed bool, query func() sq.Sqlizer, read func(pgx.Rows) error) error {
	if err := Prepare(ctx, db, f); err != nil {
		return err
	}
	if f.needsParentTree() {
		return db.Read(ctx, func(tx pgx.Tx) error { return readDeadTx(ctx, db, tx, f, fixed, query, read) })
	}
	text, args, err := query().ToSql()
	if err != nil {
		return err
	}
	o := pgdb.TxOptions{Plan: pgdb.FreePlan}
	if fixed || f.narrow() {
		o.Plan = pgdb.FixedPlan
	}
	return db.Batch(ctx, o, pgdb.Step{SQL: db.SQL(text), Args: args, Rows: read})
}

// readDeadTx is readDead for a prepared filter, in a transaction whose planner is unrestricted. If it restricts the planner,
// that lasts for the rest of the transaction.
func readDeadTx(ctx context.Context, db *pgdb.DB, tx pgx.Tx,
	f *DeadFilter, fixed bool, query func() sq.Sqlizer, read func(pgx.Rows) error,
) error {
	if err := resolveParentTree(ctx, db, tx, f); err != nil {
		return err
	}
	text, args, err := query().ToSql()
	if err == nil && (fixed || f.narrow()) {
		_, err = tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.FixedPlan}.Settings())
	}
	if err != nil {
		return err
	}
	return pgdb.RunSteps(ctx, tx, []pgdb.Step{{SQL: db.SQL(text), Args: args, Rows: read}})
}

// selectFrom selects columns of the dead letters d that match the filter, ignoring its queue and times. The caller adds
// those in the form that suits its index.
//
// OFFSET 0 makes the planner fetch a tree's members or the named ids first; otherwise it may scan all dead letters in
// list order. Named ids are looked up one at a time in dead_jobs_pkey, because on an empty table the ten lookups
// assumed for an array look more expensive than a full scan of another index.
func (f *DeadFilter) selectFrom(columns ...string) sq.SelectBuilder {
	from := sq.Select(columns...).PlaceholderFormat(sq.Dollar)
	table := "{s}.dead_jobs"
	if f.dismissed {
		table = "{s}.dismissed_jobs"
	}
	switch {
	case f.RootID != 0:
		members := sq.Select("*, ctid").From(table).Offset(0)
		if len(f.extraTrees) == 0 {
			members = members.Where(sq.Eq{"root_id": int64(f.RootID)})
		} else {
			members = members.Where("root_id = ANY (?::bigint[])", append(slices.Clone(f.extraTrees), int64(f.RootID)))
		}
		if f.ParentID != 0 {
			members = members.Where(sq.Eq{"parent_id": int64(f.ParentID)})
		}
		from = from.FromSelect(members, "d")
	case f.IDs != nil:
		from = from.FromSelect(sq.Select().Column("unnest(?::bigint[]) AS id", pgdb.Bigints(f.IDs)), "u").
			JoinClause("CROSS JOIN LATERAL (SELECT *, ctid FROM " + table + " WHERE id = u.id OFFSET 0) d")
	case f.RootIDs != nil:
		from = from.FromSelect(sq.Select("*, ctid").From(table).Where("root_id = ANY (?::bigint[])", f.listedTrees()).Offset(0), "d")
	case f.treeRange != nil:
		members := sq.Select("*, ctid").From("{s}.dead_jobs").Where("root_id > ? AND root_id <= ?", f.treeRange[0], f.treeRange[1])
		from = from.FromSelect(members.Offset(0), "d")
	default:
		from = from.From(table + " d")
	}
	if all := f.conditions(); len(all) > 0 {
		return from.Where(all)
	}
	return from
}

// withQueueAndTimes adds the filter's queue and times, for queries that need no order. It avoids the row comparisons of
// ordered scans, each of which the planner would estimate to match half the table.
func (f *DeadFilter) withQueueAndTimes(q sq.SelectBuilder) sq.SelectBuilder {
	if f.Queue != "" {
		q = q.Where(onDead(where.Compare("queue", where.Equal, f.Queue)))
	}
	if !f.FailedAfter.IsZero() {
		q = q.Where(onDead(where.Compare("finished", where.GreaterOrEqual, f.FailedAfter)))
	}
	if !f.FailedBefore.IsZero() {
		q = q.Where(onDead(where.Compare("finished", where.Less, f.FailedBefore)))
	}
	return q
}

// onDead compiles the condition for one of a filter's typed fields on row d. A dismissed job has the same columns for those.
func onDead(c where.Condition) sq.Sqlizer { return c.Matches(where.DeadJobs, "d") }

// conditions returns the filter's conditions on dead letters d, except RootID, Queue and the times.
func (f *DeadFilter) conditions() (all sq.And) {
	match := func(set bool, c where.Condition) {
		if set {
			all = append(all, onDead(c))
		}
	}
	addIf := func(set bool, condition string, args ...any) {
		if set {
			all = append(all, sq.Expr(condition, args...))
		}
	}
	match(f.RootID == 0 && f.ParentID != 0, where.Compare("parent", where.Equal, int64(f.ParentID)))
	match(f.Kind != "", where.Compare("kind", where.Equal, f.Kind))
	match(f.Reason != "", where.Compare("reason", where.Equal, string(f.Reason)))
	match(f.Fingerprint != "", where.Compare("fingerprint", where.Equal, f.Fingerprint))
	match(f.RootID != 0 && f.IDs != nil, where.Compare("id", where.Equal, pgdb.Bigints(f.IDs)))
	addIf(f.RootsOnly, "d.parent_id IS NULL")
	all = append(all, f.groupLists("d.")...)
	if f.causes.readsErrors() {
		all = append(all, f.causes.condition("d.", true))
	}
	if f.excludedCauses.readsErrors() {
		all = append(all, f.excludedCauses.exclusion("d.", true))
	}
	addIf(f.Orphans, isOrphan)
	match(f.RootIDs != nil, where.Compare("root", where.Equal, f.listedTrees()))
	match(f.ParentIDs != nil, where.Compare("parent", where.Equal, pgdb.Bigints(f.ParentIDs)))
	for _, text := range f.texts() {
		all = append(all, onDead(where.ErrorContains(text)))
	}
	for _, args := range f.args() {
		all = append(all, onDead(where.ArgsContain(string(args))))
	}
	match(f.MinAttempts > 0, where.Compare("attempts", where.GreaterOrEqual, int64(f.MinAttempts)))
	match(f.MaxAttempts > 0, where.Compare("attempts", where.LessOrEqual, int64(f.MaxAttempts)))
	match(len(f.Tags) > 0, where.HasTags(f.Tags))
	addIf(f.Subjects != nil, jobsql.HasSubject("d.meta")+" AND "+jobsql.Subject("d.meta")+" = ANY (?::text[])", f.Subjects)
	addIf(f.Origins != nil, jobsql.Origin("d.meta")+" = ANY (?::text[])", f.Origins)
	addIf(f.Impacts != nil, jobsql.Impact("d.meta")+" = ANY (?::text[])", pgdb.Strings(f.Impacts))
	addIf(f.notRestoredBy != 0, "d.bulk_id IS DISTINCT FROM ?", int64(f.notRestoredBy))
	addIf(len(f.excludedTrees) > 0, "d.root_id <> ALL (?::bigint[])", f.excludedTrees)
	addIf(f.namedByBulk != 0, "d.id = ANY (ARRAY(SELECT unnest(ids) FROM {s}.bulks WHERE id = ?))", int64(f.namedByBulk))
	addIf(f.storedByBulk != 0, wasStored, int64(f.storedByBulk), int64(f.storedByBulk))
	addIf(f.Kept != nil, "d.kept = ?", f.Kept != nil && *f.Kept)
	addIf(f.overdue, "d.kept AND "+PastRetention)
	return append(all, f.whereConditions()...)
}

// groupLists returns the conditions of the lists that select whole groups. prefix qualifies the columns.
func (f *DeadFilter) groupLists(prefix string) (all sq.And) {
	for _, list := range []struct {
		column string
		values []string
	}{{"queue", f.Queues}, {"kind", f.Kinds}, {"reason", pgdb.Strings(f.Reasons)}, {"fingerprint", f.Fingerprints}} {
		if list.values != nil {
			all = append(all, where.Compare(list.column, where.Equal, list.values).Matches(where.DeadJobs, strings.TrimSuffix(prefix, ".")))
		}
	}
	if f.Causes != nil {
		all = append(all, f.causes.condition(prefix, false))
	}
	if len(f.ExcludeCauses) > 0 && !f.excludedCauses.readsErrors() {
		all = append(all, f.excludedCauses.exclusion(prefix, false))
	}
	return all
}

// matchingIDs returns which of the given dead letters match f. It uses dead_jobs_pkey and takes no locks.
func matchingIDs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f *DeadFilter, ids []int64) (map[int64]bool, error) {
	byID := *f
	byID.RootID, byID.IDs = 0, slices.DeleteFunc(treeIDs(ids), f.cameToMatch) // look up by id, since the tree may be large
	q := byID.withQueueAndTimes(byID.selectFrom("d.id"))
	if f.IDs != nil {
		q = q.Where("d.id = ANY (?::bigint[])", pgdb.Bigints(f.IDs))
	}
	if f.RootID != 0 {
		q = q.Where("d.root_id = ANY (?::bigint[])", append(slices.Clone(f.extraTrees), int64(f.RootID)))
	}
	var found []int64
	err := queryBuilt(ctx, db, tx, q, scanIDs(&found))
	return pgdb.SetOf(found), err
}
