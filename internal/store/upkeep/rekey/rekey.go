package rekey

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// batchSize is how many rows one transaction rewrites. Each may have megabytes of payloads.
const batchSize = 50

// Result is what [Run] did.
type Result struct {
	KeyID         string // the current key; "": payloads were decrypted
	Rewritten     int64
	Undecryptable int64
	Remaining     int64
}

// Run rewrites every payload that is not as the DB's cipher would store it now. After an error, the result reports what
// was committed. Locks: a batch of rows of one table at a time, SKIP LOCKED.
func Run(ctx context.Context, db *pgdb.DB, by storetype.By) (out Result, err error) {
	if !db.Cipher().HasCodec() {
		return out, errors.New("coppice: re-encrypting needs a store with a codec")
	}
	if err := by.Check(); err != nil {
		return out, err
	}
	if out.KeyID, err = db.Cipher().WriteKey(); err != nil {
		return out, fmt.Errorf("coppice: %w", err)
	}
	err = db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{
		SQL: db.SQL(`INSERT INTO {s}.audit (action, actor, reason, detail)
			VALUES ('reencrypt', $1::text, $2::text, json_build_object('key', $3::text))`),
		Args: []any{by.Actor, pgdb.OrNull(by.Reason), pgdb.OrNull(out.KeyID)},
	})
	if err != nil {
		return out, fmt.Errorf("re-encrypt payloads: %w", err)
	}
	for _, p := range places() {
		if err := p.run(ctx, db, &out); err != nil {
			return out, fmt.Errorf("re-encrypt the payloads in %s: %w", p.table, err)
		}
	}
	if err := rewriteSchedules(ctx, db, &out); err != nil {
		return out, fmt.Errorf("re-encrypt the payloads in schedules: %w", err)
	}
	uses, err := Usage(ctx, db)
	out.Remaining = Outdated(uses, out.KeyID)
	return out, err
}

// Outdated counts the payloads that do not use a key.
func Outdated(uses []KeyUse, keyID string) (n int64) {
	for _, use := range uses {
		if use.KeyID != keyID {
			n += use.Payloads
		}
	}
	return n
}

// row is a locked row of a place.
type row struct {
	key    []int64
	kind   string
	values [][]byte // by column; nil: NULL
}

func (p place) run(ctx context.Context, db *pgdb.DB, out *Result) error {
	for after := make([]int64, len(p.key)); ; {
		var rows []row
		var r rewriter
		err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
			if rows, err = p.lockBatch(ctx, db, tx, out.KeyID, after); err != nil {
				return err
			}
			r = rewriter{cipher: db.Cipher(), keyID: out.KeyID}
			return p.writeBatch(ctx, db, tx, rows, &r)
		})
		if err != nil {
			return err
		}
		out.Rewritten, out.Undecryptable = out.Rewritten+r.rewritten, out.Undecryptable+r.undecryptable
		if len(rows) < batchSize {
			return nil
		}
		after = rows[len(rows)-1].key
	}
}

// lockBatch locks the next rows that have a payload with another key. It scans the index of the place's key.
func (p place) lockBatch(ctx context.Context, db *pgdb.DB, tx pgx.Tx, keyID string, after []int64) ([]row, error) {
	key, selected := strings.Join(p.key, ", "), ""
	for _, c := range p.columns {
		selected += ", " + c.name + "::text"
	}
	args, bounds := keyParameters([]any{keyID, batchSize}, after)
	found, err := tx.Query(ctx, db.SQL(`SELECT `+key+`, kind`+selected+` FROM {s}.`+p.table+` r
		WHERE (`+key+`) > (`+bounds+`) AND EXISTS (SELECT FROM (`+p.keysSQL()+`) k WHERE k.key <> $1::text)
		ORDER BY `+key+` LIMIT $2::integer FOR UPDATE OF r SKIP LOCKED`), args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(found, func(from pgx.CollectableRow) (row, error) {
		r := row{key: make([]int64, len(p.key)), values: make([][]byte, len(p.columns))}
		var into []any
		for i := range r.key {
			into = append(into, &r.key[i])
		}
		into = append(into, &r.kind)
		for i := range r.values {
			into = append(into, &r.values[i])
		}
		err := from.Scan(into...)
		return r, err
	})
}

// writeBatch updates locked rows, by the index of the place's key. It changes no fence, so running jobs are unaffected.
func (p place) writeBatch(ctx context.Context, db *pgdb.DB, tx pgx.Tx, rows []row, r *rewriter) error {
	var updates pgx.Batch
	for _, row := range rows {
		var set []string
		var args []any
		for i, c := range p.columns {
			if row.values[i] == nil {
				continue
			}
			before := r.rewritten
			value, err := c.rewrite(row.kind, row.values[i], r.rewrite)
			if err := errors.Join(r.cipher.Redact(err), r.err); err != nil {
				return fmt.Errorf("row %v: %s: %w", row.key, c.name, err)
			}
			if r.rewritten > before {
				args = append(args, string(value))
				set = append(set, fmt.Sprintf("%s = $%d::text::json", c.name, len(args)))
			}
		}
		if len(set) > 0 {
			args, key := keyParameters(args, row.key)
			updates.Queue(db.SQL(`UPDATE {s}.`+p.table+` SET `+strings.Join(set, ", ")+` WHERE (`+strings.Join(p.key, ", ")+`) = (`+key+`)`), args...)
		}
	}
	return tx.SendBatch(ctx, &updates).Close()
}

// keyParameters appends a key to a statement's arguments, and returns its placeholders.
func keyParameters(args []any, key []int64) ([]any, string) {
	placeholders := make([]string, len(key))
	for i, part := range key {
		args = append(args, part)
		placeholders[i] = fmt.Sprintf("$%d::bigint", len(args))
	}
	return args, strings.Join(placeholders, ", ")
}

// rewriter re-encrypts and counts the payloads of one batch.
type rewriter struct {
	cipher                   payload.Cipher
	keyID                    string
	rewritten, undecryptable int64
	err                      error // from encrypting
}

// rewrite returns what to store in place of a payload, which is the payload itself if it cannot be decrypted.
func (r *rewriter) rewrite(f payload.Field, stored []byte) []byte {
	if payload.KeyID(stored) == r.keyID {
		return stored
	}
	value, err := r.cipher.Decrypt(f, stored)
	if err != nil {
		r.undecryptable++
		return stored
	}
	if value, err = r.cipher.Encrypt(f, value); err != nil {
		r.err = err
		return stored
	}
	if payload.KeyID(value) == r.keyID { // otherwise it is a null, which is never encrypted
		r.rewritten++
	}
	return value
}
