package browser_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/admin/console"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/reaper"
)

func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

// prefix is where the tests mount the console.
const prefix = "/ops/jobs"

// site is the console and the API, on a database with the aftermath of an outage.
type site struct {
	*incident.Incident
	db       *testdb.DB
	url      string
	identity atomic.Pointer[api.Identity] // of every request; nil: not signed in
	down     atomic.Bool                  // makes every request fail, as a proxy would
}

func fullUnlessShort() incident.Size {
	if testing.Short() {
		return incident.Small()
	}
	return incident.Full()
}

func newSite(t *testing.T, size incident.Size) *site {
	t.Helper()
	db := testdb.New(t)
	shop, err := incident.Create(t.Context(), db.Pool, incident.Config{Size: size})
	require.NoError(t, err)
	return serveSite(t, db, shop)
}

func serveSite(t *testing.T, db *testdb.DB, shop *incident.Incident) *site {
	t.Helper()
	s := &site{Incident: shop, db: db}
	t.Cleanup(func() { testcheck.AssertInvariants(t, s.Client.Store()) })
	s.signIn("on-call", api.RoleAdmin)

	mux := http.NewServeMux()
	s.mount(t, mux, prefix, api.Database{Name: "shop", URL: "./", Current: true}, api.Database{Name: "copy", URL: "copy/"})
	s.mount(t, mux, prefix+"/copy", api.Database{Name: "shop", URL: "../"}, api.Database{Name: "copy", URL: "./", Current: true})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.down.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	s.url = server.URL + prefix + "/"
	return s
}

func (s *site) mount(t *testing.T, mux *http.ServeMux, at string, databases ...api.Database) {
	t.Helper()
	handler, err := api.New(api.Config{
		Store: s.Client.Store(), Context: t.Context(), Databases: databases, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Authenticator: api.AuthenticatorFunc(func(*http.Request) (api.Identity, error) {
			if identity := s.identity.Load(); identity != nil {
				return *identity, nil
			}
			return api.Identity{}, api.ErrUnauthenticated
		}),
	})
	require.NoError(t, err)
	mux.Handle(at+"/api/v1/", http.StripPrefix(at, handler))
	mux.Handle(at+"/", console.Handler())
}

func (s *site) signIn(actor string, role api.Role) {
	s.identity.Store(&api.Identity{Actor: actor, Role: role})
}

// startWorker runs the shop's jobs until the test ends.
func (s *site) startWorker(t *testing.T) {
	t.Helper()
	worker, err := s.NewWorker()
	require.NoError(t, err)
	ctx := context.WithoutCancel(t.Context())
	require.NoError(t, worker.Start(ctx))
	t.Cleanup(func() {
		assert.NoError(t, worker.Stop(ctx))
		assert.NoError(t, s.Client.Close(ctx))
	})
}

// fixture lets a test act as a worker.
func (s *site) fixture(t *testing.T) *storetest.Fixture {
	t.Helper()
	return &storetest.Fixture{Store: s.Client.Store(), T: t, DB: s.db}
}

// reap runs each of the reaper's passes once.
func (s *site) reap(t *testing.T) {
	t.Helper()
	r, err := reaper.New(s.Client.Store(), reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Pass(t.Context()))
}
