package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// workCase runs a subtest with a worker of its own queue, which alternates between two servers.
type workCase func(name string, test func(f *fixture, w *remoteWorker, queue string))

func newWorkCases(t *testing.T) workCase {
	t.Helper()
	first := newFixture(t)
	second, n := serveFixture(t, first.Fixture), 0
	return func(name string, test func(*fixture, *remoteWorker, string)) {
		n++
		t.Run(name, func(t *testing.T) {
			queue := fmt.Sprint("q", n)
			test(first.in(t), newRemoteWorker(t, queue, first, second), queue)
		})
	}
}

func TestRemoteOutcomesAreRecordedOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	run := newWorkCases(t)
	for _, c := range []struct {
		name, outcome string
		job, fields   []any
		state         tree.State
		attempts      int
		recorded      string // the reason and the outcome of the error, if any
	}{
		{"complete", "complete", nil, []any{"result", 1}, tree.Completed, 1, ""},
		{"large result", "complete", nil, []any{"result", strings.Repeat("x", tree.MaxResultBytes)}, tree.Dead, 1, "bad_result bad_result"},
		{"retry", "retry", nil, []any{"error", "a\x00b", "delay", "1h"}, tree.Scheduled, 1, "error"},
		{"timeout", "retry", []any{"backoff", object{"base": "1h"}}, []any{"failure", "timeout"}, tree.Scheduled, 1, "timeout"},
		{"last attempt", "retry", []any{"max_attempts", 1}, []any{"failure", "panic"}, tree.Dead, 1, "attempts_spent panic"},
		{"too old", "retry", []any{"max_age", "10m"}, []any{"delay", 3000}, tree.Dead, 1, "age_spent error"},
		{"fatal", "fatal", nil, []any{"error", "no"}, tree.Dead, 1, "fatal error"},
		{"unsent result", "fatal", nil, []any{"failure", "bad_result"}, tree.Dead, 1, "bad_result bad_result"},
		{"unsent children", "fatal", nil, []any{"failure", "bad_fan_out"}, tree.Dead, 1, "bad_fan_out bad_fan_out"},
		{"unreadable args", "fatal", nil, []any{"failure", "undecodable"}, tree.Dead, 1, "undecodable undecodable"},
		{"snooze", "snooze", nil, []any{"delay", "1h"}, tree.Scheduled, 0, ""},
		{"cancel", "cancel", nil, nil, tree.Cancelled, 1, ""},
		{"release", "release", nil, nil, tree.Ready, 0, ""},
		{"empty fan-out", "fan_out", nil, []any{"children", []any{}}, tree.Ready, 0, ""},
		{"invalid child", "fan_out", nil, []any{"children", []any{object{"kynd": "x"}}}, tree.Dead, 1, "bad_fan_out bad_fan_out"},
		{"child outside", "fan_out", nil, []any{"children", []any{object{"kind": "x"}}}, tree.Dead, 1, "bad_fan_out bad_fan_out"},
	} {
		run(c.name, func(f *fixture, w *remoteWorker, queue string) {
			t := f.t
			id := f.insertTask(queue, c.job...)
			job := w.claimOne()
			item := ending(job, c.outcome, c.fields...)
			require.Equal(t, []string{"recorded", "already_recorded"}, w.settle(item, item))
			require.Equal(t, []string{"already_recorded"}, w.settle(item))
			f.RequireState(c.state, id)
			require.Equal(t, c.attempts, f.MustJob(id).Attempt)
			require.Equal(t, c.recorded, f.QueryText(`SELECT concat_ws(' ', (SELECT reason FROM coppice.dead_jobs WHERE id = $1),
				(SELECT string_agg(outcome, ',') FROM coppice.job_errors WHERE job_id = $1))`, id))
			other := map[bool]string{true: "fatal", false: "complete"}[c.outcome == "complete"]
			if c.name == "unsent result" { // a refused result leaves the same trace
				other = "fatal"
			}
			w.post("/settle", object{"outcomes": []any{ending(job, other)}}).requireProblem(409, "stale-claim")
		})
	}
}

func TestRemoteWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	run := newWorkCases(t)

	run("run a tree", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		const odd = `{ "n": 1e400,  "s": "<é\u00e9>" }`
		id := f.insertTask(queue, "on_dead", "proceed", "timeout", "none", "tags", []string{"t"}, "meta", object{"m": "1"})
		f.Exec(`UPDATE coppice.jobs SET args = $2::text::json WHERE id = $1`, id, odd)
		root := w.claimOne()
		require.Equal(t, odd, string(root.Args)) //nolint:testifylint // byte for byte
		require.Equal(t, []any{0.0, []string{"t"}, map[string]string{"m": "1"}}, []any{*root.Timeout, root.Tags, root.Meta})
		progress := fmt.Sprintf("/jobs/%d/progress", id)
		decode[object](w.post(progress, object{"claim": root.Claim, "progress": 0.5}))
		decode[object](w.post(progress, fmt.Sprintf(`{"claim": %d, "checkpoint": %s}`, root.Claim, odd)))
		require.Equal(t, "0.5", f.QueryText(`SELECT progress::text FROM coppice.jobs WHERE id = $1`, id))
		child := func(key string) object { return object{"kind": "task", "queue": queue, "key": key} }
		fanOut := ending(root, "fan_out", "children", []any{child("a"), child("b"), child("c")})
		require.Equal(t, []string{"recorded"}, w.settle(fanOut))
		require.Equal(t, []string{"already_recorded"}, w.settle(fanOut))
		w.post(progress, object{"claim": root.Claim, "progress": 1}).requireProblem(409, "stale-claim")

		kids := w.claim(10)
		require.Len(t, kids, 3)
		require.Equal(t, []any{"a", id, id}, []any{kids[0].Key, kids[0].ParentID, kids[0].RootID})
		decode[object](w.post("/settle",
			fmt.Sprintf(`{"outcomes": [{"id": %d, "claim": %d, "outcome": "complete", "result": %s}]}`, kids[0].ID, kids[0].Claim, odd)))
		w.settle(ending(kids[1], "complete", "result", 2), ending(kids[2], "fatal", "error", "broken"))

		root = w.claimOne()
		require.Equal(t, []any{true, 1, odd}, []any{root.Finalizer, root.Round, string(root.Checkpoint)})
		require.Equal(t, view.ChildCounts{Total: 3, Completed: 2, Dead: 1}, *root.Children)
		page := decode[view.ChildResults](w.children(root, "results", "&limit=1"))
		require.Equal(t, []view.ChildResult{{ID: kids[0].ID, Key: "a", Kind: "task", Result: json.RawMessage(odd)}}, page.Results)
		page = decode[view.ChildResults](w.children(root, "results", fmt.Sprint("&after=", page.Next)))
		require.Equal(t, []view.ChildResult{{ID: kids[1].ID, Key: "b", Kind: "task", Result: []byte("2")}}, page.Results)
		require.Zero(t, page.Next)
		require.Equal(t, []view.DeadChild{{ID: kids[2].ID, Key: "c", Kind: "task", Reason: tree.ReasonFatal, Error: "broken"}},
			decode[view.DeadChildren](w.children(root, "dead-children", "")).DeadChildren)
		w.settle(ending(root, "complete"))
		w.children(root, "results", "").requireProblem(409, "stale-claim")

		for _, server := range w.servers { // each writes its counts when a worker leaves
			decode[object](newRemoteWorker(t, queue, server).do(http.MethodDelete, "", nil))
		}
		require.Equal(t, "5 3 1", f.QueryText(`SELECT concat_ws(' ', sum(claimed), sum(completed), sum(dead)) FROM coppice.queue_stats
			WHERE minutes = 1 AND queue = $1`, queue))
	})

	run("get the same jobs after a lost answer", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		ids := []tree.ID{f.insertTask(queue, "group", "g"), f.insertTask(queue, "on_lost", "dead_letter"), f.insertTask(queue)}
		lost := w.claimAndLose(2)
		require.Equal(t, lost, w.claimAndLose(2))
		require.Equal(t, lost.Jobs, w.claim(1))
		require.Zero(t, f.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE worker_id = $1 AND started_at IS NULL`, w.ID))
		before := w.cursor
		require.Equal(t, ids[2], w.claimOne().ID)
		w.heartbeat()
		delayed := decode[view.Claimed](w.post("/claim", object{"cursor": before}))
		require.Empty(t, delayed.Jobs, "the heartbeat has acknowledged them")
	})

	run("hear of every job when repeats overlap", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		f.MustInsert(storetest.Tasks(35, tree.Queue(queue))...) // enough for all four claims of the last round to lock five
		for received := 0; received < 20; received += 5 {
			answers := make([]view.Claimed, 4)
			storetest.Concurrently(t, len(answers), func(i int) error {
				body := object{"cursor": w.cursor, "limit": 5, "wait": 60}
				return json.Unmarshal([]byte(w.servers[i%2].post("/workers/"+w.Worker+"/claim", body).body), &answers[i])
			})
			for _, got := range answers {
				require.Equal(t, answers[0], got)
			}
			w.cursor = answers[0].Cursor
			require.Equal(t, received+5, f.QueryInt(`SELECT sum(attempt) FROM coppice.jobs WHERE queue = $1`, queue))
		}
	})

	run("lose an answer for good at no cost", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		id := f.insertTask(queue, "max_attempts", 1)
		w.claimAndLose(1)
		w.heartbeat()
		f.RequireState(tree.Running, id)
		f.Exec(`UPDATE coppice.workers SET claim_at = now() - interval '2 hours' WHERE id = $1`, w.ID)
		w.heartbeat()
		f.RequireState(tree.Ready, id)
		require.Equal(t, 1, w.claimOne().Attempt)
		for range 2 {
			decode[object](w.do(http.MethodDelete, "", nil))
		}
		require.Zero(t, f.MustJob(id).Attempt)
		w.post("/heartbeat", nil).requireProblem(410, "worker-gone")
	})

	run("stop cancelled jobs", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		root := f.insertTask(queue, "children", []any{object{"kind": "task", "queue": queue}})
		job := w.claimOne()
		require.Zero(t, w.heartbeat(job))
		decode[object](f.post(fmt.Sprintf("/trees/%d/cancel", root), object{"reason": "enough"}))
		want := view.Heartbeat{Cancel: []view.StoppingJob{{ID: job.ID, Claim: job.Claim, Reason: "enough"}}}
		require.Equal(t, want, w.heartbeat(job))
		require.Equal(t, want, decode[view.Heartbeat](w.post("/heartbeat", nil)))
		require.Equal(t, []string{"recorded"}, w.settle(ending(job, "release")))
		require.Equal(t, []string{"already_recorded"}, w.settle(ending(job, "release")))
		f.RequireState(tree.Cancelled, root, job.ID)
		require.Equal(t, []view.ClaimRef{{ID: job.ID, Claim: job.Claim}}, w.heartbeat(job).Lost)
	})

	run("are rescued", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		id := f.insertTask(queue)
		job := w.claimOne()
		f.ExpireLease(w.ID)
		w.post("/claim", nil).requireProblem(409, "lease-expired")
		require.Equal(t, 1, f.MustRescue(10).Retried)
		w.post("/settle", object{"outcomes": []any{ending(job, "complete")}}).requireProblem(409, "stale-claim")
		w.post("/claim", nil).requireProblem(410, "worker-gone")
		w.register(queue)
		w.post("/settle", object{"outcomes": []any{ending(job, "retry")}}).requireProblem(409, "stale-claim")
		require.Equal(t, []any{id, 2}, []any{job.ID, w.claimOne().Attempt})
	})

	run("take turns between queues and respect their settings", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		w.servers = []*fixture{f.as(api.RoleWorker + "," + api.RoleProducer)}
		w.register(queue, queue+"b")
		for range 3 {
			w.server().insertTask(queue)
			f.insertTask(queue+"b", "group", "one at a time")
		}
		var order []string
		for range 3 {
			order = append(order, w.claim(1)[0].Queue)
		}
		require.Equal(t, []string{queue, queue + "b", queue}, order)
		decode[object](f.post("/queues/"+queue+"/pause", nil))
		require.Empty(t, w.claim(5))
	})

	run("keep to their own jobs", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		id := f.insertTask(queue)
		job := w.claimOne()
		other := newRemoteWorker(t, "elsewhere", f)
		other.post("/settle", object{"outcomes": []any{ending(job, "complete")}}).requireProblem(409, "stale-claim")
		other.children(job, "results", "").requireProblem(409, "stale-claim")
		other.server().post("/workers", object{"queues": []string{queue}, "kinds": []string{"task"}}).requireProblem(403, "outside-queues")
		other.server().post("/workers/"+w.Worker+"/claim", nil).requireProblem(403, "outside-queues")
		f.post(fmt.Sprintf("/workers/%d/heartbeat", f.Worker()), nil).requireProblem(403, "forbidden")
		bob := f.as(api.RoleWorker)
		bob.identity.Actor = "bob"
		bob.do(http.MethodDelete, "/workers/"+w.Worker, nil).requireProblem(403, "forbidden")
		f.RequireState(tree.Running, id)

		f.Exec(`UPDATE coppice.workers SET queues = '{other}' WHERE id = $1`, w.ID)
		defer f.Exec(`UPDATE coppice.workers SET queues = ARRAY[$2] WHERE id = $1`, w.ID, queue)
		found, err := f.Check(t.Context(), store.CheckOptions{})
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(found), "did not register for queue")
	})

	run("are not failed by one item", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		f.MustInsert(storetest.Tasks(4, tree.Queue(queue))...)
		jobs := w.claim(4)
		f.Exec(fmt.Sprintf(`ALTER TABLE coppice.dead_jobs ADD CONSTRAINT refuse CHECK (id <> %d) NOT VALID`, jobs[0].ID))
		stale := jobs[3]
		stale.Claim--
		require.Equal(t, []string{"try_again", "recorded", "invalid", "invalid", "invalid", "invalid", "stale", "recorded"}, w.settle(
			ending(jobs[0], "fatal"), ending(jobs[1], "complete"), ending(jobs[2], "done"), ending(jobs[2], "retry", "delay", "soon"),
			ending(jobs[2], "complete", "reslut", 1), 7, ending(stale, "complete"), ending(jobs[3], "complete")))
		f.Exec(`ALTER TABLE coppice.dead_jobs DROP CONSTRAINT refuse`)
		f.RequireState(tree.Running, jobs[0].ID, jobs[2].ID)
		w.post("/settle", `{"outcomes": []}`).requireProblem(422, "invalid-request")
	})

	run("refuse repeated fields and invalid UTF-8", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		f.MustInsert(storetest.Tasks(2, tree.Queue(queue))...)
		jobs := w.claim(2)
		item := func(i int, rest string) string {
			return fmt.Sprintf(`{"id": %d, "claim": %d, "outcome": "complete", %s}`, jobs[i].ID, jobs[i].Claim, rest)
		}
		list := `"outcomes": [` + item(0, `"outcome": "fatal"`) + "," + item(1, `"result": {"a": 1, "a": 2}`) + "]"
		require.Contains(t, w.post("/settle", "{"+list+","+list+"}").requireProblem(422, "invalid-request"), "outcomes: given more than once")
		got := decode[view.Settled](w.post("/settle", "{"+list+"}")).Outcomes
		require.Equal(t, "invalid", got[0].Status)
		require.Equal(t, "outcome: given more than once", got[0].Error)
		require.Equal(t, "recorded", got[1].Status, "a result is the user's data")

		detail := w.post("/settle", `{"outcomes": [`+item(0, "\"result\": \"\xff\"")+"]}").requireProblem(400, "malformed-request")
		require.Regexp(t, `^body: line 1, column \d+: .*UTF-8`, detail)
		f.RequireState(tree.Running, jobs[0].ID)
	})

	run("skip a job that cannot be claimed", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		bad, good := f.insertTask(queue), f.insertTask(queue)
		f.Exec(fmt.Sprintf(`ALTER TABLE coppice.jobs ADD CONSTRAINT refuse CHECK (id <> %d OR state <> 'running') NOT VALID`, bad))
		defer f.Exec(`ALTER TABLE coppice.jobs DROP CONSTRAINT refuse`)
		require.Equal(t, good, w.claimOne().ID)
	})

	run("decrypt and encrypt", func(f *fixture, keyless *remoteWorker, queue string) {
		t := f.t
		keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
		require.NoError(t, err)
		with := serveFixture(t, f.Fixture, func(c *api.Config) { c.Store = f.WithCodec(keyring) })
		w := newRemoteWorker(t, queue, with)
		kept := with.insertTask(queue, "args", secret)
		stored := f.MustJob(kept).Args
		require.Empty(t, keyless.claim(1))
		f.RequireState(tree.Dead, kept)
		require.Equal(t, stored, f.MustJob(kept).Args)

		id := with.insertTask(queue, "args", secret)
		job := w.claimOne()
		require.JSONEq(t, `"`+secret+`"`, string(job.Args))
		decode[object](w.post(fmt.Sprintf("/jobs/%d/progress", id), object{"claim": job.Claim, "checkpoint": secret}))
		w.settle(ending(job, "fan_out", "children", []any{object{"kind": "task", "queue": queue, "args": secret}}))
		w.settle(ending(w.claimOne(), "complete", "result", secret))
		require.NotContains(t, f.QueryText(`SELECT concat((SELECT json_agg(t) FROM coppice.jobs t),
			(SELECT json_agg(t) FROM coppice.results t), (SELECT json_agg(t) FROM coppice.history t))`), secret)
		job = w.claimOne()
		require.Contains(t, string(job.Checkpoint), secret)
		require.Contains(t, w.children(job, "results", "").body, secret)
		w.servers = keyless.servers
		w.children(job, "results", "").requireProblem(409, "encrypted-job")
		f.RequireState(tree.Dead, id)
	})

	run("get the args of a hidden queue, unlike admins", func(f *fixture, w *remoteWorker, queue string) {
		t := f.t
		f.insertTask(queue, "args", secret)
		decode[object](f.post("/queues/"+queue+"/hide", nil))
		f.post("/workers/"+w.Worker+"/claim", nil).requireProblem(403, "hidden-queue")
		require.Contains(t, string(w.claimOne().Args), secret)
	})
}
