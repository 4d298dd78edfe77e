package api_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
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
	inserts := r.method == http.MethodPost && (r.path == "/jobs" || r.path == "/trees" || r.path == "/jobs/batch")
	works := r.method == http.MethodPost && r.path == "/workers" || strings.HasPrefix(r.path, "/workers/{worker}")
	switch {
	case role == api.RoleAdmin, r.path == "/session", strings.HasSuffix(r.path, ".json"):
		return true
	case role == api.RoleWorker, works:
		return role == api.RoleWorker && works
	case role == api.RoleProducer:
		return inserts || r.path == "/jobs/{id}/outcome"
	case r.method == http.MethodGet, r.path == "/dead-letters/plan":
		return true
	}
	adminOnly := regexp.MustCompile(`/(fair|hide|unhide|logs|retention|reaper/run|schedules(/\{name}(/delete)?)?)$`)
	return role == api.RoleOperator && !inserts && !adminOnly.MatchString(r.path)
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
