// Package servecmd implements the commands serve and token.
package servecmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
)

const (
	adminTokenEnv = "COPPICE_ADMIN_TOKEN" //nolint:gosec // G101: the name of a variable
	defaultListen = "127.0.0.1:8080"
)

// serveFlags are the flags of "serve".
type serveFlags struct {
	listen, prefix     string
	certFile, keyFile  string
	hosts              []string
	timeout            time.Duration
	maxBodyMiB         int
	loginLink          bool
	noReaper           bool
	keysFile           string
	proxy              proxyFlags
	schemas, databases []string
}

// Command returns "coppice serve".
func Command(a *app.App) *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Serve the web console and the HTTP API",
		Long: `Serve the web console and the HTTP API until interrupted.

With no credentials configured, it listens only on loopback and prints a link that signs in one
browser as an admin. To listen on other addresses, configure at least one of these:

  tokens           see "coppice token", or set ` + adminTokenEnv + ` to 32 or more characters
  signed requests  --signing-keys names a JSON file such as
                   [{"id": "shop-1", "secret": "BASE64", "actor": "shop", "role": "producer"}]
                   with the optional fields "queues", "expires" and "database"
  a trusted proxy  --proxy names the addresses whose identity headers are believed

--add-database NAME reads ` + app.DatabaseEnv + `_NAME and ` + app.SchemaEnv + `_NAME, in upper case.
Added schemas and databases are served at /db/NAME/. Tokens and signing keys are valid in only one
of them; ` + adminTokenEnv + `, the proxy and the login link are valid in all.

Prometheus metrics are at /metrics. They require the credentials of a viewer, operator or admin, or
the token in ` + metricsTokenEnv + `, which is valid for nothing else. On loopback, they are
open while no credentials and no --allow-host are configured.

The server runs bulk operations, including unfinished ones that it finds at startup. Once a remote
worker has registered, or with --archive-dir, it also runs a reaper.`,
		Example: `  coppice serve
  coppice serve --listen :8443 --tls-cert cert.pem --tls-key key.pem
  coppice serve --prefix /jobs --proxy 127.0.0.1 --proxy-role operator --allow-host ops.example.com
  coppice serve --add-schema billing --add-database eu=postgres://db.example.com/shop`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := newWebServer(a, cmd, f)
			if err != nil {
				return err
			}
			return s.serve(cmd)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.listen, "listen", defaultListen, "HOST:PORT, or a port on loopback")
	flags.StringVar(&f.prefix, "prefix", "", "path under which to serve, e.g. /jobs")
	flags.StringVar(&f.certFile, "tls-cert", "", "PEM file with the certificate chain, for HTTPS")
	flags.StringVar(&f.keyFile, "tls-key", "", "PEM file with the certificate's private key")
	app.Repeatable(cmd, &f.hosts, "allow-host", "string", "also accept this name in the Host header; may be repeated")
	flags.DurationVar(&f.timeout, "timeout", api.DefaultTimeout, "time limit for a request")
	app.BoundedInt(cmd, &f.maxBodyMiB, "max-body", api.DefaultMaxBodyBytes>>20, 1, 1024, "maximum size of a request body, in MiB")
	flags.BoolVar(&f.loginLink, "login-link", false, "print a login link (default: only without other credentials)")
	flags.StringVar(&f.keysFile, "signing-keys", "", "JSON file with the keys of signed requests")
	flags.BoolVar(&f.noReaper, "no-reaper", false, "run no reaper")
	a.AddArchiveFlag(cmd)
	a.AddPlaintextFlag(cmd)
	f.proxy.declare(cmd)
	app.Repeatable(cmd, &f.schemas, "add-schema", "string", "also serve [NAME=]SCHEMA of this database; may be repeated")
	app.Repeatable(cmd, &f.databases, "add-database", "string", "also serve the database NAME[=URL]; may be repeated")
	app.UsualFlags(cmd, "listen", "tls-cert", "tls-key")
	return cmd
}

// newWebServer checks the flags and reads the files that they name. It neither connects nor listens.
func newWebServer(a *app.App, cmd *cobra.Command, f serveFlags) (*Server, error) {
	s := &Server{App: a, hosts: f.hosts, Timeout: f.timeout, maxBodyBytes: int64(f.maxBodyMiB) << 20, LoginLink: f.loginLink}
	s.noReaper = f.noReaper
	if err := s.SetAddress(f.listen); err != nil {
		return nil, app.Usage(cmd, "%v", err)
	}
	if prefix := strings.Trim(f.prefix, "/"); prefix != "" {
		s.prefix = "/" + prefix
	}
	switch {
	case !prefixPattern.MatchString(s.prefix):
		return nil, app.Usage(cmd, "invalid --prefix %q: expected a path such as /ops/jobs", f.prefix)
	case f.timeout <= 0 || f.timeout > time.Hour:
		return nil, app.Usage(cmd, "--timeout must be more than 0 and at most 1h")
	case (f.certFile == "") != (f.keyFile == ""):
		return nil, app.Usage(cmd, "--tls-cert and --tls-key must be used together")
	case f.loginLink && !s.Loopback:
		return nil, app.Usage(cmd, "--login-link requires a loopback address")
	case a.Flags.Reveal:
		return nil, app.Usage(cmd, "--reveal is not supported: the API never shows the data of hidden queues")
	}
	for _, host := range f.hosts {
		if !hostPattern.MatchString(host) {
			return nil, app.Usage(cmd, "invalid --allow-host %q: expected a name such as ops.example.com or *.example.com", host)
		}
	}
	if f.certFile != "" {
		cert, err := loadCertificate(f.certFile, f.keyFile)
		if err != nil {
			return nil, app.Usage(cmd, "cannot load --tls-cert and --tls-key: %v", err)
		}
		s.tls = &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12}
		s.hosts = append(s.hosts, cert.Leaf.DNSNames...)
	}
	if err := s.addSites(f.schemas, f.databases); err != nil {
		return nil, app.Usage(cmd, "%v", err)
	}
	if err := s.loadCredentials(f); err != nil {
		return nil, app.Usage(cmd, "%s", app.Unprefixed(err))
	}
	return s, nil
}

func loadCertificate(certFile, keyFile string) (tls.Certificate, error) {
	chain, chainErr := input.TextFile(certFile, maxKeysFileBytes)
	key, keyErr := input.TextFile(keyFile, maxKeysFileBytes)
	if err := cmp.Or(chainErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair([]byte(chain), []byte(key))
}

var (
	prefixPattern = regexp.MustCompile(`^(/[\w~-][\w.~-]*)*$`)
	hostPattern   = regexp.MustCompile(`^(\*\.)?[\w.-]+(:\d+)?$`)
)

// SetAddress parses --listen. Any host name but localhost counts as beyond loopback, whatever it resolves to.
func (s *Server) SetAddress(listen string) error {
	address, err := input.ListenAddress(listen)
	if err != nil {
		return fmt.Errorf("invalid --listen %w", err)
	}
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	if err != nil && host != "" {
		s.hosts = append(s.hosts, host)
	}
	s.address, s.Loopback = address, ip.IsLoopback()
	return nil
}

// serve connects, decides on the login link, and runs the server.
func (s *Server) serve(cmd *cobra.Command) error {
	ctx := cmd.Context()
	defer s.closeSites()
	if err := s.connectSites(ctx); err != nil {
		return err
	}
	switch configured, err := s.hasCredentials(ctx); {
	case err != nil:
		return err
	case configured:
	case s.Loopback && !cmd.Flags().Changed("login-link"):
		s.LoginLink, s.OpenMetrics = true, len(s.hosts) == 0 // other host names imply a proxy
	case s.metricsToken != nil:
	default:
		return app.Usage(cmd, `refusing to listen on %s without credentials: run "coppice token create NAME --role admin" or set %s`,
			s.address, adminTokenEnv)
	}
	if !s.Loopback && s.tls == nil {
		fmt.Fprintln(s.App.Err, "warning: serving HTTP beyond loopback; use --tls-cert, or a proxy that terminates TLS")
	}
	return s.Run(ctx)
}

// hasCredentials reports whether anyone could authenticate.
func (s *Server) hasCredentials(ctx context.Context) (bool, error) {
	if s.LoginLink || s.adminToken != nil || s.proxy != nil {
		return true, nil
	}
	for _, site := range s.Sites {
		tokens, err := api.NewTokens(site.Store).List(ctx, false)
		if err != nil || len(tokens)+len(site.Keys) > 0 {
			return err == nil, err
		}
	}
	return false, nil
}
