package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// searchFixture has a job of site 7 in each table, and one that is hidden. Job 7 is the child of a root in another queue.
func searchFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.Exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('secret', true);
		INSERT INTO coppice.history (id, root_id, state, queue, kind, args, result, tags) VALUES
			(1, 1, 'completed', 'a', 'k', '{"site":7,"zip code":"007"}', '{"rows":10000}', '{x,y}');
		INSERT INTO coppice.dead_jobs (id, root_id, state, queue, kind, args, reason, error) VALUES
			(2, 2, 'dead', 'a', 'k', '{"site":7}', 'fatal', '=refused()'), (3, 3, 'dead', 'a', 'k', '{"site":7}', 'fatal', 'timeout');
		INSERT INTO coppice.jobs (id, root_id, parent_id, state, queue, kind, args, round, pending) VALUES
			(4, 4, NULL, 'ready', 'secret', 'k', '{"site":7,"pin":"hunter2"}', 0, 0), (5, 5, NULL, 'ready', 'a', 'k', '{"site":7}', 0, 0),
			(6, 6, NULL, 'waiting', 'b', 'k', '{"owner":"acme"}', 1, 1), (7, 6, 6, 'ready', 'a', 'k', '{"site":"a, b"}', 0, 0);
		SELECT setval('coppice.job_ids', 7)`)
	decode[json.RawMessage](f.post("/dead-letters/dismiss", `{"ids":[3],"reason":"not needed"}`))
	return f
}

func TestSearchByConditions(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := searchFixture(t)
	search := func(query string) view.SearchResult { return decode[view.SearchResult](f.get("/jobs/search?" + query)) }
	for query, want := range map[string][]tree.ID{
		"where=args.site=7":                 {5, 3, 2, 1},
		"where=args.site!=7":                {7, 6},
		"where=args.site=7&state=cancelled": {3},
		"where=args.site=7&state=dead":      {2},
		"where=result.rows%3E=10000":        {1},
		"where=error~timeout":               {3},
		"where=finished%3Enow-1h":           {3, 2, 1},
		"where=kind=k&args=acme":            {6},
	} {
		assert.Equal(t, want, summaryIDs(search(query).Jobs), query)
	}

	var unevaluated []int64
	for cursor := tree.ID(100); cursor != 0; {
		page := search(fmt.Sprint("where=args.site=7&limit=1&cursor=", cursor))
		cursor, unevaluated = page.Next, append(unevaluated, page.Unevaluated)
	}
	assert.Equal(t, []int64{0, 1, 0, 0}, unevaluated, "one page counts the hidden job")
	assert.EqualValues(t, 1, search("args=site=8").Unevaluated)

	shown := search("id=1&show=args.site,result.none").Jobs[0]
	assert.Equal(t, "site=7 zip code=007", shown.ArgsPreview)
	assert.Equal(t, map[string]json.RawMessage{"args.site": []byte("7"), "result.none": []byte("null")}, shown.Values)
	assert.Equal(t, view.Shown{ArgsPreview: "(hidden)", Unreadable: []string{"args.pin"}}, search("id=4&show=args.pin").Jobs[0].Shown)
	assert.True(t, search("id=3").Jobs[0].Dismissed)
	assert.Subset(t, decode[view.JobFields](f.get("/jobs/fields")).Paths, []string{`args."zip code"`, "result.rows", "root.args.owner"})

	lines := strings.Split(f.get("/jobs/search/export?format=csv&where=args.site=7&show=args.%22zip+code%22").body, "\n")
	require.Len(t, lines, 6)
	assert.Contains(t, lines[3], ",'=refused(),")
	assert.True(t, strings.HasSuffix(lines[4], ",'007"), lines[4])
	row := decode[map[string]any](f.get("/jobs/search/export?id=1&show=args.%22zip+code%22"))
	assert.Equal(t, "007", row[`args."zip code"`])

	for _, path := range []string{"/jobs/search?where=arg.x=1", "/jobs?show=arg.x", "/trees/counts?by=arg.x", "/jobs/search/export?show=arg.x"} {
		refused := f.get(path)
		refused.requireProblem(http.StatusUnprocessableEntity, "invalid-filter")
		assert.Contains(t, refused.body, "did you mean args.x")
	}
	const export = "/jobs/search/export?show=root.args&where=queue!=secret"
	for _, path := range []string{"/jobs?show=root.args", "/jobs/search/counts?by=root.args", export, "/jobs/fields"} {
		all, limited := f.get(path).body, f.as(api.RoleViewer, "a").get(path).body
		assert.Contains(t, all, "owner", path)
		assert.NotRegexp(t, `hunter2|args\.pin`, all, path)
		assert.Contains(t, limited, "site", path)
		assert.NotContains(t, limited, "owner", path)
	}
}

func TestEachCountNarrowsItsListToThatManyRows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := searchFixture(t)
	for list, counts := range map[string]string{
		"/jobs/search?": "/jobs/search/counts?", "/jobs?queue=a&": "/jobs/counts?queue=a&", "/trees?": "/trees/counts?",
		"/dead-letters?queue=a&tree=2&": "/dead-letters/counts?queue=a&tree=2&", "/dead-letters/dismissed?": "/dead-letters/counts?dismissed=true&",
	} {
		rows := func(query string) int64 { return int64(strings.Count(f.get(list+query).body, `"args_preview"`)) }
		for _, field := range []string{"args.site", "args", "state", "tags", "error", "finished"} {
			got := decode[view.FieldCounts](f.get(counts + "by=" + field))
			require.NotEmpty(t, got.Counts, counts)
			assert.Equal(t, rows(""), got.Total, counts)
			for _, c := range got.Counts {
				assert.Equal(t, rows("where="+url.QueryEscape(c.Where)), c.Count, "%s %s", list, c.Where)
			}
		}
	}
	assert.Equal(t, view.FieldCounts{
		Field: "args.site", Counts: []view.ValueCount{{Value: []byte("7"), Count: 4, Where: "args.site=7"}}, Total: 7, Other: 2, Unreadable: 1,
	}, decode[view.FieldCounts](f.get("/jobs/search/counts?by=args.site&limit=1")))
	rest := decode[view.FieldCounts](f.get("/jobs/search/counts?where=args.site=7&cursor=1:5"))
	assert.Equal(t, []int64{3, 1}, []int64{rest.Total, rest.Unevaluated})
}
