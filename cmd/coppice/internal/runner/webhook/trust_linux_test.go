package webhook

import (
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
)

// Go reads SSL_CERT_FILE once, so the call that trusts the server is made in a new process.
func TestSSLCertFileNamesAPrivateAuthority(t *testing.T) {
	t.Parallel()
	const urlVariable = "COPPICE_TEST_TLS_RECEIVER"
	if url := os.Getenv(urlVariable); url != "" {
		attempt := newReceiver(t, Config{URL: url}, nil).call(t, enginetest.Input{})
		require.Equal(t, "1", string(attempt.Require(t, engine.StatusCompleted).Result))
		return
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "1") }))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError) // the refused handshake
	server.StartTLS()
	defer server.Close()

	attempt := newReceiver(t, Config{URL: server.URL}, nil).call(t, enginetest.Input{})
	require.Regexp(t, `^webhook https://127\.0\.0\.1:\d+: .*certificate signed by unknown authority`,
		attempt.Require(t, engine.StatusRetrying).Message)

	file := filepath.Join(t.TempDir(), "authority.pem")
	require.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	program, err := os.Executable()
	require.NoError(t, err)
	child := exec.CommandContext(t.Context(), program, "-test.v", "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "SSL_CERT_FILE="+file, urlVariable+"="+server.URL)
	out, err := child.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
}
