package api_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestAProducerWaitsForOutcomes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	w, producer := f.Worker(), f.as(api.RoleProducer, "mail")
	job := func() *tree.Node { return tree.New(storetest.Task{}, tree.Queue("mail")) }
	path := func(id tree.ID, query string) string { return fmt.Sprintf("/jobs/%d/outcome%s", id, query) }
	outcome := func(id tree.ID, query string) view.JobOutcome {
		return decode[view.JobOutcome](producer.get(path(id, query)))
	}
	complete := func(result string) {
		done := storetest.Completed(&f.MustClaim(w, "mail", 1)[0])
		done.Result = []byte(result)
		f.MustSettle(w, done)
	}

	id := f.MustInsert(job())[0]
	require.Equal(t, view.JobOutcome{ID: id, Outcome: "pending"}, outcome(id, ""))
	require.Equal(t, "pending", outcome(id, "?wait=0.02").Outcome)
	producer.get(path(id, "?wait=soon")).requireProblem(422, "invalid-request")
	producer.get(path(id+1000, "")).requireProblem(404, "not-found")
	f.as(api.RoleProducer, "other").get(path(id, "")).requireProblem(403, "outside-queues")

	stopped, stop := context.WithCancel(t.Context())
	stop()
	stopping := serveFixture(t, f.Fixture, func(c *api.Config) { c.Context = stopped })
	require.Equal(t, "pending", decode[view.JobOutcome](stopping.get(path(id, "?wait=1h"))).Outcome)

	waited := make(chan *answer)
	go func() { waited <- producer.get(path(id, "?wait=1h")) }()
	complete(`12345678901234567890`)
	require.Equal(t, view.JobOutcome{ID: id, Outcome: "completed", Result: []byte(`12345678901234567890`)}, decode[view.JobOutcome](<-waited))

	ids := f.MustInsert(job().Add(job().Add(job())))
	f.KillWithError(w, "mail", "refused")
	require.Equal(t, view.JobOutcome{ID: ids[0], Outcome: "stalled", StalledBy: ids[2]}, outcome(ids[0], "?wait=1h"))
	dead := outcome(ids[2], "?wait=1h")
	require.Equal(t, []string{"dead", "refused"}, []string{dead.Outcome, dead.Error})

	encrypted := f.MustInsert(job())[0]
	complete(`["coppice.encrypted",1,"k1","AAAA"]`)
	producer.get(path(encrypted, "")).requireProblem(409, "encrypted-job")
	decode[object](f.post("/queues/mail/hide", nil))
	producer.get(path(id, "")).requireProblem(403, "hidden-queue")
}
