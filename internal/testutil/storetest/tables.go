package storetest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// Tables is a store on a database of the test's own, for tests that write rows directly. It records the last statements sent, and
// does not check the invariants when the test ends.
type Tables struct {
	*store.Store
	t     testing.TB
	Watch string                      // if set, only statements that contain it are recorded
	Last  atomic.Pointer[[]Statement] // a transaction of one round trip, or one statement
}

// NewTables returns empty tables.
func NewTables(t testing.TB) *Tables {
	t.Helper()
	db := testdb.New(t)
	config := db.Pool.Config()
	config.MaxConns = 3
	f := &Tables{t: t}
	config.ConnConfig.Tracer = f
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	f.Store, err = store.New(pool, db.Schema)
	require.NoError(t, err)
	return f
}

// SQL replaces {s} in a statement with the quoted schema name.
func (f *Tables) SQL(text string) string {
	return strings.ReplaceAll(text, "{s}", pgx.Identifier{f.Schema()}.Sanitize())
}

// Exec runs statements in which {s} stands for the schema.
func (f *Tables) Exec(text string) {
	f.t.Helper()
	_, err := f.Pool().Exec(f.t.Context(), f.SQL(text))
	require.NoError(f.t, err)
}

// Row holds column values for Put.
type Row map[string]any

// Put inserts a row. By default a job is a root of kind "k" in queue "q" with args {}, ready if live and completed if in the
// history.
func (f *Tables) Put(table string, r Row) {
	f.t.Helper()
	if id, ok := r["id"]; ok && table != "workers" {
		all := Row{"root_id": id, "kind": "k", "queue": "q", "args": "{}"}
		switch table {
		case "jobs":
			all["state"] = "ready"
		case "dead_jobs":
			all["state"], all["reason"] = "dead", "fatal"
		case "history":
			all["state"] = "completed"
		}
		maps.Copy(all, r)
		r = all
	}
	columns := slices.Sorted(maps.Keys(r))
	values, args := make([]string, len(columns)), make([]any, len(columns))
	for i, c := range columns {
		values[i], args[i] = fmt.Sprintf("$%d", i+1), r[c]
	}
	_, err := f.Pool().Exec(f.t.Context(), f.SQL(fmt.Sprintf("INSERT INTO {s}.%s (%s) VALUES (%s)",
		table, strings.Join(columns, ", "), strings.Join(values, ", "))), args...)
	require.NoError(f.t, err)
}

// TraceQueryStart records a statement in Last if it contains Watch.
func (f *Tables) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	if strings.Contains(q.SQL, f.Watch) {
		f.Last.Store(&[]Statement{{q.SQL, q.Args}})
	}
	return ctx
}

// TraceQueryEnd implements pgx.QueryTracer.
func (f *Tables) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// TraceBatchStart records a batch in Last.
func (f *Tables) TraceBatchStart(ctx context.Context, _ *pgx.Conn, b pgx.TraceBatchStartData) context.Context {
	var sent []Statement
	for _, q := range b.Batch.QueuedQueries {
		sent = append(sent, Statement{q.SQL, q.Arguments})
	}
	f.Last.Store(&sent)
	return ctx
}

// TraceBatchQuery implements pgx.BatchTracer.
func (f *Tables) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd implements pgx.BatchTracer.
func (f *Tables) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}
