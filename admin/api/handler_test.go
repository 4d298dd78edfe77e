package api_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
)

func (f *fixture) probe(path string) *answer {
	f.t.Helper()
	r := f.anonymous().request(http.MethodGet, "", nil)
	r.URL.Path = prefix + path
	return f.send(r)
}

func TestHandlerLimitsRequestsAndReportsFailures(t *testing.T) { //nolint:tparallel // the subtests share a database
	t.Parallel()
	f := newFixture(t, func(c *api.Config) { c.MaxBodyBytes = 100 })

	t.Run("New needs a store and an authenticator", func(t *testing.T) {
		for _, none := range []api.Authenticator{nil, api.AuthenticatorFunc(nil)} {
			_, err := api.New(api.Config{Store: f.Store, Authenticator: none})
			require.ErrorContains(t, err, "needs an Authenticator")
		}
		_, err := api.New(api.Config{})
		require.ErrorContains(t, err, "needs a Store")
	})
	t.Run("routing", func(t *testing.T) {
		f := f.in(t)
		require.Equal(t, "ok\n", f.probe("/healthz").body)
		require.Equal(t, "ok\n", f.probe("/readyz").body)
		for _, path := range []string{"/nothing", "/jobs/", "//jobs", "/jobs/../queues"} {
			f.get(path).requireProblem(404, "no-such-route")
		}
		wrong := f.do(http.MethodDelete, "/jobs", nil)
		wrong.requireProblem(405, "method-not-allowed")
		require.Equal(t, "GET, POST", wrong.header.Get("Allow"))

		w, r := httptest.NewRecorder(), f.request(http.MethodGet, "/queues/a%2Fb/retention", nil)
		http.StripPrefix(prefix+"/", f.handler).ServeHTTP(w, r)
		require.Contains(t, w.Body.String(), `"queue":"a/b"`, "a prefix may end in a slash")
		session := decode[object](f.as(api.RoleProducer, "mail").get("/session"))
		require.Equal(t, []any{"ann", "producer", []any{"mail"}}, []any{session["actor"], session["role"], session["queues"]})
	})
	t.Run("bodies", func(t *testing.T) {
		f := f.in(t)
		large := object{"reason": strings.Repeat("x", 100)}
		f.post("/queues/q/pause", large).requireProblem(413, "body-too-large")
		f.anonymous().post("/queues/q/pause", large).requireProblem(401, "unauthenticated")
		f.post("/queues/q/pause", "{\"reason\": \"\xff\"}").requireProblem(400, "malformed-request")
		unknown := f.post("/queues/q/pause", object{"dryrun": "private"})
		require.Contains(t, unknown.requireProblem(422, "invalid-request"), "body.dryrun")
		require.NotContains(t, unknown.body, "private")
		form := f.request(http.MethodPost, "/queues/q/pause", "{}")
		form.Header.Set("Content-Type", "text/plain")
		f.send(form).requireProblem(415, "unsupported-media-type")
		require.Zero(t, f.QueryInt(`SELECT count(*) FROM coppice.audit`))
	})
	t.Run("time", func(t *testing.T) {
		f := serveFixture(t, f.in(t).Fixture, func(c *api.Config) { c.Timeout = 50 * time.Millisecond })
		tx, err := f.Pool().Begin(t.Context())
		require.NoError(t, err)
		defer tx.Rollback(t.Context())
		_, err = tx.Exec(t.Context(), `LOCK coppice.limits`)
		require.NoError(t, err)
		w := httptest.NewRecorder()
		http.StripPrefix(prefix, f.handler).ServeHTTP(w, f.request(http.MethodGet, "/limits", nil))
		(&answer{t, w.Code, w.Header(), w.Body.String()}).requireProblem(503, "timeout")

		conn, err := net.Dial("tcp", f.server.Listener.Addr().String())
		require.NoError(t, err)
		require.NoError(t, conn.SetDeadline(time.Now().Add(storetest.Timeout)))
		fmt.Fprintf(conn, "POST %s/api/v1/jobs HTTP/1.1\r\nHost: localhost\r\n%s: %s\r\nContent-Length: 50\r\n\r\n{",
			prefix, identityHeader, mustJSON(t, f.identity))
		_, err = io.ReadAll(conn)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the server closes the connection of a body that never ends")
		require.NoError(t, conn.Close())
	})
	t.Run("an unusable database", func(t *testing.T) {
		unmigrated, err := store.New(f.Pool(), "elsewhere")
		require.NoError(t, err)
		pool, err := pgxpool.NewWithConfig(t.Context(), f.Pool().Config())
		require.NoError(t, err)
		pool.Close()
		closed, err := store.New(pool, "")
		require.NoError(t, err)
		for _, st := range []*store.Store{unmigrated, closed} {
			f := serveFixture(t, f.in(t).Fixture, func(c *api.Config) { c.Store = st })
			require.Equal(t, http.StatusOK, f.probe("/healthz").status)
			ready := f.probe("/readyz")
			require.Equal(t, []any{503, "not ready\n"}, []any{ready.status, ready.body})
			f.get("/jobs").requireProblem(503, "database-unavailable")
			f.post("/jobs", object{"kind": "task"}).requireProblem(503, "database-unavailable")
		}
	})
	t.Run("a failing authenticator", func(t *testing.T) {
		with := func(authenticate api.AuthenticatorFunc) *answer {
			return serveFixture(t, f.in(t).Fixture, func(c *api.Config) { c.Authenticator = authenticate }).get("/session")
		}
		refused := with(func(*http.Request) (api.Identity, error) { return api.Identity{}, errors.New("private") })
		require.NotContains(t, refused.requireProblem(401, "unauthenticated"), "private")
		with(func(*http.Request) (api.Identity, error) { return api.Identity{}, nil }).requireProblem(401, "unauthenticated")
		with(func(*http.Request) (api.Identity, error) { return api.Identity{Actor: "a"}, nil }).requireProblem(403, "forbidden")
		require.NotContains(t, with(func(*http.Request) (api.Identity, error) { panic("private") }).requireProblem(500, "internal-error"),
			"private")
	})
}
