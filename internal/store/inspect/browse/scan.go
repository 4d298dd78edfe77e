package browse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// tablesOf returns the tables that hold jobs in the given states. Nil means all.
func tablesOf(states []tree.State) (tables []string) {
	if states == nil || slices.ContainsFunc(states, tree.State.Live) {
		tables = append(tables, "jobs")
	}
	if states == nil || slices.Contains(states, tree.Dead) {
		tables = append(tables, "dead_jobs")
	}
	if states == nil || slices.Contains(states, tree.Completed) || slices.Contains(states, tree.Cancelled) {
		tables = append(tables, "history")
	}
	return tables
}

func checkStates(states []tree.State) error {
	for _, state := range states {
		if !slices.Contains(tree.States(), state) {
			return fmt.Errorf("%w: unknown state %q", jobsql.ErrBadFilter, clip.String(string(state), tree.MaxKindBytes))
		}
	}
	return nil
}

// unionOf repeats a query for each table, which replaces {table}.
func unionOf(tables []string, query string) string {
	return strings.Join(pgdb.Column(tables, func(table string) string {
		return "(" + strings.ReplaceAll(query, "{table}", "{s}."+table) + ")"
	}), " UNION ALL ")
}

// rowOf selects columns of one job, wherever it is (jobs_pkey, dead_jobs_pkey, history_id).
func rowOf(columns, id string) string {
	return "(" + unionOf(tablesOf(nil), "SELECT "+columns+" FROM {table} WHERE id = "+id) + " LIMIT 1)"
}

// scanned is the result of a scan.
type scanned struct {
	Matches  []int64 // in the order of the scan
	Examined int
	First    int64 // the first job examined
	Last     int64 // the last
}

// scan merges one index range of each table. query selects id and matches from {table}, in the given order. The scan
// ends after limit rows, which is a parameter's placeholder. It reads one snapshot, so it sees a moving job once.
func scan(ctx context.Context, db *pgdb.DB, tables []string, query, order, limit string, args ...any) (scanned, error) {
	bound := " ORDER BY " + order + " LIMIT " + limit
	ends := "coalesce(min(id), 0), coalesce(max(id), 0)"
	if strings.HasSuffix(order, "DESC") {
		ends = "coalesce(max(id), 0), coalesce(min(id), 0)"
	}
	return pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[scanned],
		`SELECT array_agg(id ORDER BY `+order+`) FILTER (WHERE matches), count(*), `+ends+`
		FROM (SELECT * FROM (`+unionOf(tables, query+bound)+`) u`+bound+`) w`, args...)
}

func toIDs(ids []int64) []tree.ID {
	return pgdb.Column(ids, func(id int64) tree.ID { return tree.ID(id) })
}
