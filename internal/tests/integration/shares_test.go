package integration_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestASharePassesToAddedChildrenReplacementsAndFailureJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	job := func(options ...tree.Option) *tree.Node { return tree.New(storetest.Task{}, options...) }
	shares := func() string {
		return k.QueryText(`SELECT string_agg(coalesce(meta ->> 'coppice.share', '-'), ' ' ORDER BY id) FROM coppice.jobs`)
	}
	root := k.MustInsert(job(tree.Share("a"), tree.Open(0), tree.OnFailure(job().Add(job(), job(tree.Share("c")).Add(job())))))[0]
	k.MustAddChildren(root, job(tree.Dedup("go")), job(tree.Dedup("sql")), job(tree.Share("b")).Add(job()))
	require.Equal(t, "a a a b b", shares())

	k.MustInsert(job(tree.Dedup("go"), tree.OnDuplicate(tree.Replace)))
	k.Exec(`SELECT coppice.insert_job('task', dedup_key => 'sql', on_duplicate => 'replace')`)
	require.Equal(t, "a a a b b", shares())

	k.MustCancel(root, store.ScopeTree)
	k.Exec(`SELECT coppice.insert_job('task', options => '{"share": "d"}')`)
	require.Equal(t, "a a c c d", shares())
}
