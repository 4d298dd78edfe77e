package rekey

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/treedoc"
)

// The job of a schedule is a tree document, in which each node has args of its own kind.

// scheduleUsage counts the args and params of schedules by key. It reads the whole table, without locks.
func scheduleUsage(ctx context.Context, db *pgdb.DB) (uses []KeyUse, err error) {
	counts := map[string]int64{}
	_, err = pgdb.QueryAll(ctx, db, pgdb.AdHoc(), func(row pgx.CollectableRow) (name string, err error) {
		var document []byte
		if err := row.Scan(&name, &document); err != nil {
			return name, err
		}
		_, err = eachArgs(name, document, func(job *treedoc.Job) { counts[payload.KeyID(job.Args)]++ })
		return name, err
	}, `SELECT name, job::text FROM {s}.schedules`)
	if err != nil {
		return nil, err
	}
	values, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[[]byte], paramValuesSQL)
	for _, value := range values {
		counts[payload.KeyID(value)]++
	}
	for key, n := range counts {
		uses = append(uses, KeyUse{KeyID: key, Table: "schedules", Payloads: n})
	}
	return uses, err
}

// eachArgs parses a schedule's document, and calls f for each job that has args.
func eachArgs(name string, document []byte, f func(*treedoc.Job)) (*treedoc.Job, error) {
	root, err := treedoc.Parse(document)
	if err != nil {
		return nil, fmt.Errorf("schedule %q: %w", name, err)
	}
	for _, job := range root.All() {
		if job.Args != nil {
			f(job)
		}
	}
	return root, nil
}

// rewriteSchedules re-encrypts the args and params of all schedules. It locks one row at a time, by schedules_pkey.
func rewriteSchedules(ctx context.Context, db *pgdb.DB, out *Result) error {
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], `SELECT name FROM {s}.schedules`)
	if err != nil {
		return err
	}
	for _, name := range names {
		var r rewriter
		err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error {
			r = rewriter{cipher: db.Cipher(), keyID: out.KeyID}
			return rewriteSchedule(ctx, db, tx, name, &r)
		})
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
		out.Rewritten, out.Undecryptable = out.Rewritten+r.rewritten, out.Undecryptable+r.undecryptable
	}
	return nil
}

func rewriteSchedule(ctx context.Context, db *pgdb.DB, tx pgx.Tx, name string, r *rewriter) error {
	var document, declared []byte
	err := tx.QueryRow(ctx, db.SQL(`SELECT job::text, params::text FROM {s}.schedules WHERE name = $1::text FOR UPDATE`), name).
		Scan(&document, &declared)
	if err == nil {
		declared, err = rewriteDefaults(declared, r)
	}
	if err == nil {
		err = rewriteTriggers(ctx, db, tx, name, r)
	}
	if err != nil {
		return err
	}
	root, err := eachArgs(name, document, func(job *treedoc.Job) { job.Args = r.rewrite(payload.Args(job.Kind), job.Args) })
	if err := errors.Join(err, r.err); err != nil || r.rewritten == 0 {
		return err
	}
	if document, err = json.Marshal(root); err != nil {
		return err
	}
	if _, err := root.Plan(); err != nil { // encryption has made the args too large, so no tick could insert them
		return fmt.Errorf("schedule %q: %w", name, err)
	}
	// The version may be a hash of the plaintext, and only declarations need it.
	_, err = tx.Exec(ctx, db.SQL(`UPDATE {s}.schedules SET job = $2::text::json, version = CASE WHEN owner IS NULL THEN '' ELSE version END,
		params = $3::text::json WHERE name = $1::text`), name, string(document), pgdb.OrNull(string(declared)))
	return err
}
