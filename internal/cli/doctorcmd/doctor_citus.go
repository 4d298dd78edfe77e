package doctorcmd

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/integrity"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/store"
)

// reportDistributed prints what Citus distributes in a schema that is missing or outdated, because migrating it would fail.
// It ignores errors: the caller has one to report.
func reportDistributed(ctx context.Context, a *app.App, db *app.Database) {
	if st, err := store.New(db.Pool, db.Schema); err == nil {
		problems, _ := integrity.Distributed(ctx, pgdb.Of(st))
		fmt.Fprint(a.Err, problemLines(a, a.PaintErr, problems))
	}
}
