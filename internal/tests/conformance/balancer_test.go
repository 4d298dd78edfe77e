//go:build unix

package conformance

import (
	"bytes"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
)

// server is a running "coppice serve".
type server struct {
	*process
	url *url.URL
}

// balancer spreads requests over the live servers in turn. The client's connection breaks when that to the server does,
// or if there is no server.
type balancer struct {
	url string

	mu            sync.Mutex // protects following fields
	servers       []*server
	requests      int
	failedSettles map[string]int // by worker

	// onSettled is called with a server's answer to a settle, before the worker gets it.
	onSettled func(from *server, answer []byte) (drop bool)
}

func newBalancer(t *testing.T) *balancer {
	t.Helper()
	b := &balancer{failedSettles: map[string]int{}}
	transport := &http.Transport{MaxIdleConnsPerHost: 100}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { b.forward(transport, w, r) }))
	t.Cleanup(func() {
		front.CloseClientConnections()
		front.Close()
		transport.CloseIdleConnections()
	})
	b.url = front.URL
	return b
}

func (b *balancer) forward(transport http.RoundTripper, w http.ResponseWriter, r *http.Request) {
	var to *server
	b.locked(func() {
		b.requests++
		if alive := slices.DeleteFunc(slices.Clone(b.servers), (*server).hasExited); len(alive) > 0 {
			to = alive[b.requests%len(alive)]
		}
	})
	worker, isSettle := strings.CutSuffix(r.URL.Path, "/settle")
	fail := func(http.ResponseWriter, *http.Request, error) {
		if isSettle {
			b.locked(func() { b.failedSettles[worker]++ })
		}
		panic(http.ErrAbortHandler)
	}
	if to == nil { // another program may have a dead server's port by now
		fail(w, r, nil)
	}
	proxy := &httputil.ReverseProxy{
		Transport: transport, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to.url) },
		ModifyResponse: func(response *http.Response) error {
			if !isSettle {
				return nil
			}
			answer, err := io.ReadAll(response.Body)
			_ = response.Body.Close()
			response.Body = io.NopCloser(bytes.NewReader(answer))
			b.locked(func() {
				if b.onSettled != nil && b.onSettled(to, answer) {
					err = errors.New("dropped")
				}
			})
			return err
		},
		ErrorHandler: fail,
	}
	proxy.ServeHTTP(w, r)
}

func (b *balancer) locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

// use replaces the servers.
func (b *balancer) use(servers ...*server) { b.locked(func() { b.servers = slices.Clone(servers) }) }
