package api_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/tree"
)

// remoteWorker is a client that sends each request to the next of its servers.
type remoteWorker struct {
	view.Registration
	t       *testing.T
	servers []*fixture
	sent    int
	cursor  string
}

// newRemoteWorker registers a worker for the kind "task", with a role that is limited to its queue.
func newRemoteWorker(t *testing.T, queue string, servers ...*fixture) *remoteWorker {
	t.Helper()
	w := &remoteWorker{t: t}
	for _, f := range servers {
		w.servers = append(w.servers, f.in(t).as(api.RoleWorker, queue))
	}
	w.register(queue)
	return w
}

func (w *remoteWorker) register(queues ...string) {
	w.t.Helper()
	body := object{"queues": queues, "kinds": []string{"task"}, "finalizer_kinds": []string{"task"}, "lease": "1h"}
	w.Registration, w.cursor = decode[view.Registration](w.server().post("/workers", body)), ""
}

func (w *remoteWorker) server() *fixture {
	w.sent++
	return w.servers[w.sent%len(w.servers)]
}

func (w *remoteWorker) do(method, path string, body any) *answer {
	w.t.Helper()
	return w.server().do(method, "/workers/"+w.Worker+path, body)
}

func (w *remoteWorker) post(path string, body any) *answer {
	w.t.Helper()
	return w.do(http.MethodPost, path, body)
}

// claimAndLose claims, and forgets the answer's cursor.
func (w *remoteWorker) claimAndLose(limit int) view.Claimed {
	w.t.Helper()
	return decode[view.Claimed](w.post("/claim", object{"cursor": w.cursor, "limit": limit}))
}

func (w *remoteWorker) claim(limit int) []view.ClaimedJob {
	w.t.Helper()
	got := w.claimAndLose(limit)
	w.cursor = got.Cursor
	return got.Jobs
}

func (w *remoteWorker) claimOne() view.ClaimedJob {
	w.t.Helper()
	jobs := w.claim(10)
	require.Len(w.t, jobs, 1)
	return jobs[0]
}

// settle returns the status of each outcome.
func (w *remoteWorker) settle(outcomes ...any) (statuses []string) {
	w.t.Helper()
	for _, o := range decode[view.Settled](w.post("/settle", object{"outcomes": outcomes})).Outcomes {
		statuses = append(statuses, o.Status)
	}
	return statuses
}

func (w *remoteWorker) heartbeat(jobs ...view.ClaimedJob) view.Heartbeat {
	w.t.Helper()
	refs := []view.ClaimRef{}
	for _, job := range jobs {
		refs = append(refs, view.ClaimRef{ID: job.ID, Claim: job.Claim})
	}
	return decode[view.Heartbeat](w.post("/heartbeat", object{"jobs": refs, "cursor": w.cursor}))
}

// children requests the results or the dead children of a job.
func (w *remoteWorker) children(job view.ClaimedJob, list, query string) *answer {
	w.t.Helper()
	return w.do(http.MethodGet, fmt.Sprintf("/jobs/%d/%s?claim=%d%s", job.ID, list, job.Claim, query), nil)
}

// ending returns an item of a settle. fields alternates names and values.
func ending(job view.ClaimedJob, outcome string, fields ...any) object {
	item := object{"id": job.ID, "claim": job.Claim, "outcome": outcome}
	for i := 0; i < len(fields); i += 2 {
		item[fields[i].(string)] = fields[i+1]
	}
	return item
}

// insertTask inserts a job of the kind "task" through the API. fields alternates names and values.
func (f *fixture) insertTask(queue string, fields ...any) tree.ID {
	f.t.Helper()
	job, path := object{"kind": "task", "queue": queue}, "/jobs"
	for i := 0; i < len(fields); i += 2 {
		if job[fields[i].(string)] = fields[i+1]; fields[i] == "children" {
			path = "/trees"
		}
	}
	return decode[struct{ ID tree.ID }](f.post(path, job)).ID
}
