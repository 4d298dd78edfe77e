package opsbench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/tests/consolebench"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testcpu"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testrelease"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// The databases that cases copy.
const (
	unanalyzed = "unanalyzed"
	crowded    = "crowded"
)

const notCounted = "&pg_stat_statements.track=none"

// firstID is above any other number in an operation's output, so that the ids can be found there.
const firstID = 7_000_000_000

func TestOperations(t *testing.T) {
	testspeed.Long(t)
	items := setting(t, "COPPICE_OPERATIONS_ITEMS", 20)
	b := newBench(t, setting(t, "COPPICE_OPERATIONS_UNRELATED", consolebench.MinRows))
	rows := map[bool][]row{} // by whether each item takes a call
	for _, op := range operations() {
		t.Run(op.name, func(t *testing.T) {
			for _, via := range op.interfaces() {
				t.Run(via.name, func(t *testing.T) {
					r := row{operation: op.name, via: via.name}
					t.Run(unanalyzed, func(t *testing.T) { r.unanalyzed = b.runCase(t, op, via, unanalyzed, items) })
					t.Run(crowded, func(t *testing.T) { r.crowded = b.runCase(t, op, via, crowded, items) })
					if r.cost() > 0 {
						rows[op.singly] = append(rows[op.singly], r)
					}
				})
			}
		})
	}
	fmt.Fprint(os.Stdout, legend, table("Many items in a call", rows[false]), table("A call for each item", rows[true]))
}

func setting(t *testing.T, name string, otherwise int) int {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(otherwise)))
	require.NoError(t, err, name)
	return n
}

// bench is a private server with the databases that cases copy.
type bench struct {
	binary string
	folder string
	server *pglocal.Server
	admin  *pgxpool.Pool // its statements are not counted
	copies int
}

func newBench(t *testing.T, unrelated int) *bench {
	t.Helper()
	b := &bench{binary: testrelease.CommandToMeasure(t), folder: t.TempDir()}
	options := pglocal.Options{Folder: testdb.ServerFolder(t), Force: true, Unsafe: true}
	start := func() {
		var err error
		b.server, err = pglocal.Start(t.Context(), options)
		require.NoError(t, err)
		b.admin, err = pgxpool.New(t.Context(), b.server.URL()+notCounted)
		require.NoError(t, err)
	}
	stop := func() {
		b.admin.Close()
		require.NoError(t, b.server.Close(context.Background()))
	}
	start()
	t.Cleanup(stop)
	b.exec(t, `CREATE EXTENSION pg_stat_statements`)
	b.exec(t, `ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements`)
	b.exec(t, `ALTER SYSTEM SET autovacuum = off`)
	stop()
	start()
	b.exec(t, `ALTER SYSTEM SET pg_stat_statements.track_planning = on`)
	b.exec(t, `SELECT pg_reload_conf()`)

	b.exec(t, `CREATE DATABASE `+unanalyzed)
	k := b.open(t, unanalyzed, "")
	runProgram(t, []string{"COPPICE_DATABASE_URL=" + k.DB.URL}, "", b.binary, "migrate", "up")
	_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(k))
	require.NoError(t, err)
	k.Pool().Close()

	b.copy(t, unanalyzed, crowded)
	k = b.open(t, crowded, "")
	require.NoError(t, consolebench.Load(t.Context(), k.Pool(), unrelated))
	k.SeedDue(unrelated, "-1 day")
	k.Exec(`VACUUM ANALYZE`)
	k.Pool().Close()
	return b
}

func (b *bench) exec(t *testing.T, sql string) {
	t.Helper()
	_, err := b.admin.Exec(context.WithoutCancel(t.Context()), sql) // it also runs in cleanups
	require.NoError(t, err)
}

func (b *bench) copy(t *testing.T, from, to string) {
	t.Helper()
	var version int
	require.NoError(t, b.admin.QueryRow(t.Context(), `SELECT current_setting('server_version_num')::int`).Scan(&version))
	sql := `CREATE DATABASE ` + to + ` TEMPLATE ` + from
	if version >= 15_00_00 {
		sql += ` STRATEGY FILE_COPY` // the default leaves pages to be written during the measurement
	}
	b.exec(t, sql)
}

func (b *bench) open(t *testing.T, database, params string) *storetest.Fixture {
	t.Helper()
	db := &testdb.DB{URL: b.server.URL() + "&dbname=" + database + params, Name: database, Schema: testdb.Schema}
	var err error
	db.Pool, err = pgxpool.New(t.Context(), db.URL)
	require.NoError(t, err)
	t.Cleanup(db.Pool.Close)
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	return &storetest.Fixture{Store: st, T: t, DB: db}
}

func (b *bench) runCase(t *testing.T, op operation, via way, data string, items int) sizes {
	t.Helper()
	b.copies++
	database := "case" + strconv.Itoa(b.copies)
	b.copy(t, data, database)
	t.Cleanup(func() { b.exec(t, `DROP DATABASE `+database+` WITH (FORCE)`) })
	s := newSite(t, b, database)
	s.Exec(`SELECT setval('coppice.job_ids', $1)`, firstID)

	items /= max(1, op.slower)
	items = min(items, cmp.Or(via.maxItems, items))
	var costs []cost
	for i, n := range []int{2, items / 10, items} {
		r := &run{site: s, queue: "run" + strconv.Itoa(i), n: max(2, n)}
		if op.given != nil {
			op.given(r)
		}
		if op.singly {
			r.n = max(1, r.n/via.singlyDivisor)
			r.ids = r.ids[:min(r.n, len(r.ids))]
		}
		require.False(t, op.changes != "" && r.count(op.changes) == r.n, "the check holds before the operation")
		work := via.prepare(r)
		costs = append(costs, b.measure(t, r.n, work))
		op.check(r)
	}
	if data == unanalyzed { // checking the unrelated jobs would take longer than all else
		testcheck.AssertInvariants(t, s.Store)
	}
	t.Logf("%v for %d items, and %v for %d%s", costs[1].cpu, costs[1].items, costs[2].cpu, costs[2].items, costs[2].costliest)
	return sizes{costs[1], costs[2]}
}

const statementsSQL = `SELECT sum(calls), sum(pages), string_agg(line, '' ORDER BY place) FILTER (WHERE place <= 6) FROM (
	SELECT calls, pages, row_number() OVER (ORDER BY total_plan_time + total_exec_time DESC) AS place,
		format(E'\n%5s calls, %5s ms, %4s plans, %5s ms to plan, %7s pages: %s', calls, round(total_exec_time), plans, round(total_plan_time),
			pages, left(regexp_replace(query, '\s+', ' ', 'g'), 160)) AS line
	FROM pg_stat_statements, LATERAL (SELECT shared_blks_hit + shared_blks_read AS pages) p) s`

func (b *bench) measure(t *testing.T, items int, work func()) cost {
	t.Helper()
	b.exec(t, `SELECT pg_stat_statements_reset()`)
	server := b.server.Info().PID
	before := testcpu.Of(server) + clientCPU(t)
	work()
	c := cost{items: items, cpu: clientCPU(t) + testcpu.Of(server) - before}
	require.NoError(t, b.admin.QueryRow(t.Context(), statementsSQL).Scan(&c.statements, &c.pages, &c.costliest))
	return c
}

// clientCPU returns what this process has used, together with the programs that it has waited for.
func clientCPU(t *testing.T) (used time.Duration) {
	t.Helper()
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		require.NoError(t, syscall.Getrusage(who, &usage))
		used += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return used
}
