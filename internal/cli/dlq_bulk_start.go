package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/human"
	"github.com/coppicehq/coppice/store"
)

// bulkFlags configure a bulk retry or delete.
type bulkFlags struct {
	rate    float64
	canary  dlq.Canary
	stop    dlq.BulkStop
	stopSet bool // --stop was set
	noWait  bool
}

// addCommon adds the flags that retry and delete share.
func (b *bulkFlags) addCommon(flags *pflag.FlagSet) {
	flags.Float64Var(&b.rate, "rate", 0, "maximum dead letters per second, or e.g. 30/min (default: no limit)")
	flags.BoolVar(&b.noWait, "no-wait", false, "start the operation and exit without watching it")
	flags.BoolVar(&b.noWait, "leave", false, "alias for --no-wait")
	flags.Lookup("leave").Hidden = true
	groupFlags(flags, bulkGroup, "rate", "no-wait", "leave")
}

// addRetry adds all the flags of a bulk retry.
func (b *bulkFlags) addRetry(flags *pflag.FlagSet) {
	b.addCommon(flags)
	flags.IntVar(&b.canary.Trees, "canary", 0, "number of trees to retry first as a test")
	flags.Float64Var(&b.canary.Share, "canary-share", 1, "share of the canary that must succeed, e.g. 0.8 or 80%")
	flags.DurationVar(&b.canary.Within, "canary-within", store.DefaultCanaryWithin, "time allowed for the canary to succeed")
	flags.Float64Var(&b.stop.Share, "stop", 0, "stop if more than this share of jobs fails again, e.g. 0.2 or 20%")
	flags.IntVar(&b.stop.After, "stop-after", store.DefaultStopAfter, "minimum number of finished jobs before --stop applies")
	groupFlags(flags, bulkGroup, "canary", "canary-share", "canary-within", "stop", "stop-after")
}

// anyBulkFlagSet reports whether any bulk flag was set.
func anyBulkFlagSet(flags *pflag.FlagSet) (set bool) {
	flags.Visit(func(flag *pflag.Flag) { set = set || groupOf(flag) == bulkGroup })
	return set
}

// spec returns the bulk retry for the flags and options, without a selection.
func (b *bulkFlags) spec(o dlq.Options) dlq.BulkSpec {
	spec := dlq.BulkSpec{Kind: dlq.BulkRetry, Options: o, Pace: b.rate}
	if b.canary.Trees != 0 {
		spec.Canary = &b.canary
	}
	if b.stopSet {
		spec.Stop = &b.stop
	}
	return spec
}

// check validates the flags.
func (b *bulkFlags) check(cmd *cobra.Command, o dlq.Options) error {
	isSet := cmd.Flags().Changed
	switch { // a zero may come from a script's arithmetic
	case isSet("rate") && b.rate == 0:
		return usage(cmd, "--rate 0 is ambiguous; omit --rate for no limit")
	case b.rate != 0 && o.Spread != 0: // a spread applies per batch, and at a low rate a batch is one job
		return usage(cmd, "--rate and --spread cannot be used together: a rate already spreads the jobs")
	case isSet("canary") && b.canary.Trees == 0:
		return usage(cmd, "--canary must be at least 1; omit it for no canary")
	}
	for _, name := range []string{"canary-share", "canary-within"} {
		if cmd.Flags().Changed(name) && b.canary.Trees == 0 {
			return usage(cmd, "--%s requires --canary, the number of trees to try first", name)
		}
	}
	b.stopSet = cmd.Flags().Changed("stop") // 0 is a valid threshold
	if cmd.Flags().Changed("stop-after") && !b.stopSet {
		return usage(cmd, "--stop-after requires --stop, the share of jobs that may fail again")
	}
	spec := b.spec(o)
	spec.Filter.All = true
	if err := spec.Check(); err != nil {
		return usage(cmd, "%s", strings.TrimPrefix(err.Error(), "coppice: "))
	}
	return nil
}

// runBulk starts a bulk operation on a target, and watches it unless noWait is set. With --json it prints no progress,
// and calls writeJSON with the operation's final state, or with its first if noWait is set.
func (a *App) runBulk(
	ctx context.Context, st *store.Store, t target, spec dlq.BulkSpec, noWait bool, writeJSON func(dlq.Bulk) error,
) error {
	letters := dlq.New(st)
	if spec.IDs = t.ids; len(t.ids) == 0 {
		spec.Filter = t.filter
	}
	b, err := letters.Start(ctx, a.flags.by, spec)
	if err != nil {
		return err
	}
	switch id := b.ID; {
	case !a.flags.json && noWait:
		_, err := fmt.Fprintf(a.Out, "bulk %d of %s started\n", id, human.Plural(b.Matched, "dead letter"))
		a.writeDetached(id)
		return err
	case !a.flags.json:
		return a.watchBulk(ctx, st, id)
	case !noWait:
		if b, err = letters.Run(ctx, id, nil); err != nil {
			a.writeDetached(id)
			return err
		}
	}
	return errors.Join(writeJSON(*b), bulkExitError(b))
}

// bulkExitError fails the command if a bulk operation stopped, was cancelled, or had all its dead letters refused.
func bulkExitError(b *dlq.Bulk) error {
	if b.State.Ended() && (b.State != store.BulkDone || b.Jobs == 0 && b.Refused+b.Failed > 0) {
		return errReported
	}
	return nil
}
