package claim

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/declared"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// DeclaredLimit is the result of [DeclareLimit]. A zero [Limit] is none.
type DeclaredLimit struct {
	Before, After Limit
	Wanted        Limit            // After with all declared fields
	Why           declared.Verdict // if those two differ
}

// lockDeclaredSQL creates or locks one row, by declared_limits_pkey.
const lockDeclaredSQL = `INSERT INTO {s}.declared_limits AS d (key, declared) VALUES ($1::text, '{}')
	ON CONFLICT (key) DO UPDATE SET declared = d.declared RETURNING declared`

// DeclareLimit stores the limit that a service declares for a key, both of which must be valid. The rules of package declared apply to each
// field on its own, and zero declares nothing, except that a rate comes with its default burst.
//
// Locks: the key's row of declared_limits; then as [SetLimit].
func DeclareLimit(ctx context.Context, db *pgdb.DB, key string, want Limit, dryRun bool) (out DeclaredLimit, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
		if out, err = declareLimit(ctx, db, tx, key, want); err == nil && dryRun {
			return pgdb.ErrRollback
		}
		return err
	})
	if err == nil && out.After != out.Before {
		if err = useNewLimit(ctx, db, key, out.After.capacity()); err == nil {
			outwaitAdmissions(ctx, db, keyExceededSQL, key, int32(out.After.MaxRunning), out.After.Rate > 0)
		}
	}
	if err != nil && !errors.Is(err, pgdb.ErrRollback) {
		return DeclaredLimit{}, fmt.Errorf("limit %q: %w", key, err)
	}
	return out, nil
}

func declareLimit(ctx context.Context, db *pgdb.DB, tx pgx.Tx, key string, want Limit) (out DeclaredLimit, _ error) {
	var records map[string]declared.Record[float64] // by column
	if err := tx.QueryRow(ctx, db.SQL(lockDeclaredSQL), key).Scan(&records); err != nil {
		return out, err
	}
	var has Limit
	err := tx.QueryRow(ctx, db.SQL(limitSQL+` FOR UPDATE`), key).Scan(&has.MaxRunning, &has.Rate, &has.Burst)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return out, err
	}
	out = decideLimit(records, want, has)
	if out.After != out.Before {
		by := storetype.By{Actor: "coppice", Reason: "a program's service.Config sets it"}
		if _, err := changeLimitTx(ctx, db, tx, key, by, "limit_set", setLimitSQL, out.After.WithDefaults().columns()...); err != nil {
			return out, err
		}
	}
	encoded, _ := json.Marshal(records) // it has only finite numbers
	_, err = tx.Exec(ctx, db.SQL(`UPDATE {s}.declared_limits SET declared = $2::text::jsonb WHERE key = $1::text`), key, string(encoded))
	return out, err
}

// decideLimit adds a declaration to the records of a key that has the limit has.
func decideLimit(records map[string]declared.Record[float64], want, has Limit) (out DeclaredLimit) {
	if want.Rate > 0 {
		want = want.WithDefaults()
	}
	if has.Rate == 0 {
		has.Burst = 0
	}
	decide := func(column string, value, current float64) float64 {
		if value == 0 {
			return current
		}
		var verdict declared.Verdict
		if records[column], verdict = records[column].Declare(value, current, true, isHigherLimit); verdict != declared.Applies {
			out.Why = cmp.Or(out.Why, verdict)
			return current
		}
		return value
	}
	out.Before = has
	out.After.MaxRunning = int(decide("max_running", float64(want.MaxRunning), float64(has.MaxRunning)))
	out.After.Rate = decide("rate", want.Rate, has.Rate)
	if burst := decide("burst", want.Burst, has.Burst); out.After.Rate > 0 {
		out.After.Burst = cmp.Or(burst, want.Burst)
	}
	out.Wanted = Limit{cmp.Or(want.MaxRunning, has.MaxRunning), cmp.Or(want.Rate, has.Rate), cmp.Or(want.Burst, has.Burst)}
	return out
}

// isHigherLimit compares two values of a field, where zero is no limit.
func isHigherLimit(a, b float64) bool { return b != 0 && (a == 0 || a > b) }
