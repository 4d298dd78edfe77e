package api_test

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func signingKey(id string) api.SigningKey {
	return api.SigningKey{ID: id, Secret: []byte(strings.Repeat(id, 32)), Identity: api.Identity{Actor: "shop", Role: api.RoleOperator}}
}

func signerOf(id string) *api.Signer { return &api.Signer{KeyID: id, Secret: signingKey(id).Secret} }

// signByHand signs as a client in another language would, from pairs of a component and its value.
func signByHand(r *http.Request, params string, components ...string) {
	var base string
	var names []string
	for i := 0; i < len(components); i += 2 {
		names = append(names, `"`+components[i]+`"`)
		base += `"` + components[i] + `": ` + components[i+1] + "\n"
	}
	input := "(" + strings.Join(names, " ") + `);keyid="new"` + params
	mac := hmac.New(sha256.New, signingKey("new").Secret)
	mac.Write([]byte(base + `"@signature-params": ` + input))
	r.Header.Set("Signature-Input", `proxy=("@method");keyid="other", own=`+input)
	r.Header.Set("Signature", "proxy=:YQ==:, own=:"+base64.StdEncoding.EncodeToString(mac.Sum(nil))+":")
}

func TestSignedRequests(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	retired := signingKey("retired")
	retired.Expires = time.Now()
	newVerifier := func() api.Authenticator {
		verifier, err := api.SignedRequests(k.Store, signingKey("old"), signingKey("new"), retired)
		require.NoError(t, err)
		return verifier
	}
	verifier := newVerifier()
	const target, body = "/ops/a%2Fb?x=1+2", `{"ids": [1]}`
	unsigned := func() *http.Request { return httptest.NewRequest(http.MethodPost, target, strings.NewReader(body)) }
	signed := func(key string, at time.Time) *http.Request {
		r := unsigned()
		require.NoError(t, signerOf(key).SignAt(r, at))
		return r
	}
	check := func(r *http.Request) error { return storetest.ErrorOf(verifier.Authenticate(r)) }

	for name, test := range map[string]func(*testing.T){
		"a client signs under a prefix, with either key": func(t *testing.T) {
			t.Helper()
			f := serveFixture(t, k, authenticateWith(verifier))
			for _, key := range []string{"old", "new"} {
				client := &http.Client{Transport: signerOf(key)}
				for _, r := range []*http.Request{f.request("GET", "/dead-letters?text=a%20b", nil), f.request("DELETE", "/session", object{})} {
					response, err := client.Do(r)
					require.NoError(t, err)
					require.NoError(t, response.Body.Close())
					require.Equal(t, http.StatusOK, response.StatusCode)
					require.Empty(t, r.Header.Get("Signature"), "a transport must not change the caller's request")
				}
			}
			require.ErrorContains(t, check(signed("retired", time.Now())), "key has expired")
			require.ErrorContains(t, check(signed("unknown", time.Now())), "keyid is unknown")
		},
		"a redirect is not signed": func(t *testing.T) {
			t.Helper()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Signature") != "" {
					http.Redirect(w, r, "/next", http.StatusFound)
				}
			}))
			defer server.Close()
			response, err := (&http.Client{Transport: signerOf("new")}).Get(server.URL)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			require.Equal(t, "/next", response.Request.URL.Path)
		},
		"a changed request is refused before its body is read": func(t *testing.T) {
			t.Helper()
			for part, change := range map[string]func(*http.Request){
				"method": func(r *http.Request) { r.Method = http.MethodPut },
				"prefix": func(r *http.Request) { r.RequestURI = strings.TrimPrefix(target, "/ops") },
				"query":  func(r *http.Request) { r.RequestURI += "&all=true" },
				"digest": func(r *http.Request) { r.Header.Del("Content-Digest") },
				"key":    func(r *http.Request) { r.Header.Set("Idempotency-Key", "k") },
				"params": func(r *http.Request) { r.Header.Set("Signature-Input", r.Header.Get("Signature-Input")+";created=1") },
			} {
				r := signed("new", time.Now())
				change(r)
				r.Body = io.NopCloser(iotest.ErrReader(io.ErrNoProgress))
				require.ErrorIs(t, check(r), api.ErrUnauthenticated, part)
			}
			r := signed("new", time.Now())
			r.Body = io.NopCloser(strings.NewReader(`{"ids": [2]}`))
			require.ErrorContains(t, check(r), "matches the body")
			r.Body = io.NopCloser(strings.NewReader(body))
			require.NoError(t, check(r), "a refused copy does not use up the nonce")
			require.NoError(t, iotest.TestReader(r.Body, []byte(body)))
		},
		"several servers accept a request once": func(t *testing.T) {
			t.Helper()
			original, results := signed("new", time.Now()), make(chan error)
			for range 4 {
				r, server := unsigned(), newVerifier()
				r.Header = original.Header.Clone()
				go func() { results <- storetest.ErrorOf(server.Authenticate(r)) }()
			}
			accepted := 0
			for range 4 {
				if err := <-results; err == nil {
					accepted++
				} else {
					require.ErrorContains(t, err, "already been used")
				}
			}
			require.Equal(t, 1, accepted)
			k.Exec(`UPDATE coppice.api_nonces SET expires_at = now() - interval '2 minutes'`)
			require.NoError(t, check(signed("new", time.Now())))
			require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.api_nonces`), "expired nonces are deleted")
		},
		"other clients follow the profile": func(t *testing.T) {
			t.Helper()
			sum := sha512.Sum512([]byte(body))
			digest := "sha-512=:" + base64.StdEncoding.EncodeToString(sum[:]) + ":"
			components := []string{"content-digest", digest, "@query", "?x=1+2", "@path", "/ops/a%2Fb", "@method", "POST"}
			now := time.Now().Unix()
			for params, want := range map[string]string{
				fmt.Sprintf(";created=%d", now-200):                      "",
				fmt.Sprintf(";created=%d", now+50):                       "",
				fmt.Sprintf(";created=%d", now+600):                      "not valid yet",
				fmt.Sprintf(";created=%d;expires=%d", now-310, now+9999): "has expired",
				fmt.Sprintf(";created=%d;expires=%d", now-20, now-10):    "has expired",
				fmt.Sprintf(`;created=%d;alg="ed25519"`, now):            "algorithm",
				";created=999999999999999":                               "in seconds",
				"":                                                       "in seconds",
			} {
				r := unsigned()
				r.Header.Set("Content-Digest", digest)
				signByHand(r, params+`;nonce="`+rand.Text()+`"`, components...)
				if want == "" {
					require.NoError(t, check(r), params)
				} else {
					require.ErrorContains(t, check(r), want, params)
				}
			}
			r, created := unsigned(), fmt.Sprintf(";created=%d", now)
			signByHand(r, created+`;nonce="n"`, components[2:]...)
			require.ErrorContains(t, check(r), "needs a Content-Digest")
			signByHand(r, created+`;nonce="n"`, components[4:]...)
			require.ErrorContains(t, check(r), `must cover "@query"`)
			r = httptest.NewRequest(http.MethodGet, "/", nil)
			signByHand(r, created, "@method", "GET", "@path", "/", "@query", "?")
			require.ErrorContains(t, check(r), "needs a nonce")
			signByHand(r, created+`;nonce="n"`, "@method", "GET", "@path", "/", "@query", "?")
			require.NoError(t, check(r))
		},
		"invalid keys are rejected": func(t *testing.T) {
			t.Helper()
			short, noRole := signingKey("a"), signingKey("a")
			short.Secret, noRole.Identity.Role = short.Secret[1:], ""
			for _, keys := range [][]api.SigningKey{{short}, {noRole}, {signingKey("a b")}, {signingKey("a"), signingKey("a")}} {
				require.Error(t, storetest.ErrorOf(api.SignedRequests(k.Store, keys...)))
			}
		},
	} {
		t.Run(name, test)
	}
}
