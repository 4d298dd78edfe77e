//go:build unix

package chaos_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// The kills include one after the commit, whose response is then lost.
func TestKillAfterAnyStatementIsAtomic(t *testing.T) { //nolint:tparallel // the operations share a database
	testspeed.Long(t)
	t.Parallel()
	atEveryStatement(t, "a client is killed after each statement of an operation in turn", func(int) []string { return []string{""} })
}

func TestConflictAtAnyStatementIsRetried(t *testing.T) { //nolint:tparallel // the operations share a database
	testspeed.Long(t)
	t.Parallel()
	codes := []string{"40001", "40P01"}
	atEveryStatement(t, "each statement of an operation in turn fails with 40001, and with 40P01", func(n int) []string {
		return byMode(codes[n%2:][:1], codes)
	})
}

// atEveryStatement runs each operation with a fault at its first statement, then at its second, and so on, always on
// the same rows. It compares all tables with those of a run without a fault. codes returns the faults for the nth
// statement, as in injector.code.
func atEveryStatement(t *testing.T, name string, codes func(n int) []string) {
	t.Helper()
	db := testdb.New(t)
	w := newInjector(t, db)
	faulty, err := store.New(w.pool, db.Schema)
	require.NoError(t, err)
	direct, err := store.New(open(t, db.URL, 1), db.Schema)
	require.NoError(t, err)
	row, jobs := &fault{t: t, name: name, pool: db.Pool}, 0
	s := newFixture(t, direct)
	for _, op := range operations() {
		t.Run(op.name, func(t *testing.T) {
			if op.long && !long() {
				t.Skip("make chaos runs it")
			}
			s.t = t
			call := s.reset(op)
			before := s.rows()
			require.NoError(t, call(direct))
			after := s.rows()
			require.NotEqual(t, before, after, "the operation changes something")
			testcheck.AssertInvariants(t, direct)
			for n, reached := 1, false; ; n++ {
				for _, code := range codes(n) {
					call = s.reset(op)
					w.arm(n, code)
					err := call(faulty)
					got := s.rows()
					if !w.fired {
						require.NoError(t, err)
						require.Equal(t, after, got)
						require.True(t, reached, "the faults went as far as the commit")
						t.Logf("%d statements", n-1)
						return
					}
					row.times++
					jobs += s.jobs
					done := slices.Equal(got, after)
					reached = reached || done
					if err != nil && code != "" {
						require.True(t, w.standalone, "a transaction was not retried after statement %d: %v", n, err)
						require.ErrorContains(t, err, code)
					}
					switch {
					case err == nil:
						require.Equal(t, after, got, "success was reported after a fault at statement %d", n)
						continue
					case done && op.adds:
						continue
					case done:
					case op.parts && !slices.Equal(got, before):
						testcheck.AssertInvariants(t, direct)
					default:
						require.Equal(t, before, got, "a partial write remains after a fault at statement %d", n)
					}
					require.NoError(t, call(direct), "repeated after a fault at statement %d", n)
					require.Equal(t, after, s.rows(), "repeated after a fault at statement %d", n)
				}
			}
		})
	}
	row.report(jobs, 0)
	db.AssertNoDeadlocks(t)
}

// fixture is a schema in which the same rows can be created repeatedly.
type fixture struct {
	*store.Store
	t           *testing.T
	empty, dump string // SQL
	jobs        int    // inserted since reset
}

func newFixture(t *testing.T, st *store.Store) *fixture {
	t.Helper()
	s := &fixture{Store: st, t: t}
	s.exec(`ALTER TABLE coppice.jobs ALTER claim_seq SET DEFAULT 0`) // instead of a random number
	require.NoError(t, s.Pool().QueryRow(t.Context(), `
		SELECT string_agg(format(CASE relkind WHEN 'S' THEN 'SELECT setval(%L, %s)' ELSE 'DELETE FROM %s' END,
				oid::regclass, n * 1000000000), ';' ORDER BY relhastriggers DESC), -- triggers write to the other tables
			string_agg(format('SELECT %L || json_strip_nulls(to_json(r)) FROM %s r', relname, oid::regclass), ' UNION ALL ')
				FILTER (WHERE relkind <> 'S')
		FROM (SELECT *, row_number() OVER () AS n FROM pg_class
			WHERE relnamespace = 'coppice'::regnamespace AND relkind IN ('r', 'p', 'S')
				AND NOT relispartition) AS c`).Scan(&s.empty, &s.dump))
	return s
}

// reset empties the schema and prepares an operation.
func (s *fixture) reset(op operation) storeCall {
	s.exec(s.empty)
	s.jobs = 0
	return op.prepare(s)
}

// rows lists the rows of all tables, normalized so that two correct runs are equal. A time becomes "true", and an id
// becomes its rank, because a rollback leaves gaps. Duplicate unpark requests (table marks) have no effect, so they
// count as one.
func (s *fixture) rows() []string {
	rows, err := s.Pool().Query(s.t.Context(), `WITH tables(r) AS (`+s.dump+`)
		SELECT regexp_replace(r, '"20[0-9-]+T[^"]+"', 'true', 'g') FROM tables WHERE r NOT LIKE 'marks%'
		UNION ALL SELECT DISTINCT regexp_replace(r, '"id":[0-9]+,', '') FROM tables WHERE r LIKE 'marks%'`)
	require.NoError(s.t, err)
	all, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(s.t, err)
	text := strings.Join(all, "\n")
	numbers := strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
	ids := slices.DeleteFunc(numbers, func(n string) bool { return len(n) < 10 }) // each sequence starts at a different billion
	slices.Sort(ids)
	var ranks []string
	for rank, id := range slices.Compact(ids) {
		ranks = append(ranks, id, fmt.Sprint("#", rank))
	}
	return slices.Sorted(strings.SplitSeq(strings.NewReplacer(ranks...).Replace(text), "\n"))
}

func (s *fixture) exec(sql string) {
	s.t.Helper()
	_, err := s.Pool().Exec(s.t.Context(), sql)
	require.NoError(s.t, err)
}
