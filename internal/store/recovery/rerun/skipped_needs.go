package rerun

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// These statements use jobs_tree and jobs_pkey, and lock only rows that the transaction has inserted.
const (
	liveStepsSQL = `SELECT id, coalesce(child_key, ''), ` + jobsql.After + `, coalesce(meta ->> '` + reserved.Needs + `', '[]')
		FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id = $1::bigint`
	// setNeedsSQL keeps the metadata compact and sorted.
	setNeedsSQL = `UPDATE {s}.jobs j SET meta = (
			SELECT ('{' || string_agg(to_json(key)::text || ':' || value::text, ',' ORDER BY key COLLATE "C") || '}')::json FROM (
				SELECT * FROM json_each(j.meta) WHERE key <> '` + reserved.Needs + `' UNION ALL SELECT '` + reserved.Needs + `', to_json($2::text)) e)
		WHERE id = $1::bigint`
)

// liveStep is a row of liveStepsSQL.
type liveStep struct {
	id    tree.ID
	after []string
	needs []string // each as JSON
}

// passOnNeeds makes the dependents of the steps to skip wait for the repeated work that those steps need. A skipped step ends at once,
// so they would otherwise run on the old data.
func (d *draft) passOnNeeds(ctx context.Context) error {
	if len(d.Skip) == 0 || len(d.upstreams) == 0 {
		return nil
	}
	var running []liveStep
	skipped := map[string]liveStep{}
	err := pgdb.QueryTx(ctx, d.tx, d.db.SQL(liveStepsSQL), []any{int64(d.out.Tree)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var s liveStep
		var key, declared string
		if err := row.Scan(&s.id, &key, &s.after, &declared); err != nil {
			return err
		}
		var needs []json.RawMessage
		err := json.Unmarshal([]byte(declared), &needs)
		s.needs = pgdb.Column(needs, func(need json.RawMessage) string { return string(need) })
		if slices.Contains(d.Skip, key) {
			s.needs = slices.DeleteFunc(s.needs, func(need string) bool { return !d.isRepeated(need) })
			skipped[key] = s
		} else {
			running = append(running, s)
		}
		return err
	}))
	if err != nil {
		return err
	}
	for _, s := range running {
		own := len(s.needs)
		for i := 0; i < len(s.after); i++ {
			s.needs = appendNew(s.needs, skipped[s.after[i]].needs)
			s.after = appendNew(s.after, skipped[s.after[i]].after)
		}
		if len(s.needs) == own {
			continue
		}
		if err := d.db.ExecTx(ctx, d.tx, setNeedsSQL, int64(s.id), "["+strings.Join(s.needs, ",")+"]"); err != nil {
			return err
		}
	}
	return nil
}

func (d *draft) isRepeated(need string) bool {
	var of struct{ Schedule string }
	return json.Unmarshal([]byte(need), &of) == nil && slices.Contains(d.upstreams, of.Schedule)
}

func appendNew(list, more []string) []string {
	return append(list, pgdb.Without(more, func(item string) bool { return slices.Contains(list, item) })...)
}
