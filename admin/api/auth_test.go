package api_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func authenticateWith(a api.Authenticator) func(*api.Config) {
	return func(c *api.Config) { c.Authenticator = a }
}

// sendWith sends a request without a body, with pairs of a header and its value.
func (f *fixture) sendWith(method, path string, headers ...string) *answer {
	f.t.Helper()
	r := f.request(method, path, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	return f.send(r)
}

// caller returns the identity with which a request is accepted.
func (f *fixture) caller(headers ...string) api.Identity {
	f.t.Helper()
	return decode[api.Identity](f.sendWith(http.MethodGet, "/session", headers...))
}

// refusal returns why a request is not authenticated.
func (f *fixture) refusal(headers ...string) string {
	f.t.Helper()
	return f.sendWith(http.MethodGet, "/session", headers...).requireProblem(401, "unauthenticated")
}

// newToken returns a token's id and Authorization header.
func (f *fixture) newToken(identity api.Identity) (int64, string) {
	f.t.Helper()
	token, text, err := api.NewTokens(f.Store).Create(f.t.Context(), storetest.Actor(), identity, time.Hour)
	require.NoError(f.t, err)
	return token.ID, "Bearer " + text
}

func (f *fixture) revoke(id int64) {
	f.t.Helper()
	changed, err := api.NewTokens(f.Store).Revoke(f.t.Context(), storetest.Actor(), id)
	require.NoError(f.t, err)
	require.True(f.t, changed)
}

// signIn returns the Cookie header of a new session.
func (f *fixture) signIn(authorization string) string {
	f.t.Helper()
	got := f.sendWith(http.MethodPost, "/session", "Authorization", authorization)
	require.Equal(f.t, true, decode[object](got)["can_sign_out"])
	cookie, attributes, _ := strings.Cut(got.header.Get("Set-Cookie"), "; ")
	require.Equal(f.t, "Max-Age=43200; HttpOnly; SameSite=Strict", attributes)
	return cookie
}

func TestTokensAndTheirSessions(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	k := storetest.New(t)
	root := api.Identity{Actor: "root", Role: api.RoleAdmin}
	rootToken := strings.Repeat("r", api.MinSecretLength)
	static, err := api.StaticToken(rootToken, root)
	require.NoError(t, err)
	all := serveFixture(t, k, authenticateWith(api.Chain(api.NewTokens(k.Store), static)))
	bo := api.Identity{Actor: "bo", Role: api.RoleViewer, Queues: []string{"mail"}}

	for name, test := range map[string]func(*testing.T, *fixture){
		"a token works until it expires or is revoked": func(t *testing.T, f *fixture) {
			t.Helper()
			id, token := f.newToken(bo)
			require.Equal(t, bo, f.caller("Authorization", token))
			require.Equal(t, root, f.caller("Authorization", "bearer  "+rootToken))
			require.Contains(t, f.refusal(), "no credentials")
			for _, wrong := range []string{token + "x", token[:len(token)-1], "Bearer coppice_999_x", "Bearer coppice_", "Bearer x"} {
				require.Contains(t, f.refusal("Authorization", wrong), "unknown token")
			}
			cookie := f.signIn(token)
			f.Exec(`UPDATE coppice.api_tokens SET expires_at = now() WHERE id = $1`, id)
			require.Contains(t, f.refusal("Authorization", token), "expired")
			f.refusal("Cookie", cookie)

			id, token = f.newToken(bo)
			cookie = f.signIn(token)
			require.Equal(t, bo, f.caller("Cookie", cookie))
			f.revoke(id)
			require.Contains(t, f.refusal("Authorization", token), "revoked")
			f.refusal("Cookie", cookie)
			_, err := api.NewTokens(f.Store).Revoke(t.Context(), storetest.Actor(), 999)
			require.ErrorIs(t, err, api.ErrNoToken)
		},
		"the database holds no secret": func(t *testing.T, f *fixture) {
			t.Helper()
			_, token := f.newToken(bo)
			cookie := f.signIn(token)
			stored := f.QueryText(`SELECT concat((SELECT string_agg(t::text, '') FROM coppice.api_tokens t),
				(SELECT string_agg(s::text, '') FROM coppice.api_sessions s), (SELECT string_agg(a::text, '') FROM coppice.audit a))`)
			for _, text := range []string{token, cookie} {
				secret := text[len(text)-26:]
				require.NotContains(t, stored, secret)
				require.NotContains(t, stored, fmt.Sprintf("%x", secret))
			}
		},
		"a session works on every server until it ends": func(t *testing.T, f *fixture) {
			t.Helper()
			cookie := f.signIn("Bearer " + rootToken)
			elsewhere := func(a api.Authenticator) *answer {
				other := serveFixture(t, k, authenticateWith(a))
				r := other.request(http.MethodGet, "/session", nil)
				r.Host = f.server.Listener.Addr().String() // as behind a load balancer
				r.Header.Set("Cookie", cookie)
				return other.send(r)
			}
			require.Equal(t, root, decode[api.Identity](elsewhere(static)))
			elsewhere(api.Chain()).requireProblem(401, "unauthenticated")
			f.sendWith(http.MethodDelete, "/session", "Cookie", cookie, "Sec-Fetch-Site", "same-site").requireProblem(403, "cross-origin")
			f.sendWith(http.MethodPost, "/session", "Cookie", cookie).requireProblem(422, "invalid-request")
			require.Contains(t, f.sendWith(http.MethodDelete, "/session", "Cookie", cookie).header.Get("Set-Cookie"), "Max-Age=0")
			f.refusal("Cookie", cookie)

			cookie = f.signIn("Bearer " + rootToken)
			f.Exec(`UPDATE coppice.api_sessions SET expires_at = now() - interval '1 hour'`)
			f.refusal("Cookie", cookie)
			got := f.sendWith(http.MethodPost, "/session", "Authorization", "Bearer "+rootToken,
				"Origin", "https://ops.test", "Sec-Fetch-Site", "same-origin")
			require.Contains(t, got.header.Get("Set-Cookie"), "; Secure")
			require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.api_sessions`), "signing in deletes expired sessions")
		},
		"invalid tokens are limited": func(t *testing.T, _ *fixture) {
			t.Helper()
			f := serveFixture(t, k, authenticateWith(static))
			f.caller("Authorization", "Bearer "+rootToken)
			for i := range 20 {
				f.refusal("Authorization", fmt.Sprint("Bearer ", i))
			}
			f.sendWith(http.MethodPost, "/session", "Authorization", "Bearer x").requireProblem(429, "too-many-requests")
			f.caller("Authorization", "Bearer "+rootToken)
		},
		"a failure of the database is not a bad token": func(_ *testing.T, f *fixture) {
			_, token := f.newToken(bo)
			f.Exec(`ALTER TABLE coppice.api_tokens RENAME TO away`)
			defer f.Exec(`ALTER TABLE coppice.away RENAME TO api_tokens`)
			f.sendWith(http.MethodGet, "/session", "Authorization", token).requireProblem(503, "database-unavailable")
		},
	} {
		t.Run(name, func(t *testing.T) { test(t, all.in(t)) })
	}
}

func TestLoginLinkWorksOnceAndExpires(t *testing.T) {
	t.Parallel()
	ann := api.Identity{Actor: "ann", Role: api.RoleAdmin}
	newLink := func() (link *api.LoginLink, secret string, now *time.Time) {
		link, now = api.NewLoginLink(ann), new(time.Now())
		link.SetClock(func() time.Time { return *now })
		secret, inFragment := strings.CutPrefix(link.URL("http://localhost/jobs/"), "http://localhost/jobs/login#")
		require.True(t, inFragment)
		return link, secret, now
	}
	request := func(headers ...string) *http.Request {
		r := httptest.NewRequest(http.MethodPost, "/jobs/login", nil)
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		return r
	}
	redeem := func(link *api.LoginLink, status int, secret string, headers ...string) (cookie string) {
		t.Helper()
		w := httptest.NewRecorder()
		link.ServeHTTP(w, request(append(headers, "Authorization", "Bearer "+secret)...))
		require.Equal(t, status, w.Code)
		cookie, _, _ = strings.Cut(w.Header().Get("Set-Cookie"), ";")
		return cookie
	}

	link, secret, now := newLink()
	require.Error(t, storetest.ErrorOf(link.Authenticate(request())))
	require.Error(t, storetest.ErrorOf(link.Authenticate(request("Authorization", "Bearer "+secret))))
	redeem(link, 401, "")
	redeem(link, 403, secret, "Sec-Fetch-Site", "cross-site")
	cookie := redeem(link, 204, secret)
	require.Empty(t, redeem(link, 401, secret))
	require.Empty(t, redeem(link, 204, secret, "Cookie", cookie), "the browser that used the link may open it again")
	*now = now.Add(11 * time.Hour)
	identity, err := link.Authenticate(request("Cookie", cookie))
	require.NoError(t, err)
	ann.Owner = "link:ann"
	require.Equal(t, ann, identity)
	require.Error(t, storetest.ErrorOf(link.Authenticate(request("Cookie", cookie, "Authorization", "Bearer revoked"))))
	*now = now.Add(time.Hour)
	require.Error(t, storetest.ErrorOf(link.Authenticate(request("Cookie", cookie))))

	link, secret, now = newLink()
	*now = now.Add(api.LinkLifetime)
	redeem(link, 401, secret)
}

func TestTrustedProxyIsBelievedOnlyFromItsAddresses(t *testing.T) {
	t.Parallel()
	config := api.ProxyConfig{
		Networks:     []netip.Prefix{netip.MustParsePrefix("192.0.2.0/28")},
		GroupsHeader: "Groups", Groups: map[string]api.Role{"dev": api.RoleViewer, "sre": api.RoleOperator},
	}
	roleOf := func(peer, groups string, users ...string) api.Role {
		t.Helper()
		proxy, err := api.TrustedProxy(config)
		require.NoError(t, err)
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr, r.Header = peer, http.Header{api.DefaultUserHeader: users, "Groups": {groups}, "X-Forwarded-For": {"192.0.2.1"}}
		identity, err := proxy.Authenticate(r)
		if err != nil {
			require.ErrorIs(t, err, api.ErrUnauthenticated)
			return ""
		}
		require.Equal(t, "ann", identity.Actor)
		return identity.Role
	}
	require.Equal(t, api.RoleOperator, roleOf("192.0.2.1:9", "dev, sre", "ann"))
	require.Equal(t, api.RoleViewer, roleOf("[::ffff:192.0.2.1]:9", "dev", "ann"))
	require.Empty(t, roleOf("192.0.2.1:9", "admin", "ann"))
	config.Role = api.RoleProducer
	require.Equal(t, api.RoleProducer, roleOf("192.0.2.1:9", "admin", "ann"))
	require.Empty(t, roleOf("192.0.2.16:9", "sre", "ann"))
	require.Empty(t, roleOf("@", "sre", "ann"))
	require.Empty(t, roleOf("192.0.2.1:9", "sre"))
	require.Empty(t, roleOf("192.0.2.1:9", "sre", "ann", "bo"))

	for _, bad := range []api.ProxyConfig{
		{Role: api.RoleViewer},
		{Networks: config.Networks},
		{Networks: config.Networks, Role: "root"},
		{Networks: config.Networks, Groups: config.Groups},
		{Networks: []netip.Prefix{{}}, Role: api.RoleViewer},
	} {
		require.Error(t, storetest.ErrorOf(api.TrustedProxy(bad)), bad)
	}
}

func TestAllowHostsRefusesOtherNames(t *testing.T) {
	t.Parallel()
	handler := api.AllowHosts(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), "Ops.test:443", "*.jobs.test")
	for host, status := range map[string]int{
		"localhost:8080": 200, "[::1]:8080": 200, "192.0.2.1": 200, "OPS.test.": 200, "eu.jobs.test": 200,
		"": 403, "jobs.test": 403, "eujobs.test": 403, "a.ops.test": 403, "localhost.other.test": 403, "127.0.0.1.other.test": 403,
	} {
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		r.Host = host
		handler.ServeHTTP(w, r)
		require.Equal(t, status, w.Code, host)
	}
}
