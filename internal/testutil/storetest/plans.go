package storetest

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Node is one node of a query plan, as EXPLAIN reports it.
type Node struct {
	Type     string `json:"Node Type"`
	Table    string `json:"Relation Name"`
	Index    string `json:"Index Name"`
	Cond     string `json:"Index Cond"`
	TIDCond  string `json:"TID Cond"`
	SubPlan  string `json:"Subplan Name"`
	Children []Node `json:"Plans"`

	// With ANALYZE: the rows that the node returned, and those that its filter removed. From PostgreSQL 18 on they are
	// fractional averages over the node's loops.
	Rows    float64 `json:"Actual Rows"`
	Removed float64 `json:"Rows Removed by Filter"`
	// With BUFFERS: the pages that the node and its children touched. Index entries that a scan skips show only here.
	Hit  int `json:"Shared Hit Blocks"`
	Read int `json:"Shared Read Blocks"`
}

// Walk visits the node and all its descendants.
func (n *Node) Walk(visit func(*Node)) {
	visit(n)
	for i := range n.Children {
		n.Children[i].Walk(visit)
	}
}

// Buffers returns an upper bound on the pages that a plan touched. A CTE's pages count both for the CTE and for its reader.
func (n *Node) Buffers() int {
	total := n.Hit + n.Read
	n.Walk(func(sub *Node) {
		if strings.HasPrefix(sub.SubPlan, "CTE ") {
			total += sub.Hit + sub.Read
		}
	})
	return total
}

// RowsRead returns the number of rows that the scans of an executed plan read.
func (n *Node) RowsRead() int {
	if len(n.Children) == 0 {
		return int(n.Rows + n.Removed)
	}
	total := 0
	for _, sub := range n.Children {
		total += sub.RowsRead()
	}
	return total
}

// Sorts reports whether the plan sorts anywhere.
func (n *Node) Sorts() bool {
	if n.Type == "Sort" || n.Type == "Incremental Sort" {
		return true
	}
	for _, sub := range n.Children {
		if sub.Sorts() {
			return true
		}
	}
	return false
}

// Scans returns how a plan reads its tables: the index name if there is one, and otherwise a text such as "seq scan of jobs". A
// partition's index counts as the partitioned table's.
func (n *Node) Scans() map[string]bool {
	out := map[string]bool{}
	switch index := n.indexName(); {
	case index != "":
		out[index] = true
	case n.Type == "Bitmap Heap Scan" && n.Children[0].indexName() == "history_id":
		// An id matches one row, whatever the planner estimates, so a bitmap scan is as good as an index scan.
	case n.Table != "":
		out[strings.ToLower(n.Type)+" of "+n.Table] = true
	}
	for _, sub := range n.Children {
		maps.Copy(out, sub.Scans())
	}
	return out
}

// DeadScans returns the scans of dead_jobs, sorted.
func (n *Node) DeadScans() []string {
	var out []string
	for scan := range maps.Keys(n.Scans()) {
		if strings.Contains(scan, "dead_jobs") {
			out = append(out, scan)
		}
	}
	slices.Sort(out)
	return out
}

// indexName returns the node's index. PostgreSQL names a partition's indexes after the partition and the columns.
func (n *Node) indexName() string {
	columns, ok := strings.CutPrefix(n.Index, "history_")
	if !ok {
		return n.Index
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
	return n.Index
}

// RequirePlan requires that a plan reads tables only through the given indexes, always with an index condition, and joins only by
// nested loops.
func RequirePlan(t *testing.T, p *Node, want []string, label string) {
	t.Helper()
	got := map[string]bool{}
	p.Walk(func(n *Node) {
		switch {
		case n.Type == "Sort" && n.Children[0].Type == "CTE Scan":
			// The sort of the batch's own rows for array_agg(DISTINCT), which PostgreSQL 16 and later show.
		case strings.Contains(n.Type, "Join"), n.Type == "Hash", n.Type == "Sort":
			t.Errorf("%s: a %s", label, n.Type)
		case n.Type == "ModifyTable" || n.Type == "LockRows" || n.Table == "" || n.TIDCond != "":
		case n.Index == "":
			t.Errorf("%s: a %s of %s", label, n.Type, n.Table)
		case n.Cond == "":
			t.Errorf("%s: a full scan of %s", label, n.Index)
		default:
			got[n.Index] = true
		}
	})
	require.Equal(t, want, slices.Sorted(maps.Keys(got)), label)
}
