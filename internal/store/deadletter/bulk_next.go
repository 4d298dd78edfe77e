package deadletter

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// nextEntry is an entry that is next to be processed. A zero id means that a named entry is no longer a dead letter.
type nextEntry struct {
	DeadKey
	entryPlace
	later bool // it is deferred
}

// namedNextSQL returns a row for each of the next $3 named entries after the first $2. The id is NULL unless the entry
// is a dead letter that died before the start, was not already restored by this operation, and is outside the trees $4.
// It uses bulks_pkey and dead_jobs_pkey.
const namedNextSQL = `SELECT d.id, d.failed_at, ` + placeColumns + ` FROM {s}.bulks b
	CROSS JOIN LATERAL unnest(b.ids[$2::integer + 1:$2::integer + $3::integer]) WITH ORDINALITY AS u(id, n)
	LEFT JOIN LATERAL (SELECT *, ctid FROM {s}.dead_jobs d
		WHERE d.id = u.id AND d.failed_at < b.started_at AND d.bulk_id IS DISTINCT FROM b.id
			AND d.root_id <> ALL ($4::bigint[]) OFFSET 0) d ON true
	WHERE b.id = $1::bigint ORDER BY u.n`

// nextEntries lists the matching entries after the cursor, oldest first, that died before the start and were not
// already restored by this operation. Named entries that are no longer dead are returned with a zero id, so that the
// operation advances past them. It uses the same index as [DeadLetters] and takes no locks.
func nextEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, limit int) (list []nextEntry, err error) {
	list = make([]nextEntry, 0, limit)
	f := b.meant()
	f.except = b.putOffTrees()
	if turn := b.notes.Turn; turn != nil && turn.Entries != nil {
		f.setTrees()
		f.IDs, f.except = turn.Entries, nil
	} else if turn != nil {
		f.setTrees(turn.Roots...)
	} else if b.Filter == nil {
		err = pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(namedNextSQL), []any{int64(b.ID), b.Done, int32(limit), f.except}, pgdb.EachRow(func(row pgdb.RowScanner) error {
			var id, root, seq *int64
			var at *time.Time
			var restores *int
			var alone *bool
			var tid jobsql.Location
			if err := row.Scan(&id, &at, &root, &seq, &restores, &alone, &tid); err != nil {
				return err
			}
			k := nextEntry{}
			if id != nil {
				k = nextEntry{DeadKey: DeadKey{FailedAt: *at, ID: tree.ID(*id)}, entryPlace: entryPlace{*root, *seq, *restores, *alone, tid}}
			}
			list = append(list, k)
			return nil
		}))
		return list, err
	}
	text, args, err := deadSQL(&f, DeadPage{After: b.cursor, OldestFirst: true}, limit, "d.id, d.failed_at, "+placeColumns)
	if err != nil {
		return nil, err
	}
	err = pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(text), args, func(rows pgdb.RowScanner) error {
		var k nextEntry
		fields := append([]any{(*int64)(&k.ID), &k.FailedAt}, k.fields()...)
		return pgdb.ForEachRow(rows, func() error {
			err := rows.Scan(fields...)
			list = append(list, k)
			return err
		})
	})
	return list, err
}

// meant returns the filter for the operation's entries: those that matched at the start, minus those it has restored.
func (b *bulkRow) meant() DeadFilter {
	f := DeadFilter{ofBulk: b.ID}
	if b.Filter != nil {
		f = *b.Filter
	}
	f.before(b.StartedAt)
	f.notBulk = b.ID
	f.apart = b.notes.Apart
	return f
}

// stillMeantSQL reads by dead_jobs_pkey, without locks.
const stillMeantSQL = `SELECT d.id, ` + placeColumns + ` FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n)
	CROSS JOIN LATERAL (SELECT *, ctid FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
	WHERE d.failed_at < $2::timestamptz AND d.bulk_id IS DISTINCT FROM $3::bigint ORDER BY u.n`

// stillMeant returns the entries that died before the start and have not been restored since, with their places.
func stillMeant(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, ids []tree.ID) (left []tree.ID, places []entryPlace, err error) {
	asked := make([]int64, len(ids)) // without prepared statements, pgx relies on the Go type alone
	for i, id := range ids {
		asked[i] = int64(id)
	}
	err = pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(stillMeantSQL), []any{asked, b.StartedAt, int64(b.ID)}, scanPlaces(func(id int64, at entryPlace) {
		left, places = append(left, tree.ID(id)), append(places, at)
	}))
	return left, places, err
}

func rootsAt(places []entryPlace) []int64 {
	out := make([]int64, len(places))
	for i, at := range places {
		out[i] = at.root
	}
	return out
}

// moveBehind advances the cursor past list. Named entries that are not dead or are in deferred trees have no position
// and are ignored.
func (b *bulkRow) moveBehind(list []nextEntry) {
	for _, k := range slices.Backward(list) {
		if k.ID != 0 {
			b.cursor = &k.DeadKey
			return
		}
	}
}
