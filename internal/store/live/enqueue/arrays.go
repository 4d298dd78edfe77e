package enqueue

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// array is a parameter with one element for each job.
type array struct {
	name, sqlType string
	of            func([]*newJob) any
}

func dense[T any](name, sqlType string, value func(*newJob) T) array {
	return array{name, sqlType, func(jobs []*newJob) any { return pgdb.Column(jobs, value) }}
}

// sparse returns an array that is NULL if every job has the zero value.
func sparse[T comparable](name, sqlType string, value func(*newJob) T) array {
	return array{name, sqlType, func(jobs []*newJob) any { return pgdb.SparseColumn(jobs, value) }}
}

// jobArrays lists the parameters of a statement that writes jobColumns.
func jobArrays() []array {
	return slices.Concat(pgdb.Column(jobColumns, func(c column) []array { return c.arrays })...)
}

// arrayArgs returns the values of these parameters, with room for a statement's own.
func arrayArgs(jobs []newJob) []any {
	args, rows := make([]any, 0, len(jobColumns)+2), pgdb.Pointers(jobs)
	for i := range jobColumns {
		for _, a := range jobColumns[i].arrays {
			args = append(args, a.of(rows))
		}
	}
	return args
}

// arrayParam returns the placeholder of one of the arrays of arrayArgs.
func arrayParam(name string) string {
	arrays := jobArrays()
	i := slices.IndexFunc(arrays, func(a array) bool { return a.name == name })
	return fmt.Sprintf("$%d::%s[]", i+1, arrays[i].sqlType)
}

// extraParam returns the placeholder of the nth parameter after those of arrayArgs.
func extraParam(n int) string { return fmt.Sprint("$", len(jobArrays())+n) }

// unnested turns the arrays into rows n, one per job. In a select list, unnest streams its elements; in FROM, it
// would first materialize each array.
func unnested() string {
	var items []string
	for i, a := range jobArrays() {
		items = append(items, fmt.Sprintf("unnest($%d::%s[]) AS %s", i+1, a.sqlType, a.name))
	}
	return `(SELECT ` + strings.Join(items, ",\n\t\t") + `) AS n`
}

// sqlList lists an item for each column, except for those that are empty.
func sqlList(item func(column) string) string {
	return strings.Join(slices.DeleteFunc(pgdb.Column(jobColumns, item), func(s string) bool { return s == "" }), ",\n\t\t")
}

// insertText builds an INSERT of all columns from arrays. idFormat turns an element into a job's id.
func insertText(idFormat, from string) string {
	values := sqlList(func(c column) string {
		if c.isID {
			return fmt.Sprintf(idFormat, c.insert)
		}
		return c.insert
	})
	return `INSERT INTO {s}.jobs (` + sqlList(func(c column) string { return c.name }) + `)
	SELECT ` + values + `
	FROM ` + from + unnested()
}

// allocatingInsertText is insertText for ids allocated in the statement: the arrays have 1-based indexes into the plan instead.
// The ids are subscripted as an array rather than joined, so that no query plan can be quadratic. first is evaluated with
// them, before any row is inserted.
func allocatingInsertText(first, suffix string) string {
	return `WITH allocated AS MATERIALIZED (
		SELECT array(SELECT nextval({seq}) FROM generate_series(1, ` + extraParam(1) + `::integer)) AS ids` + first + `
	), inserted AS (` + insertText(`d.ids[%s]`, `allocated d CROSS JOIN `) + suffix
}

// insertAllocatingSQL allocates ids, inserts the jobs and returns the ids and the transaction's id.
var insertAllocatingSQL = sync.OnceValue(func() string {
	return allocatingInsertText(``, ` RETURNING 1) SELECT d.ids, `+pgdb.TxIDExpr+` FROM allocated d`)
})

// insertPreallocatedSQL inserts jobs with preallocated ids. It has no RETURNING, which would need the SELECT privilege.
var insertPreallocatedSQL = sync.OnceValue(func() string { return insertText(`%s`, ``) })

// allocateIDsSQL allocates $1 ids, and returns them and the transaction's id.
const allocateIDsSQL = `SELECT array(SELECT nextval({seq}) FROM generate_series(1, $1::integer)), ` + pgdb.TxIDExpr

// insertOneStatement inserts a plan without dedup keys with one statement.
func insertOneStatement(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, in *insertion) (err error) {
	if plan := in.plan; len(plan.Specs) < minCopyRows && isPlain(plan) {
		in.ids, in.tx, err = queryIDArray(ctx, db, tx, insertPlainSQL, plainArgs(plan)...)
	} else {
		args := append(arrayArgs(appendJobs(nil, plan, ordinals(plan), nil)), int32(len(plan.Specs)))
		in.ids, in.tx, err = queryIDArray(ctx, db, tx, insertAllocatingSQL(), args...)
	}
	in.out = newResults(in.ids)
	return err
}

// ordinals returns what stands for a plan's ids in a statement of allocatingInsertText.
func ordinals(plan *tree.Plan) []int64 {
	all := make([]int64, len(plan.Specs))
	for i := range all {
		all[i] = int64(i + 1)
	}
	return all
}

// queryIDArray runs a statement that returns one bigint[] and the transaction's id.
func queryIDArray(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, args ...any) (ids []int64, txID pgdb.TxID, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(text), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		if _, ok := row.(*sql.Rows); ok { // database/sql returns arrays as text
			return row.Scan(pgtype.NewMap().SQLScanner(&ids), (*int64)(&txID))
		}
		return row.Scan((*pgtype.FlatArray[int64])(&ids), (*int64)(&txID))
	}))
	return ids, txID, err
}
