package idempotency

import (
	"context"
	"crypto/sha256"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A record is the state of a write that takes many transactions, so that a repeat can continue it. It is JSON under a
// name, and expires like a key.

const (
	// swapSQL uses idempotency_keys_pkey. It locks the record's row, after the rows of the write.
	swapSQL = writeSQL + ` WHERE idempotency_keys.expires_at <= now() OR idempotency_keys.answer::text = $5::text RETURNING true`
	// recordOwner is no caller's credentials, which cannot contain NUL.
	recordOwner = "\x00record\x00"
)

// Load returns a record, or "" if there is none.
func Load(ctx context.Context, db *pgdb.DB, name string) (value string, err error) {
	key := sha256.Sum256([]byte(recordOwner + name))
	err = pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(readSQL), []any{key[:]}, pgdb.ScanTxRow(new([]byte), &value))
	return value, err
}

// searchSQL reads the last 10,000 entries of idempotency_keys_expiry, without those of requests. It takes no locks. It compares text,
// because the server cannot read the fields of JSON that contains an escaped NUL.
const searchSQL = `SELECT answer::text FROM (
		SELECT answer, expires_at FROM {s}.idempotency_keys WHERE expires_at > now() + $1::bigint * interval '1 microsecond'
		ORDER BY expires_at DESC LIMIT 10000
	) r WHERE strpos(answer::text, $2::text) > 0 ORDER BY expires_at DESC LIMIT $3::integer`

// Search returns records whose JSON contains a text, beginning with the one that expires last. It may miss old records.
func Search(ctx context.Context, db *pgdb.DB, text string, limit int) ([]string, error) {
	return pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[string], searchSQL, Retention.Microseconds(), text, int32(limit))
}

// Swap sets a record, and keeps it for a time, unless it has another value than old. It waits for a concurrent swap to end.
func Swap(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name, old, value string, keep time.Duration) (swapped bool, err error) {
	key := sha256.Sum256([]byte(recordOwner + name))
	err = pgdb.QueryTx(ctx, tx, db.SQL(swapSQL), []any{key[:], key[:], value, keep.Microseconds(), old}, pgdb.ScanTxRow(&swapped))
	return swapped, err
}
