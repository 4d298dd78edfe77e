package webhook

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestTheStatusSelectsTheOutcome(t *testing.T) {
	t.Parallel()
	for want, statuses := range map[engine.Status][]int{
		engine.StatusCompleted: {200, 201, 202, 204, 299},
		engine.StatusRetrying:  {408, 429, 500, 501, 503, 599},
		engine.StatusDead:      {301, 302, 303, 307, 308, 400, 401, 404, 409, 410, 422, 600},
	} {
		for _, status := range statuses {
			r := replying(t, status, "no such\r\n\tcustomer\n", "Location", "/elsewhere")
			a := r.call(t, enginetest.Input{}).Require(t, want)
			assert.Len(t, r.got(), 1, "status %d", status)
			if want != engine.StatusCompleted {
				assert.Regexp(t, fmt.Sprintf(`^webhook http://127.0.0.1:\d+: %d.*: no such customer$`, status), a.Message)
			}
			if want == engine.StatusDead {
				assert.Equal(t, tree.ReasonFatal, a.Reason)
			}
		}
	}
}

func TestRetryAfterSetsTheDelayUpToADay(t *testing.T) {
	t.Parallel()
	const backoff = 7 * time.Second
	for header, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "1.5": 1500 * time.Millisecond, "7200": 2 * time.Hour, strings.Repeat("9", 40): 24 * time.Hour,
		"Mon, 01 Jan 2001 00:05:00 GMT": 5 * time.Minute, "Monday, 01-Jan-01 00:05:00 GMT": 5 * time.Minute,
		"Sun, 31 Dec 2000 00:00:00 GMT": backoff, "0": backoff, "-5": backoff, "soon": backoff, "NaN": backoff, "": backoff,
	} {
		r := replying(t, 503, "", "Retry-After", header, "Date", "Mon, 01 Jan 2001 00:00:00 GMT")
		a := r.call(t, enginetest.Input{Worker: engine.WorkerConfig{Backoff: &tree.Backoff{Base: backoff}}})
		assert.Equal(t, want, a.Require(t, engine.StatusRetrying).Delay, header)
	}
	now := time.Date(2001, 1, 1, 0, 4, 0, 0, time.UTC)
	assert.Equal(t, time.Minute, retryAfter(http.Header{"Retry-After": {"Mon, 01 Jan 2001 00:05:00 GMT"}}, now), "without a Date")
}

func gzipped(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return out.String()
}

func TestABrokenResponseIsRetried(t *testing.T) {
	t.Parallel()
	const ok = "HTTP/1.1 200 OK\r\n"
	compressed := gzipped("12345")
	for name, c := range map[string]struct{ response, want string }{
		"nothing":           {"", "no response: the server closed the connection"},
		"not HTTP":          {"hello there\r\n\r\n", "malformed HTTP"},
		"half the headers":  {ok + "Content-", "no response"},
		"too many headers":  {ok + strings.Repeat("A: b\r\n", 20_000) + "\r\n", "headers exceeded"},
		"short of a length": {ok + "Content-Length: 5\r\n\r\n123", "200 OK, but the body was cut short"},
		"no last chunk":     {ok + "Transfer-Encoding: chunked\r\n\r\n3\r\n123\r\n", "cut short"},
		"half of a gzip":    {ok + "Content-Encoding: gzip\r\n\r\n" + compressed[:len(compressed)-4], "cut short"},
		"half of JSON":      {ok + "Content-Type: application/json; charset=utf-8\r\n\r\n[1,", "not complete JSON"},
		"no JSON at all":    {"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n", "not complete JSON"},
		"half of a fan-out": {ok + "Coppice-Outcome: fan_out\r\n\r\n[{", "not complete JSON"},
	} {
		r := newReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request, _ received) {
			conn, _ := writeRaw(w, c.response)
			_ = conn.Close()
		})
		attempt := r.call(t, enginetest.Input{}).Require(t, engine.StatusRetrying)
		assert.Contains(t, attempt.Message, c.want, name)
	}
}

func TestAResponseWithoutALengthCompletes(t *testing.T) {
	t.Parallel()
	for response, want := range map[string]string{
		"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n[1]":      `[1]`,
		"HTTP/1.0 200 OK\r\n\r\ndone":                                       `"done"`,
		"HTTP/1.0 204 No Content\r\nContent-Type: application/json\r\n\r\n": ``,
	} {
		r := newReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request, _ received) {
			conn, _ := writeRaw(w, response)
			_ = conn.Close()
		})
		assert.Equal(t, want, string(r.call(t, enginetest.Input{}).Require(t, engine.StatusCompleted).Result))
	}
}

// net/http repeats some requests when a reused connection closes without an answer.
func TestARequestIsSentOnce(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	var peers [2]atomic.Value
	r := newReceiver(t, Config{}, func(w http.ResponseWriter, request *http.Request, _ received) {
		n := requests.Add(1)
		peers[min(n-1, 1)].Store(request.RemoteAddr)
		if n == 2 {
			conn, _ := writeRaw(w, "")
			_ = conn.Close()
		}
	})
	r.endpoint.transport.IdleConnTimeout = 0
	r.call(t, enginetest.Input{}).Require(t, engine.StatusCompleted)
	r.call(t, enginetest.Input{}).Require(t, engine.StatusRetrying)
	assert.Len(t, r.got(), 2)
	assert.Equal(t, peers[0].Load(), peers[1].Load(), "the connection was reused")
}

func TestAnUntrustedCertificateIsRetried(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "1") }))
	defer server.Close()
	r := newReceiver(t, Config{URL: server.URL}, nil)
	assert.Contains(t, r.call(t, enginetest.Input{}).Require(t, engine.StatusRetrying).Message, "certificate")
	r = newReceiver(t, Config{URL: server.URL}, nil)
	r.endpoint.transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
	assert.Equal(t, "1", string(r.call(t, enginetest.Input{}).Require(t, engine.StatusCompleted).Result))
}

// stalling returns a receiver that writes the start of a response, and then waits for the connection to close.
func stalling(t *testing.T, start string) (r *receiver, stalled, closed chan struct{}) {
	t.Helper()
	stalled, closed = make(chan struct{}), make(chan struct{})
	return newReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request, _ received) {
		conn, buffered := writeRaw(w, start)
		close(stalled)
		_, _ = io.Copy(io.Discard, buffered)
		_ = conn.Close()
		close(closed)
	}), stalled, closed
}

func TestAStalledResponseEndsWithItsAttempt(t *testing.T) {
	t.Parallel()
	for _, start := range []string{
		"", "HTTP/1.1 200 OK\r\nA: ", "HTTP/1.1 102 Processing\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n1",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n1\r\n", "HTTP/1.1 200 OK\r\n\r\n1",
	} {
		r, _, _ := stalling(t, start)
		a := r.call(t, enginetest.Input{}, tree.Timeout(20*time.Millisecond)).Require(t, engine.StatusRetrying)
		assert.Equal(t, tree.OutcomeTimeout, a.Failure, "%q", start)

		r, stalled, closed := stalling(t, start)
		ctx, cancel := context.WithCancelCause(t.Context())
		go func() { <-stalled; cancel(engine.ErrShutdown) }()
		_, err := r.endpoint.post(ctx, "msg_1", []byte("{}"))
		assert.ErrorIs(t, err, context.Canceled)
		assert.ErrorIs(t, err, engine.ErrShutdown)
		<-closed
	}
}

func TestAnUpgradedConnectionIsNotRead(t *testing.T) {
	t.Parallel()
	r, _, closed := stalling(t, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: other\r\n\r\n")
	r.call(t, enginetest.Input{}).Require(t, engine.StatusDead)
	<-closed
}

func TestAnErrorDoesNotWaitForAStalledBody(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r, _, _ := stalling(t, "HTTP/1.1 400 Bad Request\r\nContent-Length: 99\r\n\r\nthe start")
	a := r.call(t, enginetest.Input{}, tree.Timeout(tree.NoTimeout)).Require(t, engine.StatusDead)
	assert.Contains(t, a.Message, "400 Bad Request: the start [...]")
}

func TestAnEndlessBodyIsNotReadToItsEnd(t *testing.T) {
	t.Parallel()
	endless := func(status int, compress bool, outcome string) *enginetest.Attempt {
		return newReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request, _ received) {
			out := io.Writer(w)
			if compress {
				w.Header().Set("Content-Encoding", "gzip")
				out = gzip.NewWriter(w)
			}
			w.Header().Set(outcomeHeader, outcome)
			w.WriteHeader(status)
			for chunk := bytes.Repeat([]byte("7"), 1<<16); ; {
				if _, err := out.Write(chunk); err != nil {
					return
				}
				if flusher, ok := out.(*gzip.Writer); ok {
					_ = flusher.Flush()
					w.(http.Flusher).Flush()
				}
			}
		}).call(t, enginetest.Input{}).Require(t, engine.StatusDead)
	}
	assert.Equal(t, tree.ReasonBadResult, endless(200, false, "").Reason)
	assert.Equal(t, tree.ReasonBadResult, endless(200, true, "").Reason)
	assert.Less(t, len(endless(400, false, "").Message), 2*excerptBytes)
	if !testspeed.Short(t) {
		assert.Contains(t, endless(200, false, outcomeFanOut).Message, "fan-out refused: the response is larger than 64")
	}
}

func TestErrorsHaveNoSecrets(t *testing.T) {
	t.Parallel()
	config := Config{
		URL:     "http://robot:pass%2Fword@HOST/jobs?v=1&token=query%2Bsecret",
		Headers: map[string]string{"X-Key": "header<secret"}, Private: []string{"header<secret"},
	}
	basic := base64.StdEncoding.EncodeToString([]byte("robot:pass/word"))
	echo := func(r *http.Request) string {
		_, password, _ := r.BasicAuth()
		return strings.Join([]string{
			r.URL.String(), r.URL.Query().Get("token"), password, r.Header.Get("Authorization"), r.Header.Get("X-Key"),
			"header&lt;secret", secretOf("a"), "version 1",
		}, " ")
	}
	for name, respond := range map[string]func(http.ResponseWriter, *http.Request, received){
		"an error page": func(w http.ResponseWriter, r *http.Request, _ received) { http.Error(w, echo(r), http.StatusNotFound) },
		"a secret at the end of the excerpt": func(w http.ResponseWriter, r *http.Request, _ received) {
			http.Error(w, strings.Repeat(".", excerptBytes-len("header"))+r.Header.Get("X-Key"), http.StatusBadGateway)
		},
		"a redirect": func(w http.ResponseWriter, r *http.Request, _ received) {
			w.Header().Set("Location", "://"+r.URL.String())
			w.WriteHeader(http.StatusFound)
		},
		"a malformed response": func(w http.ResponseWriter, r *http.Request, _ received) {
			conn, _ := writeRaw(w, r.URL.String()+"\r\n\r\n")
			_ = conn.Close()
		},
		"no response": func(http.ResponseWriter, *http.Request, received) { panic(http.ErrAbortHandler) },
	} {
		r := newReceiver(t, config, respond)
		message := r.call(t, enginetest.Input{}).Message
		require.NotEmpty(t, message, name)
		for _, secret := range []string{"robot", "pass", "query", "header", basic, secretOf("a")[6:20]} {
			assert.NotContains(t, message, secret, name)
		}
		assert.Equal(t, "Basic "+basic, r.got()[0].header.Get("Authorization"))
		if name == "an error page" {
			assert.Regexp(t, `404 Not Found: /jobs\?\[redacted\] .* version 1$`, message)
		}
	}
}

func FuzzRedactLeavesNoSecret(f *testing.F) {
	f.Add("before ", " after", 12)
	f.Add("zzq-", "zzq-tok", 3)
	f.Fuzz(func(t *testing.T, before, after string, cut int) {
		const secret = "zzq-token"
		private := privateTexts(Config{Private: []string{secret}}, &url.URL{}, "")
		text := before + secret + after
		assert.NotContains(t, private.Mask(text), secret)
		if cut > len(before) && cut < len(before+secret) {
			assert.False(t, strings.HasSuffix(private.MaskStart(before+"."+text[len(before):cut]), text[len(before):cut]))
		}
	})
}
