package deadletter

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// MaxFilterText is the longest text, in characters, that a filter looks for in errors.
const MaxFilterText = 512

// Limits of filters.
const (
	MaxFilterArgs = 8 << 10 // bytes of JSON that a filter looks for in args
	MaxFilterIDs  = 10_000  // ids that a filter names, and values in each of its other lists
)

// DeadFilter selects the dead letters that match every field that is set. The zero value matches all of them
// ([DeadFilter.IsZero]).
type DeadFilter struct {
	// IDs lists at most MaxFilterIDs jobs, in any order; duplicates are allowed. Nil matches any job, and an empty
	// non-nil list matches none.
	IDs []tree.ID `json:"ids,omitzero"`

	Queue    string      `json:"queue,omitempty"`     // "": any
	Kind     string      `json:"kind,omitempty"`      // "": any
	Reason   tree.Reason `json:"reason,omitempty"`    // one of tree.Reasons; "": any
	RootID   tree.ID     `json:"root_id,omitempty"`   // the root's id, in any state; zero: any
	ParentID tree.ID     `json:"parent_id,omitempty"` // the parent's id, in any state; zero: any

	// Fingerprint is the error's complete tree.Fingerprint; empty matches any. Rows inserted manually may have none.
	Fingerprint string `json:"fingerprint,omitempty"`

	// RootsOnly leaves out children. A job that never had children is a root too.
	RootsOnly bool `json:"roots_only,omitempty"`
	// Text is a literal substring of the error, of at most MaxFilterText characters; empty matches any. Case is
	// ignored, using Unicode simple folding regardless of the database's locale.
	Text string `json:"text,omitempty"`
	// Args is JSON that the args must contain, by the rules of PostgreSQL's jsonb: an object's members, an array's
	// elements in any order, or the value itself. It is at most MaxFilterArgs bytes; nil matches any. Args with a
	// number that jsonb cannot represent never match.
	Args json.RawMessage `json:"args,omitempty"`
	// Tags must all be present, in any order; the job may have others too. Empty matches any.
	Tags []string `json:"tags,omitempty"`

	// A dead letter must have one of the values in each of these lists. As with IDs, nil matches any, and an empty
	// non-nil list matches none. A value must not be empty or zero.
	Queues       []string      `json:"queues,omitzero"`
	Kinds        []string      `json:"kinds,omitzero"`
	Reasons      []tree.Reason `json:"reasons,omitzero"`
	Fingerprints []string      `json:"fingerprints,omitzero"`
	RootIDs      []tree.ID     `json:"root_ids,omitzero"`
	ParentIDs    []tree.ID     `json:"parent_ids,omitzero"`

	// AllTexts and AllArgs are further values of Text and Args, all of which must match. Empty matches any.
	AllTexts []string          `json:"all_texts,omitempty"`
	AllArgs  []json.RawMessage `json:"all_args,omitempty"`

	// FailedAfter (inclusive) and FailedBefore (exclusive) bound when the job died. They are absolute times in the
	// years 1 to 9999; zero means no bound.
	FailedAfter  time.Time `json:"failed_after,omitzero"`
	FailedBefore time.Time `json:"failed_before,omitzero"`

	// MinAttempts and MaxAttempts bound the attempts that were started, both included. Zero: no bound.
	MinAttempts int `json:"min_attempts,omitempty"`
	MaxAttempts int `json:"max_attempts,omitempty"`

	// Kept selects dead letters that are, or are not, exempt from retention. Nil matches both.
	Kept *bool `json:"kept,omitempty"`

	// All confirms that every dead letter is intended. Lists accept an empty filter, but operations on all matches
	// reject one without All as a likely mistake. All does not override the other fields.
	All bool `json:"all,omitempty"`

	overdue bool    // only kept dead letters whose retention has expired
	notBulk BulkID  // excludes jobs last restored by this bulk operation; zero: none
	ofBulk  BulkID  // only jobs named by this bulk operation; zero: any
	except  []int64 // leaves out these trees
	apart   []int64 // also includes these trees, recently detached from RootID or RootIDs
}

// IsZero reports whether no field is set, not even All. Such a filter matches every dead letter and is easy to write by
// mistake, so bulk changes reject it.
func (f DeadFilter) IsZero() bool {
	if len(f.Tags) == 0 {
		f.Tags = nil
	}
	if len(f.AllTexts) == 0 {
		f.AllTexts = nil
	}
	if len(f.AllArgs) == 0 {
		f.AllArgs = nil
	}
	if f.FailedAfter.IsZero() {
		f.FailedAfter = time.Time{} // without a time zone
	}
	if f.FailedBefore.IsZero() {
		f.FailedBefore = time.Time{}
	}
	return reflect.ValueOf(f).IsZero()
}

// Follow extends a filter by tree to the trees that r detached, so that their remaining dead letters still match.
func (f *DeadFilter) Follow(r *Restored) {
	if f.byTree() {
		f.apart = append(f.apart, r.apart...)
	}
}

// RootSQL reads the tree of a job in any state, using jobs_pkey, dead_jobs_pkey and history_id. It takes no locks.
const RootSQL = `SELECT coalesce((SELECT root_id FROM {s}.jobs WHERE id = $1::bigint), (SELECT root_id FROM {s}.dead_jobs WHERE id = $1::bigint),
	(SELECT root_id FROM {s}.history WHERE id = $1::bigint LIMIT 1), 0)`

// byTree reports whether the filter names one or more trees.
func (f *DeadFilter) byTree() bool { return f.RootID != 0 || f.RootIDs != nil }

// byParent reports whether the filter names one or more parents.
func (f *DeadFilter) byParent() bool { return f.ParentID != 0 || f.ParentIDs != nil }

// setTrees replaces the filter's trees. Without roots, it matches any tree.
func (f *DeadFilter) setTrees(roots ...int64) {
	f.RootID, f.RootIDs, f.apart = 0, nil, nil
	if len(roots) > 0 {
		f.RootID, f.apart = tree.ID(roots[0]), roots[1:]
	}
}

// unplaced reports whether the filter has a parent whose tree is not known.
func (f *DeadFilter) unplaced() bool { return f.byParent() && !f.byTree() }

// locate fills in the tree of the filter's parent, because the index of dead children begins with the tree. A
// parent that no table knows any more leaves it zero, and its orphans are then found without that index.
func locate(ctx context.Context, db *pgdb.DB, tx pgx.Tx, f *DeadFilter) error {
	if !f.unplaced() {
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

// narrow reports whether the filter names a tree or ids, which are always found through an index regardless of
// statistics. Other filters may match most of the table, so a sequential scan is allowed if no order is needed.
func (f *DeadFilter) narrow() bool { return f.byTree() || f.IDs != nil }

// readDead runs a query on the dead letters that match f, in one snapshot. query builds the statement after the tree of
// f's parent has been filled in. The planner is unrestricted unless fixed is set or the filter is narrow.
func readDead(ctx context.Context, db *pgdb.DB, f *DeadFilter, fixed bool, query func() (string, []any, error), read func(pgx.Rows) error) error {
	if err := f.check(); err != nil {
		return err
	}
	options := func() pgdb.TxOptions {
		if fixed || f.narrow() {
			return pgdb.TxOptions{Plan: pgdb.FixedPlan}
		}
		return pgdb.TxOptions{Plan: pgdb.FreePlan}
	}
	if !f.unplaced() {
		text, args, err := query()
		if err != nil {
			return err
		}
		return db.Batch(ctx, options(), pgdb.Step{SQL: db.SQL(text), Args: args, Rows: read})
	}
	return db.Read(ctx, func(tx pgx.Tx) error {
		if err := locate(ctx, db, tx, f); err != nil {
			return err
		}
		text, args, err := query()
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, options().Settings()); err != nil {
			return err
		}
		rows, err := tx.Query(ctx, db.SQL(text), args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		return read(rows)
	})
}

// deadFrom selects columns of the dead letters d that match the filter, ignoring its queue and times. The caller adds
// those in the form that suits its index.
//
// OFFSET 0 makes the planner fetch a tree's members or the named ids first; otherwise it may scan all dead letters in
// list order. Named ids are looked up one at a time in dead_jobs_pkey, because on an empty table the ten lookups
// assumed for an array look more expensive than a full scan of another index.
func (f *DeadFilter) deadFrom(columns ...string) sq.SelectBuilder {
	from := sq.Select(columns...).PlaceholderFormat(sq.Dollar)
	switch {
	case f.RootID != 0:
		members := sq.Select("*, ctid").From("{s}.dead_jobs").Offset(0)
		if len(f.apart) == 0 {
			members = members.Where(sq.Eq{"root_id": int64(f.RootID)})
		} else {
			members = members.Where("root_id = ANY (?::bigint[])", append(slices.Clone(f.apart), int64(f.RootID)))
		}
		if f.ParentID != 0 {
			members = members.Where(sq.Eq{"parent_id": int64(f.ParentID)})
		}
		from = from.FromSelect(members, "d")
	case f.IDs != nil:
		from = from.FromSelect(sq.Select().Column("unnest(?::bigint[]) AS id", pgdb.Bigints(f.IDs)), "u").
			JoinClause("CROSS JOIN LATERAL (SELECT *, ctid FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d")
	case f.RootIDs != nil:
		from = from.FromSelect(sq.Select("*, ctid").From("{s}.dead_jobs").Where("root_id = ANY (?::bigint[])", f.listedTrees()).Offset(0), "d")
	default:
		from = from.From("{s}.dead_jobs d")
	}
	if all := f.conditions(); len(all) > 0 {
		return from.Where(all)
	}
	return from
}

// conditions returns the filter's conditions on dead letters d, except RootID, Queue and the times.
func (f *DeadFilter) conditions() (all sq.And) {
	if f.RootID == 0 && f.ParentID != 0 {
		all = append(all, sq.Eq{"d.parent_id": int64(f.ParentID)})
	}
	if f.Kind != "" {
		all = append(all, sq.Eq{"d.kind": f.Kind})
	}
	if f.Reason != "" {
		all = append(all, sq.Eq{"d.reason": string(f.Reason)})
	}
	if f.Fingerprint != "" {
		all = append(all, sq.Eq{"d.fingerprint": f.Fingerprint})
	}
	if f.RootID != 0 && f.IDs != nil {
		all = append(all, sq.Expr("d.id = ANY (?::bigint[])", pgdb.Bigints(f.IDs)))
	}
	if f.RootsOnly {
		all = append(all, sq.Expr("d.parent_id IS NULL"))
	}
	all = append(all, f.groupLists("d.")...)
	if f.RootIDs != nil {
		all = append(all, sq.Expr("d.root_id = ANY (?::bigint[])", f.listedTrees()))
	}
	if f.ParentIDs != nil {
		all = append(all, sq.Expr("d.parent_id = ANY (?::bigint[])", pgdb.Bigints(f.ParentIDs)))
	}
	for _, text := range f.texts() {
		all = append(all, sq.Expr("d.error ~ ?", anyCase(text)))
	}
	for _, args := range f.args() {
		all = append(all, sq.Expr("{s}.args_contain(d.args, ?::jsonb)", string(args)))
	}
	if f.MinAttempts > 0 {
		all = append(all, sq.GtOrEq{"d.attempt": f.MinAttempts})
	}
	if f.MaxAttempts > 0 {
		all = append(all, sq.LtOrEq{"d.attempt": f.MaxAttempts})
	}
	if len(f.Tags) > 0 {
		all = append(all, sq.Expr("d.tags @> ?", f.Tags))
	}
	if f.notBulk != 0 {
		all = append(all, sq.Expr("d.bulk_id IS DISTINCT FROM ?", int64(f.notBulk)))
	}
	if len(f.except) > 0 {
		all = append(all, sq.Expr("d.root_id <> ALL (?::bigint[])", f.except))
	}
	if f.ofBulk != 0 {
		all = append(all, sq.Expr("d.id = ANY (ARRAY(SELECT unnest(ids) FROM {s}.bulks WHERE id = ?))", int64(f.ofBulk)))
	}
	if f.Kept != nil {
		all = append(all, sq.Eq{"d.kept": *f.Kept})
	}
	if f.overdue {
		all = append(all, sq.Expr("d.kept AND d.failed_at < now() - (SELECT "+deadRetention+" FROM {s}.queues q WHERE q.name = d.queue)"))
	}
	return all
}
