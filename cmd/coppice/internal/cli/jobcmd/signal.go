package jobcmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// SignalCommand returns "coppice signal".
func SignalCommand(a *app.App) *cobra.Command {
	return app.Group("signal",
		"Approve, reject or signal steps that wait",
		`List the steps that wait for a signal or an approval (tree.WaitFor), and answer them.`,
		`  coppice signal list
  coppice signal send 4711 approve --why "the totals match"
  coppice signal reject 4711 approve --why "wrong month"`,
		signalList(a),
		signalSend(a),
		signalReject(a),
	)
}

func signalList(a *app.App) *cobra.Command {
	var filter store.SignalFilter
	var cursor string
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the steps that wait for a signal",
		Long:    "List the steps that wait for a signal, oldest first.\n\nA held step does not time out.",
		Example: "  coppice signal list\n  coppice signal list --tree 4711 --json",
		Args:    app.Operands(),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, _ []string) (err error) {
			if filter.Where, err = s.ResolveWhere(cmd.Context(), filter.Where); err != nil {
				return app.AsUsage(cmd, err)
			}
			filter.Queues = app.Without(filter.Queues, "")
			page, err := s.WaitingSignals(cmd.Context(), filter, cursor)
			if err != nil {
				return app.AsUsage(cmd, err)
			}
			app.Names{browse.QueueName: filter.Queues}.WarnUnknown(cmd, s.Store, len(page.Rows) > 0)
			a.WarnOfUnevaluated(page.LeftOut, "step")
			if page.Next != 0 {
				defer a.Hint("there are more rows; next page: %s", app.NextPageFlag("--after", page.Next, page.Cursor))
			}
			return app.WriteList(a, page.Rows, "waiting steps", view.NewWaitingSignal, writeSignals)
		}),
	}
	addSignalFilter(cmd, &filter)
	cmd.Flags().Int64Var((*int64)(&filter.After), "after", 0, "list steps after this ID (for paging)")
	app.AddLimitFlag(cmd, &filter.Limit, 100)
	app.AddCursorFlag(cmd, &cursor)
	a.AddJSONFlag(cmd)
	return cmd
}

func writeSignals(a *app.App, steps []storetype.WaitingSignal) error {
	t := term.NewTable("id>", "signal", "tree>", "kind~", "since", "timeout", "prompt~")
	for _, s := range steps {
		timeout := "-"
		if s.Held {
			timeout = "held"
		} else if s.TimeoutAt != nil {
			timeout = human.Time(s.TimeoutAt)
		}
		t.AddRow(s.ID.String(), human.OneLine(s.Name, tree.MaxSignalNameBytes), s.RootID.String(), human.OneLine(s.RootKind, 40),
			human.Time(&s.Since), timeout, human.OneLine(s.Prompt, 200))
	}
	return a.WriteTable(t)
}

const signalOperands = `ID is the waiting step, one of its ancestors or its tree. NAME is the signal's name, which you can
omit if ID is the step. If the tree expects the signal but the step does not exist yet, your answer
is kept for that step. Repeating the command changes nothing.

To answer all steps that wait for a signal, pass --signal instead of an ID. The command counts them
and asks for confirmation.`

func signalSend(a *app.App) *cobra.Command {
	var payload string
	var dryRun bool
	var filter store.SignalFilter
	cmd := &cobra.Command{
		Use:     "send [ID] [NAME]",
		Aliases: []string{"approve"},
		Short:   "Send a signal or an approval",
		Long:    "Complete a step that waits for a signal or an approval, with the payload as its result.\n\n" + signalOperands,
		Example: `  coppice signal send 4711 approve --why "the totals match"
  coppice signal send 4711 paid --payload '{"cents": 995}'
  coppice signal send --signal approve --queue refunds --dry-run`,
		Args: signalArgs,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			d := storetype.Delivery{Strict: a.Flags.Strict}
			if cmd.Flags().Changed("payload") {
				if d.Payload, err = app.ReadJSONFlag(cmd, "payload", payload, tree.MaxSignalPayloadBytes); err != nil {
					return err
				}
			}
			return sendSignal(a, cmd, args, filter, d, dryRun)
		},
	}
	cmd.Flags().StringVar(&payload, "payload", "", "the step's result: JSON, @FILE, or @- for standard input")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen, without sending it")
	a.AddPlaintextFlag(cmd)
	a.AddStrictFlag(cmd)
	addSignalFilter(cmd, &filter)
	a.AddChangeFlags(cmd)
	app.UsualFlags(cmd, "payload", "why", "signal", "dry-run")
	return cmd
}

func signalReject(a *app.App) *cobra.Command {
	var dryRun bool
	var filter store.SignalFilter
	cmd := &cobra.Command{
		Use:   "reject [ID] [NAME]",
		Short: "Reject a step that waits for a signal",
		Long: "Reject a step that waits for a signal.\n\n" +
			"It becomes a dead letter, with --why in its error. After \"coppice dlq retry\", it waits again.\n\n" + signalOperands,
		Example: `  coppice signal reject 4711 approve --why "wrong month"`,
		Args:    signalArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			return sendSignal(a, cmd, args, filter, storetype.Delivery{Reject: true}, dryRun)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen, without rejecting it")
	addSignalFilter(cmd, &filter)
	a.AddChangeFlags(cmd)
	app.UsualFlags(cmd, "why", "signal", "dry-run")
	return cmd
}

func sendSignal(a *app.App, cmd *cobra.Command, args []string, f store.SignalFilter, d storetype.Delivery, dryRun bool) error {
	if len(args) == 0 {
		return sendSignals(a, cmd, f, d)
	}
	st, id, err := a.OpenWithID(cmd, args[0])
	if err != nil {
		return err
	}
	d.Name, d.Actor, d.Note = strings.Join(args[1:], ""), a.Flags.By.Actor, a.Flags.By.Reason
	receipt, err := signals.Plan(cmd.Context(), pgdb.Of(st), id, d)
	if errors.Is(err, store.ErrInvalidSignal) {
		return app.Usage(cmd, "%v", err)
	}
	a.WarnOfOutlook(view.NewSentSignal(receipt, d.Reject, true).Outlook)
	var failing int64
	var failureJobs *tree.FailurePreview
	if err == nil {
		failing, failureJobs, err = ops.EffectsOfSignal(cmd.Context(), st, d, receipt)
	}
	if err == nil && receipt.Status != storetype.SignalRepeated {
		err = a.PlaintextGuard().CheckSignal(cmd.Context(), st, d, receipt.JobID)
	}
	if err == nil && !dryRun && receipt.Status != storetype.SignalRepeated {
		if a.Asks() { // otherwise the result says the same
			err = a.Confirm(cmd, describeSignal(receipt, d.Reject, true)+describeFailing(failing)+app.DescribeFailureJobs(failureJobs))
		}
		if err == nil {
			receipt, err = st.SendSignal(cmd.Context(), id, d)
		}
	}
	if err != nil {
		return app.NotFound(err, "job", id)
	}
	result := view.NewSentSignal(receipt, d.Reject, dryRun)
	result.Failing = failing
	result.FailureJobs = failureJobs
	others := describeFailing(failing)
	if !dryRun {
		others = describeFailed(failing)
	}
	return a.WriteResult(result, "%s", describeSignal(receipt, d.Reject, dryRun)+others+app.DescribeFailureJobs(failureJobs))
}

// describeSignal says what a signal did, or what it would do if it is only planned.
func describeSignal(r storetype.SignalReceipt, reject, planned bool) string {
	what, effect := "signal ", "complete"
	if reject {
		what, effect = "rejection of ", "dead-letter"
	}
	what += fmt.Sprintf("%q", r.Name)
	switch {
	case r.Status == storetype.SignalRepeated:
		return fmt.Sprintf("%s was already sent by %s at %s; nothing changed", what, human.OneLine(r.Actor, 200), human.Time(&r.SentAt))
	case r.Corrected && planned:
		return fmt.Sprintf("%s would replace the payload of job %d, whose parent has failed", what, r.JobID)
	case r.Corrected:
		return fmt.Sprintf("%s replaced the payload of job %d; if its parent is a dead letter, retry it", what, r.JobID)
	case r.Status == storetype.SignalKept && planned:
		return fmt.Sprintf("%s would be kept by job %d until its step exists", what, r.JobID)
	case r.Status == storetype.SignalKept:
		return fmt.Sprintf("%s is kept by job %d until its step exists", what, r.JobID)
	case planned:
		return fmt.Sprintf("%s would %s job %d of tree %d", what, effect, r.JobID, r.RootID)
	}
	return fmt.Sprintf("%s %sed job %d of tree %d", what, strings.TrimSuffix(effect, "e"), r.JobID, r.RootID)
}

// signalFields describes a step that waits, or waited, for a signal.
func signalFields(a *app.App, j *store.JobRow) []term.Field {
	name, prompt := view.SignalOf(j)
	waits := j.State == tree.Waiting
	return []term.Field{
		{"signal", human.OneLine(name, tree.MaxSignalNameBytes)},
		{"prompt", app.Indent(prompt)},
		{"times out", app.TextIf(waits && !j.Held && j.SealBy != nil, human.Time(j.SealBy))},
		{"on timeout", app.TextIf(j.SkipOnTimeout, "skip")},
		{"to answer", app.TextIf(waits, a.Invocation.Command("signal", "send", j.ID.String())+"\n"+
			a.Invocation.Command("signal", "reject", j.ID.String()))},
	}
}
