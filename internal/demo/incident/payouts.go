package incident

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type payouts struct{}

// Kind implements tree.Args.
func (payouts) Kind() string { return "payouts.run" }

type payoutStep struct {
	Name string `json:"name"`
}

// Kind implements tree.Args.
func (payoutStep) Kind() string { return "payouts.step" }

// AddPayouts runs one more tree through the outage, and returns its root. Its steps depend on each other and write logs.
// One of them dies, and a retry finishes the tree. [Size] counts neither the tree nor that dead letter.
func (in *Incident) AddPayouts(ctx context.Context) (_ tree.ID, err error) {
	if _, err := in.Client.Store().KeepLogs(ctx, QueueBilling, store.LogsAll, store.By{Actor: "shop"}); err != nil {
		return 0, err
	}
	step := func(key string, after ...string) *tree.Node {
		return tree.New(payoutStep{key}, tree.Key(key), tree.After(after...), tree.Queue(QueueBilling), tree.MaxAttempts(2))
	}
	in.SetOutage(true)
	defer in.SetOutage(false)
	notify := tree.New(payoutStep{"notify-finance"}, tree.Queue(QueueBilling))
	root, err := in.Client.Insert(ctx, tree.New(payouts{}, tree.Queue(QueueBilling), tree.OnFailure(notify)).Add(
		step("orders"), step("refunds"),
		step("fees", "orders"), step("taxes", "orders", "refunds"), step("disputes", "refunds"),
		step("balances", "fees", "taxes"), step("tax-report", "taxes"),
		step("transfers", "balances", "disputes"), step("statements", "transfers"),
	))
	if err != nil {
		return 0, err
	}
	worker, err := in.NewWorker()
	if err != nil {
		return 0, err
	}
	if err := worker.Start(ctx); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, worker.Stop(context.WithoutCancel(ctx))) }()
	return root.ID, in.Drain(ctx)
}

func (in *Incident) runPayoutStep(ctx context.Context, job *engine.Job[payoutStep]) (rows int, err error) {
	r := in.random(job.JobInfo)
	rows = 200 + r.IntN(2000)
	job.Logger().InfoContext(ctx, "read the sellers' accounts", "rows", rows)
	select {
	case <-time.After(time.Duration(rows) * 100 * time.Microsecond):
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	switch {
	case job.Args.Name == "disputes":
		return 0, engine.Skip("no dispute is open")
	case job.Args.Name == "fees" && in.outage.Load():
		job.Logger().WarnContext(ctx, "the payment provider is unavailable", "address", address(r, 443))
		return 0, fmt.Errorf("list fees: %w", providerError(r, false))
	}
	return rows, nil
}
