package webhook

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

func secretOf(letter string) string {
	return secretPrefix + base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
}

// received is a request as a receiver got it.
type received struct {
	header http.Header
	body   []byte
}

func (r received) verify(t *testing.T, secret string) error {
	t.Helper()
	verifier, err := standardwebhooks.NewWebhook(secret)
	require.NoError(t, err)
	return verifier.Verify(r.body, r.header)
}

func (r received) message(t *testing.T) (m message) {
	t.Helper()
	assert.NoError(t, json.Unmarshal(r.body, &m))
	return m
}

// receiver is a server on loopback, with the handlers of a worker that calls it.
type receiver struct {
	endpoint *Endpoint
	handlers *engine.Registry

	mu       sync.Mutex
	requests []received
}

// newReceiver serves respond. In c.URL, HOST stands for the server's address.
func newReceiver(t *testing.T, c Config, respond func(http.ResponseWriter, *http.Request, received)) *receiver {
	t.Helper()
	r := &receiver{handlers: engine.NewRegistry()}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		got := received{request.Header, body}
		r.mu.Lock()
		r.requests = append(r.requests, got)
		r.mu.Unlock()
		respond(w, request, got)
	}))
	t.Cleanup(server.Close)
	if c.URL == "" {
		c.URL = "http://HOST/jobs"
	}
	if c.Secrets == nil {
		c.Secrets = []string{secretOf("a")}
	}
	c.URL = strings.Replace(c.URL, "HOST", server.Listener.Addr().String(), 1)
	var err error
	r.endpoint, err = New(c)
	require.NoError(t, err)
	require.NoError(t, runner.Register(r.handlers, "hook", r.endpoint.Run))
	return r
}

// replying returns a receiver with a fixed response. The headers are names and values.
func replying(t *testing.T, status int, body string, headers ...string) *receiver {
	t.Helper()
	return newReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request, _ received) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	})
}

// writeRaw writes bytes in place of a response, and returns the connection.
func writeRaw(w http.ResponseWriter, text string) (net.Conn, *bufio.ReadWriter) {
	conn, buffered, _ := http.NewResponseController(w).Hijack()
	_, _ = io.WriteString(conn, text)
	return conn, buffered
}

func (r *receiver) got() []received {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requests[:len(r.requests):len(r.requests)]
}

func (r *receiver) call(t *testing.T, in enginetest.Input, options ...tree.Option) *enginetest.Attempt {
	t.Helper()
	return enginetest.Call(t, r.handlers, hook(`{}`, options...), in)
}

type hookArgs struct{ json.RawMessage }

func (hookArgs) Kind() string { return "hook" }

func hook(args string, options ...tree.Option) *tree.Node {
	return tree.New(hookArgs{json.RawMessage(args)}, options...)
}
