package jobcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// BulkFlags configure a bulk operation.
type BulkFlags struct {
	Rate    float64
	canary  bulk.Canary
	stop    bulk.Stop
	stopSet bool // --stop was set
	NoWait  bool
	wait    bool // for the final outcomes of a retry

	FailOnRefused bool // of a rerun
}

// AddRate adds the flags of every bulk operation. unit is what the rate counts.
func (b *BulkFlags) AddRate(flags *pflag.FlagSet, unit string) {
	flags.Float64Var(&b.Rate, "rate", 0, "maximum "+unit+" per second, or e.g. 30/min (default: no limit)")
	flags.BoolVar(&b.NoWait, "no-wait", false, "start the operation and exit without watching it")
	app.GroupFlags(flags, app.BulkGroup, "rate", "no-wait")
}

// addCanary adds the flags of a canary. verb is what the operation does with a tree.
func (b *BulkFlags) addCanary(flags *pflag.FlagSet, verb string) {
	flags.IntVar(&b.canary.Trees, "canary", 0, "how many to "+verb+" first as a test")
	flags.Float64Var(&b.canary.Share, "canary-share", 1, "share of the canary that must succeed, e.g. 0.8 or 80%")
	flags.DurationVar(&b.canary.Within, "canary-within", bulk.DefaultCanaryWithin, "time allowed for the canary to succeed")
	app.GroupFlags(flags, app.BulkGroup, "canary", "canary-share", "canary-within")
}

// AddRetry adds all the flags of a bulk retry.
func (b *BulkFlags) AddRetry(flags *pflag.FlagSet) {
	b.AddRate(flags, "dead letters")
	b.addCanary(flags, "retry")
	flags.Float64Var(&b.stop.Share, "stop", 0, "stop if more than this share of jobs fails again, e.g. 0.2 or 20%")
	flags.IntVar(&b.stop.After, "stop-after", bulk.DefaultStopAfter, "minimum number of finished jobs before --stop applies")
	flags.BoolVar(&b.wait, "wait", false, waitHelp)
	app.GroupFlags(flags, app.BulkGroup, "wait", "stop", "stop-after")
}

// AnyBulkFlagSet reports whether any bulk flag was set.
func AnyBulkFlagSet(flags *pflag.FlagSet) (set bool) {
	flags.Visit(func(flag *pflag.Flag) { set = set || app.GroupOf(flag) == app.BulkGroup })
	return set
}

// Spec returns the bulk retry for the flags and options, without a selection.
func (b *BulkFlags) Spec(o deadletter.RestoreOptions) bulk.Spec {
	spec := bulk.Spec{Kind: dlq.BulkRetry, Options: o, Pace: b.Rate}
	if b.canary.Trees != 0 {
		spec.Canary = &b.canary
	}
	if b.stopSet {
		spec.Stop = &b.stop
	}
	return spec
}

// Check validates the flags.
func (b *BulkFlags) Check(cmd *cobra.Command, o deadletter.RestoreOptions) error {
	isSet := cmd.Flags().Changed
	switch { // a zero may come from a script's arithmetic
	case isSet("rate") && b.Rate == 0:
		return app.Usage(cmd, "--rate 0 is ambiguous; omit --rate for no limit")
	case b.Rate != 0 && o.Spread != 0: // a spread applies per batch, and at a low rate a batch is one job
		return app.Usage(cmd, "--rate and --spread cannot be used together: a rate already spreads the jobs")
	case b.wait && b.NoWait:
		return app.Usage(cmd, "--wait and --no-wait cannot be used together")
	case isSet("canary") && b.canary.Trees == 0:
		return app.Usage(cmd, "--canary must be at least 1; omit it for no canary")
	}
	for _, name := range []string{"canary-share", "canary-within"} {
		if cmd.Flags().Changed(name) && b.canary.Trees == 0 {
			return app.Usage(cmd, "--%s requires --canary, the number of trees to try first", name)
		}
	}
	b.stopSet = cmd.Flags().Changed("stop") // 0 is a valid threshold
	if cmd.Flags().Changed("stop-after") && !b.stopSet {
		return app.Usage(cmd, "--stop-after requires --stop, the share of jobs that may fail again")
	}
	return app.AsUsage(cmd, ops.CheckBulk(b.Spec(o)))
}

// WarnOfUnreachableStop warns if a retry has too few jobs, or too little time, for its stop condition to apply.
func (b *BulkFlags) WarnOfUnreachableStop(a *app.App, jobs int) {
	switch {
	case !b.stopSet || jobs == 0 || a.Flags.JSON:
	case jobs <= b.stop.After:
		a.Hint("warning: --stop applies only after %s ended, and this retry restores %d; lower --stop-after and set --rate, or use --canary",
			human.Inflect(b.stop.After, "job has", "jobs have"), jobs)
	case b.Rate == 0:
		a.Hint("warning: without --rate, all jobs may be restored before the first one dies, which leaves nothing for --stop to hold back")
	}
}

// RunBulk applies a plan that is not empty as a bulk operation, and watches it unless --no-wait is set. With --json it prints
// no progress, and calls writeJSON with the operation's last state.
func RunBulk[R any](
	ctx context.Context, a *app.App, st *store.Store, p *ops.Plan[R], flags BulkFlags, writeJSON func(bulk.Bulk) error,
) error {
	p.InBulk = true
	err := p.Apply(ctx)
	if err != nil {
		return err
	}
	b := p.Started
	switch id := b.ID; {
	case !a.Flags.JSON && flags.NoWait:
		_, err := fmt.Fprintf(a.Out, "bulk %d of %s started\n", id, human.Plural(b.Matched, bulkNoun(b)))
		writeDetached(a, id)
		return err
	case !a.Flags.JSON:
		return watchBulk(ctx, a, st, id, flags.wait)
	case !flags.NoWait:
		warned := ""
		warn := func(b bulk.Bulk) {
			if b.Why != warned && cluster.NumberOf(id) != 0 && b.Why != "" && b.State == dlq.BulkRunning { // it may wait long for a node
				warned = b.Why
				a.Hint("bulk %d is waiting: %s", id, human.OneLine(b.Why, 1000))
			}
		}
		if b, err = bulk.Run(ctx, pgdb.Of(st), id, warn); err != nil {
			writeDetached(a, id)
			return err
		}
		if b, err = bulkOutcomes(ctx, st, b, flags.wait, nil); err != nil {
			return err
		}
	}
	return errors.Join(writeJSON(*b), bulkExitError(a, b))
}

// bulkExitError fails the command if a bulk operation has ended with a shortfall. An operation that is neither a retry nor a rerun fails only if
// it stopped, was cancelled, or had all its entries refused.
func bulkExitError(a *app.App, b *bulk.Bulk) error {
	if !b.State.Ended() {
		return nil
	}
	if b.Kind == dlq.BulkRetry || b.Kind == store.BulkRerun {
		if why := bulk.Shortfall(b); why != "" {
			a.Hint("the %s is incomplete: %s", b.Kind, why)
			return app.ErrReported
		}
		return bulk.StrictRetryError(b)
	}
	left := b.Refused + b.Failed
	if b.State != dlq.BulkDone || b.Jobs+b.Sums.Skipped == 0 && left > 0 {
		return app.ErrReported
	}
	return bulk.StrictRetryError(b)
}
