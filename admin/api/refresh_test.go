package api_test

import (
	"bufio"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestRefreshesShareAnswersBetweenEqualCallers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	refresh := func(f *fixture, path, maxAge string) *answer {
		r := f.request(http.MethodGet, path, nil)
		r.Header.Set("Cache-Control", "max-age="+maxAge)
		return f.send(r)
	}
	shared := func(a *answer) bool {
		require.Equal(t, http.StatusOK, a.status, a.body)
		return a.header.Get("Age") != ""
	}
	id := f.MustInsert(storetest.Tasks(1)...)[0]
	first := refresh(f, "/jobs", "30")
	require.False(t, shared(first))
	require.Equal(t, "0", first.header.Get("Coppice-Refresh-After"))
	f.MustInsert(storetest.Tasks(1)...)

	colleague := f.as(api.RoleAdmin)
	colleague.identity.Actor = "bob"
	again := refresh(colleague, "/jobs", "30")
	require.True(t, shared(again))
	require.Equal(t, first.body, again.body)

	limited, otherLimited := f.as(api.RoleAdmin, "default"), f.as(api.RoleAdmin, "default")
	otherLimited.identity.Actor = "bob"
	for name, a := range map[string]*answer{
		"a plain read":          f.get("/jobs"),
		"no age":                refresh(f, "/jobs", "0"),
		"an invalid age":        refresh(f, "/jobs", "-1"),
		"another query":         refresh(f, "/jobs?limit=5", "30"),
		"another role":          refresh(f.as(api.RoleViewer), "/jobs", "30"),
		"limited to a queue":    refresh(limited, "/jobs", "30"),
		"another limited actor": refresh(otherLimited, "/jobs", "30"),
	} {
		require.False(t, shared(a), name)
		require.Len(t, decode[struct{ Jobs []object }](a).Jobs, 2, name)
	}
	require.Empty(t, decode[struct{ Jobs []object }](refresh(f.as(api.RoleAdmin, "other"), "/jobs", "30")).Jobs)
	refresh(f.anonymous(), "/jobs", "30").requireProblem(http.StatusUnauthorized, "unauthenticated")
	refresh(f, "/session", "30")
	require.Equal(t, "bob", decode[struct{ Actor string }](refresh(colleague, "/session", "30")).Actor)

	next := "/jobs/" + (id + 2).String()
	refresh(f, next, "30").requireProblem(http.StatusNotFound, "not-found")
	f.MustInsert(storetest.Tasks(1)...)
	require.False(t, shared(refresh(f, next, "30")), "a failure is not kept")
	require.True(t, shared(refresh(f, next, "30")))
	require.NoError(t, storetest.ErrorOf(f.SetHidden(t.Context(), "default", true, storetest.Actor())))
	require.False(t, shared(refresh(f, next, "30")), "hiding takes effect at once")

	for range 10 {
		events := f.openEvents()
		t.Cleanup(func() { _ = events.body.Close() })
	}
	require.NotEqual(t, "0", f.get("/jobs").header.Get("Coppice-Refresh-After"))
}

// pipeListener accepts one end of a net.Pipe. A pipe has no buffer, so it blocks a writer as a socket with a full one does.
type pipeListener struct {
	conns chan net.Conn
	close func()
}

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error { l.close(); return nil }
func (pipeListener) Addr() net.Addr { return &net.UnixAddr{} }

func TestAnEventStreamThatIsNotReadHoldsNothingAndIsDropped(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	for name, vanishes := range map[string]bool{"stalled": false, "vanished": true} {
		f := serveFixture(t, k, func(c *api.Config) {
			if !vanishes {
				c.Timeout = time.Second
			}
		})
		ticks := make(chan time.Time)
		api.SetEventTicks(f.handler, ticks)
		conns := make(chan net.Conn, 1)
		server := &http.Server{Handler: http.StripPrefix(prefix, f.handler), ReadHeaderTimeout: storetest.Timeout}
		go func() { _ = server.Serve(pipeListener{conns, sync.OnceFunc(func() { close(conns) })}) }()
		client, accepted := net.Pipe()
		conns <- accepted
		require.NoError(t, f.request(http.MethodGet, "/events", nil).Write(client))
		response, err := http.ReadResponse(bufio.NewReader(client), nil)
		require.NoError(t, err)
		require.NotEmpty(t, eventStream{t, response.Body, bufio.NewScanner(response.Body)}.next())
		other := f.openEvents()
		require.NotEmpty(t, other.next())
		require.Equal(t, 2, api.Listeners(f.handler))

		for range 2 { // the first event blocks the writer
			f.MustInsert(storetest.Tasks(1)...)
			ticks <- time.Time{}
			require.Contains(t, other.next(), "jobs", name)
		}
		require.Zero(t, k.Pool().Stat().AcquiredConns(), name)
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
			AND backend_type = 'client backend' AND pid <> pg_backend_pid() AND backend_xmin IS NOT NULL`), name)
		if vanishes {
			require.NoError(t, client.Close())
		}
		require.Eventually(t, func() bool { return api.Listeners(f.handler) == 1 }, storetest.Timeout/2, 5*time.Millisecond, name)
		require.NoError(t, other.body.Close())
		require.NoError(t, server.Close())
		_ = response.Body.Close() // the stream was cut off
	}
}
