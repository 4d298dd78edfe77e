//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestClusterSearchesCountsAndExportsCoverAllNodes(t *testing.T) {
	t.Parallel()
	r := newClusterReader(t)
	run := func(flags string) result { return r.run(strings.Fields("job search --where args.site=7 " + flags)...) }
	var newest []tree.ID
	for _, i := range []int{2, 0, 0, 1, 2} {
		k := r.nodes[i]
		k.MustInsert(storetest.Tasks(1, tree.Queue("secret"))...)
		newest = append(k.MustInsert(storetest.Tasks(1)...), newest...)
		k.Exec(`UPDATE coppice.jobs SET args = '{"site":7}'`)
	}
	r.run("queue", "hide", "secret").ok()

	var found []tree.ID
	var unevaluated int64
	for cursor, more := "", true; more; more = cursor != "" {
		page := readJSON[view.SearchResult](run("--json --show args.site --limit 2 --cursor=" + cursor))
		for _, job := range page.Jobs {
			found = append(found, job.ID)
			assert.JSONEq(t, "7", string(job.Values["args.site"]))
		}
		cursor, unevaluated = page.NextCursor, unevaluated+page.Unevaluated
	}
	assert.Equal(t, newest, found)
	assert.EqualValues(t, 5, unevaluated)

	counts := readJSON[view.FieldCounts](run("--json --count-by args.site"))
	require.Len(t, counts.Counts, 1)
	assert.Equal(t, []int64{5, 5, 5}, []int64{counts.Counts[0].Count, counts.Total, counts.Unevaluated})
	const countsPath, exportPath = "/jobs/search/counts?by=args.site", "/jobs/search/export?where=args.site=7"
	var total int64
	for cursor, more := "", true; more; more = cursor != "" {
		part := parseJSON[view.FieldCounts](t, r.get(200, countsPath+"&cursor="+cursor))
		cursor, total = part.Next, total+part.Total
	}
	assert.EqualValues(t, 10, total)
	assert.Equal(t, 6, strings.Count(run("--format csv").ok(), "\n"), "one heading for all nodes")
	assert.Equal(t, 5, strings.Count(r.get(200, exportPath), `"site":7`))

	r.cluster.Nodes[1].Kill()
	for _, flags := range []string{"", "--count-by kind", "--format jsonl"} {
		run(flags).fails(exitDatabase, "cannot reach node 2")
	}
	r.get(503, countsPath)
	r.get(503, exportPath, "Coppice-Accept-Partial", "true")
	r.cluster.Nodes[1].Start()
}
