package cli

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// liveOutput collects the output of a running command.
type liveOutput struct {
	mu      sync.Mutex
	text    strings.Builder
	changed chan struct{}
}

func (o *liveOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	select {
	case o.changed <- struct{}{}:
	default:
	}
	return o.text.Write(p)
}

func (o *liveOutput) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// served is a command that serves on loopback, and a browser.
type served struct {
	t        testing.TB
	url      string // of the first console
	out, err *liveOutput
	client   *http.Client
	cancel   context.CancelFunc
	done     chan struct{}
	code     int
}

// serve runs "serve" on a free port.
func (s *console) serve(args ...string) *served {
	s.t.Helper()
	return s.startServer(append([]string{"serve", "--listen", "0"}, args...)...)
}

func (s *console) startServer(args ...string) *served {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	changed := make(chan struct{}, 1)
	jar, err := cookiejar.New(nil)
	require.NoError(s.t, err)
	server := &served{
		t: s.t, out: &liveOutput{changed: changed}, err: &liveOutput{changed: changed}, cancel: cancel, done: make(chan struct{}),
		client: &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}},
	}
	go func() {
		defer close(server.done)
		server.code = s.app(server.out, server.err).Run(ctx, args)
	}()
	s.t.Cleanup(server.stop)
	server.url = server.await(server.err, ` at (http\S+)\n`)
	return server
}

// await waits for output that matches a pattern, and returns its group.
func (s *served) await(o *liveOutput, pattern string) string {
	s.t.Helper()
	for {
		if match := regexp.MustCompile(pattern).FindStringSubmatch(o.String()); match != nil {
			return match[1]
		}
		select {
		case <-o.changed:
		case <-s.done:
			s.t.Fatalf("exit code %d: %s", s.code, s.err)
		}
	}
}

func (s *served) stop() {
	s.cancel()
	<-s.done
	require.Equal(s.t, exitOK, s.code, s.err.String())
}

// expect sends a request with pairs of a header and its value, requires a status, and returns the body.
func (s *served) expect(status int, method, path string, headers ...string) string {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, nil)
	require.NoError(s.t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	response, err := s.client.Do(r)
	require.NoError(s.t, err)
	body, err := io.ReadAll(response.Body)
	require.NoError(s.t, err)
	require.NoError(s.t, response.Body.Close())
	require.Equal(s.t, status, response.StatusCode, "%s %s: %s", method, path, body)
	require.Equal(s.t, "DENY", response.Header.Get("X-Frame-Options"))
	require.Contains(s.t, response.Header.Get("Content-Security-Policy"), "default-src 'none'")
	return string(body)
}

// useLink signs the browser in with the printed link, and returns the link's secret.
func (s *served) useLink() string {
	s.t.Helper()
	secret := s.await(s.out, `(?m)^`+regexp.QuoteMeta(s.url)+`login#(\w+)\n`)
	s.expect(204, "POST", "login", "Authorization", "Bearer "+secret)
	return secret
}

const sessionPath = "api/v1/session"

func TestServeWithNothingConfiguredPrintsALoginLink(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1})
	letters := dlq.New(f.store)
	bulk, err := letters.Start(t.Context(), store.By{Actor: "ann"}, dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{Queue: "q"}})
	require.NoError(t, err)

	s := f.serve("--prefix", "ops/jobs/", "--allow-host", "ops.test")
	require.Regexp(t, `^http://127\.0\.0\.1:\d+/ops/jobs/$`, s.url)
	for _, path := range []string{"", "console.js", "login", "healthz", "readyz", "../jobs"} {
		s.expect(200, "GET", path)
	}
	s.expect(404, "GET", "other/")
	s.expect(401, "GET", sessionPath)
	secret := s.useLink()
	require.Contains(t, s.expect(200, "GET", sessionPath), `"role":"admin"`)
	s.expect(200, "GET", "healthz", "Host", "ops.test:80")
	s.expect(403, "GET", sessionPath, "Host", "other.test")
	s.expect(200, "DELETE", sessionPath)
	s.expect(401, "GET", sessionPath)
	s.expect(401, "POST", "login", "Authorization", "Bearer "+secret)

	require.Eventually(t, func() bool {
		b, err := letters.Bulk(t.Context(), bulk.ID)
		return err == nil && b.State == dlq.BulkDone
	}, time.Minute, 10*time.Millisecond, "the server continues an unfinished bulk operation")

	address := strings.Split(s.url, "/")[2]
	f.run("serve", "--listen", address).fails(exitFailed, "choose another address with --listen")
	f.run("serve", "--listen", ":0").fails(exitUsage, "refusing to listen on :0 without credentials")
	f.run("serve", "--listen", "0", "--login-link=false").fails(exitUsage, "without credentials")
	s.stop()
	require.NotContains(t, s.err.String(), secret)
}

func writeTemp(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestServeRejectsBadSettingsBeforeItConnects(t *testing.T) {
	t.Parallel()
	keys := func(content string) string { return "--signing-keys " + writeTemp(t, content) }
	for args, want := range map[string]string{
		"--listen localhost":                      "invalid --listen",
		"--listen 127.0.0.1:99999":                "invalid --listen",
		"--prefix /a/../b":                        "invalid --prefix",
		"--prefix /{x}":                           "invalid --prefix",
		"--timeout 0":                             "--timeout must be",
		"--tls-cert c.pem":                        "must be used together",
		"--tls-cert c.pem --tls-key k.pem":        "cannot load",
		"--listen :0 --login-link":                "requires a loopback address",
		"--reveal":                                "not supported",
		"--allow-host https://ops.test":           "invalid --allow-host",
		"--proxy-role admin":                      "require --proxy",
		"--proxy 127.0.0.1":                       "requires --proxy-role",
		"--proxy proxy --proxy-role admin":        "invalid --proxy",
		"--proxy ::/0 --proxy-role admin":         "cannot trust ::/0",
		"--proxy ::1 --proxy-group a=admin":       "must be used together",
		"--add-schema coppice":                    "used twice",
		"--add-database eu":                       "set COPPICE_DATABASE_URL_EU",
		"--add-database postgres://u:hunter2@h/d": "must begin with a name",
		keys(`[]`):                                "at least one key",
		keys(`[{"id":"a","queue":["q"]}]`):        `unknown field "queue"`,
	} {
		got := newConsole(t).run(append([]string{"serve"}, strings.Fields(args)...)...)
		got.fails(exitUsage, want)
		require.NotContains(t, got.err, "hunter2")
	}
	c := newConsole(t)
	c.env[adminTokenEnv] = "short"
	c.run("serve").fails(exitUsage, "at least 32")
}

func TestServeKeepsTheCredentialsOfDatabasesApart(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f, eu := newFixture(t), newFixture(t)
	f.run("serve", "--listen", "0", "--add-schema", "billing").fails(exitDatabase, "billing: ")
	f.run("migrate", "up", "--schema", "billing").ok()
	create := func(f *fixture, args ...string) string {
		return "Bearer " + strings.TrimSpace(f.run(append([]string{"token", "create", "ann"}, args...)...).ok())
	}
	tokens := map[string]string{"": create(f), "db/billing/": create(f, "--schema", "billing"), "db/eu/": create(eu)}
	admin, secret := strings.Repeat("a", 32), []byte(strings.Repeat("k", 32))
	f.env[adminTokenEnv], f.env[app.DatabaseEnv+"_EU"] = admin+"\n", eu.URL
	keys := writeTemp(t, fmt.Sprintf(`[{"id": "shop", "secret": %q, "role": "viewer", "database": "eu"}]`,
		base64.StdEncoding.EncodeToString(secret)))
	s := f.serve("--add-schema", "billing", "--add-database", "eu", "--signing-keys", keys, "--login-link",
		"--proxy", "127.0.0.1", "--proxy-groups-header", "X-Groups", "--proxy-group", "sre=operator")
	service := served{t: t, url: s.url}
	service.client = &http.Client{Transport: &api.Signer{KeyID: "shop", Secret: secret, Transport: s.client.Transport}}
	statusIf := map[bool]int{true: 200, false: 401}

	for path := range tokens {
		for owner, token := range tokens {
			s.expect(statusIf[owner == path], "GET", path+sessionPath, "Authorization", token)
		}
		service.expect(statusIf[path == "db/eu/"], "GET", path+sessionPath)
		s.expect(200, "GET", path+sessionPath, "Authorization", "Bearer "+admin)
		require.Contains(t, s.expect(200, "GET", path+sessionPath, "X-Forwarded-User", "bo", "X-Groups", "sre"), `"role":"operator"`)
		s.expect(200, "GET", path+"console.js")
	}
	require.Contains(t, s.expect(200, "POST", "db/eu/"+sessionPath, "Authorization", tokens["db/eu/"]),
		`[{"name":"coppice","url":"../../","current":false},{"name":"billing","url":"../../db/billing/","current":false},`+
			`{"name":"eu","url":"../../db/eu/","current":true}]`)
	for path := range tokens {
		s.expect(statusIf[path == "db/eu/"], "GET", path+sessionPath)
	}
	s.useLink()
	for path := range tokens {
		s.expect(200, "GET", path+sessionPath)
	}
}

func TestServeOverTLSAcceptsTheNamesOfItsCertificate(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{
		DNSNames: []string{"*.ops.test"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(time.Hour),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})

	f := newFixture(t)
	token := "Bearer " + strings.TrimSpace(f.run("token", "create", "ann").ok())
	s := f.serve("--tls-cert", writeTemp(t, string(certPEM)), "--tls-key", writeTemp(t, string(keyPEM)))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certPEM)
	s.client.Transport = &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}
	require.Regexp(t, "^https:", s.url)
	s.expect(200, "GET", sessionPath, "Authorization", token, "Host", "jobs.ops.test")
	s.expect(403, "GET", sessionPath, "Authorization", token, "Host", "jobs.test")
	require.Empty(t, s.out.String(), "there is no login link once a token exists")
}

func TestTokenCommandsCreateListAndRevoke(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first := readJSON[view.Token](f.run("token", "create", "shop", "--role", "Producer", "--queue", "mail", "--queue", "a,b",
		"--expires", "90d", "--json"))
	require.Equal(t, []string{"mail", "a,b"}, first.Queues)
	require.WithinDuration(t, first.CreatedAt.Add(90*24*time.Hour), *first.ExpiresAt, time.Hour)
	require.Regexp(t, `^coppice_2_\w{26}\n$`, f.run("token", "create", "shop").ok())
	list := f.run("token", "list").ok()
	require.Regexp(t, `1 +shop +producer +mail, a,b +active`, list)
	require.NotContains(t, list+f.run("token", "list", "--json").ok()+f.run("audit", "--json").ok(), first.Token[len("coppice_1_"):])

	f.run("token", "revoke", "shop").fails(exitFailed, "several active tokens")
	f.run("token", "revoke", "7").fails(exitFailed, "no token has this ID or name")
	require.Equal(t, "token 2 (shop) is revoked\n", f.run("token", "revoke", "2").ok())
	require.Equal(t, "token 1 (shop) is revoked\n", f.run("token", "revoke", "shop", "--actor", "ann", "--why", "leaked").ok())
	require.False(t, readJSON[view.TokenRevocation](f.run("token", "revoke", "1", "--json")).Changed)
	require.Empty(t, readJSON[[]view.Token](f.run("token", "list", "--json")))
	require.Equal(t, "revoked", readJSON[[]view.Token](f.run("token", "list", "--all", "--json"))[0].State)
	rows := readJSON[view.Audit](f.run("audit", "--action", "token_create,token_revoke", "--json")).Rows
	require.Len(t, rows, 4)
	require.Equal(t, []string{"token_revoke", "ann", "leaked"}, []string{rows[0].Action, rows[0].Actor, rows[0].Reason})

	f.run("token", "create", " ").fails(exitUsage, "invalid name")
	f.run("token", "create", "a", "--role", "root").fails(exitUsage, "--role")
	f.run("token", "create", "a", "--expires", "0").fails(exitUsage, "--expires")
	f.run("token", "create", "a", "--queue", "").fails(exitUsage, "queue")
}
