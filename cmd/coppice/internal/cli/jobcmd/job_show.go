package jobcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func jobShow(a *app.App) *cobra.Command {
	var (
		stacks   bool
		failures int
	)
	cmd := &cobra.Command{
		Use:   "show ID",
		Short: "Show the details of a job",
		Long: `Show a live, dead or finished job with its args, its failed attempts and what it is waiting for.

Fields:
  attempts    attempts started and allowed; snoozes and lost workers are counted separately
  children    a finalizer's settled and total children, and their outcomes
  stalled     how long a dead child has blocked the job
  stalled by  a dead letter, at any depth, that blocks the job
  round       how many times a finalizer has been made ready

The exit code is 1 if the job does not exist or is no longer in the history.`,
		Example: `  coppice job show 4711
  coppice job show 4711 --failures 50 --stacks
  coppice job show 4711 --json | jq .args`,
		Args: app.Operands("ID"),
		RunE: a.WithID(func(cmd *cobra.Command, st *store.Store, id tree.ID) error {
			ctx := cmd.Context()
			job, failed, err := jobsql.ReadJobAndErrors(ctx, pgdb.Of(st), id, failures)
			if err != nil {
				return app.NotFound(err, "job", id)
			}
			failed = failed[:min(failures, len(failed))]
			var stalledBy map[tree.ID]tree.ID
			if job.State == tree.Waiting {
				if stalledBy, err = st.StalledJobs(ctx, job.RootID); err != nil {
					return err
				}
			}
			return WriteJob(ctx, a, st, view.NewJob(job, stalledBy[id], failed), JobFields(a, job, stalledBy[id]), failed, stacks)
		}),
	}
	app.BoundedInt(cmd, &failures, "failures", 5, 0, store.MaxPage, "maximum number of failed attempts to show")
	cmd.Flags().BoolVar(&stacks, "stacks", false, "show the stack traces of panics")
	a.AddJSONFlag(cmd)
	return cmd
}

// WriteJob prints a job with the name of its run: as JSON with its dismissal, or as its fields and its failed attempts.
func WriteJob(ctx context.Context, a *app.App, st *store.Store, job view.Job, fields []term.Field, failed []storetype.AttemptError, stacks bool) error {
	s := &ops.Session{Store: st}
	if err := s.LabelRuns(ctx, &job, nil); err != nil {
		return err
	}
	if err := s.AddJobNeeds(ctx, &job); err != nil {
		return err
	}
	if err := s.AddJobWarnings(ctx, &job); err != nil {
		return err
	}
	if a.Flags.JSON {
		job, err := s.WithDismissal(ctx, job)
		if err != nil {
			return err
		}
		return a.WriteJSON(job)
	}
	fields = slices.Insert(fields, 1, term.Field{"run", human.Sanitize(job.Run)})
	if row := job.Row; row != nil {
		fields = slices.Insert(fields, 2, term.Field{"row", human.OneLine(fmt.Sprintf("%d of step %s: %s", row.Number, row.Step, job.Args), 200)})
	}
	for _, warning := range job.Warnings {
		fields = append(fields, term.Field{"warning", human.OneLine(warning, 1000)})
	}
	if err := a.WriteFields(append(fields, a.NeedFields(job.Needs)...)...); err != nil {
		return err
	}
	for _, f := range failed {
		var b strings.Builder
		fmt.Fprintf(&b, "\nattempt %d", f.Attempt)
		if f.Round > 0 {
			fmt.Fprintf(&b, " of round %d", f.Round)
		}
		if f.Restore > 0 {
			fmt.Fprintf(&b, " after restore %d", f.Restore)
		}
		fmt.Fprintf(&b, ", %s ago: %s", human.Duration(f.Age), a.Paint(term.Red, string(f.Outcome)))
		if f.WorkerID != 0 {
			fmt.Fprintf(&b, ", worker %d", f.WorkerID)
		}
		if f.Version != "" {
			fmt.Fprintf(&b, ", version %s", human.Sanitize(f.Version))
		}
		fmt.Fprintf(&b, "\n  %s\n", app.Indent(f.Error))
		switch {
		case f.Stack != "" && stacks:
			fmt.Fprintf(&b, "\n  %s\n", app.Indent(f.Stack))
		case f.Stack != "":
			b.WriteString("  (use --stacks to show the stack trace)\n")
		}
		if _, err := fmt.Fprint(a.Out, b.String()); err != nil {
			return err
		}
	}
	return nil
}
