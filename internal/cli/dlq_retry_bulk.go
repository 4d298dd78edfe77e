package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// bulkFlags say how a retry or a delete of much goes.
type bulkFlags struct {
	rate   float64
	canary dlq.Canary
	stop   dlq.BulkStop
	stops  bool // stop was given
	leave  bool
	names  []string
}

// addPace adds those that a delete has too.
func (b *bulkFlags) addPace(flags *pflag.FlagSet) {
	flags.Float64Var(&b.rate, "rate", 0, "maximum dead letters per second, or e.g. 30/min (default: no limit)")
	flags.BoolVar(&b.leave, "no-wait", false, "start the operation and exit without watching it")
	flags.BoolVar(&b.leave, "leave", false, "alias for --no-wait")
	flags.Lookup("leave").Hidden = true
	b.names = append(b.names, "rate", "no-wait", "leave")
	groupFlags(flags, bulkGroup, b.names...)
}

// add adds those of a retry.
func (b *bulkFlags) add(flags *pflag.FlagSet) {
	b.addPace(flags)
	flags.IntVar(&b.canary.Trees, "canary", 0, "number of trees to retry first as a test")
	flags.Float64Var(&b.canary.Share, "canary-share", 1, "share of the canary that must succeed, e.g. 0.8 or 80%")
	flags.DurationVar(&b.canary.Within, "canary-within", store.DefaultCanaryWithin, "time allowed for the canary to succeed")
	flags.Float64Var(&b.stop.Share, "stop", 0, "stop if more than this share of jobs fails again, e.g. 0.2 or 20%")
	flags.IntVar(&b.stop.After, "stop-after", store.DefaultStopAfter, "minimum number of finished jobs before --stop applies")
	b.names = append(b.names, "canary", "canary-share", "canary-within", "stop", "stop-after")
	groupFlags(flags, bulkGroup, b.names...)
}

// asked reports whether one of them was given.
func (b *bulkFlags) asked(flags *pflag.FlagSet) bool {
	for _, name := range b.names {
		if flags.Changed(name) {
			return true
		}
	}
	return false
}

// spec is the bulk retry that they and the options mean, of nothing yet.
func (b *bulkFlags) spec(o dlq.Options) dlq.BulkSpec {
	spec := dlq.BulkSpec{Kind: dlq.BulkRetry, Options: o, Pace: b.rate}
	if b.canary.Trees != 0 {
		spec.Canary = &b.canary
	}
	if b.stops {
		spec.Stop = &b.stop
	}
	return spec
}

// check refuses what cannot be meant.
func (b *bulkFlags) check(cmd *cobra.Command, o dlq.Options) error {
	given := cmd.Flags().Changed
	switch { // a script may have worked a zero out
	case given("rate") && b.rate == 0:
		return usage(cmd, "--rate 0 is ambiguous; omit --rate for no limit")
	case b.rate != 0 && o.Spread != 0: // which is over what a step takes: at eight a second, one
		return usage(cmd, "--rate and --spread cannot be used together: a rate already spreads the jobs")
	case given("canary") && b.canary.Trees == 0:
		return usage(cmd, "--canary must be at least 1; omit it for no canary")
	}
	for _, name := range []string{"canary-share", "canary-within"} {
		if cmd.Flags().Changed(name) && b.canary.Trees == 0 {
			return usage(cmd, "--%s requires --canary, the number of trees to try first", name)
		}
	}
	b.stops = cmd.Flags().Changed("stop") // 0 is the strictest
	if cmd.Flags().Changed("stop-after") && !b.stops {
		return usage(cmd, "--stop-after requires --stop, the share of jobs that may fail again")
	}
	spec := b.spec(o)
	spec.Filter.All = true
	if err := spec.Check(); err != nil {
		return usage(cmd, "%s", strings.TrimPrefix(err.Error(), "coppice: "))
	}
	return nil
}

// runBulk starts a bulk operation on a target, and follows it unless it is to be left. It returns what is still to be written, as JSON; nil: nothing.
func (a *App) runBulk(ctx context.Context, st *store.Store, t target, by store.By, spec dlq.BulkSpec, leave, asJSON bool) (*dlq.Bulk, error) {
	letters := dlq.New(st)
	if spec.IDs = t.ids; len(t.ids) == 0 {
		spec.Filter = t.filter
	}
	b, err := letters.Start(ctx, by, spec)
	switch {
	case err != nil:
		return nil, err
	case leave && asJSON:
		return b, nil
	case leave:
		_, err := fmt.Fprintf(a.Out, "bulk %d of %s started\n", b.ID, plural(b.Matched, "dead letter", "dead letters"))
		a.detached(b.ID)
		return nil, err
	case !asJSON:
		return nil, a.followBulk(ctx, st, b.ID, false)
	}
	ended, err := letters.Run(ctx, b.ID, nil)
	if err != nil {
		a.detached(b.ID)
	}
	return ended, err
}

// bulkCame makes a bulk operation that stopped, or was cancelled, or did nothing but be refused, a negative answer.
func bulkCame(b *dlq.Bulk) error {
	if b.State.Ended() && (b.State != store.BulkDone || b.Jobs == 0 && b.Refused+b.Failed > 0) {
		return errAnswered
	}
	return nil
}

// retryBulk has a bulk operation retry a target.
func (a *App) retryBulk(ctx context.Context, st *store.Store, t target, by store.By, o dlq.Options, flags *bulkFlags, answer view.Retry, asJSON bool) error {
	b, err := a.runBulk(ctx, st, t, by, flags.spec(o), flags.leave, asJSON)
	if err != nil || b == nil {
		return err
	}
	answer.Entries, answer.Trees, answer.Jobs = int(b.Entries), int(b.Trees), int(b.Jobs)
	answer.Waiting, answer.Again, answer.Stopped = int(b.Sums.Waiting), int(b.Sums.Again), int(b.Sums.Stopped)
	answer.Reopened, answer.Detached, answer.Keys = int(b.Sums.Reopened), int(b.Sums.Detached), int(b.Sums.Keys)
	answer.Left = 0
	answer.Refused, answer.Refusals = view.BulkRefusals(b)
	told := view.NewBulk(b)
	answer.Bulk, answer.More, answer.Matched = &told, false, &b.Matched
	return errors.Join(a.writeJSON(answer), bulkCame(b))
}

// deleteBulk has a bulk operation delete a target.
func (a *App) deleteBulk(ctx context.Context, st *store.Store, t target, by store.By, flags *bulkFlags, answer view.Delete, asJSON bool) error {
	b, err := a.runBulk(ctx, st, t, by, dlq.BulkSpec{Kind: dlq.BulkDelete, Pace: flags.rate}, flags.leave, asJSON)
	if err != nil || b == nil {
		return err
	}
	answer.Deleted, answer.Resumed = int(b.Entries), int(b.Resumed)
	answer.Refused, answer.Refusals = view.BulkRefusals(b)
	told := view.NewBulk(b)
	answer.Bulk = &told
	return errors.Join(a.writeJSON(answer), bulkCame(b))
}
