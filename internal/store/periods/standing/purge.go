package standing

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Purge is [period.Purge] that spares outdated work. Only the records show that Monday's report is wrong, so the status would turn green
// if they expired. They stay until an operator has repeated or accepted the report, and so do those of the periods that its repair needs.
func Purge(ctx context.Context, db *pgdb.DB, keep time.Duration) (removed int64, more bool, err error) {
	var outdated *Outdated
	err = pgdb.Pipeline(ctx, db, pgdb.TxOptions{Snapshot: true}, func(tx pgdb.Tx) (err error) {
		outdated, err = ReadOutdated(ctx, db, tx)
		return err
	})
	if err != nil {
		return 0, false, err
	}
	var spared []tree.ID
	for _, s := range pgdb.Without(outdated.Steps, (*OutdatedStep).IsLeftToItsRun) {
		spared = append(spared, s.Tree, s.Source.Tree)
	}
	return period.Purge(ctx, db, keep, pgdb.SortedUnique(spared)...)
}
