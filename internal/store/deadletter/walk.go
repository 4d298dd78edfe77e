package deadletter

import (
	"strings"

	sq "github.com/Masterminds/squirrel"
)

// deadPart is a range of an index on dead letters d, defined by fixed leading columns that are followed by failed_at
// and id. It is scanned from one end until a page is full.
//
// Both the start condition and the order use the whole key. With queue = $1, the index over all queues would also
// provide the order, and if one queue holds nearly all rows the planner may scan that index for the few of another.
//
// The end is not a scan condition, because PostgreSQL would continue through the rest of the index unless the first
// column alone ends the scan. Instead, rows past the end bypass the rest of the filter and fill the page, and are
// removed afterward.
type deadPart struct {
	columns []string // each with "d." in front
	is      string   // their values
	args    []any    // parameters of the values
	size    string   // number of rows, if known, which limits the scan
}

// keys compares d's index key with a key in the part. If key is nil, it compares only the leading columns, inclusively.
func (p deadPart) keys(than string, key *DeadKey) sq.Sqlizer {
	columns := strings.Join(p.columns, ", ")
	if key == nil {
		return sq.Expr("("+columns+") "+than+"= ("+p.is+")", p.args...)
	}
	return sq.Expr("("+columns+", d.failed_at, d.id) "+than+" ("+p.is+", ?, ?)", append(append([]any{}, p.args...), key.FailedAt, int64(key.ID))...)
}

// order returns the index order or its reverse.
func (p deadPart) order(oldestFirst bool) []string {
	out := append(append([]string{}, p.columns...), "d.failed_at", "d.id")
	if !oldestFirst {
		for i := range out {
			out[i] += " DESC"
		}
	}
	return out
}

// walk selects the part's first dead letters that lie between two keys and match rest, possibly followed by rows past
// the end. inside is the condition on d that excludes those.
func (p deadPart) walk(rest sq.And, first, last *DeadKey, oldestFirst bool, limit int) (walk sq.SelectBuilder, inside sq.Sqlizer) {
	start, inside := p.keys("<", last), p.keys(">", first)
	if oldestFirst {
		start, inside = inside, start
	}
	walk = sq.Select("*, ctid").From("{s}.dead_jobs d").Where(start)
	if len(rest) > 0 {
		walk = walk.Where(sq.Or{sq.ConcatExpr("NOT ", inside), rest})
	}
	end := "LIMIT ?"
	if p.size != "" {
		end = "LIMIT least(?, " + p.size + ")"
	}
	return walk.OrderBy(p.order(oldestFirst)...).Suffix(end, limit), inside
}
