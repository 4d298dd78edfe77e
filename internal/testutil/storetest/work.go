package storetest

import (
	"context"
	"encoding/json"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

// ScaleRun is an operation whose work is measured.
type ScaleRun func(ctx context.Context, s *store.Store) error

// ServerWork counts what the server executes for a store.
type ServerWork struct {
	Statements int
	Rows       float64 // produced or discarded, summed over all plan nodes
	Pages      float64 // found in the buffers; 0 unless a run has set auto_explain.log_buffers
}

// executedNode is a plan node as auto_explain reports it. Rows are averages per loop.
type executedNode struct {
	Rows      float64        `json:"Actual Rows"`
	Loops     float64        `json:"Actual Loops"`
	Filtered  float64        `json:"Rows Removed by Filter"`
	NotJoined float64        `json:"Rows Removed by Join Filter"`
	Pages     float64        `json:"Shared Hit Blocks"`
	Children  []executedNode `json:"Plans"`
}

func (n *executedNode) rows() float64 {
	total := max(n.Rows+n.Filtered+n.NotJoined, 1) * n.Loops
	for i := range n.Children {
		total += n.Children[i].rows()
	}
	return total
}

// WorkOf returns the work of an operation. The runs in before precede it on the same new connection, to which auto_explain reports
// every plan that is executed.
func (k *Fixture) WorkOf(run ScaleRun, before ...ScaleRun) ServerWork {
	k.T.Helper()
	var mu sync.Mutex // protects work: a worker also opens connections outside the pool
	var work ServerWork
	take := func() ServerWork {
		mu.Lock()
		defer mu.Unlock()
		taken := work
		work = ServerWork{}
		return taken
	}
	config, err := pgxpool.ParseConfig(k.DB.Admin) // LOAD needs a superuser
	require.NoError(k.T, err)
	config.MaxConns = 1
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		return ErrorOf(conn.Exec(ctx, `LOAD 'auto_explain'; SET auto_explain.log_min_duration = 0;
			SET auto_explain.log_analyze = on; SET auto_explain.log_timing = off;
			SET auto_explain.log_format = json; SET auto_explain.log_level = notice`))
	}
	config.ConnConfig.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) {
		var report struct{ Plan executedNode }
		_, text, _ := strings.Cut(notice.Message, "plan:")
		assert.NoError(k.T, json.Unmarshal([]byte(text), &report), notice.Message)
		mu.Lock()
		defer mu.Unlock()
		work.Statements++
		work.Pages += report.Plan.Pages
		work.Rows += report.Plan.rows()
	}
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	defer pool.Close()
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	for _, run := range append(before, run) {
		take()
		require.NoError(k.T, run(k.T.Context(), s))
	}
	return take()
}

// Replanned repeats an operation on one connection, and returns the statements that the server plans again each time. It does so
// five times for any statement, before it considers keeping a plan.
func (k *Fixture) Replanned(run ScaleRun) []string {
	k.T.Helper()
	const repeats = 8
	s := k.WithPoolSize(1)
	for range repeats {
		require.NoError(k.T, run(k.T.Context(), s))
	}
	rows, _ := s.Pool().Query(k.T.Context(), `SELECT statement FROM pg_prepared_statements WHERE custom_plans >= $1`, repeats)
	statements, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(k.T, err)
	return statements
}
