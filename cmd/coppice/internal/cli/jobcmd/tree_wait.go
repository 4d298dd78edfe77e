package jobcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const insertWaitHelp = `--wait prints the root's result instead, as "coppice tree wait" does. The exit code is then 0 if it
completed, 1 if it is dead, cancelled or stalled, and 124 after --timeout.`

// waitFlags are --wait and --timeout.
type waitFlags struct {
	enabled bool
	timeout time.Duration
}

func (f *waitFlags) declare(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.enabled, "wait", false, "wait until the job ends, and print its result")
	f.declareTimeout(cmd)
}

func (f *waitFlags) declareTimeout(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "stop waiting after this long; the jobs keep running")
}

// check must precede the insert.
func (f *waitFlags) check(cmd *cobra.Command) error {
	switch {
	case f.timeout < 0:
		return app.Usage(cmd, "invalid --timeout %v: it must not be negative", f.timeout)
	case cmd.Flags().Changed("timeout") && !f.enabled:
		return app.Usage(cmd, "--timeout limits --wait, which is missing%s",
			app.TextIf(cmd.Flags().Lookup("attempt-timeout") != nil, "; to limit each attempt of the job, use --attempt-timeout"))
	}
	return nil
}

// limit applies --timeout.
func (f *waitFlags) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("%w after %s", app.ErrWaitTimeout, human.Duration(f.timeout)))
}

func treeWait(a *app.App) *cobra.Command {
	f := waitFlags{enabled: true}
	cmd := &cobra.Command{
		Use:   "wait ID",
		Short: "Wait for a tree, and print its result",
		Long: `Wait until a job or tree ends, and print its result as JSON.

Progress goes to standard error. The command keeps waiting while the database restarts. Ctrl-C and
--timeout do not affect the tree. The result is decrypted with ` + app.KeysEnv + `.

The exit code is 0 if the job completed, even if its history is not kept. It is 1 if the job is
dead or cancelled, or if its tree is stalled: a dead letter blocks it, and nothing else is left to
run. It is 124 after --timeout.`,
		Example: `  coppice tree wait 4711 > result.json
  coppice tree wait 4711 --timeout 10m --json`,
		Args:    app.Operands("ID"),
		PreRunE: func(cmd *cobra.Command, _ []string) error { return f.check(cmd) },
		RunE: a.WithID(func(cmd *cobra.Command, st *store.Store, id tree.ID) error {
			if _, err := st.Job(cmd.Context(), id); err != nil {
				return app.NotFound(err, "job", id)
			}
			return waitForTree(cmd.Context(), a, st, &f, id)
		}),
	}
	f.declareTimeout(cmd)
	a.AddJSONFlag(cmd)
	return cmd
}

// waitForTree follows a job that is known to exist, and prints its result. The error sets the command's exit code.
func waitForTree(ctx context.Context, a *app.App, st *store.Store, f *waitFlags, id tree.ID) error {
	ctx, cancel := f.limit(ctx)
	defer cancel()
	outcome, err := follow(ctx, a, st, id)
	switch {
	case outcome.Outcome == "":
	case a.Flags.JSON:
		return cmp.Or(a.WriteJSON(outcome), err)
	case outcome.Result != nil:
		return cmp.Or(writeJobResult(a, outcome.Result), err)
	}
	return err
}

// waitForList is [waitForTree] for several jobs. It prints a line for each, which is null if there is no result.
func waitForList(ctx context.Context, a *app.App, st *store.Store, f *waitFlags, ids []tree.ID) (failure error) {
	ctx, cancel := f.limit(ctx)
	defer cancel()
	var outcomes []view.JobOutcome
	for _, id := range ids {
		outcome, err := follow(ctx, a, st, id)
		switch {
		case outcome.Outcome == "":
			return err
		case errors.Is(err, app.ErrWaitTimeout):
			if !errors.Is(failure, app.ErrWaitTimeout) {
				failure = err
			}
		case err != nil:
			a.Report(err)
			failure = cmp.Or(failure, app.ErrReported)
		}
		if outcomes = append(outcomes, outcome); a.Flags.JSON {
			continue
		}
		if err := writeJobResult(a, outcome.Result); err != nil {
			return err
		}
	}
	if a.Flags.JSON {
		return cmp.Or(a.WriteJSON(outcomes), failure)
	}
	return failure
}

// writeJobResult prints a result on one line.
func writeJobResult(a *app.App, result json.RawMessage) error {
	streams := a.Streams
	streams.Out = a.DataOut()
	return streams.WriteJSONLine(result)
}
