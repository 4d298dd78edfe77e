package cli

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/integrity"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/store"
)

// reportDistributed prints what Citus distributes in a schema that is missing or outdated, because migrating it would fail.
// It ignores errors: the caller has one to report.
func (a *App) reportDistributed(ctx context.Context, db *database) {
	if st, err := store.New(db.pool, db.schema); err == nil {
		problems, _ := integrity.Distributed(ctx, pgdb.Of(st))
		fmt.Fprint(a.Err, a.problemLines(a.PaintErr, problems))
	}
}
