package jobcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// addSignalFilter adds the flags that select waiting steps.
func addSignalFilter(cmd *cobra.Command, f *store.SignalFilter) {
	cmd.Flags().Int64Var((*int64)(&f.RootID), "tree", 0, "only in this tree")
	cmd.Flags().StringVar(&f.Name, "signal", "", "only for this signal")
	app.Repeatable(cmd, &f.Queues, "queue", "string", "only in this queue")
	app.Repeatable(cmd, &f.Where, "where", "string", "only if this condition holds, e.g. 'root.args.site=7'")
}

// signalArgs accepts an ID with an optional name, or a filter.
func signalArgs(cmd *cobra.Command, args []string) error {
	switch filtered := slices.ContainsFunc([]string{"signal", "tree", "queue", "where"}, cmd.Flags().Changed); {
	case filtered && len(args) > 0:
		return app.Usage(cmd, "an ID and filter flags cannot be used together")
	case filtered:
		return nil
	case len(args) > 1:
		return app.Operands("ID", "NAME")(cmd, args)
	}
	return app.Operands("ID")(cmd, args)
}

// sendSignals counts the steps that match, asks for confirmation, and answers those that it counted.
func sendSignals(a *app.App, cmd *cobra.Command, f store.SignalFilter, d storetype.Delivery) error {
	switch {
	case f.Name == "":
		return app.Usage(cmd, `answering many steps requires --signal NAME; see "coppice signal list"`)
	case cmd.Flags().Changed("tree") && f.RootID <= 0:
		return app.Usage(cmd, "--tree must be the ID of a tree")
	}
	s, err := a.SessionOfAll(cmd)
	if err != nil {
		return err
	}
	s.Destroys = d.Reject
	if f.Where, err = s.ResolveWhere(cmd.Context(), f.Where); err != nil {
		return app.AsUsage(cmd, err)
	}
	p, steps, err := s.PlanSignals(cmd.Context(), f, d)
	if err == nil {
		err = a.PlaintextGuard().CheckSignal(cmd.Context(), s.Store, d, steps...)
	}
	if err != nil {
		return app.AsUsage(cmd, err)
	}
	app.Names{browse.QueueName: f.Queues}.WarnUnknown(cmd, s.Store, !p.Empty)
	a.WarnOfUnevaluated(p.Result.LeftOut, "step")
	a.WarnOfOutlook(p.Result.Outlook)
	verb, done := "complete", "completed"
	if d.Reject {
		verb, done = "reject", "rejected"
	}
	change := fmt.Sprintf("%s %s waiting for the signal %q", verb, human.Plural(p.Result.Matched, "step"), f.Name) +
		describeFailing(p.Result.Failing) + app.DescribeFailureJobs(p.Result.FailureJobs)
	switch {
	case p.Empty:
		return a.WriteResult(p.Result, "no waiting steps match; no changes made")
	case s.DryRun:
		return a.WriteResult(p.Result, "would %s; no changes made", change)
	}
	if err := a.Confirm(cmd, change+"."); err != nil {
		return err
	}
	err = p.Apply(cmd.Context())
	r := p.Result
	return errors.Join(err, a.WriteResult(r, "%s of %s %s%s", human.Count(r.Delivered), human.Plural(r.Matched, "step"), done,
		app.TextIf(r.Skipped > 0, "; "+human.Count(r.Skipped)+" no longer waited")))
}
