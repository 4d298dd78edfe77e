package api_test

import (
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// credentials is a transport that authenticates each request.
type credentials struct {
	next http.RoundTripper
	add  func(*http.Request) error
}

func (c credentials) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if err := c.add(r); err != nil {
		return nil, err
	}
	return c.next.RoundTrip(r)
}

// serveWith starts another server, whose client authenticates with add.
func (f *fixture) serveWith(a api.Authenticator, add func(*http.Request) error) *fixture {
	f.t.Helper()
	other := serveFixture(f.t, f.Fixture, authenticateWith(a))
	api.SetRecheckInterval(other.handler, time.Hour)
	client := other.server.Client()
	client.Transport = credentials{client.Transport, add}
	return other
}

func setHeader(name, value string) func(*http.Request) error {
	return func(r *http.Request) error {
		r.Header.Set(name, value)
		return nil
	}
}

func TestCredentialsOfRemoteWorkers(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	f := newFixture(t)
	keys := []api.SigningKey{signingKey("a"), signingKey("b")}
	keys[0].Identity.Role, keys[1].Identity.Role = api.RoleWorker, api.RoleWorker
	signed, err := api.SignedRequests(f.Store, keys...)
	require.NoError(t, err)
	proxy, err := api.TrustedProxy(api.ProxyConfig{Networks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}, Role: api.RoleWorker})
	require.NoError(t, err)

	for name, servers := range map[string][2]*fixture{
		"signed": {f.serveWith(signed, signerOf("a").Sign), f.serveWith(signed, signerOf("b").Sign)},
		"proxy":  {f.serveWith(proxy, setHeader(api.DefaultUserHeader, "a")), f.serveWith(proxy, setHeader(api.DefaultUserHeader, "b"))},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRemoteWorker(t, name, servers[0])
			answer := w.startClaim(t.Context())
			id := f.in(t).insertTask(name)
			require.Equal(t, []string{"recorded"}, w.settle(ending(answer()[0], "fan_out", "children", []any{})))
			job := w.claimOne()
			require.Empty(t, w.heartbeat(job).Lost)
			decode[view.ChildResults](w.children(job, "results", ""))
			servers[1].in(t).post("/workers/"+w.Worker+"/settle", object{"outcomes": []any{ending(job, "fatal")}}).requireProblem(403, "forbidden")
			require.Equal(t, []string{"recorded"}, w.settle(ending(job, "complete")))
			f.in(t).RequireState(tree.Completed, id)
		})
	}

	t.Run("revoked during a claim", func(t *testing.T) {
		f := f.in(t)
		token, header := f.newToken(api.Identity{Actor: "bo", Role: api.RoleWorker})
		w := newRemoteWorker(t, "revoked", f.serveWith(api.NewTokens(f.Store), setHeader("Authorization", header)))
		answer := w.startClaim(t.Context())
		f.revoke(token)
		id := f.insertTask("revoked")
		require.Empty(t, answer())
		f.RequireState(tree.Ready, id)
		require.Zero(t, f.MustJob(id).Attempt)
		w.post("/claim", nil).requireProblem(401, "unauthenticated")
	})

	t.Run("hidden during an admin's claim", func(t *testing.T) {
		f := f.in(t)
		w := &remoteWorker{t: t, servers: []*fixture{f}}
		w.register("hidden")
		answer := w.startClaim(t.Context())
		decode[object](f.post("/queues/hidden/hide", nil))
		id := f.MustInsert(storetest.Tasks(1, tree.Queue("hidden"))...)[0]
		require.Empty(t, answer())
		f.RequireState(tree.Ready, id)
	})
}
