package api_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/storetest"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// documentedRoute is an operation of the OpenAPI document. The tests that walk them cover new routes without a change.
type documentedRoute struct {
	method, path string
	fields       map[string]any // of the request's body
	required     []string

	ID          string     `json:"operationId"`
	Roles       []api.Role `json:"x-roles"`
	Scoped      bool       `json:"x-queue-scoped"`
	Parameters  []struct{ Name, In string }
	RequestBody struct {
		Content map[string]struct {
			Schema struct {
				Ref string `json:"$ref"`
			}
		}
	}
}

func documentedRoutes(t *testing.T) (routes []documentedRoute) {
	t.Helper()
	data, err := api.OpenAPI()
	require.NoError(t, err)
	var doc struct {
		Paths      map[string]map[string]documentedRoute
		Components struct {
			Schemas map[string]struct {
				Properties map[string]any
				Required   []string
			}
		}
	}
	require.NoError(t, json.Unmarshal(data, &doc))
	for name, methods := range doc.Paths {
		for method, route := range methods {
			body := doc.Components.Schemas[path.Base(route.RequestBody.Content["application/json"].Schema.Ref)]
			route.method, route.path = strings.ToUpper(method), strings.TrimPrefix(name, "/api/v1")
			route.fields, route.required = body.Properties, body.Required
			routes = append(routes, route)
		}
	}
	require.Greater(t, len(routes), 30)
	slices.SortFunc(routes, func(a, b documentedRoute) int { return strings.Compare(a.ID, b.ID) })
	return routes
}

// pathWith fills in the path's ID and names.
func (r documentedRoute) pathWith(id any, name string) string {
	return regexp.MustCompile(`\{\w+}`).ReplaceAllString(strings.ReplaceAll(r.path, "{id}", fmt.Sprint(id)), name)
}

// mayCall states what each role is for, independently of the roles that the routes declare.
func (r documentedRoute) mayCall(role api.Role) bool {
	inserts := r.method == http.MethodPost && (r.path == "/jobs" || r.path == "/trees")
	switch {
	case role == api.RoleAdmin, r.path == "/session", r.path == "/openapi.json":
		return true
	case role == api.RoleProducer:
		return inserts
	case r.method == http.MethodGet, r.path == "/dead-letters/plan":
		return true
	}
	return role == api.RoleOperator && !inserts && !regexp.MustCompile(`/(hide|unhide|retention)$`).MatchString(r.path)
}

// sendOnly is send, but does not wait for the end of an event stream.
func (f *fixture) sendOnly(r *http.Request) *answer {
	f.t.Helper()
	response, err := f.server.Client().Do(r)
	require.NoError(f.t, err)
	var body []byte
	if response.Header.Get("Content-Type") != "text/event-stream" {
		body, err = io.ReadAll(response.Body)
		require.NoError(f.t, err)
	}
	require.NoError(f.t, response.Body.Close())
	return &answer{f.t, response.StatusCode, response.Header, string(body)}
}

func TestEveryRouteChecksCredentialsAndRoles(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	k := storetest.New(t)
	all := serveFixture(t, k, authenticateWith(api.NewTokens(k.Store)))
	tokens := map[api.Role]string{}
	for _, role := range api.Roles() {
		_, tokens[role] = all.newToken(api.Identity{Actor: "the " + string(role), Role: role})
	}
	id, revoked := all.newToken(api.Identity{Actor: "gone", Role: api.RoleAdmin})
	revokedCookie, cookie := all.signIn(revoked), all.signIn(tokens[api.RoleAdmin])
	all.revoke(id)
	invalid := [][]string{nil, {"Authorization", tokens[api.RoleAdmin] + "x"}, {"Authorization", revoked}, {"Cookie", revokedCookie}}

	for _, route := range documentedRoutes(t) {
		t.Run(route.ID, func(t *testing.T) {
			f := all.in(t)
			var body any
			if route.fields != nil {
				body = object{}
			}
			try := func(headers ...string) *answer {
				r := f.request(route.method, route.pathWith(999, "q"), body)
				for i := 0; i < len(headers); i += 2 {
					r.Header.Set(headers[i], headers[i+1])
				}
				return f.sendOnly(r)
			}
			for _, bad := range invalid {
				try(bad...).requireProblem(401, "unauthenticated")
			}
			if route.method != http.MethodGet {
				try("Cookie", cookie, "Origin", "http://other.test").requireProblem(403, "cross-origin")
			}
			for _, role := range slices.Backward(api.Roles()) {
				require.Equal(t, route.mayCall(role), slices.Contains(route.Roles, role), "x-roles, for %s", role)
				if got := try("Authorization", tokens[role]); route.mayCall(role) {
					require.Contains(t, []int{200, 201, 202, 400, 404, 409, 422}, got.status, "%s: %s", role, got.body)
				} else {
					got.requireProblem(403, "forbidden")
				}
			}
		})
	}
	require.Equal(t, "the operator", k.QueryText(`SELECT actor FROM coppice.audit WHERE action = 'queue_pause'`))
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE actor NOT IN ('me', 'the operator', 'the admin')`))
}

// attempts returns requests that try to reach the jobs with the given IDs, and the queue "theirs", through a route.
func (r documentedRoute) attempts(f *fixture, ids []tree.ID) (requests []*http.Request) {
	paths := []string{r.pathWith(1, "theirs")} // also the ID of the first bulk operation
	queries := map[string][]any{"queue": {"theirs"}, "text": {"classified"}}
	bodies := []object{{}, {"filter": object{"all": true}}, {"filter": object{"queue": "theirs"}}, {"queue": "theirs"}, {"below": true}}
	for _, id := range ids {
		paths = append(paths, r.pathWith(id, "theirs"))
		for _, name := range []string{"id", "ids", "job", "tree", "parent"} {
			queries[name] = append(queries[name], id)
		}
		bodies = append(bodies, object{"ids": []tree.ID{id}}, object{"filter": object{"tree": id}})
	}
	bodies = append(bodies, object{"queue": "mine", "children": []object{{"kind": "k", "queue": "theirs"}}})
	examples := object{"priority": 7, "max_running": 7, "kind": "k", "args": object{"edited": true}}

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
				if slices.Contains(r.required, name) || name == "args" && !unknown(name) {
					body[name] = example
				}
			}
			requests = append(requests, f.request(r.method, target, body))
		}
	}
	return requests
}

func TestNoRouteLetsACallerOutOfItsQueues(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	testspeed.Slow(t)
	admin := newFixture(t)
	job := func(queue, text string) *tree.Node {
		return tree.New(storetest.Note{Text: text}, tree.Queue(queue))
	}
	admin.deadIn("mine", `{}`, "timeout")
	ids := []tree.ID{admin.deadIn("theirs", `{"text": "classified"}`, "classified")}
	ids = append(ids, admin.MustInsert(job("theirs", "classified").Add(job("mine", "")))...)
	ids = append(ids, admin.KillWithError(admin.Worker(), "mine", "timeout"))
	ids = append(ids, admin.MustInsert(job("mine", "").Add(job("theirs", "classified")))...)
	ids = append(ids, admin.KillWithError(admin.Worker(), "theirs", "classified"))
	ids = append(ids, admin.MustInsert(job("theirs", "classified"), job("mine", "").Add(job("theirs", "classified")))...)
	bulk := storetest.RetryAll()
	bulk.Filter.Queue, bulk.Filter.Text = "theirs", "classified"
	admin.MustStartBulk(bulk)
	theirRows := func() string {
		return admin.QueryText(`SELECT string_agg(r, E'\n' ORDER BY r) FROM (
			SELECT j::text FROM coppice.jobs j WHERE queue = 'theirs' UNION ALL SELECT d::text FROM coppice.dead_jobs d WHERE queue = 'theirs'
			UNION ALL SELECT q::text FROM coppice.queues q WHERE name = 'theirs' UNION ALL SELECT b::text FROM coppice.bulks b WHERE id = 1) t(r)`)
	}
	before, revealing := theirRows(), 0

	for _, route := range documentedRoutes(t) {
		t.Run(route.ID, func(t *testing.T) {
			f := admin.in(t).as(api.RoleAdmin, "mine")
			understood := false
			for _, r := range route.attempts(f, ids) {
				got := f.sendOnly(r)
				if !route.Scoped {
					got.requireProblem(403, "outside-queues")
				}
				understood = understood || got.status != 400 && got.status != 422
				assert.Less(t, got.status, 500, "%s: %s", r.URL, got.body)
				assert.NotContains(t, got.body, "classified", r.URL)
				if got.status < 300 {
					assert.NotContains(t, got.body, "theirs", r.URL)
				}
			}
			require.True(t, understood || route.ID == "signIn", "no request was valid: add an example of the required fields")
			require.Eventually(t, func() bool {
				return f.QueryInt(`SELECT count(*) FROM coppice.bulks WHERE id > 1 AND finished_at IS NULL`) == 0
			}, storetest.Timeout, 5*time.Millisecond)
			after := theirRows()
			assert.Equal(t, before, after)
			before = after

			if route.method == http.MethodGet && route.Scoped && slices.ContainsFunc(route.attempts(admin, ids), func(r *http.Request) bool {
				return strings.Contains(f.sendOnly(r).body, "classified")
			}) {
				revealing++
			}
		})
	}
	require.GreaterOrEqual(t, revealing, 5, "the same requests show the data to a caller without a limit")
}
