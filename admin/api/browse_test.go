package api_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// rawTask is any JSON, as the args of a kind that the fixture's workers claim.
type rawTask struct{ storetest.Raw }

func (rawTask) Kind() string { return "task" }

func summaryIDs(jobs []view.JobSummary) []tree.ID {
	return view.List(jobs, func(j view.JobSummary) tree.ID { return j.ID })
}

func TestATreeCanBeSummarizedAndNavigated(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	root := f.MustInsert(storetest.Tree(storetest.ParentOf(4, "parents"), storetest.ParentOf(2, "parents")))[0]
	left, right, w := root+1, root+6, f.Worker()
	f.CompleteNext(w, tree.DefaultQueue, 2)
	f.Kill(w, tree.DefaultQueue, 3)

	detail := decode[view.TreeDetail](f.get(fmt.Sprintf("/trees/%d?summary=true&children=1", root)))
	assert.Equal(t, []tree.ID{root, left, left + 3}, detail.BlockingPath)
	assert.Equal(t, &view.Totals{Live: 3, Completed: 2, Dead: 3}, detail.Job.Summary.Subtree)
	branch := detail.Job.Children[0]
	assert.Equal(t, &view.Totals{Completed: 2, Dead: 2}, branch.Summary.Subtree)
	assert.Equal(t, []string{"2 task completed", "2 task dead"}, view.List(branch.Summary.Groups, func(g view.ChildGroup) string {
		assert.False(t, g.EndedAt.Before(*g.StartedAt))
		return fmt.Sprintf("%d %s %s", g.Jobs, g.Kind, g.State)
	}))
	assert.NotNil(t, branch.Children[0].Summary.EndedAt)

	path := func(format string, id tree.ID) []tree.ID {
		return summaryIDs(decode[view.Path](f.get(fmt.Sprintf(format, id))).Path)
	}
	assert.Equal(t, []tree.ID{root, left, left + 1}, path("/jobs/%d/path", left+1))
	assert.Equal(t, []tree.ID{root, left, left + 3}, path("/jobs/%d/next-dead", root))
	assert.Equal(t, []tree.ID{root, right, right + 1}, path("/jobs/%d/next-dead", left+4))
	assert.Empty(t, path("/jobs/%d/next-dead", right+1))
	assert.Equal(t, []tree.ID{root, right, right + 1}, path("/jobs/%d/next-dead?previous=true", root))
	assert.Equal(t, []tree.ID{root, left, left + 4}, path("/jobs/%d/next-dead?previous=true", right+1))

	children := fmt.Sprintf("/jobs/%d/children", left)
	page := decode[view.ChildPage](f.get(children + "?position=1&limit=2"))
	assert.Equal(t, []tree.ID{left + 2, left + 3}, summaryIDs(page.Children))
	assert.EqualValues(t, 4, page.Total)
	assert.Equal(t, []tree.ID{left + 4}, summaryIDs(decode[view.ChildPage](f.get(fmt.Sprint(children, "?cursor=", page.Next))).Children))
	assert.Equal(t, []tree.ID{left + 4}, summaryIDs(decode[view.ChildPage](f.get(children+"?state=Dead&position=1")).Children))
	assert.Empty(t, decode[view.ChildPage](f.get(children+"?position=9223372036854775807")).Children)

	f.get(children+"?position=1&cursor=1").requireProblem(http.StatusUnprocessableEntity, "invalid-filter")
	f.get("/jobs/999/path").requireProblem(http.StatusNotFound, "not-found")
	f.Exec(`DELETE FROM coppice.history WHERE id = $1`, int64(left+1))
	groups := decode[view.TreeDetail](f.get(fmt.Sprintf("/trees/%d?summary=true", left))).Job.Summary.Groups
	assert.Equal(t, view.ChildGroup{State: tree.Completed, Jobs: 1}, groups[len(groups)-1], "a purged child is still counted")
	for _, route := range []string{"children", "path", "next-dead"} {
		f.as(api.RoleViewer, "parents").get(fmt.Sprintf("/jobs/%d/%s", left, route)).requireProblem(http.StatusForbidden, "outside-queues")
	}
}

func TestSearchFindsJobsInEveryTableButNotByHiddenArgs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	job := func(args string, options ...tree.Option) tree.ID {
		return f.MustInsert(tree.New(rawTask{storetest.Raw(args)}, options...))[0]
	}
	w := f.Worker()
	done := job(`{"to":"bob@example.com","n":42}`, tree.Tags("a"))
	f.CompleteNext(w, tree.DefaultQueue, 1)
	dead := job(`{"to":["bob@example.com"],"n":"42","user":{"name":"R\u0026D"}}`)
	f.Kill(w, tree.DefaultQueue, 1)
	live := job(`{"to":"Bob@example.org","url":"/?k=100%","huge":1e999999}`)
	hidden := job(`{"to":"bob@example.com"}`, tree.Queue("secret"))
	f.Exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('secret', true)`)

	args := func(term string) string { return "args=" + url.QueryEscape(term) }
	for query, want := range map[string][]tree.ID{
		"kind=task":                    {hidden, live, dead, done},
		"kind=other":                   {},
		"tag=a":                        {done},
		"state=dead,completed":         {dead, done},
		"limit=2":                      {hidden, live},
		fmt.Sprint("cursor=", live):    {dead, done},
		fmt.Sprint("id=", dead):        {dead},
		args("to=bob@example.com"):     {dead, done},
		args("n = 42"):                 {dead, done},
		args(`n="42"`):                 {dead},
		args("n=1e999999"):             {},
		args("user.name=R&D"):          {dead},
		args("r&d"):                    {dead},
		args("BOB@"):                   {live, dead, done},
		args("%"):                      {live},
		args("hidden"):                 {},
		"text=k%3D100":                 {live},
		args("bob") + "&queue=secret":  {},
		args("bob") + "&" + args("42"): {dead, done},
	} {
		assert.Equal(t, want, summaryIDs(decode[view.SearchResult](f.get("/jobs/search?"+query)).Jobs), query)
	}
	scoped := decode[view.SearchResult](f.as(api.RoleViewer, "secret").get("/jobs/search"))
	require.Equal(t, []tree.ID{hidden}, summaryIDs(scoped.Jobs))
	f.get("/jobs/search?text="+strings.Repeat("x", 1001)).requireProblem(http.StatusUnprocessableEntity, "invalid-filter")
}
