package storetest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// AuditCount counts the rows of the audit.
func (in *Inserter) AuditCount(t testing.TB) (n int) {
	t.Helper()
	require.NoError(t, in.DB.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.audit`).Scan(&n))
	return n
}

// Item is the args of most inserts.
type Item struct {
	Name string `json:"name,omitempty"`
}

func (Item) Kind() string { return "sprig" }

// Raw is args that are written as they are.
type Raw string

func (Raw) Kind() string { return "raw" }

func (r Raw) MarshalJSON() ([]byte, error) { return []byte(r), nil }

// Inserter is a kit for tests of inserts.
type Inserter struct{ *Fixture }

func NewInserter(t testing.TB) *Inserter {
	t.Helper()
	return &Inserter{New(t)}
}

// OpenSQL opens the database through database/sql.
func (in *Inserter) OpenSQL(driver string) *sql.DB {
	in.T.Helper()
	db, err := sql.Open(driver, in.DB.URL)
	require.NoError(in.T, err)
	in.T.Cleanup(func() { require.NoError(in.T, db.Close()) })
	return db
}

// Configured returns a store on a pool of its own, as configured.
func (in *Inserter) Configured(configure func(*pgxpool.Config)) *store.Store {
	in.T.Helper()
	config := in.DB.Pool.Config()
	configure(config)
	pool, err := pgxpool.NewWithConfig(in.T.Context(), config)
	require.NoError(in.T, err)
	in.T.Cleanup(pool.Close)
	s, err := store.New(pool, in.DB.Schema)
	require.NoError(in.T, err)
	return s
}

func (in *Inserter) JobCount() (n int) {
	in.T.Helper()
	require.NoError(in.T, in.DB.Pool.QueryRow(in.T.Context(), `SELECT count(*) FROM coppice.jobs`).Scan(&n))
	return n
}

// ExplainFixed plans nodes that are in order.
func PlanOf(t testing.TB, nodes ...*tree.Node) *tree.Plan {
	t.Helper()
	p, err := tree.NewPlan(nodes...)
	require.NoError(t, err)
	return p
}

// MustInsert inserts nodes in a transaction of their own.
func (in *Inserter) MustInsert(nodes ...*tree.Node) []store.Inserted {
	in.T.Helper()
	out, err := in.Insert(in.T.Context(), PlanOf(in.T, nodes...))
	require.NoError(in.T, err)
	return out
}

// Complete ends a live job as a worker would, by hand.
func (in *Inserter) Complete(id tree.ID) {
	in.T.Helper()
	in.Exec(`DELETE FROM coppice.jobs WHERE id = $1`, int64(id))
}

// Rows is what is stored of each job, a line each: every column but ids and times, which are replaced by places
// and spans.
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
	place := map[int64]int{}
	var out []string
	for rows.Next() {
		var id, parent, root int64
		var due, rest string
		require.NoError(in.T, rows.Scan(&id, &parent, &root, &due, &rest))
		out = append(out, "")
		place[id] = len(out) // from 1; 0 is no parent
		out[len(out)-1] = fmt.Sprintf("parent %d, root %d, due %s, %s", place[parent], place[root], due, rest)
	}
	require.NoError(in.T, rows.Err())
	return out
}

// InTx runs f in a transaction of pgx and commits it.
func (in *Inserter) InTx(options pgx.TxOptions, f func(tx pgx.Tx) error) error {
	return pgx.BeginTxFunc(in.T.Context(), in.DB.Pool, options, f)
}

// InSQLTx runs f in a transaction of database/sql and commits it.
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

// InsertPath is one way into the database.
type InsertPath struct {
	Name   string
	Insert func(*tree.Plan) ([]store.Inserted, error)
}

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

// InEachTx runs f in a transaction that is committed, of pgx and of each driver of database/sql. exec runs
// a statement of the caller's in the same transaction.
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

var ErrRollback = errors.New("the caller changed its mind")

// LockJobs keeps everybody out of the table until release is called.
func (in *Inserter) LockJobs() (release func()) {
	in.T.Helper()
	conn, err := pgx.Connect(in.T.Context(), in.DB.URL)
	require.NoError(in.T, err)
	_, err = conn.Exec(in.T.Context(), `BEGIN; LOCK TABLE coppice.jobs IN ACCESS EXCLUSIVE MODE`)
	require.NoError(in.T, err)
	return func() { require.NoError(in.T, conn.Close(context.Background())) }
}
