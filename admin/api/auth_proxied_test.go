package api_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
)

func TestWritesPassAProxyThatRewritesTheHost(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	handler := api.AllowHosts(http.StripPrefix(prefix, f.handler), "ops.test", "*.corp.test", "upstream")
	for _, c := range []struct {
		host, origin, site string
		body               any
		status             int
	}{
		{"127.0.0.1:8080", "http://ops.test", "", "{}", 200},
		{"upstream", "http://a.corp.test:81", "", "{}", 200},
		{"ops.test", "http://ops.test:81", "", "{}", 200},
		{"ops.test", "http://ops.test:81", "", nil, 403}, // as a form on another port could send it
		{"ops.test:82", "http://ops.test:81", "", "{}", 403},
		{"b.corp.test", "http://a.corp.test", "", "{}", 403},
		{"127.0.0.1:8080", "http://ops.test", "same-site", "{}", 403},
		{"127.0.0.1:8080", "http://other.test", "", "{}", 403},
		{"127.0.0.1:8080", "http://localhost:3000", "", "{}", 403},
		{"127.0.0.1:8080", "null", "", "{}", 403},
	} {
		r, w := f.request(http.MethodPost, "/queues/q/pause", c.body), httptest.NewRecorder()
		r.Host = c.host
		r.Header.Set("Origin", c.origin)
		r.Header.Set("Sec-Fetch-Site", c.site)
		handler.ServeHTTP(w, r)
		assert.Equal(t, c.status, w.Code, c)
		assert.NotContains(t, w.Body.String(), "out of date")
	}
}

func TestASignatureMayCoverTheHostAndTheTarget(t *testing.T) {
	t.Parallel()
	key := api.SigningKey{ID: "k", Secret: []byte(strings.Repeat("s", 32)), Identity: api.Identity{Actor: "shop", Role: api.RoleViewer}}
	f := newFixture(t, func(c *api.Config) {
		var err error
		c.Authenticator, err = api.SignedRequests(c.Store, key)
		require.NoError(t, err)
	})
	const path = prefix + "/api/v1/session"
	for name, value := range map[string]string{
		"host": f.server.Listener.Addr().String(), "@scheme": "http", "@target-uri": f.server.URL + path, "@request-target": path,
	} {
		for signed, status := range map[string]int{value: 200, value + "x": 401} {
			params := fmt.Sprintf(`("@method" "@path" "@query" %q);created=%d;keyid="k";nonce=%q`, name, time.Now().Unix(), signed)
			mac := hmac.New(sha256.New, key.Secret)
			fmt.Fprintf(mac, "\"@method\": GET\n\"@path\": %s\n\"@query\": ?\n%q: %s\n\"@signature-params\": %s", path, name, signed, params)
			r := f.request(http.MethodGet, "/session", nil)
			r.Header.Set("Signature-Input", "sig1="+params)
			r.Header.Set("Signature", "sig1=:"+base64.StdEncoding.EncodeToString(mac.Sum(nil))+":")
			assert.Equal(t, status, f.send(r).status, name)
		}
	}
}
