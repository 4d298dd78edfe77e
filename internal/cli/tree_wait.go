package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const insertWaitHelp = `--wait prints the root's result instead, as "coppice tree wait" does. The exit code is then 0 if it
completed, 1 if it is dead, cancelled or stalled, and 124 after --timeout.`

// errWaitTimeout ends a wait whose --timeout has passed.
var errWaitTimeout = errors.New("timed out")

// waitFlags are --wait and --timeout.
type waitFlags struct {
	enabled bool
	timeout time.Duration
}

func (f *waitFlags) declare(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.enabled, "wait", false, "wait until it ends, and print its result")
	f.declareTimeout(cmd)
}

func (f *waitFlags) declareTimeout(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "stop waiting after this long; the jobs keep running")
}

// check must precede the insert.
func (f *waitFlags) check(cmd *cobra.Command) error {
	switch {
	case f.timeout < 0:
		return usage(cmd, "invalid --timeout %v: it must not be negative", f.timeout)
	case cmd.Flags().Changed("timeout") && !f.enabled:
		return usage(cmd, "--timeout limits --wait, which is missing%s",
			textIf(cmd.Flags().Lookup("attempt-timeout") != nil, "; to limit each attempt of the job, use --attempt-timeout"))
	}
	return nil
}

// limit applies --timeout.
func (f *waitFlags) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("%w after %s", errWaitTimeout, human.Duration(f.timeout)))
}

func (a *App) treeWait() *cobra.Command {
	f := waitFlags{enabled: true}
	cmd := &cobra.Command{
		Use:   "wait ID",
		Short: "Wait for a tree, and print its result",
		Long: `Wait until a job or tree ends, and print its result as JSON.

Progress goes to standard error. The command keeps waiting while the database restarts. Ctrl-C and
--timeout do not affect the tree. The result is decrypted with ` + keysEnv + `.

The exit code is 0 if the job completed, even if its history is not kept. It is 1 if the job is
dead or cancelled, or if its tree is stalled: a dead letter blocks it, and nothing else is left to
run. It is 124 after --timeout.`,
		Example: `  coppice tree wait 4711 > result.json
  coppice tree wait 4711 --timeout 10m --json`,
		Args: operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(cmd); err != nil {
				return err
			}
			st, id, err := a.openWithID(cmd, args[0])
			if err != nil {
				return err
			}
			if _, err := st.Job(cmd.Context(), id); err != nil {
				return notFound(err, "job", id)
			}
			return a.waitForTree(cmd.Context(), st, &f, id)
		},
	}
	f.declareTimeout(cmd)
	a.addJSONFlag(cmd)
	return cmd
}

// waitForTree follows a job that is known to exist, and prints its result. The error sets the command's exit code.
func (a *App) waitForTree(ctx context.Context, st *store.Store, f *waitFlags, id tree.ID) error {
	ctx, cancel := f.limit(ctx)
	defer cancel()
	outcome, err := a.follow(ctx, st, id)
	switch {
	case outcome.Outcome == "":
	case a.flags.json:
		return cmp.Or(a.WriteJSON(outcome), err)
	case outcome.Result != nil:
		return cmp.Or(a.writeJobResult(outcome.Result), err)
	}
	return err
}

// waitForList is [App.waitForTree] for several jobs. It prints a line for each, which is null if there is no result.
func (a *App) waitForList(ctx context.Context, st *store.Store, f *waitFlags, ids []tree.ID) (failure error) {
	ctx, cancel := f.limit(ctx)
	defer cancel()
	var outcomes []view.JobOutcome
	for _, id := range ids {
		outcome, err := a.follow(ctx, st, id)
		switch {
		case outcome.Outcome == "":
			return err
		case errors.Is(err, errWaitTimeout):
			if !errors.Is(failure, errWaitTimeout) {
				failure = err
			}
		case err != nil:
			a.report(err)
			failure = cmp.Or(failure, errReported)
		}
		if outcomes = append(outcomes, outcome); a.flags.json {
			continue
		}
		if err := a.writeJobResult(outcome.Result); err != nil {
			return err
		}
	}
	if a.flags.json {
		return cmp.Or(a.WriteJSON(outcomes), failure)
	}
	return failure
}

// writeJobResult prints a result on one line.
func (a *App) writeJobResult(result json.RawMessage) error {
	streams := a.Streams
	streams.Out = a.dataOut()
	return streams.WriteJSONLine(result)
}
