package store_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// serverWork counts what the server executes for a store.
type serverWork struct {
	statements int
	rows       float64 // produced or discarded, summed over all plan nodes
}

// executedNode is a plan node as auto_explain reports it. Rows are averages per loop.
type executedNode struct {
	Rows      float64        `json:"Actual Rows"`
	Loops     float64        `json:"Actual Loops"`
	Filtered  float64        `json:"Rows Removed by Filter"`
	NotJoined float64        `json:"Rows Removed by Join Filter"`
	Children  []executedNode `json:"Plans"`
}

func (n *executedNode) rows() float64 {
	total := max(n.Rows+n.Filtered+n.NotJoined, 1) * n.Loops
	for i := range n.Children {
		total += n.Children[i].rows()
	}
	return total
}

// workOf returns the work of an operation. The runs in before precede it on the same new connection, to which
// auto_explain reports every plan that is executed.
func (k *kit) workOf(run scaleRun, before ...scaleRun) (work serverWork) {
	k.t.Helper()
	config, err := pgxpool.ParseConfig(k.db.Admin) // LOAD needs a superuser
	require.NoError(k.t, err)
	config.MaxConns = 1
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		return errorOf(conn.Exec(ctx, `LOAD 'auto_explain'; SET auto_explain.log_min_duration = 0; SET auto_explain.log_analyze = on;
			SET auto_explain.log_timing = off; SET auto_explain.log_format = json; SET auto_explain.log_level = notice`))
	}
	config.ConnConfig.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) {
		var report struct{ Plan executedNode }
		_, text, _ := strings.Cut(notice.Message, "plan:")
		assert.NoError(k.t, json.Unmarshal([]byte(text), &report), notice.Message)
		work.statements++
		work.rows += report.Plan.rows()
	}
	pool, err := pgxpool.NewWithConfig(k.t.Context(), config)
	require.NoError(k.t, err)
	defer pool.Close()
	s, err := store.New(pool, k.db.Schema)
	require.NoError(k.t, err)
	for _, run := range append(before, run) {
		work = serverWork{}
		require.NoError(k.t, run(k.t.Context(), s))
	}
	return work
}

func TestTheServersWorkIsLinearInTheSizeOfATree(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	const small, factor = 25, 4
	for _, c := range []struct {
		shape    treeShape
		analyzed string // when the tables were analyzed
	}{{chainShape(), "never"}, {combShape(), "empty"}, {fanShape(), "full"}} {
		t.Run(c.shape.name+", analyzed "+c.analyzed, func(t *testing.T) {
			t.Parallel()
			k := newKit(t)
			// As a worker does. PostgreSQL 18 ignores enable_seqscan on a table with one partition, and scans it while it is small.
			require.NoError(t, errorOf(k.EnsureHistory(t.Context())))
			work := func(op treeOperation, size int) serverWork {
				f := k.emptyFor(c.shape, size)
				analyze := func(when string) {
					if c.analyzed == when {
						k.exec(`ANALYZE coppice.jobs, coppice.dead_jobs, coppice.history, coppice.results, coppice.job_errors`)
					}
				}
				analyze("empty")
				run := op.prepare(f)
				analyze("full")
				return k.workOf(run)
			}
			for _, op := range slices.Concat(treeChanges(), restoreVariants(), treeReads()) {
				less, more := work(op, small), work(op, factor*small)
				t.Logf("%s: %+v, then %+v", op.name, less, more)
				assert.LessOrEqual(t, more.rows, 1.5*factor*less.rows, "%s: rows", op.name)
				if op.name == "run" { // each level has to wait for the one below
					assert.LessOrEqual(t, more.statements, factor*less.statements, "%s: statements", op.name)
				} else {
					assert.LessOrEqual(t, more.statements, 2*less.statements, "%s: statements", op.name)
				}
			}
		})
	}
}

func TestPlansKeptFromAnEmptyQueueCloseATreeWithoutReadingOtherJobs(t *testing.T) {
	t.Parallel()
	const others = 3_000
	k := newKit(t)
	w := k.worker()
	k.exec(`ALTER TABLE coppice.jobs SET (autovacuum_enabled = false); ANALYZE coppice.jobs, coppice.dead_jobs, coppice.results`)
	closeTwo := func(ctx context.Context, s *store.Store) error {
		ids := k.insert(combShape().build(3, tree.OnDead(tree.Fail)))
		k.dieOf(w, tree.DefaultQueue, "no such file")
		require.NoError(t, errorOf(s.Sweep(ctx, ids[0])))
		return errorOf(s.Cancel(ctx, k.insert(combShape().build(3))[0], store.ScopeBranch, me()))
	}
	fill := func(context.Context, *store.Store) error {
		wide := tree.New(task{})
		for range others {
			wide.Add(tree.New(task{}, tree.Queue("other")))
		}
		k.insert(wide)
		return nil
	}
	work := k.workOf(closeTwo, append(slices.Repeat([]scaleRun{closeTwo}, 6), fill)...)
	require.Less(t, work.rows, float64(others))
}

func TestClosingAChainCostsLessThanTenRestoresOfIt(t *testing.T) {
	t.Parallel()
	const depth = 150
	k := newKit(t)
	ops := treeChanges()
	work := func(name string) serverWork {
		op := ops[slices.IndexFunc(ops, func(op treeOperation) bool { return op.name == name })]
		return k.workOf(op.prepare(k.emptyFor(chainShape(), depth)))
	}
	restore := work("restore")
	for _, name := range []string{"cancel-tree", "fail-fast"} {
		closing := work(name)
		assert.Less(t, closing.rows, 10*restore.rows, "%s: rows", name)
		assert.Less(t, closing.statements, 10*restore.statements, "%s: statements", name)
	}
}
