package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// addNodes inserts a tree, and returns its IDs as arguments.
func (f *fixture) addNodes(root *tree.Node) []string {
	f.t.Helper()
	plan, err := tree.NewPlan(root)
	require.NoError(f.t, err)
	rows, err := f.store.Insert(f.t.Context(), plan)
	require.NoError(f.t, err)
	return pgdb.Column(rows, func(r store.Inserted) string { return r.ID.String() })
}

func TestAPlanCountsAllJobsThatEndWithTheSelectedOnes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	node := func(options ...tree.Option) *tree.Node { return tree.New(testJob{}, options...) }
	sixJobs := func(policy tree.Option) []string {
		return f.addNodes(node(policy).Add(node(), node(), node().Add(node(), node())))
	}

	ids := sixJobs(tree.OnMissing(tree.MissingCancel))
	require.Contains(t, f.run("job", "cancel", ids[1], "--dry-run").ok(), "5 other jobs cannot run")
	require.Contains(t, f.run("job", "cancel", ids[3], "--below", "--dry-run").ok(), "3 other jobs cannot run")
	many := readJSON[view.JobBulk](f.run("job", "cancel", ids[1], ids[4], "--dry-run", "--json"))
	require.EqualValues(t, 4, many.Above.Cancelled)
	require.Zero(t, many.Above.Run, "the parent of the second job is cancelled with the root")
	require.Equal(t, 6, readJSON[view.JobAction](f.run("job", "cancel", ids[1], "--yes", "--json")).Changed)

	ids = sixJobs(tree.OnMissing(tree.MissingCancel))
	require.Zero(t, readJSON[view.JobAction](f.run("job", "dead-letter", ids[1], "--yes", "--json")).Failing)
	require.Contains(t, f.run("dlq", "delete", ids[1], "--dry-run").ok(), "5 other jobs cannot run")
	require.Regexp(t, `\b5 (other )?jobs`, f.run("dlq", "dismiss", ids[1], "--dry-run").ok())

	ids = sixJobs(tree.OnDead(tree.Fail))
	require.Contains(t, f.run("job", "dead-letter", ids[3], "--below", "--dry-run").ok(), "3 other jobs would fail too")
	died := readJSON[view.JobAction](f.run("job", "dead-letter", ids[1], "--yes", "--json"))
	require.EqualValues(t, 5, died.Failing)
	require.Equal(t, 6, died.Changed)

	ids = f.addNodes(node().Add(node(tree.Key("a")), node(tree.Key("b"), tree.After("a")).Add(node(), node()), node()))
	cancelled := readJSON[view.JobAction](f.run("job", "cancel", ids[1], "--yes", "--json"))
	require.GreaterOrEqual(t, cancelled.Changed, 4)
	require.EqualValues(t, cancelled.Changed-1, cancelled.Above.Cancelled, "a dependent has descendants")
}
