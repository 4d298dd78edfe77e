// Package testtls shows which client certificate a connection presents to PostgreSQL.
package testtls

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"
)

// Server completes the TLS handshake of each connection, and then refuses it with the message "certificate of NAME".
type Server struct {
	Port   uint16 // on 127.0.0.1
	Params string // for a URL: the TLS mode, and the client's files

	file string // of the client's certificate and key
}

// Start starts a server until the test ends. The client's certificate has the name "first".
func Start(t testing.TB) *Server {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := &Server{Port: uint16(listener.Addr().(*net.TCPAddr).Port), file: filepath.Join(t.TempDir(), "client.pem")}
	s.Params = url.Values{"sslmode": {"require"}, "sslcert": {s.file}, "sslkey": {s.file}}.Encode()
	s.Issue(t, "first")
	own, err := tls.LoadX509KeyPair(s.file, s.file)
	require.NoError(t, err)
	config := &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAnyClientCert, MinVersion: tls.VersionTLS13}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			refuse(conn, config)
		}
	})
	t.Cleanup(func() {
		require.NoError(t, listener.Close())
		serving.Wait()
	})
	return s
}

// refuse ignores errors, because the client then lacks the message that its test expects.
func refuse(conn net.Conn, config *tls.Config) {
	defer func() { _ = conn.Close() }()
	_, _ = io.CopyN(io.Discard, conn, 8) // the request for TLS
	_, _ = conn.Write([]byte("S"))
	secure := tls.Server(conn, config)
	backend := pgproto3.NewBackend(secure, secure)
	if _, err := backend.ReceiveStartupMessage(); err != nil {
		return
	}
	name := secure.ConnectionState().PeerCertificates[0].Subject.CommonName
	backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "28P01", Message: "certificate of " + name})
	_ = backend.Flush()
}

// Issue replaces the client's certificate.
func (s *Server) Issue(t testing.TB, name string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})...)
	require.NoError(t, os.WriteFile(s.file, text, 0o600))
}
