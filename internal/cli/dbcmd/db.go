// Package dbcmd implements the commands db, migrate, encryption and version.
package dbcmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
)

// Command returns "coppice db".
func Command(a *app.App) *cobra.Command {
	return app.Group("db",
		"Manage the private PostgreSQL server",
		`Manage the private PostgreSQL server, which coppice uses when no database is configured.

The server is for development and tests. It keeps its data in your cache directory (or the temporary
directory if you have none), listens on a Unix socket that only you can access, starts and stops
with the commands that need it, and is migrated automatically. "coppice db start" keeps it running
for other programs. The db commands ignore --database-url.

If PostgreSQL is not installed, it is downloaded from Maven Central and verified against the SHA-256
checksum published there. The download honors HTTPS_PROXY, HTTP_PROXY and NO_PROXY.

Environment:
  COPPICE_CACHE_DIR        directory for the server's data and downloaded binaries
  COPPICE_POSTGRES         major version of PostgreSQL, 14 to 18
  COPPICE_POSTGRES_MIRROR  URL of another Maven repository; it must serve the .sha256 files`,
		`  export COPPICE_DATABASE_URL=$(coppice db start)
  psql "$COPPICE_DATABASE_URL"
  coppice db stop`,
		dbPath(a),
		dbStart(a),
		dbStop(a),
		dbStatus(a),
		dbReset(a),
	)
}
