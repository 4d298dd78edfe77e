//go:build unix

package testcluster

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/migrations"
)

// template returns a data folder to copy, with or without Coppice's tables. It is kept beside that of the shared test server.
func (c *Cluster) template(migrated bool) string {
	t := c.t
	t.Helper()
	shared, err := pglocal.Path(t.Context(), pglocal.Options{Unsafe: true})
	require.NoError(t, err)
	key := sha256.Sum256(fmt.Append(nil, c.bin, migrated, migrations.Hash(), standIn))
	kept := fmt.Sprintf("%s-template-%x", shared, key[:6])
	if _, err := os.Stat(kept); err == nil {
		return kept
	}
	s := c.server(coordinatorPort - 1)
	require.NoError(t, os.RemoveAll(s.Data))
	c.run("initdb", "-D", s.Data, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync", "--wal-segsize=1")
	s.Start()
	s.Exec(`CREATE ROLE app LOGIN; ALTER DATABASE postgres OWNER TO app`)
	if migrated {
		m, err := migrations.New(s.URL, migrations.DefaultSchema)
		require.NoError(t, err)
		_, err = m.Up(t.Context())
		require.NoError(t, err)
	}
	if !IsCitus() {
		s.Exec(standIn)
	}
	s.stop("fast")
	draft := kept + "-" + filepath.Base(c.folder)
	require.NoError(t, os.MkdirAll(filepath.Dir(kept), 0o755)) //nolint:gosec // another account runs the shared server
	c.copyFolder(s.Data, draft)
	if os.Rename(draft, kept) != nil { // another test was faster
		require.NoError(t, os.RemoveAll(draft))
	}
	return kept
}

// copyFolder keeps owners and modes.
func (c *Cluster) copyFolder(from, to string) {
	c.t.Helper()
	out, err := exec.CommandContext(c.t.Context(), "cp", "-Rp", from, to).CombinedOutput() //nolint:gosec // the test's own folders
	require.NoError(c.t, err, "%s", out)
}
