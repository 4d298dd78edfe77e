package api

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/access/credentials"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A session stands in for the bearer token that signed in. The browser has a random secret, and the database has the
// token, encrypted with that secret. Every request presents the token to the authenticator again, so a session works on
// any server and ends with its token, and reading the database yields no credentials.

const (
	sessionLifetime = 12 * time.Hour
	sessionCookie   = "coppice_session"
	linkCookie      = "coppice_link"
)

// Database is an entry in the console's list of schemas and databases.
type Database struct {
	Name    string `json:"name"`
	URL     string `json:"url" doc:"The address of its console, absolute or relative to this console's. Its API is at api/v1 below that."`
	Current bool   `json:"current" doc:"Whether it is the one that answered."`
}

// signedOut is the response to signing out.
type signedOut struct {
	SignedOut bool `json:"signed_out" doc:"False if the request had no session."`
}

func (s *server) signInRoutes() {
	register(s, operation{
		ID: "signIn", Method: http.MethodPost, Path: "/session", Nodes: homeNode, Roles: everyone, Scoped: true,
		Summary: "Exchange a bearer token for a session cookie",
		Description: "Send the token in the Authorization header, and no body. " +
			"The session ends after 12 hours, or when the token expires or is revoked.",
	}, signIn)
	register(s, operation{
		ID: "signOut", Method: http.MethodDelete, Path: "/session", Nodes: homeNode, Roles: everyone, Scoped: true,
		Summary: "End the session",
	}, signOut)
}

func signIn(ctx context.Context, c *call, _ *struct{}) (session, error) {
	token := bearerToken(c.request)
	if token == "" {
		return session{}, problemInvalid.at("header.Authorization", "signing in needs a bearer token")
	}
	secret := rand.Text()
	aead, err := sessionCipher(secret)
	if err != nil {
		return session{}, err
	}
	sealed := aead.Seal(nil, nil, []byte(token), nil) //nolint:gosec // the key is new for each session and seals one value
	if err := credentials.CreateSession(ctx, c.db, hashSecret(secret), sealed, sessionLifetime); err != nil {
		return session{}, err
	}
	setCookie(c.writer, c.request, sessionCookie, secret)
	out := c.session(ctx)
	out.CanSignOut = true
	return out, nil
}

func signOut(ctx context.Context, c *call, _ *struct{}) (signedOut, error) {
	ended := endLinkSession(c.server.config.Authenticator, c.request)
	secret := cookieValue(c.request, sessionCookie)
	if secret == "" {
		return signedOut{ended}, nil
	}
	setCookie(c.writer, c.request, sessionCookie, "")
	return signedOut{true}, credentials.DeleteSession(ctx, c.db, hashSecret(secret))
}

// hasSession reports whether a request has a cookie that signing out would end.
func hasSession(r *http.Request) bool {
	return cookieValue(r, sessionCookie) != "" || cookieValue(r, linkCookie) != ""
}

// sessionToken returns the token of the request's session, or "" if it has none.
func (s *server) sessionToken(r *http.Request) (string, error) {
	secret := cookieValue(r, sessionCookie)
	if secret == "" {
		return "", nil
	}
	sealed, err := cluster.CallHome(r.Context(), pgdb.Of(s.config.Store), func(home *pgdb.DB) ([]byte, error) {
		return credentials.Session(r.Context(), home, hashSecret(secret))
	})
	if err != nil || sealed == nil {
		return "", err
	}
	aead, err := sessionCipher(secret)
	if err != nil {
		return "", err
	}
	token, err := aead.Open(nil, nil, sealed, nil)
	return string(token), err
}

// sessionCipher derives a key that the stored hash of the secret does not reveal.
func sessionCipher(secret string) (cipher.AEAD, error) {
	block, err := aes.NewCipher(hashSecret("coppice session key\x00" + secret))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// cookieName adds a hash of the host and port, because browsers share cookies between the ports of a host.
func cookieName(r *http.Request, base string) string {
	return fmt.Sprintf("%s_%x", base, hashSecret(r.Host)[:4])
}

func cookieValue(r *http.Request, base string) string {
	cookie, err := r.Cookie(cookieName(r, base))
	if err != nil {
		return ""
	}
	return cookie.Value
}

// setCookie sets a cookie, or deletes it if value is empty. It sets no Path, so that the browser limits the cookie to the
// folder of the URL that it requested, whatever the prefix. Origin reveals HTTPS that ends at a proxy.
func setCookie(w http.ResponseWriter, r *http.Request, base, value string) {
	cookie := &http.Cookie{ //nolint:gosec // G124: a Secure cookie would not work over HTTP on loopback
		Name: cookieName(r, base), Value: value, MaxAge: int(sessionLifetime.Seconds()),
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https://"),
	}
	if value == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}
