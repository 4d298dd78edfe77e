package deadletter

import (
	"cmp"
	"context"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Request is what a bulk operation asks of this package. Its entries are the dead letters that it names or matches, that died
// before its start, and that it has not restored before. Unlike the filter and the options, it has no public alias.
type Request struct {
	Bulk          dlqtype.BulkID // the operation
	Actor         storetype.By   // who started it
	StartedAt     time.Time      // by the database's clock
	Filter        *DeadFilter    // nil: the operation's row names the entries
	DetachedTrees []int64        // trees that were detached from the filter's, and still match it
	Options       RestoreOptions // for a retry
	Monitored     bool           // a canary or stop condition counts the restored jobs
	PlainOnly     bool           // a restore returns pgdb.ErrRollback for a scheduled run, or a tree that is or has a failure job or a rerun
}

func (r *Request) entryFilter() *DeadFilter {
	f := *cmp.Or(r.Filter, &DeadFilter{namedByBulk: r.Bulk})
	f.limitToBefore(r.StartedAt)
	f.notRestoredBy, f.extraTrees = r.Bulk, r.DetachedTrees
	if r.Filter != nil {
		f.storedByBulk = r.Bulk
	}
	return &f
}

// Entry is an entry of a [Request]. A zero id means that a named entry no longer qualifies.
type Entry struct {
	DeadKey
	entryInfo
	Deferred bool // set by the caller: another transaction has locked it or its tree
}

// Root returns the entry's tree.
func (e Entry) Root() int64 { return e.root }

// EntryIDs returns the ids of entries.
func EntryIDs(list []Entry) []tree.ID {
	return pgdb.Column(list, func(e Entry) tree.ID { return e.ID })
}

// scanEntryList appends rows of an id, failed_at and entryColumns.
func scanEntryList(list *[]Entry) rowReader {
	var e Entry
	return pgdb.ScanEach(append([]any{(*int64)(&e.ID), &e.FailedAt}, e.targets()...), func() { *list = append(*list, e) })
}

// EntryPage selects some entries of a [Request].
type EntryPage struct {
	After                *DeadKey
	Offset               int64 // takes the place of After in the whole list of named entries
	Limit                int
	IDs                  []tree.ID // if not nil, only these entries, in any tree
	Trees, ExcludedTrees []int64   // nil Trees: any
}

// namedNextSQL returns a row for each of the next $3 named entries after the first $2. The id is 0 unless the entry
// is a dead letter that died before the start, was not already restored by this operation, and is outside the trees $4.
// It uses bulks_pkey and dead_jobs_pkey.
const namedNextSQL = `SELECT d.* FROM {s}.bulks b
	CROSS JOIN LATERAL unnest(b.ids[$2::integer + 1:$2::integer + $3::integer]) WITH ORDINALITY AS u(id, n)
	CROSS JOIN LATERAL (SELECT d.id, d.failed_at, ` + entryColumns + ` FROM {s}.dead_jobs d
		WHERE d.id = u.id AND d.failed_at < b.started_at AND d.bulk_id IS DISTINCT FROM b.id
			AND d.root_id <> ALL ($4::bigint[])
		UNION ALL SELECT 0, b.started_at, 0, 0, 0, false, '(0,0)' ORDER BY 1 DESC LIMIT 1) d
	WHERE b.id = $1::bigint ORDER BY u.n`

// Entries lists entries, oldest first. It uses the same index as [DeadLetters] and takes no locks.
func (r *Request) Entries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, p EntryPage) (list []Entry, err error) {
	f := r.entryFilter()
	f.excludedTrees = p.ExcludedTrees
	switch {
	case p.IDs != nil:
		f.setTrees()
		f.IDs, f.excludedTrees = p.IDs, nil
	case p.Trees != nil:
		f.setTrees(p.Trees...)
	case r.Filter == nil:
		err = pgdb.QueryTx(ctx, tx, db.SQL(namedNextSQL), []any{int64(r.Bulk), p.Offset, int32(p.Limit), p.ExcludedTrees}, scanEntryList(&list))
		return list, err
	}
	return readEntries(ctx, db, tx, f, p)
}

// reloadEntriesSQL reads by dead_jobs_pkey, without locks.
const reloadEntriesSQL = `SELECT d.id, d.failed_at, ` + entryColumns + ` FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n)
	CROSS JOIN LATERAL (SELECT *, ctid FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
	WHERE d.failed_at < $2::timestamptz AND d.bulk_id IS DISTINCT FROM $3::bigint ORDER BY u.n`

// Reload reads entries again, and leaves out those that have been restored or deleted since.
func (r *Request) Reload(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, old []Entry) (list []Entry, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(reloadEntriesSQL), []any{pgdb.Bigints(EntryIDs(old)), r.StartedAt, int64(r.Bulk)}, scanEntryList(&list))
	return list, err
}

// Delete deletes the entries that still qualify once they are locked. It fills in after for [AfterRestore].
func (r *Request) Delete(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, list []Entry, after *Restored) (*Deleted, error) {
	f := *cmp.Or(r.Filter, &DeadFilter{})
	f.limitToBefore(r.StartedAt)
	out, err := RemoveTx(ctx, db, tx, pgdb.Bigints(EntryIDs(list)), &Removal{Actor: r.Actor, filter: &f})
	if err == nil {
		after.Woken, after.cancelling = out.Woken, out.cancelling
	}
	return out, err
}

// namedSQL lists the dead letters among the given ids, oldest first, using dead_jobs_pkey. It takes no locks.
const namedSQL = `SELECT d.id FROM (SELECT DISTINCT unnest($1::bigint[]) AS id) u
	CROSS JOIN LATERAL (SELECT id, failed_at FROM {s}.dead_jobs d WHERE d.id = u.id AND d.failed_at < now() OFFSET 0) d
	ORDER BY d.failed_at, d.id`

// FindNamed lists those of the jobs that are dead letters, oldest first, and refuses the others. The list is never nil.
func FindNamed(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID) ([]int64, []Refusal, error) {
	requested, named := distinct(ids), []int64{}
	if err := pgdb.QueryTx(ctx, tx, db.SQL(namedSQL), []any{requested}, scanIDs(&named)); err != nil {
		return nil, nil, err
	}
	dead := pgdb.SetOf(named)
	refused, err := refuseMissing(ctx, db, tx, pgdb.Without(requested, func(id int64) bool { return dead[id] }))
	return named, refused, err
}
