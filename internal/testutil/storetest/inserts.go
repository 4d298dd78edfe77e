package storetest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/lib/pq" // registers the driver "postgres"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Inserter is a fixture for tests of inserts.
type Inserter struct{ *Fixture }

// NewInserter returns an Inserter on a new database.
func NewInserter(t testing.TB) *Inserter {
	t.Helper()
	return &Inserter{New(t)}
}

// MustInsert inserts nodes in a transaction of their own.
func (in *Inserter) MustInsert(nodes ...*tree.Node) []store.Inserted {
	in.T.Helper()
	out, err := in.Insert(in.T.Context(), PlanOf(in.T, nodes...))
	require.NoError(in.T, err)
	return out
}

// Complete deletes a live job, as its completion would.
func (in *Inserter) Complete(id tree.ID) {
	in.T.Helper()
	in.Exec(`DELETE FROM coppice.jobs WHERE id = $1`, int64(id))
}

// JobCount returns the number of live jobs.
func (in *Inserter) JobCount() int {
	in.T.Helper()
	return in.QueryInt(`SELECT count(*) FROM coppice.jobs`)
}

// AuditCount returns the number of audit rows.
func (in *Inserter) AuditCount(t testing.TB) (n int) {
	t.Helper()
	require.NoError(t, in.DB.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.audit`).Scan(&n))
	return n
}

// Rows returns a line for each live job with all its columns. Ids are replaced by line numbers and times by durations.
func (in *Inserter) Rows() []string {
	in.T.Helper()
	var columns string
	require.NoError(in.T, in.DB.Pool.QueryRow(in.T.Context(), `SELECT string_agg('j.' || column_name, ', ' ORDER BY column_name)
		FROM information_schema.columns WHERE table_schema = 'coppice' AND table_name = 'jobs'
		  AND column_name NOT IN ('id', 'parent_id', 'root_id', 'run_at', 'created_at')`).Scan(&columns))
	rows, err := in.DB.Pool.Query(in.T.Context(), `SELECT j.id, coalesce(j.parent_id, 0), j.root_id,
			CASE WHEN extract(year FROM j.run_at) = 2300 THEN j.run_at::text ELSE greatest(j.run_at - j.created_at, '0')::text END,
			ROW(`+columns+`)::text
		FROM coppice.jobs j ORDER BY j.id`)
	require.NoError(in.T, err)
	defer rows.Close()
	index := map[int64]int{}
	var out []string
	for rows.Next() {
		var id, parent, root int64
		var due, others string
		require.NoError(in.T, rows.Scan(&id, &parent, &root, &due, &others))
		out = append(out, "")
		index[id] = len(out) // from 1; 0 is no parent
		out[len(out)-1] = fmt.Sprintf("parent %d, root %d, due %s, %s", index[parent], index[root], due, others)
	}
	require.NoError(in.T, rows.Err())
	return out
}

// LockJobs locks the jobs table exclusively until release is called.
func (in *Inserter) LockJobs() (release func()) {
	in.T.Helper()
	conn, err := pgx.Connect(in.T.Context(), in.DB.URL)
	require.NoError(in.T, err)
	_, err = conn.Exec(in.T.Context(), `BEGIN; LOCK TABLE coppice.jobs IN ACCESS EXCLUSIVE MODE`)
	require.NoError(in.T, err)
	return func() { require.NoError(in.T, conn.Close(context.Background())) }
}

// OpenSQL opens the database through a database/sql driver.
func (in *Inserter) OpenSQL(driver string) *sql.DB {
	in.T.Helper()
	db, err := sql.Open(driver, in.DB.URL)
	require.NoError(in.T, err)
	in.T.Cleanup(func() { require.NoError(in.T, db.Close()) })
	return db
}

// ErrRollback is the error with which a test rolls back the caller's transaction.
var ErrRollback = errors.New("the caller rolled back")

// InTx runs f in a pgx transaction and commits it unless f fails.
func (in *Inserter) InTx(options pgx.TxOptions, f func(tx pgx.Tx) error) error {
	return pgx.BeginTxFunc(in.T.Context(), in.DB.Pool, options, f)
}

// InSQLTx runs f in a database/sql transaction and commits it unless f fails.
func InSQLTx(ctx context.Context, db *sql.DB, f func(tx *sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := f(tx); err != nil {
		_ = tx.Rollback()
		return err
	}
	return tx.Commit()
}

// InEachTx runs f in a transaction of pgx and of each database/sql driver, and commits it. exec runs a statement in the same
// transaction.
func (in *Inserter) InEachTx(f func(name string, tx store.Tx, exec func(string) error) error) {
	in.T.Helper()
	ctx := in.T.Context()
	require.NoError(in.T, in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
		return f("pgx.Tx", store.PgxTx(tx), func(text string) error {
			_, err := tx.Exec(ctx, text)
			return err
		})
	}), "pgx.Tx")
	for _, driver := range []string{"pgx", "postgres"} {
		require.NoError(in.T, InSQLTx(ctx, in.OpenSQL(driver), func(tx *sql.Tx) error {
			return f("sql.Tx of "+driver, store.SQLTx(tx), func(text string) error {
				_, err := tx.ExecContext(ctx, text)
				return err
			})
		}), driver)
	}
}

// InsertPath is one way to insert a plan.
type InsertPath struct {
	Name   string
	Insert func(*tree.Plan) ([]store.Inserted, error)
}

// Paths returns every way to insert: with and without a pgx transaction in each mode, and through each database/sql driver.
func (in *Inserter) Paths(modes ...pgx.QueryExecMode) []InsertPath {
	ctx := in.T.Context()
	var all []InsertPath
	for _, mode := range modes {
		s := in.Configured(func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = mode })
		all = append(all, InsertPath{mode.String() + " own", func(p *tree.Plan) ([]store.Inserted, error) { return s.Insert(ctx, p) }},
			InsertPath{mode.String() + " pgx.Tx", func(p *tree.Plan) (out []store.Inserted, err error) {
				err = pgx.BeginFunc(ctx, s.Pool(), func(tx pgx.Tx) (err error) {
					out, err = s.InsertTx(ctx, store.PgxTx(tx), p)
					return err
				})
				return out, err
			}})
	}
	for _, driver := range []string{"pgx", "postgres"} {
		db := in.OpenSQL(driver)
		all = append(all, InsertPath{driver + " sql.Tx", func(p *tree.Plan) (out []store.Inserted, err error) {
			err = InSQLTx(ctx, db, func(tx *sql.Tx) (err error) {
				out, err = in.InsertTx(ctx, store.SQLTx(tx), p)
				return err
			})
			return out, err
		}})
	}
	return all
}
