package storetest

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/store"
)

// Waive plans a waiver and applies it.
func Waive(ctx context.Context, db *pgdb.DB, options waits.WaiveOptions, by store.By) (waits.WaiveResult, error) {
	plan, err := waits.Reader{DB: db}.PlanWaiver(ctx, options, by)
	if err != nil {
		return waits.WaiveResult{}, err
	}
	return plan.Apply(ctx, by)
}
