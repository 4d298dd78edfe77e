package app

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/pglocal"
)

// ownDatabaseCommands work on the private server although the environment names another database, because nothing else waits for their jobs.
const ownDatabaseCommands = "bench demo run"

// privateServerWord is a shell word for the private server's URL.
func (a *App) privateServerWord() string { return `"$(` + a.Invocation.program + ` db start)"` }

// checkOtherDatabase is called if no database is configured. It fails if variables name one for other programs. Coppice does not follow
// them, because a command that deletes jobs must not reach a database by accident. Nor can it ignore them, because no worker would see
// the jobs. Their values may hold passwords and are never printed.
func (a *App) checkOtherDatabase(ctx context.Context) error {
	names := []string{"DATABASE_URL", "PGHOST", "PGHOSTADDR", "PGPORT", "PGDATABASE", "PGUSER", "PGPASSWORD", "PGSERVICE"}
	names = slices.DeleteFunc(names, func(name string) bool { return strings.TrimSpace(a.Env(name)) == "" })
	if len(names) == 0 {
		return nil
	}
	// The private server's URL overrides the other variables, but the driver would still read this service, and fail if it is unknown.
	_ = os.Unsetenv("PGSERVICE")
	url := "postgres://" // the driver fills in what a URL omits from the PG variables
	switch names[0] {
	case "DATABASE_URL":
		private, err := pglocal.GetStatus(ctx, a.PrivateServer())
		if err == nil && private.URL == strings.TrimSpace(a.Env("DATABASE_URL")) {
			return nil
		}
		url = `"$DATABASE_URL"`
	case "PGHOSTADDR": // the driver does not read this one
		url = `"host=$PGHOSTADDR"`
	}
	set := strings.Join(names, ", ") + " is set"
	if len(names) > 1 {
		set = strings.Join(names, ", ") + " are set"
	}
	if !slices.Contains(strings.Fields(ownDatabaseCommands), a.family) {
		return &DatabaseError{
			fmt.Errorf("%s, but %s is not, so it is unclear which database you mean", set, DatabaseEnv),
			fmt.Sprintf("choose one:\n  that database:       export %s=%s\n  the private server:  export %[1]s=%[3]s",
				DatabaseEnv, url, a.privateServerWord()),
		}
	}
	fmt.Fprintf(a.Err, "%s, but this uses the private PostgreSQL; for that database, pass --database-url %s\n", set, url)
	// The suggested commands would otherwise ask which database is meant.
	a.Invocation.flags = slices.Insert(a.Invocation.flags, 0, " --database-url "+a.privateServerWord())
	return nil
}
