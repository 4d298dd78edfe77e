package api_test

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

// prefix is where the fixture mounts the handler.
const prefix = "/ops/jobs"

// identityHeader carries the caller's identity, as JSON, to the fixture's authenticator.
const identityHeader = "Test-Identity"

// object is a JSON object in a request.
type object = map[string]any

// fixture is the API on a database of its own, with a client that is the admin "ann" unless changed by as.
type fixture struct {
	*storetest.Fixture
	t        *testing.T
	server   *httptest.Server
	handler  http.Handler
	identity *api.Identity // nil: no credentials
}

func newFixture(t *testing.T, configure ...func(*api.Config)) *fixture {
	t.Helper()
	return serveFixture(t, storetest.New(t), configure...)
}

// serveFixture starts a handler on an existing database.
func serveFixture(t *testing.T, k *storetest.Fixture, configure ...func(*api.Config)) *fixture {
	t.Helper()
	config := api.Config{
		Store: k.Store, Context: t.Context(), Timeout: storetest.Timeout, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Authenticator: api.AuthenticatorFunc(func(r *http.Request) (identity api.Identity, err error) {
			err = json.Unmarshal([]byte(r.Header.Get(identityHeader)), &identity)
			return identity, err
		}),
	}
	for _, change := range configure {
		change(&config)
	}
	handler, err := api.New(config)
	require.NoError(t, err)
	server := httptest.NewServer(http.StripPrefix(prefix, handler))
	t.Cleanup(server.Close)
	return &fixture{Fixture: k, t: t, server: server, handler: handler, identity: &api.Identity{Actor: "ann", Role: api.RoleAdmin}}
}

// as returns a client with another role, limited to the queues if any are given.
func (f fixture) as(role api.Role, queues ...string) *fixture {
	f.identity = &api.Identity{Actor: "ann", Role: role, Queues: queues}
	return &f
}

// anonymous returns a client without credentials.
func (f fixture) anonymous() *fixture {
	f.identity = nil
	return &f
}

// in returns a client for a subtest.
func (f fixture) in(t *testing.T) *fixture {
	t.Helper()
	k := *f.Fixture
	k.T, f.t, f.Fixture = t, t, &k
	return &f
}

// request builds a request for a path below /api/v1. A string is sent as it is, and any other body as JSON.
func (f *fixture) request(method, path string, body any) *http.Request {
	f.t.Helper()
	var data []byte
	if text, ok := body.(string); ok {
		data = []byte(text)
	} else if body != nil {
		data = mustJSON(f.t, body)
	}
	r, err := http.NewRequestWithContext(f.t.Context(), method, f.server.URL+prefix+"/api/v1"+path, bytes.NewReader(data))
	require.NoError(f.t, err)
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if f.identity != nil {
		r.Header.Set(identityHeader, string(mustJSON(f.t, f.identity)))
	}
	return r
}

func (f *fixture) send(r *http.Request) *answer {
	f.t.Helper()
	response, err := f.server.Client().Do(r)
	require.NoError(f.t, err)
	body, err := io.ReadAll(response.Body)
	require.NoError(f.t, err)
	require.NoError(f.t, response.Body.Close())
	return &answer{f.t, response.StatusCode, response.Header, string(body)}
}

func (f *fixture) do(method, path string, body any) *answer {
	f.t.Helper()
	return f.send(f.request(method, path, body))
}

func (f *fixture) get(path string) *answer {
	f.t.Helper()
	return f.do(http.MethodGet, path, nil)
}

func (f *fixture) post(path string, body any) *answer {
	f.t.Helper()
	return f.do(http.MethodPost, path, body)
}

// answer is a complete response.
type answer struct {
	t      *testing.T
	status int
	header http.Header
	body   string
}

// decode requires a success and returns its body.
func decode[T any](a *answer) (out T) {
	a.t.Helper()
	require.Equal(a.t, 2, a.status/100, "status %d: %s", a.status, a.body)
	require.NoError(a.t, json.Unmarshal([]byte(a.body), &out), a.body)
	return out
}

// requireProblem requires a problem with this status and type, such as "not-found", and returns its detail.
func (a *answer) requireProblem(status int, name string) string {
	a.t.Helper()
	require.Equal(a.t, status, a.status, a.body)
	require.Equal(a.t, "application/problem+json", a.header.Get("Content-Type"))
	var p struct {
		Type, Detail string
		Status       int
	}
	require.NoError(a.t, json.Unmarshal([]byte(a.body), &p), a.body)
	require.Equal(a.t, "urn:coppice:problem:"+name, p.Type, a.body)
	require.Equal(a.t, status, p.Status)
	return p.Detail
}

func mustJSON(t *testing.T, v any) []byte {
	t.Helper()
	data, err := json.Marshal(v)
	require.NoError(t, err)
	return data
}
