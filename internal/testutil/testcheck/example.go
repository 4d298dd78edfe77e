package testcheck

import (
	"context"
	"os"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// DatabaseOfExample points $COPPICE_DATABASE_URL at a new database for an example. release runs the invariant check,
// drops the database and restores the variable. Failures panic.
func DatabaseOfExample() (release func()) {
	const env = "COPPICE_DATABASE_URL"
	db, drop := testdb.ForExample()
	before, set := os.LookupEnv(env)
	must(os.Setenv(env, db.URL))
	return func() {
		if set {
			must(os.Setenv(env, before))
		} else {
			must(os.Unsetenv(env))
		}
		st, err := store.New(db.Pool, db.Schema)
		must(err)
		report, err := st.Check(context.Background(), store.CheckOptions{History: true})
		must(err)
		drop()
		if !report.OK() {
			panic(report.String())
		}
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
