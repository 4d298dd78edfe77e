package api_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func (f *fixture) keyed(path, key, body string) *http.Request {
	f.t.Helper()
	r := f.request(http.MethodPost, path, body)
	r.Header.Set("Idempotency-Key", key)
	return r
}

func TestInsertJobsAndTrees(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	producer := f.as(api.RoleProducer)
	const single = `{"kind": "task", "args": {"n": 12345678901234567890, "x": 1e400}, "dedup_key": "k", "delay": "1h"}`
	job := decode[view.Insert](producer.post("/jobs", single))
	require.Equal(t, view.Insert{ID: job.ID, Inserted: 1, IDs: []tree.ID{job.ID}}, job)
	require.Contains(t, f.get(fmt.Sprint("/jobs/", job.ID)).body, `"args":{"n":12345678901234567890,"x":1e400}`)
	f.RequireState(tree.Scheduled, job.ID)
	require.Equal(t, view.Insert{ID: job.ID, Duplicate: true, IDs: job.IDs}, decode[view.Insert](producer.post("/jobs", single)))

	root := decode[view.Insert](producer.post("/trees",
		`{"kind": "task", "children": [{"kind": "task", "dedup_key": "k", "on_duplicate": "skip"}, {"kind": "task", "queue": "mail"}]}`))
	require.Equal(t, 2, root.Inserted)
	require.Zero(t, root.IDs[1])
	require.Equal(t, root.ID, f.MustJob(root.IDs[2]).ParentID)

	const withChild = `{"kind": "task", "queue": "mail", "children": [{"kind": "task"%s}]}`
	require.Contains(t, producer.post("/trees", fmt.Sprintf(withChild, `, "dedup_key": "k"`)).requireProblem(409, "duplicate-job"),
		"body.children[0].dedup_key")
	require.Contains(t, producer.post("/trees", fmt.Sprintf(withChild, `, "priority": 99999`)).requireProblem(422, "invalid-job"),
		"body.children[0].priority")
	producer.post("/jobs", fmt.Sprintf(withChild, "")).requireProblem(422, "invalid-job")
	producer.post("/trees", single).requireProblem(422, "invalid-job")
	producer.post("/jobs", `{"kind": `).requireProblem(400, "malformed-request")
	limited := f.as(api.RoleProducer, "mail")
	limited.post("/trees", fmt.Sprintf(withChild, "")).requireProblem(403, "outside-queues")
	const replacing = `{"kind": "task", "queue": "mail", "dedup_key": "k", "on_duplicate": "replace"}`
	limited.post("/jobs", replacing).requireProblem(403, "outside-queues")
	require.Equal(t, 3, f.QueryInt(`SELECT count(*) FROM coppice.jobs`))
}

func TestIdempotencyKeyInsertsOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	jobs := func() int { return f.QueryInt(`SELECT count(*) FROM coppice.jobs`) }
	const body = `{"kind": "task", "children": [{"kind": "task"}]}`

	tx, err := f.Pool().Begin(t.Context())
	require.NoError(t, err)
	defer tx.Rollback(t.Context())
	_, err = tx.Exec(t.Context(), `LOCK coppice.jobs IN SHARE MODE`)
	require.NoError(t, err)
	done, request := make(chan *answer, 1), f.keyed("/trees", "a", body)
	go func() {
		defer close(done)
		done <- f.send(request)
	}()
	f.WaitBlocked(1)
	f.send(f.keyed("/trees", "a", body)).requireProblem(409, "idempotency-key-in-use")
	require.NoError(t, tx.Commit(t.Context()))
	first := <-done
	require.Equal(t, 2, decode[view.Insert](first).Inserted)

	repeat := f.send(f.keyed("/trees", `"a"`, body+"\n"))
	require.Equal(t, first.body, repeat.body)
	require.Equal(t, "true", repeat.header.Get("Idempotent-Replayed"))
	f.send(f.keyed("/jobs", "a", `{"kind": "task"}`)).requireProblem(422, "idempotency-key-reused")
	require.Equal(t, 2, jobs())

	other := f.as(api.RoleProducer)
	other.identity.Actor = "bob"
	require.NotEqual(t, first.body, other.send(other.keyed("/trees", "a", body)).body)
	require.Equal(t, 4, jobs())

	f.Exec(`ALTER TABLE coppice.idempotency_keys ADD CONSTRAINT refuse CHECK (false) NOT VALID`)
	f.send(f.keyed("/trees", "b", body)).requireProblem(422, "rejected-by-database")
	require.Equal(t, 4, jobs(), "the jobs commit only with their key")
	f.Exec(`ALTER TABLE coppice.idempotency_keys DROP CONSTRAINT refuse`)

	f.Exec(`UPDATE coppice.idempotency_keys SET expires_at = now()`)
	require.Equal(t, 1, decode[view.Insert](f.send(f.keyed("/jobs", "a", `{"kind": "task"}`))).Inserted)
	r, err := reaper.New(f.Store, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Pass(t.Context()))
	require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.idempotency_keys`))
}

func TestABatchIsInsertedOnceOrNotAtAll(t *testing.T) {
	t.Parallel()
	f := newFixture(t).as(api.RoleProducer)
	const body = `{"jobs": [{"kind": "a", "dedup_key": "k"}, {"kind": "b", "children": [{"kind": "c"}]}, {"kind": "a", "dedup_key": "k"}]}`
	first := f.send(f.keyed("/jobs/batch", "key", body))
	got := decode[view.Inserts](first)
	require.Equal(t, []int{1, 2, 0}, view.List(got.Jobs, func(j view.Insert) int { return j.Inserted }))
	require.Equal(t, 3, got.Inserted)
	require.Equal(t, got.Jobs[1].ID, f.MustJob(got.Jobs[1].IDs[1]).ParentID)
	require.Equal(t, view.Insert{ID: got.Jobs[0].ID, Duplicate: true, IDs: got.Jobs[0].IDs}, got.Jobs[2])
	require.Equal(t, first.body, f.send(f.keyed("/jobs/batch", "key", body)).body)

	for list, want := range map[string]string{
		`[]`: "at least one job", `7`: "body.jobs: expected a list", `[{"kind": "a"}], "queue": "q"`: "only field",
		`[{"kind": "a", "priority": 99999}]`:                                             "body.jobs[0].priority",
		`[{"kind": "a"}, {"kind": "a", "delay": "soon"}]`:                                "body.jobs[1].delay",
		`[{"kind": "a"}, {"kind": "a", "children": [{"kind": "b", "priority": 99999}]}]`: "body.jobs[1].children[0].priority",
	} {
		require.Contains(t, f.post("/jobs/batch", `{"jobs": `+list+`}`).requireProblem(422, "invalid-job"), want)
	}
	const taken = `{"jobs": [{"kind": "a", "queue": "mail"}, {"kind": "b", "children": [{"kind": "a", "dedup_key": "k"}]}]}`
	require.Contains(t, f.post("/jobs/batch", taken).requireProblem(409, "duplicate-job"), "body.jobs[1].children[0].dedup_key")
	f.as(api.RoleProducer, "mail").post("/jobs/batch", taken).requireProblem(403, "outside-queues")
	require.Equal(t, 3, f.QueryInt(`SELECT count(*) FROM coppice.jobs`))
}
