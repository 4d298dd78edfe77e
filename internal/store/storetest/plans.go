package storetest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// DeadScans lists how a plan reads dead_jobs.
func (p Plan) DeadScans() []string {
	var out []string
	for scan := range maps.Keys(p.Scans()) {
		if strings.Contains(scan, "dead_jobs") {
			out = append(out, scan)
		}
	}
	slices.Sort(out)
	return out
}

func (f *Tables) CountListed(filter store.DeadFilter, page store.DeadPage) int {
	f.t.Helper()
	got, _, err := f.DeadLetters(f.t.Context(), filter, page)
	require.NoError(f.t, err)
	return len(got)
}

// Positions lists the live jobs that meet a condition, in queue order.
func (k *Fixture) Positions(where string, args ...any) []store.Position {
	k.T.Helper()
	rows, err := k.DB.Pool.Query(k.T.Context(), `SELECT priority, run_at, id FROM coppice.jobs WHERE `+where+` ORDER BY 1, 2, 3`, args...)
	require.NoError(k.T, err)
	places, err := pgx.CollectRows(rows, pgx.RowToStructByPos[store.Position])
	require.NoError(k.T, err)
	return places
}

// PointRanges returns a range for each position.
func PointRanges(places ...store.Position) []store.Range {
	ranges := make([]store.Range, len(places))
	for i, p := range places {
		ranges[i].Only = p
	}
	return ranges
}

// Sorts reports whether the plan sorts anywhere.
func (p Plan) Sorts() bool {
	if p.Type == "Sort" || p.Type == "Incremental Sort" {
		return true
	}
	for _, sub := range p.Children {
		if sub.Sorts() {
			return true
		}
	}
	return false
}

// RowsRead is how many rows the plan's scans read, of a plan that was run.
func (p Plan) RowsRead() int {
	if len(p.Children) == 0 {
		return int(p.Rows + p.Removed)
	}
	n := 0
	for _, sub := range p.Children {
		n += sub.RowsRead()
	}
	return n
}

// PagesOf runs each query again, behind the settings it was sent behind, and says how many pages it touched.
func (k *Fixture) PagesOf(sent []Statement) map[string]int {
	k.T.Helper()
	return k.PagesWithMode(sent, "force_generic_plan")
}

// PagesWithMode is pagesOf for a plan_cache_mode.
func (k *Fixture) PagesWithMode(sent []Statement, mode string) map[string]int {
	k.T.Helper()
	pages := map[string]int{}
	tx, err := k.DB.Pool.Begin(k.T.Context())
	require.NoError(k.T, err)
	defer func() { require.NoError(k.T, tx.Rollback(k.T.Context())) }()
	for _, st := range sent {
		word, _, _ := strings.Cut(strings.TrimSpace(st.SQL), " ")
		ends := strings.EqualFold(word, "begin") || strings.EqualFold(word, "commit")
		if ends {
			_, err = tx.Exec(k.T.Context(), `SAVEPOINT each; RESET ALL; SET LOCAL plan_cache_mode = `+mode)
			require.NoError(k.T, err)
		}
		settings := st.Settings()
		if settings != "" {
			_, err = tx.Exec(k.T.Context(), settings)
			require.NoError(k.T, err)
		}
		if ends || settings != "" {
			continue
		}
		pages[st.SQL] = max(pages[st.SQL], Explain(k.T, tx, st, "ANALYZE, BUFFERS, TIMING OFF, FORMAT JSON").Buffers())
	}
	return pages
}

// Plan is what EXPLAIN says of one node.
type Plan struct {
	Type     string `json:"Node Type"`
	Table    string `json:"Relation Name"`
	Index    string `json:"Index Name"`
	Children []Plan `json:"Plans"`

	// Only of a plan that was run: how many rows the node gave, and how many it read in vain.
	// From PostgreSQL 18 on they are averages of the node's loops, with fractions.
	Rows    float64 `json:"Actual Rows"`
	Removed float64 `json:"Rows Removed by Filter"`
	// Hit and Read are how many pages the node touched, those below it included. What an index walks past in vain shows here alone.
	Hit  int `json:"Shared Hit Blocks"`
	Read int `json:"Shared Read Blocks"`
}

// Scans lists how a plan reads its tables: the index where there is one, "seq scan of" and the table otherwise.
// A partition's index counts as the partitioned table's.
func (p Plan) Scans() map[string]bool {
	out := map[string]bool{}
	switch index := p.name(); {
	case index != "":
		out[index] = true
	case p.Type == "Bitmap Heap Scan" && p.Children[0].name() == "history_id":
		// One id has one row, whatever the planner believes: a bitmap of it is as good as the index.
	case p.Table != "":
		out[strings.ToLower(p.Type)+" of "+p.Table] = true
	}
	for _, sub := range p.Children {
		maps.Copy(out, sub.Scans())
	}
	return out
}

// name is the node's index. PostgreSQL names a partition's indexes after the partition and the columns.
func (p Plan) name() string {
	columns, ok := strings.CutPrefix(p.Index, "history_")
	if !ok {
		return p.Index
	}
	_, columns, _ = strings.Cut(columns, "_")
	switch columns {
	case "id_idx":
		return "history_id"
	case "id_idx1":
		return "history_roots"
	case "root_id_parent_id_id_idx":
		return "history_tree"
	}
	return p.Index
}

// ExplainLast explains the query that the store sent last, behind what it sent before it in the same transaction,
// with the parameters' values known and as a generic plan.
func (f *Tables) ExplainLast() (custom, generic Plan) {
	f.t.Helper()
	return f.explainLastWith("")
}

// AnalyzeLast is planOfLast of plans that were run.
func (f *Tables) AnalyzeLast() (custom, generic Plan) {
	f.t.Helper()
	return f.explainLastWith("ANALYZE, BUFFERS, ")
}

// explainLastWith is planOfLast with more options of EXPLAIN, each with a comma behind.
func (f *Tables) explainLastWith(options string) (custom, generic Plan) {
	f.t.Helper()
	last := f.Last.Load()
	require.NotNil(f.t, last)
	sent := *last
	if len(sent) > 1 { // begin, settings, query, commit
		sent = sent[1 : len(sent)-1]
	}
	return f.MustExplain(sent, options, "force_custom_plan"), f.MustExplain(sent, options, "force_generic_plan")
}

// MustExplain explains the last of the statements behind the others.
func (f *Tables) MustExplain(sent []Statement, options, mode string) Plan {
	f.t.Helper()
	query := sent[len(sent)-1]
	call := ""
	if len(query.Args) > 0 {
		values := make([]string, len(query.Args))
		for i, a := range query.Args {
			values[i] = constant(a)
		}
		call = "(" + strings.Join(values, ", ") + ")"
	}
	tx, err := f.Pool().Begin(f.t.Context())
	require.NoError(f.t, err)
	defer func() { require.NoError(f.t, tx.Rollback(f.t.Context())) }()
	for _, before := range sent[:len(sent)-1] {
		_, err = tx.Exec(f.t.Context(), before.SQL, before.Args...)
		require.NoError(f.t, err)
	}
	_, err = tx.Exec(f.t.Context(), "SET LOCAL plan_cache_mode = "+mode)
	require.NoError(f.t, err)
	_, err = tx.Exec(f.t.Context(), "PREPARE explained AS "+query.SQL)
	require.NoError(f.t, err)
	var text []byte
	ask := "EXPLAIN (" + options + "FORMAT JSON) EXECUTE explained" + call
	require.NoError(f.t, tx.QueryRow(f.t.Context(), ask).Scan(&text))
	_, err = tx.Exec(f.t.Context(), "DEALLOCATE explained")
	require.NoError(f.t, err)
	var tops []struct{ Plan Plan }
	require.NoError(f.t, json.Unmarshal(text, &tops))
	return tops[0].Plan
}

// constant writes a parameter as SQL.
func constant(a any) string {
	switch a := a.(type) {
	case time.Time:
		return "'" + a.Format(time.RFC3339Nano) + "'"
	case []string:
		return "'{" + strings.Join(a, ",") + "}'"
	}
	return fmt.Sprintf("'%v'", a)
}

// TreeShape builds a tree whose finalizers have the given options.
type TreeShape struct {
	Name  string
	Build func(size int, options ...tree.Option) *tree.Node
}

// ChainShape has size levels of one job each.
func ChainShape() TreeShape {
	return TreeShape{"chain", func(size int, options ...tree.Option) *tree.Node {
		node := tree.New(Task{})
		for range size - 1 {
			node = tree.New(Task{}, options...).Add(node)
		}
		return node
	}}
}

type ScaleRun func(ctx context.Context, s *store.Store) error

// ServerWork counts what the server executes for a store.
type ServerWork struct {
	Statements int
	Rows       float64 // produced or discarded, summed over all plan nodes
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

// WorkOf returns the work of an operation. The runs in before precede it on the same new connection, to which
// auto_explain reports every plan that is executed.
func (k *Fixture) WorkOf(run ScaleRun, before ...ScaleRun) (work ServerWork) {
	k.T.Helper()
	config, err := pgxpool.ParseConfig(k.DB.Admin) // LOAD needs a superuser
	require.NoError(k.T, err)
	config.MaxConns = 1
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		return ErrorOf(conn.Exec(ctx, `LOAD 'auto_explain'; SET auto_explain.log_min_duration = 0; SET auto_explain.log_analyze = on;
			SET auto_explain.log_timing = off; SET auto_explain.log_format = json; SET auto_explain.log_level = notice`))
	}
	config.ConnConfig.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) {
		var report struct{ Plan executedNode }
		_, text, _ := strings.Cut(notice.Message, "plan:")
		assert.NoError(k.T, json.Unmarshal([]byte(text), &report), notice.Message)
		work.Statements++
		work.Rows += report.Plan.rows()
	}
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	defer pool.Close()
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	for _, run := range append(before, run) {
		work = ServerWork{}
		require.NoError(k.T, run(k.T.Context(), s))
	}
	return work
}
