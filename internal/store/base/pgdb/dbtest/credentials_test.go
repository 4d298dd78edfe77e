package dbtest_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

func TestNewConnectionsUseARenewedCertificate(t *testing.T) {
	t.Parallel()
	certFile := filepath.Join(t.TempDir(), "cert")
	keyFile := certFile + ".key"
	issue := func() []byte {
		public, private, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		cert, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
		require.NoError(t, err)
		key, err := x509.MarshalPKCS8PrivateKey(private)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
		require.NoError(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
		return cert
	}
	issue()
	address := "postgres://app:oak@unused/jobs?sslmode=require&" + url.Values{"sslcert": {certFile}, "sslkey": {keyFile}}.Encode()
	config, err := pgxpool.ParseConfig(address)
	require.NoError(t, err)
	pgdb.RereadCredentials(config, address)
	renewed := issue()
	next := config.ConnConfig.Copy()
	require.NoError(t, config.BeforeConnect(t.Context(), next))
	require.Equal(t, renewed, next.TLSConfig.Certificates[0].Certificate[0])
	require.Equal(t, "oak", next.Password)
}
