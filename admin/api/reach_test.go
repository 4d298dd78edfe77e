package api_test

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestLimitedCallersCannotMakeAScheduleCancelJobsOfOtherQueues(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	limited := f.as(api.RoleAdmin, "a")
	decode[object](f.post("/schedules", object{"name": "s", "cron": "@yearly", "job": object{"kind": "task", "queue": "a", "open": "1h"}}))
	decode[object](limited.post("/schedules/s/trigger", object{"overlap": "cancel"}))
	root := tree.ID(f.QueryInt(`SELECT id FROM coppice.jobs`))
	f.MustAddChildren(root, storetest.Tasks(1, tree.Queue("b"))...)

	for _, path := range []string{"/schedules/s/trigger", "/schedules/s"} {
		for _, dryRun := range []bool{true, false} {
			limited.post(path, object{"overlap": "cancel", "dry_run": dryRun}).requireProblem(403, "outside-queues")
		}
	}
	decode[object](f.post("/schedules/s", object{"overlap": "cancel"}))
	decode[object](limited.post("/schedules/s/pause", nil))
	limited.post("/schedules/s/trigger", nil).requireProblem(403, "outside-queues")
	limited.post("/schedules/s/resume", nil).requireProblem(403, "outside-queues")
	limited.post("/schedules/s", object{"cron": "@every 1s"}).requireProblem(403, "outside-queues")
	decode[object](limited.post("/schedules/s/trigger", object{"overlap": "allow"}))
	f.RequireState(tree.Waiting, root)
	decode[object](f.as(api.RoleOperator, "a", "b").post("/schedules/s/trigger", nil))
	f.RequireState(tree.Cancelled, root)
}

func TestLimitedCallersCannotMakeAScheduleReplaceJobsOfOtherQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	limited := f.as(api.RoleOperator, "a")
	job := object{"kind": "task", "queue": "a", "dedup_key": "k", "on_duplicate": "replace"}
	decode[object](f.post("/schedules", object{"name": "s", "cron": "@daily", "job": job}))
	decode[object](f.post("/queues/a/hide", nil))
	decode[object](limited.post("/schedules/s/trigger", object{"dry_run": true}))
	f.insertTask("b", "dedup_key", "k")
	limited.post("/schedules/s/trigger", nil).requireProblem(403, "outside-queues")
	limited.post("/schedules/s/backfill", object{"from": "3d"}).requireProblem(403, "outside-queues")
}

// startSlowBulk starts an operation that holds two open trees in the queue a, and returns its path and the second tree.
func (f *fixture) startSlowBulk() (string, tree.ID) {
	f.t.Helper()
	ids := f.MustInsert(storetest.Tasks(2, tree.Queue("a"), tree.Open(0))...)
	return fmt.Sprint("/bulks/", decode[view.JobBulk](f.post("/trees/hold", object{"ids": ids, "rate": "1/min"})).Bulk.ID), ids[1]
}

func TestCallersOfOneNameDoNotShareTheirReads(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first, second := f.as(api.RoleOperator, "a"), f.as(api.RoleOperator, "a")
	first.identity.Owner, second.identity.Owner = "1", "2"
	path, _ := first.startSlowBulk()
	refresh := func(f *fixture) *answer {
		r := f.request(http.MethodGet, path, nil)
		r.Header.Set("Cache-Control", "max-age=60")
		return f.send(r)
	}
	decode[object](refresh(first))
	refresh(second).requireProblem(403, "outside-queues")
}

func TestResumingABulkChecksItsTreesAgain(t *testing.T) {
	t.Parallel()
	f := newFixture(t).as(api.RoleOperator, "a")
	path, root := f.startSlowBulk()
	decode[object](f.post(path+"/pause", nil))
	f.MustAddChildren(root, storetest.Tasks(1, tree.Queue("b"))...)
	f.post(path+"/resume", nil).requireProblem(403, "outside-queues")
	decode[object](f.post(path+"/cancel", nil))
}

func TestATokenThatIsRevokedDuringAWaitGetsNoOutcome(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	tokens := api.NewTokens(k.Store)
	token, secret, err := tokens.Create(t.Context(), storetest.Actor(), api.Identity{Actor: "shop", Role: api.RoleProducer}, 0)
	require.NoError(t, err)
	revoke := sync.OnceFunc(func() { assert.NoError(t, storetest.ErrorOf(tokens.Revoke(t.Context(), storetest.Actor(), token.ID))) })
	f := serveFixture(t, k, func(c *api.Config) {
		c.Authenticator = api.AuthenticatorFunc(func(r *http.Request) (api.Identity, error) {
			defer revoke()
			return tokens.Authenticate(r)
		})
	})
	r := f.request(http.MethodGet, fmt.Sprintf("/jobs/%d/outcome?wait=0.05", k.MustInsert(storetest.Tasks(1)...)[0]), nil)
	r.Header.Set("Authorization", "Bearer "+secret)
	f.send(r).requireProblem(401, "unauthenticated")
}
