package dlqcmd

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
)

func dlqKeep(a *app.App, keep bool) *cobra.Command {
	name, alias, short, done := "keep", "hold", "Exempt dead letters from retention", "exempted from retention"
	prompts := "\n\nThe command never asks for confirmation."
	if !keep {
		name, alias, short, done = "unkeep", "release", "Let kept dead letters expire again", "no longer kept"
		prompts = "\n\nThe command asks for confirmation if the next reaper pass would delete any of them."
	}
	cmd := &cobra.Command{
		Use:     name + " [ID ...]",
		Aliases: []string{alias},
		Short:   short,
		Long: short + `, selected by ID or by filter.

A kept dead letter is never purged, but can still be retried or deleted. This does not cover the
dead letters below it; use --tree to select a whole tree.` + prompts,
		Example: fmt.Sprintf("  coppice dlq %s 4711 --why \"evidence\"\n  coppice dlq %s --tree 4700 --json", name, name),
	}
	selection := newTargetFlags(cmd)
	a.AddChangeFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		t, st, err := selection.open(a, cmd, args)
		if err != nil {
			return err
		}
		letters := dlq.New(st)
		if !keep {
			expired, err := letters.PlanUnkeep(ctx, t.asFilter())
			if err != nil {
				return err
			}
			if expired.Matched > 0 {
				what := human.Inflect(expired.Matched, "dead letter is past its queue's retention",
					"dead letters are past their queues' retention") +
					", and would be permanently deleted, starting with the next reaper pass" +
					app.DescribeUnblocked(expired.Finalizers, expired.AtLeast) + app.DescribeRequiring(expired.Cancelled) + "."
				if err := a.Confirm(cmd, what); err != nil {
					return err
				}
				if limit := a.ConfirmedCount(expired.Matched); limit != nil {
					expired, err = letters.PlanUnkeep(ctx, t.asFilter())
					if err := cmp.Or(err, deadletter.CheckMatched(expired.Matched, limit)); err != nil {
						return err
					}
				}
			}
		}
		refused, allRefused, err := refuseNotDead(ctx, letters, t.ids)
		if err != nil {
			return err
		}
		var changed int
		switch {
		case len(t.ids) == 0:
			var n int64
			if n, err = letters.Count(ctx, t.filter); err != nil {
				return err
			}
			selection.filter.warnUnknown(cmd, st, n > 0)
			err = a.WithProgress(name, n, func(done func(int)) (err error) {
				changed, err = letters.KeepMatching(ctx, a.Flags.By, keep, t.filter, done)
				return err
			})
			a.HintRerun(ctx, err)
		case keep:
			changed, err = letters.Keep(ctx, a.Flags.By, t.ids...)
		default:
			changed, err = letters.Unkeep(ctx, a.Flags.By, t.ids...)
		}
		if allRefused && err == nil {
			err = app.ErrReported
		}
		result := view.NewKeep(changed, refused)
		return errors.Join(writeWithRefusals(a, result, result.RefusalSummary, human.Plural(changed, "dead letter")+" "+done), err)
	}
	return cmd
}
