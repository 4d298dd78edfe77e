package api

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// LinkLifetime is how long an unused [LoginLink] works.
const LinkLifetime = 15 * time.Minute

// LoginLink signs in one browser, once, for 12 hours. It is both the [Authenticator] of that browser and the
// [http.Handler] of the link, which must be mounted at "login" beside the console and above every API that it opens. Its
// state is in memory, so it works with one server only, and with a read-only database.
type LoginLink struct {
	identity Identity
	secret   string
	now      func() time.Time

	mu      sync.Mutex
	used    bool
	session []byte    // the hash of the cookie; nil before the link is used and after signing out
	expires time.Time // of the link, and then of the session
}

// NewLoginLink returns a link that signs in with the given identity.
func NewLoginLink(identity Identity) *LoginLink {
	return &LoginLink{identity: identity, secret: rand.Text(), now: time.Now, expires: time.Now().Add(LinkLifetime)}
}

// URL returns the link, given the URL of the console. The secret is in the fragment, which browsers put neither in
// requests nor in Referer headers.
func (l *LoginLink) URL(consoleURL string) string {
	return strings.TrimSuffix(consoleURL, "/") + "/login#" + l.secret
}

// Authenticate accepts the cookie that the link has set, unless the request names another caller with a bearer token.
func (l *LoginLink) Authenticate(r *http.Request) (Identity, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if bearerToken(r) != "" || !l.signedIn(r) {
		return Identity{}, errNoCredentials
	}
	return l.identity.ownedBy("link", l.identity.Actor), nil
}

// signedIn requires l.mu.
func (l *LoginLink) signedIn(r *http.Request) bool {
	return matchesHash(cookieValue(r, linkCookie), l.session) && l.now().Before(l.expires)
}

// endLinkSession ends the request's session with any link in a, and reports whether it had one.
func endLinkSession(a Authenticator, r *http.Request) (ended bool) {
	switch a := a.(type) {
	case chain:
		for _, member := range a {
			ended = endLinkSession(member, r) || ended
		}
	case *LoginLink:
		a.mu.Lock()
		defer a.mu.Unlock()
		if ended = a.signedIn(r); ended {
			a.session = nil
		}
	}
	return ended
}

// loginScript removes the secret from the address bar, exchanges it for the cookie, and opens the console.
const loginScript = `
const secret = location.hash.slice(1);
const fail = (text) => { document.getElementById("status").textContent = text; };
history.replaceState(null, "", location.pathname);
addEventListener("hashchange", () => location.reload());
fetch(location.pathname, { method: "POST", headers: { Authorization: "Bearer " + secret } }).then(
  (response) => response.ok ? location.replace("./") :
    fail("This login link has expired or has already been used. Restart the server for a new one."),
  () => fail("The server cannot be reached."));
`

const loginStyle = `body { font: 1rem/1.5 system-ui, sans-serif; max-width: 34rem; margin: 20vh auto; padding: 0 1rem; }`

const loginPage = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Sign in to Coppice</title>
<link rel="icon" href="icon.svg">
<style>` + loginStyle + `</style>
<main>
<h1>Coppice</h1>
<p id="status" role="status">Signing in…</p>
<p><a href="./">Open the console</a></p>
</main>
<script>` + loginScript + `</script>
</html>
`

// ServeHTTP responds to GET with the link's page, and POST, with the secret as a bearer token, with the cookie.
func (l *LoginLink) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		encode := base64.StdEncoding.EncodeToString
		w.Header().Set("Content-Security-Policy", fmt.Sprintf("default-src 'none'; script-src 'sha256-%s'; style-src 'sha256-%s'; "+
			"img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
			encode(hashSecret(loginScript)), encode(hashSecret(loginStyle))))
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		fmt.Fprint(w, loginPage)
	case http.MethodPost:
		if p := l.redeem(w, r); p != nil {
			p.write(w)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("Allow", "GET, HEAD, POST")
		problemMethod.errorf("this path accepts GET and POST").write(w)
	}
}

func (l *LoginLink) redeem(w http.ResponseWriter, r *http.Request) *problem {
	if p := checkOrigin(r); p != nil {
		return p
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.signedIn(r) { // the same browser has opened the link again
		return nil
	}
	if !matchesHash(bearerToken(r), hashSecret(l.secret)) || l.used || !l.now().Before(l.expires) {
		return problemUnauthenticated.errorf("the login link is invalid, has expired or has already been used")
	}
	secret := rand.Text()
	l.used, l.session, l.expires = true, hashSecret(secret), l.now().Add(sessionLifetime)
	setCookie(w, r, linkCookie, secret)
	return nil
}
