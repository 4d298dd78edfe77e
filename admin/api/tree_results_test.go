package api_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

// newResultsFixture has the finished tree 100 in the queue a, with 40 children in b.
func newResultsFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.Exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args, round, completed) VALUES (100, 100, 'completed', 'a', 'k', '{}', 1, 40)`)
	f.Exec(`INSERT INTO coppice.history (id, root_id, parent_id, state, queue, kind, args, result, error)
		SELECT id, 100, 100, 'completed', 'b', 'k', '"secret"', to_json(repeat('secret', 1000)), 'job 1 died in queue "c": foreign'
		FROM generate_series(101, 140) id`)
	return f
}

func TestResultsAndRerunsKeepToTheCallersQueues(t *testing.T) {
	t.Parallel()
	f := newResultsFixture(t)
	for range 20 { // more than may run at once
		f.as(api.RoleViewer, "a").get("/trees/100/results").requireProblem(http.StatusForbidden, "outside-queues")
	}
	f.as(api.RoleOperator, "a").post("/trees/100/rerun", object{}).requireProblem(http.StatusForbidden, "outside-queues")
	f.as(api.RoleViewer).post("/trees/100/rerun", object{}).requireProblem(http.StatusForbidden, "forbidden")
	f.get("/trees/7/results").requireProblem(http.StatusNotFound, "not-found")
	got := f.as(api.RoleViewer, "a", "b").get("/trees/100/results?format=csv")
	require.Equal(t, `attachment; filename="results-100.csv"`, got.header.Get("Content-Disposition"))
	require.Equal(t, 40, strings.Count(got.body, "secret,a job died in another queue\n"))

	require.NoError(t, storetest.ErrorOf(f.SetHidden(t.Context(), "b", true, storetest.Actor())))
	require.Contains(t, f.get("/trees/100/results").requireProblem(403, "hidden-queue"), "--reveal")
	require.EqualValues(t, 41, decode[object](f.post("/trees/100/rerun", object{}))["repeated"])
	require.Equal(t, 40, f.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE args::text = '"secret"'`))
}

// interruptedResponse calls before ahead of each write.
type interruptedResponse struct {
	http.ResponseWriter
	before func()
}

func (w interruptedResponse) Write(data []byte) (int, error) {
	w.before()
	return w.ResponseWriter.Write(data)
}

func (w interruptedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func TestIncompleteResultsNeverLookWhole(t *testing.T) {
	t.Parallel()
	f := newResultsFixture(t)
	f.server = httptest.NewServer(http.StripPrefix(prefix, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.handler.ServeHTTP(interruptedResponse{w, func() { f.Exec(`DELETE FROM coppice.history WHERE id = 140`) }}, r)
	})))
	defer f.server.Close()
	response, err := f.server.Client().Do(f.request(http.MethodGet, "/trees/100/results", nil))
	require.NoError(t, err)
	text, err := io.ReadAll(response.Body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.NoError(t, response.Body.Close())
	require.True(t, strings.HasSuffix(string(text), "}\n\"ERROR: this export is incomplete\n"))

	f.get("/trees/100/results").requireProblem(http.StatusConflict, "incomplete-results")
	partial := f.get("/trees/100/results?partial=true")
	require.Equal(t, []any{"1", 39}, []any{partial.header.Get("Coppice-Missing-Children"), strings.Count(partial.body, "\n")})
}
