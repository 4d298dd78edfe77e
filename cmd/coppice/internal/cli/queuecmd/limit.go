package queuecmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// LimitCommand returns "coppice limit".
func LimitCommand(a *app.App) *cobra.Command {
	return app.Group("limit",
		"Manage concurrency and rate limits by key",
		`Manage concurrency and rate limits for jobs that share a key (tree.Limit).

A limit applies across all processes and queues. A key without a limit is unrestricted. To limit a
whole queue, use "coppice queue limit".`,
		`  coppice limit list
  coppice limit set api.example.com --max 10 --rate 50
  coppice limit delete api.example.com`,
		limitList(a),
		limitSet(a),
		limitDelete(a),
	)
}

func limitList(a *app.App) *cobra.Command {
	var limit int
	var after string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List limits",
		Long: `List limits and their current usage.

Columns:
  RUNNING  running jobs / maximum
  RATE     starts per second, and the burst size
  TOKENS   starts available now
  PARKED   ready jobs waiting for capacity, counted up to 1,000`,
		Example: "  coppice limit list\n  coppice limit list --json",
		Args:    app.Operands(),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, _ []string) error {
			rows, err := s.Limits(cmd.Context(), after, limit)
			if err != nil {
				return err
			}
			if len(rows) > 0 {
				defer hintPerNode(a, cmd, s)
			}
			defer app.HintNextPage(a, rows, limit, func(last storetype.LimitRow) string { return "--after " + shell.Quote(last.Key) })
			return app.WriteList(a, rows, "limits", view.NewLimit, writeLimits)
		}),
	}
	app.AddLimitFlag(cmd, &limit, 100)
	cmd.Flags().StringVar(&after, "after", "", "list keys after this one (for paging)")
	a.AddJSONFlag(cmd)
	return cmd
}

func writeLimits(a *app.App, rows []storetype.LimitRow) error {
	t := term.NewTable("key~", "running>", "rate>", "tokens>", "parked>")
	for _, l := range rows {
		running, rate, tokens := human.Count(l.Running), "-", "-"
		if l.MaxRunning > 0 {
			running += " / " + human.Count(l.MaxRunning)
		}
		if l.Rate > 0 {
			rate = fmt.Sprintf("%s, burst %.10g", human.Rate(l.Rate), l.Burst)
			tokens = fmt.Sprintf("%.1f", l.Tokens)
		}
		t.AddRow(human.OneLine(l.Key, 60), running, rate, tokens, human.Count(l.Parked))
	}
	return a.WriteTable(t)
}

func limitSet(a *app.App) *cobra.Command {
	var l claim.Limit
	cmd := &cobra.Command{
		Use:   "set KEY",
		Short: "Set the limit for a key",
		Long: `Set the concurrency and rate limit for a key, effective from the next claim.

The command replaces the whole limit: an omitted flag means no limit. Running jobs continue. Jobs
over the limit wait without using an attempt and do not block other jobs.`,
		Example: `  coppice limit set api.example.com --max 10
  coppice limit set mail --rate 5 --burst 20 --why "their new terms"`,
		Args: app.Operands("KEY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if l.Burst != 0 && l.Rate == 0 {
				return app.Usage(cmd, "--burst requires --rate")
			}
			if err := l.Check(); err != nil {
				return app.Usage(cmd, "%v", err)
			}
			l = l.WithDefaults()
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			app.Names{browse.LimitName: args}.WarnUnknown(cmd, s.Store, false)
			if err := confirmLimit(a, cmd, s, args[0]); err != nil {
				return err
			}
			previous, err := s.LimitOf(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := s.SetLimit(cmd.Context(), args[0], l, a.Flags.By); err != nil {
				return err
			}
			defer hintPerNode(a, cmd, s)
			before := app.TextIf(previous != claim.Limit{}, " (was "+describeLimit(previous)+")")
			result := view.NewLimitSettings(args[0], l)
			return a.WriteResult(result, "key %s: %s%s", human.OneLine(args[0], 60), describeLimit(l), before)
		},
	}
	cmd.Flags().IntVar(&l.MaxRunning, "max", 0, "maximum number of running jobs; 0 for no limit")
	cmd.Flags().Float64Var(&l.Rate, "rate", 0, "maximum starts per second, or e.g. 30/min; 0 for no limit")
	cmd.Flags().Float64Var(&l.Burst, "burst", 0, "maximum starts at once under --rate; 0 for one second's worth")
	a.AddChangeFlags(cmd)
	return cmd
}

// describeLimit describes both parts of a limit.
func describeLimit(l claim.Limit) string {
	running, rate := "no concurrency limit", "no rate limit"
	if l.MaxRunning > 0 {
		running = human.Count(l.MaxRunning) + " at a time"
	}
	if l.Rate > 0 {
		rate = fmt.Sprintf("%s, burst %.10g", human.Rate(l.Rate), l.Burst)
	}
	return running + ", " + rate
}

func limitDelete(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete KEY",
		Short:   "Remove the limit for a key",
		Long:    `Remove the limit for a key, so that the jobs waiting for it can start immediately.`,
		Example: "  coppice limit delete api.example.com\n  coppice limit delete api.example.com --yes",
		Args:    app.Operands("KEY"),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, args []string) error {
			app.Names{browse.LimitName: args}.WarnUnknown(cmd, s.Store, false)
			change := fmt.Sprintf("This removes the limit for key %s in all queues.", human.OneLine(args[0], 60))
			if err := a.Confirm(cmd, change); err != nil {
				return err
			}
			changed, err := s.Set(cmd.Context(), func(st *store.Store) (bool, error) {
				return st.DeleteLimit(cmd.Context(), args[0], a.Flags.By)
			})
			if err != nil {
				return err
			}
			done := "was not limited"
			if changed {
				done = "is no longer limited"
			}
			result := view.LimitRemoval{Key: args[0], Changed: changed}
			return a.WriteResult(result, "key %s %s", human.OneLine(args[0], 60), done)
		}),
	}
	a.AddChangeFlags(cmd)
	return cmd
}

// confirmLimit prints how many jobs a limit affects, and prompts as confirmQueue does.
func confirmLimit(a *app.App, cmd *cobra.Command, s *ops.Session, key string) error {
	running, parked, err := s.LimitUse(cmd.Context(), key)
	if err != nil {
		return err
	}
	return a.ConfirmReversible(cmd, fmt.Sprintf("limit key %s: %s running, %s waiting for capacity.",
		human.OneLine(key, 60), human.Count(running), human.Count(parked)))
}
