package signals

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// SendAndWake is [Send], and then wakes the workers and the waiting clients.
func SendAndWake(ctx context.Context, db *pgdb.DB, to tree.ID, d storetype.Delivery) (storetype.SignalReceipt, error) {
	receipt, effects, err := Send(ctx, db, to, d, false)
	if len(effects.Woken) > 0 {
		_ = notify.Wake(ctx, db, effects.Woken) // workers also poll, as do waiting clients
	}
	if len(effects.Ended) > 0 {
		_ = notify.JobsEnded(ctx, db, effects.Ended)
	}
	return receipt, err
}

// SendAll is [SendAndWake] for each of the steps, such as those from [List]. It skips those that no longer
// wait, and returns how many got the signal, even after an error. With Strict, it sends none if one has a finding or would be
// skipped, and fails afterwards if one stops waiting meanwhile.
func SendAll(ctx context.Context, db *pgdb.DB, steps []tree.ID, d storetype.Delivery) (delivered int, err error) {
	if d.Strict {
		assessed, err := AssessMany(ctx, db, steps, d)
		if err := cmp.Or(err, assessed.Admit(true)); err != nil {
			return 0, err
		}
		if _, err := signalEach(ctx, db, steps, d, Plan); err != nil {
			return 0, fmt.Errorf("%w; no changes made", err)
		}
	}
	return signalEach(ctx, db, steps, d, SendAndWake)
}

// signalEach sends or plans a signal for each of the steps, and counts those that take it.
func signalEach(ctx context.Context, db *pgdb.DB, steps []tree.ID, d storetype.Delivery,
	send func(context.Context, *pgdb.DB, tree.ID, storetype.Delivery) (storetype.SignalReceipt, error),
) (delivered int, err error) {
	for _, step := range steps {
		switch receipt, err := send(ctx, db, step, d); {
		case errors.Is(err, ErrRefused), errors.Is(err, jobsql.ErrNotFound), errors.Is(err, tree.ErrStrict):
		case err != nil:
			return delivered, err
		case receipt.Status == storetype.SignalDelivered:
			delivered++
		}
	}
	if skipped := len(steps) - delivered; skipped > 0 {
		return delivered, gate.Strict(d.Strict, nil, human.Plural(skipped, "step"))
	}
	return delivered, nil
}

// Plan is a dry run of [SendAndWake].
func Plan(ctx context.Context, db *pgdb.DB, to tree.ID, d storetype.Delivery) (storetype.SignalReceipt, error) {
	receipt, _, err := Send(ctx, db, to, d, true)
	return receipt, err
}
