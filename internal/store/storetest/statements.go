package storetest

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Recorder is a tracer that remembers every statement with its parameters.
type Recorder struct {
	mu   sync.Mutex // protects following fields
	Sent []Statement
}

func (r *Recorder) add(sql string, args []any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Sent = append(r.Sent, Statement{sql, args})
}

func (r *Recorder) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	r.add(q.SQL, q.Args)
	return ctx
}

func (r *Recorder) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (r *Recorder) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}

func (r *Recorder) TraceBatchQuery(_ context.Context, _ *pgx.Conn, q pgx.TraceBatchQueryData) {
	r.add(q.SQL, q.Args)
}

func (r *Recorder) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

// WithRecorder returns the store on a connection whose statements are remembered.
func (k *Fixture) WithRecorder() (*store.Store, *Recorder) {
	k.T.Helper()
	config, err := pgxpool.ParseConfig(k.DB.URL)
	require.NoError(k.T, err)
	r := &Recorder{}
	config.MaxConns, config.ConnConfig.Tracer = 1, r
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	k.T.Cleanup(pool.Close)
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	return s, r
}

// Node is what EXPLAIN says of one step of a plan.
type Node struct {
	Type     string `json:"Node Type"`
	Table    string `json:"Relation Name"`
	Index    string `json:"Index Name"`
	Cond     string `json:"Index Cond"`
	TIDCond  string `json:"TID Cond"`
	SubPlan  string `json:"Subplan Name"`
	Hit      int    `json:"Shared Hit Blocks"`
	Read     int    `json:"Shared Read Blocks"`
	Children []Node `json:"Plans"`
}

// Walk visits a plan.
func (n *Node) Walk(visit func(*Node)) {
	visit(n)
	for i := range n.Children {
		n.Children[i].Walk(visit)
	}
}

// Buffers is how many pages a plan touched, from above: what a CTE touched is counted for it and for whoever reads it.
func (n *Node) Buffers() int {
	total := n.Hit + n.Read
	n.Walk(func(sub *Node) {
		if strings.HasPrefix(sub.SubPlan, "CTE ") {
			total += sub.Hit + sub.Read
		}
	})
	return total
}

// Literals writes parameters as EXECUTE takes them.
func Literals(t testing.TB, args []any) string {
	t.Helper()
	if len(args) == 0 {
		return ""
	}
	types := pgtype.NewMap()
	types.RegisterDefaultPgType([]tree.ID(nil), "_int8")
	words := make([]string, len(args))
	for i, a := range args {
		if a == nil {
			words[i] = "NULL"
			continue
		}
		kind, ok := types.TypeForValue(a)
		require.True(t, ok, "%T", a)
		text, err := types.Encode(kind.OID, pgtype.TextFormatCode, a, []byte{}) // of a nil buffer it would make NULL of ""
		require.NoError(t, err)
		words[i] = "NULL"
		if text != nil {
			words[i] = "'" + strings.ReplaceAll(string(text), "'", "''") + "'"
		}
	}
	return "(" + strings.Join(words, ", ") + ")"
}

// MustExplain explains each statement of a transaction that was recorded, under the settings that the transaction made for
// itself, with the plan_cache_mode given; with analyze it also runs them, and takes them back.
func (k *Fixture) MustExplain(sent []Statement, mode string, analyze bool) map[string]*Node {
	k.T.Helper()
	plans := map[string]*Node{}
	tx, err := k.DB.Pool.Begin(k.T.Context())
	require.NoError(k.T, err)
	defer func() { require.NoError(k.T, tx.Rollback(context.WithoutCancel(k.T.Context()))) }()
	_, err = tx.Exec(k.T.Context(), "SET LOCAL plan_cache_mode = "+mode)
	require.NoError(k.T, err)
	for _, st := range sent {
		name := StatementName(st.SQL)
		switch settings := st.Settings(); {
		case settings != "":
			_, err = tx.Exec(k.T.Context(), settings)
			require.NoError(k.T, err)
			continue
		case name == "":
			continue // BEGIN and the like
		}
		how := "FORMAT JSON"
		if analyze {
			how = "ANALYZE, BUFFERS, TIMING OFF, FORMAT JSON"
		}
		plans[name] = Explain(k.T, tx, st, how)
	}
	return plans
}

// Settings is what a statement sets for the rest of its transaction, which it may begin too; "": nothing.
func (st Statement) Settings() string {
	at := strings.Index(st.SQL, "SELECT set_config")
	if at < 0 || len(st.Args) > 0 {
		return ""
	}
	return st.SQL[at:]
}

// Explain explains one statement in a transaction.
func Explain(t testing.TB, tx pgx.Tx, st Statement, how string) *Node {
	t.Helper()
	_, err := tx.Exec(t.Context(), "PREPARE explained AS "+st.SQL)
	require.NoError(t, err)
	p := ExplainPrepared(t, tx, "explained"+Literals(t, st.Args), how)
	_, err = tx.Exec(t.Context(), "DEALLOCATE explained")
	require.NoError(t, err)
	return p
}

// ExplainPrepared explains the execution of a prepared statement.
func ExplainPrepared(t testing.TB, tx pgx.Tx, execute, how string) *Node {
	t.Helper()
	var text []byte
	require.NoError(t, tx.QueryRow(t.Context(), "EXPLAIN ("+how+") EXECUTE "+execute).Scan(&text))
	var tops []struct{ Plan Node }
	require.NoError(t, json.Unmarshal(text, &tops))
	return &tops[0].Plan
}

// ExplainFixed explains one statement as plan_cache_mode says, under the fixed plan.
func (k *Fixture) ExplainFixed(st Statement, mode string) *Node {
	k.T.Helper()
	tx, err := k.DB.Pool.Begin(k.T.Context())
	require.NoError(k.T, err)
	defer func() { require.NoError(k.T, tx.Rollback(k.T.Context())) }()
	for _, text := range []string{"SET LOCAL plan_cache_mode = " + mode, FixedPlan()} {
		_, err = tx.Exec(k.T.Context(), text)
		require.NoError(k.T, err)
	}
	return Explain(k.T, tx, st, "FORMAT JSON")
}

// NewWithoutAutovacuum makes a database in which no statistics are made but by the test: everything below would otherwise depend on
// when autovacuum comes by.
func NewWithoutAutovacuum(t *testing.T) *Fixture {
	t.Helper()
	k := New(t)
	k.DisableAutovacuum()
	return k
}

// DisableAutovacuum keeps autovacuum from all tables that there are.
func (k *Fixture) DisableAutovacuum() {
	k.T.Helper()
	k.Exec(strings.ReplaceAll(DisableAutovacuumSQL, "{s}", "coppice"))
}

// DisableAutovacuumSQL keeps autovacuum, which makes statistics, from all tables of a schema.
const DisableAutovacuumSQL = `DO $$ DECLARE r regclass; BEGIN
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = '{s}'::regnamespace AND relkind = 'r' LOOP
			EXECUTE format('ALTER TABLE %s SET (autovacuum_enabled = false)', r);
		END LOOP;
	END $$;`

// NewSparse is NewWithoutAutovacuum with a tenth of the rows in a page, of indexes too: a few thousand rows have the pages of tens of
// thousands, and take a fraction of the time to make.
func NewSparse(t *testing.T) *Fixture {
	t.Helper()
	k := NewWithoutAutovacuum(t)
	k.Exec(`DO $$ DECLARE r regclass; BEGIN
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = 'coppice'::regnamespace AND relkind = 'r' LOOP
			EXECUTE format('ALTER TABLE %s SET (fillfactor = 10)', r);
		END LOOP;
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = 'coppice'::regnamespace AND relkind = 'i' LOOP
			EXECUTE format('ALTER INDEX %s SET (fillfactor = 10)', r);
		END LOOP;
	END $$`)
	return k
}

// HoldSnapshot keeps rows that are deleted from now on, and their index entries, until the test ends.
func (k *Fixture) HoldSnapshot() {
	k.T.Helper()
	old, err := k.DB.Pool.BeginTx(k.T.Context(), pgx.TxOptions{BeginQuery: `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1`})
	require.NoError(k.T, err)
	k.T.Cleanup(func() { require.NoError(k.T, old.Rollback(context.Background())) })
}

// SeedJobs fills a database: n ready jobs, n that are scheduled, n that are dead, each in trees of a hundred, and n results.
func (k *Fixture) SeedJobs(n int) {
	k.T.Helper()
	k.Exec(`
		WITH wood AS MATERIALIZED (
			SELECT i AS id, i - i % 101 AS root, nullif(i - i % 101, i) AS parent, i / 101 % 3 AS third
			FROM generate_series(1000 * 101, 1000 * 101 + 3 * $1::bigint) i
		), live AS (
			INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, round, pending, run_at, args)
			SELECT id, root, parent, CASE WHEN parent IS NULL THEN 'waiting' WHEN third = 0 THEN 'ready' ELSE 'scheduled' END, 'task',
				'crowd', (parent IS NULL)::int, 0, now() + (third * (id % 7 - 3)) * interval '1 hour', '{"some": "arguments"}'
			FROM wood WHERE third < 2 OR parent IS NULL
		), dead AS (
			INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args)
			SELECT id, root, parent, 'dead', 'task', 'crowd', 'fatal', '1' FROM wood WHERE third = 2 AND parent IS NOT NULL
		)
		INSERT INTO coppice.results (parent_id, child_id, round, kind, value)
		SELECT root, id + 1000000, 1, 'task', '{}' FROM wood`, n)
	// The counters follow the rows: the test ends in the invariant check like every other.
	k.Exec(`UPDATE coppice.jobs p SET
			pending = (SELECT count(*) FROM coppice.jobs c WHERE c.root_id = p.id AND c.parent_id = p.id),
			dead = (SELECT count(*) FROM coppice.dead_jobs c WHERE c.root_id = p.id AND c.parent_id = p.id)
		WHERE parent_id IS NULL AND queue = 'crowd'`)
	k.Exec(`SELECT setval('coppice.job_ids', 9000000)`)
}

// RequirePlan expects that a plan reaches tables through the given indexes alone, always with a condition on the index,
// and joins by nested loops.
func RequirePlan(t *testing.T, p *Node, want []string, of string) {
	t.Helper()
	got := map[string]bool{}
	p.Walk(func(n *Node) {
		switch {
		case n.Type == "Sort" && n.Children[0].Type == "CTE Scan": // of what the batch did, for array_agg(DISTINCT): from PostgreSQL 16 on it shows
		case strings.Contains(n.Type, "Join"), n.Type == "Hash", n.Type == "Sort":
			t.Errorf("%s: a %s", of, n.Type)
		case n.Type == "ModifyTable" || n.Type == "LockRows" || n.Table == "" || n.TIDCond != "":
		case n.Index == "":
			t.Errorf("%s: a %s of %s", of, n.Type, n.Table)
		case n.Cond == "":
			t.Errorf("%s: all of %s", of, n.Index)
		default:
			got[n.Index] = true
		}
	})
	require.Equal(t, want, slices.Sorted(maps.Keys(got)), of)
}

// StatementNames returns the names of the hot path's statements that were sent.
func (r *Recorder) StatementNames(s *store.Store) (names []string) {
	for _, st := range r.Sent {
		if name := StatementName(st.SQL); name != "" {
			names = append(names, name)
		}
	}
	return names
}
