package servecmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/admin/api"
	webconsole "github.com/coppicehq/coppice/admin/console"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// Limits of the HTTP server.
const (
	headerTimeout   = 10 * time.Second
	idleTimeout     = 2 * time.Minute
	ShutdownTimeout = 20 * time.Second // below the 30 seconds after which Kubernetes kills a process
	maxHeaderBytes  = 64 << 10
	bodyCopies      = 16 // the memory for each byte by which --max-body exceeds its default
)

// Server serves the API and the console of one or more sites.
type Server struct {
	App *app.App

	address      string
	Loopback     bool
	prefix       string      // "" or a path without a final slash
	tls          *tls.Config // nil: plain HTTP
	hosts        []string
	Timeout      time.Duration
	maxBodyBytes int64
	noReaper     bool

	Sites             []*Site
	adminToken, proxy api.Authenticator // nil: not configured
	LoginLink         bool
	metricsToken      api.Authenticator // nil: not configured
	OpenMetrics       bool              // without a metricsToken, /metrics needs no credentials until there are tokens
	hadTokens         atomic.Bool
}

// Run serves until ctx ends or a schema gets a version that it cannot use, and then waits for the requests in progress.
func (s *Server) Run(ctx context.Context) error {
	logger := slog.New(slog.NewTextHandler(s.App.Err, nil))
	s.App.LimitHeap(app.LargeHeap + bodyCopies*max(s.maxBodyBytes-api.DefaultMaxBodyBytes, 0))
	var background sync.WaitGroup
	defer background.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	var link *api.LoginLink
	if s.LoginLink {
		link = api.NewLoginLink(api.Identity{Actor: app.DefaultActor(), Role: api.RoleAdmin})
	}
	handler, err := s.handler(ctx, link, logger)
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", s.address)
	if err != nil {
		return fmt.Errorf("%s; choose another address with --listen", err.Error()) // not wrapped: it is no database error
	}
	server := &http.Server{
		Handler: handler, TLSConfig: s.tls, ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelWarn),
		ReadHeaderTimeout: headerTimeout, ReadTimeout: headerTimeout + s.Timeout, WriteTimeout: 3 * s.Timeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
	}
	s.announce(listener.Addr().(*net.TCPAddr), link)
	failed := make(chan error, 1)
	background.Go(func() {
		if s.tls != nil {
			failed <- server.ServeTLS(listener, "", "")
		} else {
			failed <- server.Serve(listener)
		}
	})
	for _, site := range s.Sites {
		background.Go(func() { site.onNodes(ctx, logger, watchSchema(stop)) })
		background.Go(func() { site.onNodes(ctx, logger, continueBulks) })
		if !s.noReaper {
			background.Go(func() { site.onNodes(ctx, logger, s.reapForRemoteWorkers) })
		}
	}
	select {
	case err := <-failed:
		return errors.Join(err, server.Close())
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), ShutdownTimeout)
	defer cancel()
	if server.Shutdown(grace) != nil {
		logger.WarnContext(grace, "closing connections whose requests did not finish", "after", ShutdownTimeout)
		err = server.Close()
	}
	if cause := context.Cause(ctx); pgdb.IsWrongVersion(cause) {
		return cause
	}
	return err
}

// schemaCheckInterval is how often a server checks the versions of its schemas.
const schemaCheckInterval = 2 * time.Second

// watchSchema returns a task that stops the server if it can no longer use a schema. A server holds no lease, so an upgrade cannot find it.
func watchSchema(stop context.CancelCauseFunc) func(context.Context, *Site, *slog.Logger) {
	return func(ctx context.Context, site *Site, _ *slog.Logger) {
		for backoff.Sleep(ctx, schemaCheckInterval) == nil {
			query, cancel := context.WithTimeout(ctx, headerTimeout)
			if err := pgdb.Of(site.Store).RecheckSchema(query); err != nil {
				stop(fmt.Errorf("stopped serving %s: %w", site.DB.Describe(), err))
			}
			cancel()
		}
	}
}

// announce prints the server's address to stderr, and the login link to stdout, apart from the log.
func (s *Server) announce(addr *net.TCPAddr, link *api.LoginLink) {
	scheme, host := "http", addr.String()
	if s.tls != nil {
		scheme = "https"
	}
	if addr.IP.IsUnspecified() {
		host = fmt.Sprintf("localhost:%d", addr.Port)
	}
	url := scheme + "://" + host + s.prefix + "/"
	for _, site := range s.Sites {
		fmt.Fprintf(s.App.Err, "serving schema %q of %s at %s\n", site.Schema, site.DB.Describe(), url+site.path)
	}
	if link != nil {
		fmt.Fprintf(s.App.Err, "to sign in, open this link within %.0f minutes; it works once:\n", api.LinkLifetime.Minutes())
		fmt.Fprintln(s.App.Out, link.URL(url))
	} else if s.Loopback && s.proxy == nil {
		fmt.Fprintln(s.App.Err, "sign in with a token, or restart with --login-link")
	}
}

// handler routes requests to the sites. link may be nil.
func (s *Server) handler(ctx context.Context, link *api.LoginLink, logger *slog.Logger) (http.Handler, error) {
	mux, pages := http.NewServeMux(), webconsole.Handler()
	var previous http.Handler
	for _, site := range s.Sites {
		authenticator, err := s.authenticator(site, link)
		if err != nil {
			return nil, &app.UsageError{Command: "coppice serve", Problem: "--signing-keys: " + app.Unprefixed(err)}
		}
		metrics, err := metricsOf(site, logger.With("database", site.Name))
		if err != nil {
			return nil, err
		}
		handler, err := api.New(api.Config{
			Store: site.Store, Authenticator: authenticator, Context: ctx, Archiver: s.App.Archiver, Logger: logger.With("database", site.Name),
			Timeout: s.Timeout, MaxBodyBytes: s.maxBodyBytes, Databases: s.databasesFrom(site), Metrics: metrics, ShareMemoryWith: previous,
			AllowPlaintext: s.App.PlaintextGuard().Allow,
		})
		if err != nil {
			return nil, err
		}
		previous = handler
		base := s.prefix + "/" + site.path
		for _, path := range []string{"api/", "healthz", "readyz"} {
			mux.Handle(base+path, http.StripPrefix(strings.TrimSuffix(base, "/"), handler))
		}
		mux.Handle(base+"metrics", http.StripPrefix(strings.TrimSuffix(base, "/"), s.routeMetrics(metrics, handler)))
		mux.Handle(base+"{$}", pages)
		mux.Handle(base+"{file}", pages)
	}
	if link != nil {
		mux.Handle(s.prefix+"/login", link)
	}
	return s.secureHeaders(api.AllowHosts(mux, s.hosts...)), nil
}

// authenticator chains the credentials of a site. Those that a request names come before those that a browser or a proxy
// adds to every request.
func (s *Server) authenticator(site *Site, link *api.LoginLink) (api.Authenticator, error) {
	signed, err := api.SignedRequests(site.Store, site.Keys...)
	if err != nil {
		return nil, err
	}
	chain := []api.Authenticator{signed, api.NewTokens(site.Store)}
	if s.adminToken != nil {
		chain = append(chain, s.adminToken)
	}
	if link != nil {
		chain = append(chain, link)
	}
	if s.proxy != nil {
		chain = append(chain, s.proxy)
	}
	return api.Chain(chain...), nil
}

// secureHeaders sets the headers of every response. The console and the login page replace the policy with their own.
func (s *Server) secureHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		header.Set("Cross-Origin-Resource-Policy", "same-origin")
		header.Set("Referrer-Policy", "same-origin")
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("X-Frame-Options", "DENY")
		if r.TLS != nil && !s.Loopback { // on localhost it would affect every other local server
			header.Set("Strict-Transport-Security", "max-age=31536000")
		}
		next.ServeHTTP(w, r)
	})
}

// continueBulks runs the bulk operations that are unfinished at startup, which an earlier server may have started. It
// retries after errors, since the database may restart and there may be no reaper.
func continueBulks(ctx context.Context, site *Site, logger *slog.Logger) {
	retryable := func(err error) bool {
		switch {
		case ctx.Err() != nil, errors.Is(err, dlq.ErrNoBulk):
			return false
		case pgdb.IsForbidden(err):
			logger.WarnContext(ctx, "cannot continue a bulk operation; leaving it to a reaper", "database", site.Name, "error", err)
			return false
		}
		logger.WarnContext(ctx, "cannot continue a bulk operation; retrying", "database", site.Name, "error", err)
		return true
	}
	retry := func(f func() error) { _ = backoff.Retry(ctx, time.Second, time.Minute, retryable, f) } // retryable logs the errors
	var ids []dlqtype.BulkID
	retry(func() (err error) {
		ids, err = bulk.ListOpen(ctx, pgdb.Of(site.Store), deadletter.DefaultPage)
		return err
	})
	var running sync.WaitGroup
	for _, id := range ids {
		running.Go(func() {
			retry(func() error {
				_, err := bulk.Run(ctx, pgdb.Of(site.Store), id, nil)
				return err
			})
		})
	}
	running.Wait()
}
