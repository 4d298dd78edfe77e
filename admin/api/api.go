package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/admin/api/internal/work"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
)

// Defaults of a [Config].
const (
	DefaultTimeout      = 30 * time.Second
	DefaultMaxBodyBytes = 16 << 20
)

// basePath precedes the path of every operation.
const basePath = "/api/v1"

// Config configures the handler.
type Config struct {
	// Store is the schema to serve, on one server or a cluster's coordinator. Required.
	Store *store.Store
	// Authenticator identifies callers. Required.
	Authenticator Authenticator
	// Context bounds the work that outlasts a request: event streams, waiting claims and bulk operations.
	// Cancel it before shutting down the server. Nil means that they end only when the store's pool is closed.
	Context context.Context //nolint:containedctx // bounds the handler's lifetime
	// Logger receives failures of the server, never request bodies. Nil means [slog.Default].
	Logger *slog.Logger
	// Timeout limits each of receiving a request's body, handling it and sending the response. Zero means [DefaultTimeout].
	Timeout time.Duration
	// MaxBodyBytes limits the size of a request's body. Zero means [DefaultMaxBodyBytes].
	MaxBodyBytes int64
	// Databases lists the schemas between which the console can switch, including this one. Each needs its own handler.
	Databases []Database
	// Metrics, if not nil, is served at /metrics to the viewers, operators and admins of all queues. See package telemetry.
	Metrics http.Handler
	// Archiver is that of the reaper passes that a request runs: see [reaper.Config].
	Archiver reaper.Archiver
	// AllowPlaintext lets a store without a codec accept payloads for queues whose recent jobs are encrypted. By default, such a
	// request gets status 409.
	AllowPlaintext bool
	// ShareMemoryWith, if not nil, is an earlier result of [New]. The requests of both handlers then share one memory budget.
	ShareMemoryWith http.Handler
}

// server is the state that all requests share.
type server struct {
	config Config // with defaults, and a redacted store
	mux    *http.ServeMux
	huma   huma.API
	bulks  bulkRunner
	events eventSource
	shared sharedReads
	memory *memory
	work   *work.Router // nil when only the document is built

	outcomes outcomeCounter
	exports  atomic.Int32 // being sent

	plaintext ops.PlaintextGuard

	// During an outage every request fails, so these logs are rate-limited. They report no recovery, because a request that
	// succeeds may not have used the database.
	credentialFaults, databaseFaults *faultlog.Log

	failures failureLimiter
	recheck  time.Duration // recheckInterval, except in tests
}

// New returns the API's handler. It performs no I/O. To serve it under a prefix, wrap it in [http.StripPrefix].
func New(config Config) (http.Handler, error) {
	f, isFunc := config.Authenticator.(AuthenticatorFunc)
	_, shares := config.ShareMemoryWith.(*server)
	switch {
	case config.Store == nil:
		return nil, errors.New("coppice: the API needs a Store")
	case config.Authenticator == nil || isFunc && f == nil:
		return nil, errors.New("coppice: the API needs an Authenticator")
	case config.Timeout < 0 || config.MaxBodyBytes < 0:
		return nil, errors.New("coppice: the API's Timeout and MaxBodyBytes must not be negative")
	case config.ShareMemoryWith != nil && !shares:
		return nil, errors.New("coppice: the API's ShareMemoryWith must be a handler as api.New returned it")
	}
	config.Store = config.Store.Redacted()
	config.Context = cmp.Or(config.Context, context.Background())
	config.Logger = cmp.Or(config.Logger, slog.Default())
	config.Timeout = cmp.Or(config.Timeout, DefaultTimeout)
	config.MaxBodyBytes = cmp.Or(config.MaxBodyBytes, DefaultMaxBodyBytes)
	return newServer(config), nil
}

func newServer(config Config) *server {
	s := &server{config: config, mux: http.NewServeMux(), recheck: recheckInterval, memory: newMemory()}
	s.plaintext.Allow = config.AllowPlaintext
	if other, ok := config.ShareMemoryWith.(*server); ok {
		s.memory = other.memory
	}
	if config.Store != nil {
		s.work = work.New(config.Context, pgdb.Of(config.Store), config.Logger, config.Timeout)
	}
	s.credentialFaults = faultlog.New(config.Logger, slog.LevelWarn, "cannot check credentials", "")
	s.databaseFaults = faultlog.New(config.Logger, slog.LevelWarn, "database unavailable", "")
	s.huma = newHuma(s.mux)
	s.mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { writeProbe(w, true) })
	s.mux.HandleFunc("GET /readyz", s.serveReady)
	if config.Metrics != nil {
		s.mux.HandleFunc("GET /metrics", s.serveMetrics)
	}
	s.routes()
	return s
}

// ServeHTTP routes a request. It never redirects, because it does not know its prefix.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if !strings.HasPrefix(r.URL.Path, "/") { // the stripped prefix ended in a slash
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = "/"+r.URL.Path, "/"+r.URL.EscapedPath()
	}
	if escaped := r.URL.EscapedPath(); path.Clean(escaped) == escaped {
		if s.hasRoute(r, r.Method) {
			s.mux.ServeHTTP(w, r)
			return
		}
		var allowed []string
		for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
			if s.hasRoute(r, method) {
				allowed = append(allowed, method)
			}
		}
		if list := strings.Join(allowed, ", "); list != "" {
			w.Header().Set("Allow", list)
			problemMethod.errorf("this path accepts %s", list).write(w)
			return
		}
	}
	problemNoRoute.errorf("no route for %q: see %s/openapi.json; a handler under a prefix needs http.StripPrefix",
		r.URL.Path, basePath).write(w)
}

func (s *server) hasRoute(r *http.Request, method string) bool {
	_, pattern := s.mux.Handler(&http.Request{Method: method, URL: r.URL})
	return pattern != ""
}

// readyTimeout is how long /readyz waits for the database.
const readyTimeout = 3 * time.Second

// serveReady reports whether the database is reachable and has the schema that this program needs. In a cluster,
// one such node is enough, because every server would otherwise leave its load balancer at once.
func (s *server) serveReady(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(pgdb.Urgent(r.Context()), readyTimeout)
	defer cancel()
	nodes, _ := cluster.CallAll(ctx, pgdb.Of(s.config.Store), func(ctx context.Context, db *pgdb.DB) (bool, error) {
		return true, db.CheckSchema(ctx)
	})
	writeProbe(w, s.config.Context.Err() == nil && slices.ContainsFunc(nodes, func(n cluster.Result[bool]) bool { return n.Err == nil }))
}

func writeProbe(w http.ResponseWriter, ok bool) {
	if !ok {
		http.Error(w, "not ready", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintln(w, "ok")
}
