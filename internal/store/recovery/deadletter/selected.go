package deadletter

import (
	"context"
	"slices"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// An operation by filter evaluates the filter again in each transaction, so that it spares a dead letter that no longer matches. But a
// dead letter can also come to match: it is edited, moved, unkept, undismissed or orphaned, or its root is edited. Nobody has confirmed
// the operation for that one. So an operation notes the ids of the matches as it begins, and takes no others. A single call keeps them
// in its filter. A bulk operation stores them, because any process may continue it.

// idsPerList is the range of ids that one row of job_bulk_entries covers. The list of an id is then found by division, and is short
// enough that the server does not compress it.
const idsPerList = `128`

const (
	// storeMatchesSQL stores the rows of matched for a bulk operation, and counts them. An empty selection is one empty list.
	storeMatchesSQL = `stored AS (
			INSERT INTO {s}.job_bulk_entries (bulk_id, list, ids) SELECT ?::bigint, * FROM (
				SELECT list, ids FROM matched UNION ALL SELECT 0, '{}' WHERE NOT EXISTS (SELECT FROM matched)) lists
			RETURNING cardinality(ids) AS n)`
	// spareMatchesSQL has retention spare their trees, if the second parameter is true.
	spareMatchesSQL = `spared AS (` + spareSQL + `SELECT ?::bigint, 0, unnest(roots) FROM matched WHERE ?::boolean` + spareEnd + `)`
	// wasStored is true of dead letter d if the bulk operation stored it, or has no lists: those from before 0.6.0 have none. It uses
	// job_bulk_entries_pkey.
	wasStored = `coalesce(
		(SELECT d.id = ANY (e.ids) FROM {s}.job_bulk_entries e WHERE e.bulk_id = ? AND e.list = d.id / ` + idsPerList + `),
		NOT EXISTS (SELECT FROM {s}.job_bulk_entries WHERE bulk_id = ?))`
	// storedListsSQL reads the lists of the bulk operation $1 that would have the jobs $2, each once (job_bulk_entries_pkey).
	storedListsSQL = `SELECT (SELECT ids FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint AND list = wanted)
		FROM (SELECT DISTINCT unnest($2::bigint[]) / ` + idsPerList + ` AS wanted) lists`
)

// Matches lists the ids of all dead letters that match f, in ascending order and from one snapshot. The list is never nil. It reads like
// [DeadGroups], and takes no locks.
func Matches(ctx context.Context, db *pgdb.DB, f DeadFilter) ([]int64, error) {
	ids := []int64{}
	err := readDead(ctx, db, &f, false, func() sq.Sqlizer { return f.withQueueAndTimes(f.selectFrom("d.id")) }, func(rows pgx.Rows) error {
		ids = ids[:0]
		return scanIDs(&ids)(rows)
	})
	slices.Sort(ids)
	return ids, err
}

// cameToMatch reports whether a match is not one of those that [PrepareUntilNow] found.
func (f *DeadFilter) cameToMatch(id tree.ID) bool {
	_, found := slices.BinarySearch(f.firstMatches, int64(id))
	return f.firstMatches != nil && !found
}

// PinAtStart readies the filter of a new bulk operation to be stored: it fills in the tree of its parent, and fixes the meaning of its Where.
func PinAtStart(ctx context.Context, db *pgdb.DB, tx pgx.Tx, f *DeadFilter) error {
	if err := f.pinWhere(ctx, db, tx); err != nil {
		return err
	}
	return resolveParentTree(ctx, db, tx, f)
}

// StoreMatches stores the matches that died before the transaction began as the selection of a bulk operation, and counts them. With
// spare, retention spares their trees. It takes no locks.
func StoreMatches(ctx context.Context, db *pgdb.DB, tx pgx.Tx, f *DeadFilter, bulk dlqtype.BulkID, spare bool) (n int64, err error) {
	err = readDeadTx(ctx, db, tx, f, false, func() sq.Sqlizer {
		lists := f.withQueueAndTimes(f.selectFrom("d.id / "+idsPerList, "array_agg(d.id)", "array_agg(d.root_id)")).Where("d.failed_at < now()").GroupBy("1")
		return lists.Prefix("WITH matched (list, ids, roots) AS (").
			Suffix("), "+storeMatchesSQL+", "+spareMatchesSQL+" SELECT sum(n) FROM stored", int64(bulk), int64(bulk), spare)
	}, pgdb.ScanValue(&n))
	return n, err
}

// readEntries reads a page of the matches of a bulk operation's filter. Looking each one up in the stored selection would slow every step
// for the sake of a rare case. So it reads the page without that condition, checks it as a whole, and reads it again only if necessary.
func readEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f *DeadFilter, p EntryPage) (list []Entry, err error) {
	read := func(f *DeadFilter) error {
		list = make([]Entry, 0, p.Limit)
		q := f.selectPage(DeadPage{After: p.After, OldestFirst: true}, p.Limit, "d.id, d.failed_at, "+entryColumns)
		return queryBuilt(ctx, db, tx, q, scanEntryList(&list))
	}
	unchecked := *f
	unchecked.storedByBulk = 0
	if err := read(&unchecked); err != nil || f.storedByBulk == 0 {
		return list, err
	}
	ids := pgdb.Bigints(EntryIDs(list))
	var stored, part []int64
	collect := pgdb.ScanEach([]any{&part}, func() { stored = append(stored, part...) })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(storedListsSQL), []any{int64(f.storedByBulk), ids}, collect); err != nil {
		return nil, err
	}
	slices.Sort(stored) // the server takes several times as long to compare the two sets
	for _, id := range ids {
		if _, found := slices.BinarySearch(stored, id); !found {
			err = read(f)
			break
		}
	}
	return list, err
}
