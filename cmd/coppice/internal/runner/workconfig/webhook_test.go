package workconfig

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
)

func signingSecret(letter string) string {
	return "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
}

func loadKinds(path string, getenv func(string) string) (*Config, error) {
	c, _, err := Machine{Env: getenv}.Load(path)
	return c, err
}

// loadWebhook loads a file with one kind, whose fields are given.
func loadWebhook(t *testing.T, kind, address string) (*Config, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"coppice.yaml": "kinds:\n  hook: {" + kind + "}\n", "empty": "\n",
		"secrets": "\ufeff" + signingSecret("b") + "\r\n" + signingSecret("c") + "\r\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	env := map[string]string{
		"SECRET": signingSecret("a"), "URL": address, "AUTH": "Bearer hunter2\n", "SHORT": "whsec_hunter2A", "RAW": "hunter2",
	}
	return loadKinds(filepath.Join(dir, "coppice.yaml"), func(name string) string { return env[name] })
}

func TestAWebhookTakesValuesFromVariablesAndFiles(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		for _, letter := range []string{"a", "b", "c"} {
			verifier, _ := standardwebhooks.NewWebhook(signingSecret(letter))
			assert.NoError(t, verifier.Verify(body, r.Header))
		}
		assert.Equal(t, "Bearer hunter2", r.Header.Get("Authorization"))
		assert.Equal(t, "007", r.Header.Get("X-Agent"))
		http.Error(w, "cannot POST "+r.URL.Path+" as hunter2", http.StatusNotFound)
	}))
	defer server.Close()
	config, err := loadWebhook(t, `webhook: {url: {env: URL}, secret: [{env: SECRET}, {file: secrets}],
    headers: {Authorization: {env: AUTH}, X-Agent: 007}}`, server.URL+"/token-in-path")
	require.NoError(t, err)
	job := &runner.Job{JobInfo: &engine.JobInfo{ID: 1}, Args: runner.Args{RawMessage: json.RawMessage("{}")}}
	_, err = config.Kinds[0].Webhook(t.Context(), job, nil)
	assert.ErrorContains(t, err, "404 Not Found: cannot POST [redacted] as [redacted]")
	assert.Subset(t, config.Secrets, []string{signingSecret("a"), signingSecret("c"), "Bearer hunter2", server.URL + "/token-in-path"})
}

func TestAWebhookHasACircuitUnlessItIsTurnedOff(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]*engine.CircuitConfig{"": {}, "circuit: false,": nil, "circuit: {failures: 2},": {Failures: 2}} {
		config, err := loadWebhook(t, setting+` webhook: {url: "https://app.example/jobs", secret: {env: SECRET}}`, "")
		require.NoError(t, err)
		assert.Equal(t, want, config.Kinds[0].Circuit, setting)
	}
}

// Loading makes no request, so these hosts are never contacted.
func TestTheURLOfAWebhookIsChecked(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"HTTPS://app.example": "", "http://localhost:3000/a": "", "http://127.0.0.1:3000": "", "http://[::1]:3000": "",
		"https://me:hunter2@app.example:8443/@jobs": "",
		"http://app.example/?token=hunter2":         "allow_http", "http://localhost.example": "allow_http",
		"app.example/hunter2": "must begin with", "ftp://me:hunter2@app.example": "must begin with", "https:///hunter2": "no host",
		"https://me:hunter2/x@app.example": "not a valid URL", "https://me:12/hunter2@app.example": "ambiguous",
		"https://app.example/a b?hunter2": "not a valid URL", "https://app.example:99999/hunter2": "port",
		"https://app.example/#hunter2": "would not be sent",
	} {
		_, err := loadWebhook(t, `webhook: {url: {env: URL}, secret: {env: SECRET}}`, address)
		if want == "" {
			assert.NoError(t, err, address)
		} else if assert.ErrorContains(t, err, want, address) {
			assert.NotContains(t, err.Error(), "hunter2")
		}
	}
	_, err := loadWebhook(t, `webhook: {url: "http://app.example", secret: {env: SECRET}, allow_http: yes}`, "")
	assert.NoError(t, err)
}

func TestMistakesInAWebhookAreNamedWithoutItsSecrets(t *testing.T) {
	t.Parallel()
	const url, both = `url: "https://app.example", `, `url: "https://app.example", secret: {env: SECRET}, `
	for fields, want := range map[string]string{
		`secret: {env: SECRET}`:                                               `needs "url"`,
		url:                                                                   `needs "secret"`,
		url + `secret: whsec_hunter2`:                                         "cannot be written in this file",
		url + `secret: {env: whsec_hunter2}`:                                  "not its value",
		url + `secret: {env: $SECRET}`:                                        "without $",
		url + `secret: {env: UNSET}`:                                          "UNSET is not set",
		url + `secret: {env: RAW}`:                                            "is not whsec_ followed by base64",
		url + `secret: [{env: SECRET}, {env: SHORT}]`:                         "secret 2 of 2 has 6 bytes",
		url + `secret: {file: missing}`:                                       "missing",
		url + `secret: {file: empty}`:                                         "is empty",
		url + `secret: {env: SECRET, file: secrets}`:                          `either "env" or "file"`,
		both + `headers: {Authorization: "Bearer ${TOKEN}"}`:                  "not expanded",
		both + `headers: {Webhook-ID: hunter2}`:                               "cannot be configured",
		both + `headers: {Idempotency-Key: hunter2}`:                          "cannot be configured",
		both + `headers: {"X Key": hunter2}`:                                  "a name has a space",
		both + `headers: {X-Key: "hunter2\nB: c"}`:                            "line break",
		both + `headers: {X-Key: hunter2, x-key: b}`:                          "more than once",
		both + `headers: {X-Key: }`:                                           "has no value",
		both + `paged: maybe`:                                                 "true or false",
		both + `max_results_bytes: 0`:                                         "outside 1 to",
		`url: {env: URL}, secret: {env: SECRET}, headers: {authorization: b}`: "the URL has credentials",
	} {
		_, err := loadWebhook(t, "webhook: {"+fields+"}", "https://me:hunter2@app.example")
		if assert.ErrorContains(t, err, want, fields) {
			assert.Contains(t, err.Error(), "line 2: kinds.hook.webhook")
			assert.NotContains(t, err.Error(), "hunter2")
		}
	}
}
