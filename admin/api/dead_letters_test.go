package api_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// deadIn inserts a job with these args into a queue, and dead-letters it with an error.
func (f *fixture) deadIn(queue, args, text string) tree.ID {
	f.t.Helper()
	id := f.MustInsert(tree.New(storetest.Task{}, tree.Queue(queue)))[0]
	f.Exec(`UPDATE coppice.jobs SET args = $2::text::json WHERE id = $1`, int64(id), args)
	return f.KillWithError(f.Worker(), queue, text)
}

func (f *fixture) listedDead(query string) []tree.ID {
	f.t.Helper()
	page := decode[view.DeadLetterPage](f.get("/dead-letters?" + query))
	return view.List(page.Letters, func(l view.DeadLetter) tree.ID { return l.ID })
}

func TestListDeadLettersFiltersPagesAndCounts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	a, b := f.deadIn("mail", `{"to":"a"}`, "connection refused"), f.deadIn("mail", `{"to":"b"}`, "status 503")
	secret := f.deadIn("pay", `{"to":"a"}`, "card refused")
	f.MustInsert(storetest.Tasks(4)...)
	_, err := f.SetHidden(t.Context(), "pay", true, storetest.Actor())
	require.NoError(t, err)

	first := decode[view.DeadLetterPage](f.get("/dead-letters?limit=2"))
	require.Equal(t, view.JobCounts{Live: 4, Dead: 3}, first.Counts)
	require.Equal(t, "(hidden)", first.Letters[0].Error)
	require.Equal(t, []tree.ID{a}, f.listedDead("cursor="+first.Next))
	for query, want := range map[string][]tree.ID{
		"oldest=true&limit=999999":               {a, b, secret},
		"queue=mail&queue=none&since=2h":         {b, a},
		"kept=true":                              {},
		"kept=false&min_attempts=1&cursor=":      {secret, b, a},
		fmt.Sprintf("id=%d,%d&tree=%d", a, b, b): {b},
		"text=REFUSED":                           {a},
		"args=" + url.QueryEscape(`{"to": "a"}`): {a},
	} {
		require.Equal(t, want, f.listedDead(query), query)
	}
	f.get("/dead-letters?queue=pay&text=card").requireProblem(403, "hidden-queue")
	f.get("/dead-letters?cursor=x").requireProblem(422, "invalid-cursor")
	require.Contains(t, f.get("/dead-letters?since=soon").requireProblem(422, "invalid-filter"), "query.since")
	f.get("/dead-letters?after=2h").requireProblem(422, "invalid-request")
	require.Contains(t, f.get("/dead-letters?until=soon").requireProblem(422, "invalid-filter"), "query.until")
	require.Empty(t, f.listedDead("until=2h"))
	for _, query := range []string{"queu=mail", "queue=", "limit=1&limit=2", "limit=x", "kind=%00", "kind=%ff"} {
		f.get("/dead-letters?"+query).requireProblem(422, "invalid-request")
	}

	limited := f.as(api.RoleViewer, "mail")
	require.Equal(t, []tree.ID{b, a}, limited.listedDead(""))
	require.Equal(t, view.JobCounts{Dead: 2}, decode[view.DeadLetterPage](limited.get("/dead-letters")).Counts)
	limited.get("/dead-letters?queue=pay").requireProblem(403, "outside-queues")
	f.as(api.RoleProducer).get("/dead-letters").requireProblem(403, "forbidden")
	f.anonymous().get("/dead-letters").requireProblem(401, "unauthenticated")
}
