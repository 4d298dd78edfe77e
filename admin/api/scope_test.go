package api_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// attempts returns requests that try to reach the jobs with the given IDs, and the queue "payroll", through a route.
func (r documentedRoute) attempts(f *fixture, ids []tree.ID) (requests []*http.Request) {
	paths := []string{r.pathWith(1, "payroll")} // also the ID of the first bulk operation
	queries := map[string][]any{"queue": {"payroll"}, "text": {secret}, "cron": {"@daily"}}
	bodies := []object{{}, {"filter": object{"all": true}}, {"filter": object{"queue": "payroll"}}, {"queue": "payroll"}, {"below": true}}
	for _, id := range ids {
		paths = append(paths, r.pathWith(id, "payroll"))
		for _, name := range []string{"id", "ids", "job", "tree", "parent"} {
			queries[name] = append(queries[name], id)
		}
		bodies = append(bodies, object{"ids": []tree.ID{id}}, object{"filter": object{"tree": id}}, object{"where": []string{"id=" + id.String()}})
		bodies = append(bodies, object{"job": id, "outdated": false})
	}
	bodies = append(bodies, object{"queue": "mail", "children": []object{{"kind": "k", "queue": "payroll"}}})
	bodies = append(bodies, object{"jobs": []object{{"kind": "k", "queue": "mail"}, {"kind": "k", "queue": "payroll"}}})
	examples := object{"keep": "all", "result": 7, "reason": "test", "priority": 7, "max_running": 7, "kind": "k", "args": object{"edited": true}}
	maps.Copy(examples, object{"name": "new", "cron": "@daily", "job": object{"kind": "k", "queue": "payroll"}, "from": "3d", "fair": true})

	for _, target := range slices.Compact(paths) {
		if r.method == http.MethodGet {
			requests = append(requests, f.request(r.method, target, nil))
		}
		for _, p := range r.Parameters {
			for _, value := range queries[p.Name] {
				if p.In == "query" {
					requests = append(requests, f.request(r.method, fmt.Sprint(target, "?", p.Name, "=", value), nil))
				}
			}
		}
		for _, body := range bodies {
			unknown := func(name string) bool { return r.fields[name] == nil }
			if r.method == http.MethodGet || slices.ContainsFunc(slices.Collect(maps.Keys(body)), unknown) {
				continue
			}
			body = maps.Clone(body)
			for name, example := range examples {
				if slices.Contains(r.required, name) || (name == "args" || name == "reason") && !unknown(name) {
					body[name] = example
				}
			}
			requests = append(requests, f.request(r.method, target, body))
			if !unknown("to_queue") {
				for _, body["to_queue"] = range []string{"mail", "payroll"} {
					requests = append(requests, f.request(r.method, target, body))
				}
			}
		}
	}
	return requests
}

func TestNoRouteLetsACallerOutOfItsQueues(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	testspeed.Slow(t)
	admin := newFixture(t)
	ids := admin.seedTwoQueues()
	bulk := storetest.RetryAll()
	bulk.Filter.Queue, bulk.Filter.Text = "payroll", secret
	lastBulk := int64(admin.MustStartBulk(bulk).ID)
	outside := func() string {
		return admin.QueryText(`WITH every AS (
			SELECT root_id, queue, j::text AS row FROM coppice.jobs j
			UNION ALL SELECT root_id, queue, d::text FROM coppice.dead_jobs d
			UNION ALL SELECT root_id, queue, h::text FROM coppice.history h
			UNION ALL SELECT 0, name, q::text FROM coppice.queues q WHERE name = 'payroll'
			UNION ALL SELECT 0, 'payroll', s::text FROM coppice.schedules s WHERE 'payroll' = ANY (queues)
			UNION ALL SELECT 0, 'payroll', b::text FROM coppice.bulks b WHERE id <= $1)
		SELECT string_agg(row, E'\n' ORDER BY row) FROM every WHERE root_id IN (SELECT root_id FROM every WHERE queue = 'payroll')`, lastBulk)
	}
	check := func(request string, got *answer) {
		assert.Less(got.t, got.status, 500, "%s: %s", request, got.body)
		assert.NotContains(got.t, got.body, secret, request)
		if got.status < 300 {
			assert.NotContains(got.t, got.body, "payroll", request)
		}
		if strings.Contains(request, "/payroll") && !strings.Contains(request, "/workers/") {
			assert.Equal(got.t, http.StatusForbidden, got.status, request)
		}
	}
	before, revealing, applied := outside(), 0, 0

	require.Empty(t, admin.as(api.RoleAdmin, "mail").listedDead("text="+secret))
	admin.as(api.RoleAdmin, "mail").callAll(ids, check)
	none := admin.as(api.RoleAdmin)
	none.identity.Queues = []string{}
	none.callAll(ids, func(request string, got *answer) {
		if got.status == http.StatusOK && !strings.Contains(request, "openapi") {
			assert.NotRegexp(t, "mail|payroll", got.body, request)
		}
	})

	for _, route := range documentedRoutes(t) {
		if slices.Contains(route.Roles, api.RoleWorker) && strings.HasPrefix(route.path, "/workers") {
			continue // they need a worker and a claim: see TestRemoteWorkers
		}
		t.Run(route.ID, func(t *testing.T) {
			f := admin.in(t).as(api.RoleAdmin, "mail")
			understood := false
			for _, r := range route.attempts(f, ids) {
				got := f.sendOnly(r)
				if check(r.URL.String(), got); !route.Scoped {
					got.requireProblem(403, "outside-queues")
				}
				understood = understood || got.status != 400 && got.status != 422
				var result struct{ Changed int }
				if json.Unmarshal([]byte(got.body), &result) == nil {
					applied += result.Changed
				}
			}
			require.True(t, understood || route.ID == "signIn", "no request was valid: add an example of the required fields")
			require.Eventually(t, func() bool {
				return f.QueryInt(`SELECT count(*) FROM (TABLE coppice.bulks UNION ALL TABLE coppice.job_bulks UNION ALL TABLE coppice.rerun_bulks) b
					WHERE id > $1 AND finished_at IS NULL`, lastBulk) == 0
			}, storetest.Timeout, 5*time.Millisecond)
			after := outside()
			assert.Equal(t, before, after)
			before = after

			if route.method == http.MethodGet && route.Scoped && slices.ContainsFunc(route.attempts(admin, ids), func(r *http.Request) bool {
				return strings.Contains(f.sendOnly(r).body, secret)
			}) {
				revealing++
			}
		})
	}
	require.NotZero(t, applied, "actions within the caller's queues are applied")
	require.GreaterOrEqual(t, revealing, 5, "the same requests show the data to a caller without a limit")
}
