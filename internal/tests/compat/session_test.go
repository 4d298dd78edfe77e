package compat_test

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// session is the state of a running script.
type session struct {
	db     *testdb.DB
	dir    string
	vars   map[string]string
	run    runner
	server result
	client *http.Client

	pool     *pgxpool.Pool // of db, or of a cluster's coordinator
	killNode func()
}

func newSession(t testing.TB, script string, run runner) *session {
	t.Helper()
	scripts, err := filepath.Abs(filepath.Dir(script))
	require.NoError(t, err)
	webhook := httptest.NewServer(http.HandlerFunc(echoWebhook))
	t.Cleanup(webhook.Close)
	db, dir := testdb.NewWith(t, testdb.Empty{}), scriptFolder(t)
	return &session{db: db, pool: db.Pool, dir: dir, run: run, client: webhook.Client(), vars: map[string]string{
		"URL": db.URL, "DIR": dir, "SCRIPTS": scripts,
		"WEBHOOK": webhook.URL, "SECRET": "whsec_" + base64.StdEncoding.EncodeToString([]byte(webhookKey)),
	}}
}

// do runs a step once.
func (e *session) do(t testing.TB, s *step) (got result) {
	t.Helper()
	switch s.verb {
	case "sql", "load":
		sql := s.rest
		if s.verb == "load" {
			sql = readFile(t, filepath.Join(e.vars["SCRIPTS"], s.rest))
		}
		_, err := e.pool.Exec(t.Context(), sql)
		require.NoError(t, err, "line %d", s.line)
	case "query":
		var refusal *pgconn.PgError
		if err := e.pool.QueryRow(t.Context(), s.rest).Scan(&got.stdout); errors.As(err, &refusal) {
			got.stdout = fmt.Sprintf(`{"sqlstate": %q, "column": %q}`, refusal.Code, refusal.ColumnName)
			got.code, got.stderr = 1, err.Error()
		} else {
			require.NoError(t, err, "line %d", s.line)
		}
	case "write":
		file, text, _ := strings.Cut(s.rest, " ")
		writeFile(t, filepath.Join(e.dir, file), text+"\n")
	case "certificate":
		e.writeCertificate(t)
	case "http":
		status, body := e.request(t, s.rest, s.options["stdin"])
		if !json.Valid([]byte(body)) {
			body = "null"
		}
		got.stdout = fmt.Sprintf("{\"status\": %d,\n\"body\": %s}", status, body)
	case "metrics":
		_, got.stdout = e.request(t, "GET "+s.rest, "")
	case "cluster":
		e.killNode = e.startCluster(t)
	case "kill-node":
		e.killNode()
	case "reload":
		require.NoError(t, e.server.process.Signal(syscall.SIGHUP))
	case "stop":
		got = e.server.stop()
	case "$":
		env := map[string]string{"COPPICE_DATABASE_URL": e.vars["URL"], pglocal.CacheDirEnv: filepath.Join(e.dir, "cache")}
		own, args := s.command(e.vars)
		maps.Copy(env, own)
		got = e.run(t, invocation{args, env, s.options["stdin"], s.has("interrupt"), s.has("server")})
		got.stdout = strings.ReplaceAll(got.stdout, e.dir, "$DIR")
		if s.has("server") {
			e.server = got
		}
	}
	return got
}

// request sends "METHOD PATH [HEADER:VALUE ...]" to the server.
func (e *session) request(t testing.TB, line, body string) (int, string) {
	t.Helper()
	variable := func(name string) string { return e.vars[name] }
	words := splitWords(os.Expand(line, variable))
	request, err := http.NewRequestWithContext(t.Context(), words[0], e.server.url+words[1], strings.NewReader(os.Expand(body, variable)))
	require.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	for _, header := range words[2:] {
		name, value, _ := strings.Cut(header, ":")
		request.Header.Set(name, value)
	}
	response, err := e.client.Do(request)
	require.NoError(t, err)
	text, err := io.ReadAll(response.Body)
	require.NoError(t, errors.Join(err, response.Body.Close()))
	return response.StatusCode, string(text)
}

// writeCertificate borrows the certificate of package httptest.
func (e *session) writeCertificate(t testing.TB) {
	t.Helper()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	for name, block := range map[string]*pem.Block{
		"cert.pem": {Type: "CERTIFICATE", Bytes: server.Certificate().Raw}, "key.pem": {Type: "PRIVATE KEY", Bytes: key},
	} {
		writeFile(t, filepath.Join(e.dir, name), string(pem.EncodeToMemory(block)))
	}
	e.client = server.Client()
}

// describeMetrics returns the facts of a page in Prometheus's text format. The values of the label "state" are names too.
func describeMetrics(page string) facts {
	f, label, family := facts{}, regexp.MustCompile(`(\w+)="([^"]*)"`), ""
	for line := range strings.Lines(page) {
		if words := strings.Fields(line); strings.HasPrefix(line, "# TYPE ") {
			family = words[2]
			f[family] = words[3]
		}
		for _, m := range label.FindAllStringSubmatch(line, -1) {
			if m[1] == "state" {
				m[1] += "=" + m[2]
			}
			f[family+"{"+m[1]+"}"] = "label"
		}
	}
	return f
}

const webhookKey = "the key of the scripts' webhook"

// echoWebhook completes a job with the request that it got. On a first attempt, the args may choose another response.
func echoWebhook(w http.ResponseWriter, r *http.Request) {
	var job struct {
		Attempt   int
		Finalizer bool
		Page      *struct{ Last bool }
		Args      struct {
			Status  int
			Headers map[string]string
			Body    json.RawMessage
		}
	}
	body, _ := io.ReadAll(r.Body)
	mac := hmac.New(sha256.New, []byte(webhookKey))
	fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("Webhook-Id"), r.Header.Get("Webhook-Timestamp"), body)
	switch {
	case !strings.Contains(r.Header.Get("Webhook-Signature"), "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil))):
		http.Error(w, "bad signature", http.StatusUnauthorized)
	case json.Unmarshal(body, &job) != nil:
		http.Error(w, "bad body", http.StatusBadRequest)
	case job.Page != nil && !job.Page.Last:
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprint(w, `"from the previous page"`)
	case job.Args.Body != nil && job.Attempt == 1 && !job.Finalizer:
		for name, value := range job.Args.Headers {
			w.Header().Set(name, value)
		}
		w.WriteHeader(cmp.Or(job.Args.Status, http.StatusOK))
		_, _ = w.Write(job.Args.Body)
	default:
		fmt.Fprintf(w, `{"method": %q, "type": %q, "header": %q, "body": %s}`, r.Method, r.Header.Get("Content-Type"), r.Header.Get("X-App"), body)
	}
}
