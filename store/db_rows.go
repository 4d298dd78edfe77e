package store

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// queryAll runs one statement as a batch and returns its rows. It expands the statement's placeholders.
func queryAll[T any](ctx context.Context, s *Store, o txOptions, scan pgx.RowToFunc[T], text string, args ...any) (out []T, err error) {
	err = s.batch(ctx, o, step{sql: s.sql(text), args: args, rows: scanRows(&out, scan)})
	return out, err
}

// queryOne is queryAll for the first row. If there is none, the error is [pgx.ErrNoRows].
func queryOne[T any](ctx context.Context, s *Store, o txOptions, scan pgx.RowToFunc[T], text string, args ...any) (out T, err error) {
	err = s.batch(ctx, o, step{sql: s.sql(text), args: args, rows: func(rows pgx.Rows) (err error) {
		out, err = pgx.CollectOneRow(rows, scan)
		return err
	}})
	return out, err
}

// queryStructs is queryAll under fixedPlan, for columns that are named after the fields of T. A list must scan its index
// in order and stop early; with stale statistics it could otherwise sort a million rows to show ten.
func queryStructs[T any](ctx context.Context, s *Store, text string, args ...any) ([]T, error) {
	return queryAll(ctx, s, txOptions{}, pgx.RowToStructByName[T], text, args...)
}

// queryIDs is queryAll under fixedPlan, for a column of ids.
func (s *Store) queryIDs(ctx context.Context, text string, args ...any) ([]int64, error) {
	return queryAll(ctx, s, txOptions{}, pgx.RowTo[int64], text, args...)
}

// scanRows returns a reader that collects all rows of a step.
func scanRows[T any](into *[]T, scan pgx.RowToFunc[T]) func(pgx.Rows) error {
	return func(rows pgx.Rows) (err error) {
		*into, err = pgx.CollectRows(rows, scan)
		return err
	}
}

// scanRow returns a reader that scans the columns of a step's row. If there is no row, the targets are unchanged.
func scanRow(into ...any) func(pgx.Rows) error {
	return func(rows pgx.Rows) error { return scanTxRow(into...)(rows) }
}

// scanFound returns a reader that records whether a statement returned a row.
func scanFound(found *bool) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		*found = rows.Next()
		rows.Close()
		return rows.Err()
	}
}

// scanValue returns a reader for a statement that returns one row with one column.
func scanValue[T any](into *T) func(pgx.Rows) error {
	return func(rows pgx.Rows) (err error) {
		*into, err = pgx.CollectOneRow(rows, pgx.RowTo[T])
		return err
	}
}

// rowScanner is what pgx.Rows and sql.Rows have in common.
type rowScanner interface {
	Next() bool
	Scan(into ...any) error
	Err() error
}

// forEachRow calls one for every row.
func forEachRow(rows rowScanner, one func() error) error {
	for rows.Next() {
		if err := one(); err != nil {
			return err
		}
	}
	return rows.Err()
}

// eachRow returns a reader for queryTx that calls one for every row.
func eachRow(one func(row rowScanner) error) func(rowScanner) error {
	return func(rows rowScanner) error { return forEachRow(rows, func() error { return one(rows) }) }
}

// scanTxRow is scanRow for queryTx.
func scanTxRow(into ...any) func(rowScanner) error {
	return eachRow(func(row rowScanner) error { return row.Scan(into...) })
}

// discardRows reads all rows and ignores them.
func discardRows(rows rowScanner) error {
	for rows.Next() {
	}
	return rows.Err()
}

// scanIDArray returns a reader for one row with one bigint[].
func scanIDArray(ids *[]int64) func(rowScanner) error { return scanTxRow(idArray{ids}) }

// idArray scans a bigint[] from pgx, which provides numbers, or from database/sql, which provides text.
type idArray struct{ into *[]int64 }

// SetDimensions allocates the slice. With ScanIndex and ScanIndexType, it lets pgtype fill a slice from an array.
func (a idArray) SetDimensions(dims []pgtype.ArrayDimension) error {
	n := 0
	for _, d := range dims {
		n = int(d.Length)
	}
	*a.into = make([]int64, n)
	return nil
}

// ScanIndex returns the scan target for element i.
func (a idArray) ScanIndex(i int) any { return &(*a.into)[i] }

// ScanIndexType returns a scan target of the element type.
func (a idArray) ScanIndexType() any { return new(int64) }

// Scan reads the array's text, for database/sql.
func (a idArray) Scan(src any) error {
	var text string
	switch v := src.(type) {
	case string:
		text = v
	case []byte:
		text = string(v)
	default:
		return fmt.Errorf("an array came as %T", src)
	}
	text = strings.Trim(text, "{}")
	*a.into = (*a.into)[:0]
	if text == "" {
		return nil
	}
	for _, word := range strings.Split(text, ",") {
		id, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return err
		}
		*a.into = append(*a.into, id)
	}
	return nil
}
