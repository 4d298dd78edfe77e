package enqueue_test

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestEveryPathStoresTheSameRows compares all columns, ids and times aside. 399, 400 and 5,001 are on either side of
// where plans are streamed and where arrays are cut.
func TestEveryPathStoresTheSameRows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, keys := range []bool{false, true} {
		for _, n := range []int{1, 100, 399, 400, 5_001} {
			in := storetest.NewInserter(t)
			p := storetest.PlanOf(t, sampler(n, keys)...)
			// A pooler between makes pgx use one of the other modes. They differ in how arrays travel, which
			// the short plans show.
			modes := []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement}
			if n <= 100 {
				modes = append(modes, pgx.QueryExecModeCacheDescribe, pgx.QueryExecModeDescribeExec,
					pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol)
			}
			var want []string
			for _, path := range in.Paths(modes...) {
				in.Exec(`DELETE FROM coppice.jobs`)
				out, err := path.Insert(p)
				require.NoError(t, err, "%d by %s", n, path.Name)
				require.Len(t, out, n)
				// Plain comparisons: a hundred thousand assertions take longer than the inserts.
				for i, one := range out {
					parent := p.Specs[i].Parent
					if one.Duplicate || (parent >= 0 && out[parent].ID >= one.ID) {
						t.Fatalf("node %d of %d by %s: %+v, parent %d", i, n, path.Name, one, parent)
					}
				}
				got := in.Rows()
				require.Len(t, got, n)
				if want == nil {
					want = got
					continue
				}
				if i := firstDifference(want, got); i >= 0 {
					require.Equal(t, want[i], got[i], "row %d of %d by %s", i, n, path.Name)
				}
			}
		}
	}
}

// firstDifference is the place of the first difference of two slices of one length; -1: they are equal.
func firstDifference(a, b []string) int {
	for i := range a {
		if a[i] != b[i] {
			return i
		}
	}
	return -1
}

// TestAnInsertWithoutTablesSaysWhatToRun is for programs that only insert: they start no worker that would say so.
func TestAnInsertWithoutTablesSaysWhatToRun(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	_, err := in.DB.Pool.Exec(t.Context(), `CREATE SCHEMA bare`)
	require.NoError(t, err)
	large := tree.New(storetest.Item{}).Add()
	for range 500 {
		large.Add(tree.New(storetest.Item{}))
	}
	for _, schema := range []string{"nowhere", "bare"} {
		s, err := store.New(in.DB.Pool, schema)
		require.NoError(t, err)
		for _, node := range []*tree.Node{tree.New(storetest.Item{}), tree.New(storetest.Item{}, tree.Dedup("key")), large} {
			plan, err := tree.NewPlan(node)
			require.NoError(t, err)
			_, err = s.Insert(t.Context(), plan)
			var missing *migrations.MissingError
			require.ErrorAs(t, err, &missing)
			require.ErrorContains(t, err, "coppice migrate up --schema "+schema)
		}
	}
}
