package dlqcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/util/human"
)

func dlqKeep(a *app.App, keep bool) *cobra.Command {
	name, short, done := "keep", "Exempt dead letters from retention", "exempted from retention"
	prompts := "\n\nThe command never asks for confirmation."
	if !keep {
		name, short, done = "unkeep", "Let kept dead letters expire again", "no longer kept"
		prompts = "\n\nThe command asks for confirmation if the next reaper pass would delete any of them."
	}
	cmd := &cobra.Command{
		Use:   name + " [ID ...]",
		Short: short,
		Long: short + `, selected by ID or by filter.

A kept dead letter is never purged, but can still be retried or deleted. If it dies again, it is
still kept. Keeping a job does not keep the dead letters below it; use --tree to select a whole
tree.` + prompts,
		Example: fmt.Sprintf("  coppice dlq %s 4711 --why \"evidence\"\n  coppice dlq %s --tree 4700 --json", name, name),
	}
	selection := newTargetFlags(cmd)
	cmd.Flags().Bool("dry-run", false, "count the dead letters that would change, without changing anything")
	a.AddChangeFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		s, sel, err := selection.open(a, cmd, args)
		if err != nil {
			return err
		}
		p, err := s.PlanKeep(ctx, sel, keep)
		if err != nil {
			return err
		}
		r := &p.Result
		selection.WarnUnknown(cmd, s.Store, !p.Empty)
		if r.Expired > 0 {
			what := human.Inflect(r.Expired, "dead letter is past its queue's retention", "dead letters are past their queues' retention")
			if err := a.ConfirmPurge(cmd, s, what+", and", r.Expiry); err != nil {
				return err
			}
			a.Bind(p)
		} else if len(s.Warnings()) > 0 && a.Asks() && !s.DryRun && !p.Empty {
			if err := a.Confirm(cmd, name+" "+human.Plural(*r.Matched, "dead letter")+"."); err != nil {
				return err
			}
			a.Bind(p)
		}
		text := " would be " + done + "; no changes made"
		if !s.DryRun {
			text = " " + done
			err = a.WithProgress(name, *r.Matched, func(progress func(int)) error {
				p.Progress = progress
				return p.Apply(ctx)
			})
			a.HintRerun(ctx, err)
		}
		switch {
		case errors.Is(err, dlq.ErrTooManyMatches):
			return err
		case err == nil && sel.ByID && p.Empty:
			err = app.ErrReported
		}
		return errors.Join(writeWithRefusals(a, r, r.RefusalSummary, human.Plural(r.Changed, "dead letter")+text), err)
	}
	app.UsualFlags(cmd, "where", "tree", "why", "dry-run")
	return cmd
}
