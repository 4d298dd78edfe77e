package deadletter

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// Lock clauses for the statements that take one.
const (
	noLock     = ``
	forUpdate  = ` FOR UPDATE`
	forShare   = ` FOR SHARE`
	skipLocked = ` SKIP LOCKED`
)

// rowReader consumes the rows of a statement.
type rowReader = func(pgdb.RowScanner) error

// statement is a statement whose parameters are written as @name.
type statement struct {
	source string   // as written
	text   string   // as sent, with $1, $2 and so on
	names  []string // of $1, $2 and so on
}

// params holds the values of a statement's parameters, by name.
type params map[string]any

var paramPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`@[a-z_]+`) })

// named numbers the parameters of a statement in order of appearance. Keep the result in a package variable, so that this
// happens once; [pgx.NamedArgs] would parse the text on every call, and does not work with other drivers.
func named(source string) statement {
	s := statement{source: source}
	s.text = paramPattern().ReplaceAllStringFunc(source, func(param string) string {
		if !slices.Contains(s.names, param[1:]) {
			s.names = append(s.names, param[1:])
		}
		return fmt.Sprint("$", slices.Index(s.names, param[1:])+1)
	})
	return s
}

// args puts values in the order of the statement's parameters. A missing value is a bug, and must not pass for NULL.
func (s statement) args(values ...params) []any {
	return pgdb.Column(s.names, func(name string) any {
		for _, set := range values {
			if value, ok := set[name]; ok {
				return value
			}
		}
		panic("deadletter: no value for the parameter @" + name)
	})
}

// query runs the statement in tx, and passes its rows to read.
func (s statement) query(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, read rowReader, values ...params) error {
	return pgdb.QueryTx(ctx, tx, db.SQL(s.text), s.args(values...), read)
}

// queryBuilt is [pgdb.QueryTx] for a statement from a builder.
func queryBuilt(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, q sq.Sqlizer, read rowReader) error {
	text, args, err := q.ToSql()
	if err != nil {
		return err
	}
	return pgdb.QueryTx(ctx, tx, db.SQL(text), args, read)
}

// scanIDs appends a column of ids to a list.
func scanIDs(into *[]int64) rowReader {
	var id int64
	return pgdb.ScanEach([]any{&id}, func() { *into = append(*into, id) })
}

// scanMap stores rows of an id and a value in a map.
func scanMap[V any](into map[int64]V) rowReader {
	var id int64
	var value V
	return pgdb.ScanEach([]any{&id, &value}, func() { into[id] = value })
}

// maxTries bounds the tries of an operation whose trees change between its first read and its locks.
const maxTries = 10

// ShouldRetry reports whether an operation should start over after the given try. Counters may mismatch because a job
// died between the first read and the locks; if the mismatch persists, they are wrong.
func ShouldRetry(err error, try int) bool {
	return errors.Is(err, pgdb.ErrTreeChanged) && try < maxTries || errors.Is(err, pgdb.ErrCounterMismatch) && try < 3
}

// RetryInTx runs f in a transaction of its own, and again if its trees changed concurrently. try counts from 1.
func RetryInTx(ctx context.Context, db *pgdb.DB, o pgdb.TxOptions, f func(tx pgdb.Tx, try int) error) error {
	for try := 1; ; try++ {
		err := db.Transact(ctx, o, func(tx pgx.Tx) error { return f(pgdb.PgxTx(tx), try) })
		if !ShouldRetry(err, try) {
			return err
		}
		if err := pgdb.WaitToRetry(ctx, try); err != nil {
			return err
		}
	}
}

// retryInSavepoint is RetryInTx within the caller's transaction, which an error leaves unchanged.
func retryInSavepoint(ctx context.Context, tx pgdb.Tx, f func(pgdb.Tx) error) error {
	for try := 1; ; try++ {
		err := pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) error {
			return pgdb.WithFixedPlan(ctx, tx, func() error { return f(tx) })
		})
		if !ShouldRetry(err, try) {
			return err
		}
	}
}

// batchSizes holds the batch sizes of operations on dead letters.
type batchSizes struct {
	restore pgdb.BatchSize // trees
	remove  pgdb.BatchSize // dead letters
	fold    pgdb.BatchSize // changes to the tallies
}
