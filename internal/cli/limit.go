package cli

import (
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/shell"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) limit(g *globals) *cobra.Command {
	return group("limit",
		"Manage concurrency and rate limits by key",
		`Manage concurrency and rate limits for jobs that share a key (tree.Limit).

A limit applies across all processes and queues. A key without a limit is unrestricted. To limit a
whole queue, use "coppice queue limit".`,
		`  coppice limit list
  coppice limit set api.example.com --max 10 --rate 50
  coppice limit delete api.example.com`,
		a.limitList(g),
		a.limitSet(g),
		a.limitDelete(g),
	)
}

func (a *App) limitList(g *globals) *cobra.Command {
	var asJSON bool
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
		Args:    operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 || limit > store.MaxPage {
				return usage(cmd, "invalid --limit %d: expected 1 to %d", limit, store.MaxPage)
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			rows, err := st.Limits(cmd.Context(), after, limit)
			if err != nil {
				return err
			}
			defer noteMore(a, rows, limit, func(last store.LimitRow) string { return "--after " + shell.Quote(last.Key) })
			if asJSON {
				out := make([]view.Limit, len(rows))
				for i, l := range rows {
					out[i] = view.NewLimit(l)
				}
				return a.writeJSON(out)
			}
			if len(rows) == 0 {
				fmt.Fprintln(a.Err, "no limits found")
				return nil
			}
			t := a.newTable("key~", "running>", "rate>", "tokens>", "parked>")
			for _, l := range rows {
				running, rate, tokens := count(l.Running), "-", "-"
				if l.MaxRunning > 0 {
					running += " / " + count(l.MaxRunning)
				}
				if l.Rate > 0 {
					rate = fmt.Sprintf("%g/s, burst %g", l.Rate, l.Burst)
					tokens = fmt.Sprintf("%.1f", l.Tokens)
				}
				t.AppendRow(table.Row{oneLine(l.Key, 60), running, rate, tokens, count(l.Parked)})
			}
			return a.writeTable(t)
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 100, "maximum number of rows")
	cmd.Flags().StringVar(&after, "after", "", "list keys after this one (for paging)")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) limitSet(g *globals) *cobra.Command {
	var asJSON, yes bool
	var by store.By
	var l store.Limit
	cmd := &cobra.Command{
		Use:   "set KEY",
		Short: "Set the limit for a key",
		Long: `Set the concurrency and rate limit for a key, effective from the next claim.

The command replaces the whole limit: an omitted flag means no limit. Running jobs continue. Jobs
over the limit wait without using an attempt and do not block other jobs.`,
		Example: `  coppice limit set api.example.com --max 10
  coppice limit set mail --rate 5 --burst 20 --why "their new terms"`,
		Args: operands("KEY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if l.Burst != 0 && l.Rate == 0 {
				return usage(cmd, "--burst requires --rate")
			}
			if err := l.Check(); err != nil {
				return usage(cmd, "%v", err)
			}
			l = l.WithDefaults()
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			names{store.LimitName: args}.warnOfUnknown(cmd, st, false)
			if err := a.confirmLimit(cmd, st, yes, args[0]); err != nil {
				return err
			}
			was, err := st.LimitOf(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := st.SetLimit(cmd.Context(), args[0], l, by); err != nil {
				return err
			}
			if asJSON {
				return a.writeJSON(view.Limit{Key: args[0], MaxRunning: l.MaxRunning, Rate: l.Rate, Burst: l.Burst})
			}
			before := ""
			if was != (store.Limit{}) {
				before = " (was " + limitSaid(was) + ")"
			}
			_, err = fmt.Fprintf(a.Out, "key %s: %s%s\n", oneLine(args[0], 60), limitSaid(l), before)
			return err
		},
	}
	cmd.Flags().IntVar(&l.MaxRunning, "max", 0, "maximum number of running jobs; 0 for no limit")
	cmd.Flags().Float64Var(&l.Rate, "rate", 0, "maximum starts per second, or e.g. 30/min; 0 for no limit")
	cmd.Flags().Float64Var(&l.Burst, "burst", 0, "maximum starts at once under --rate; 0 for one second's worth")
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	return cmd
}

// limitSaid says all of a limit.
func limitSaid(l store.Limit) string {
	running, rate := "no concurrency limit", "no rate limit"
	if l.MaxRunning > 0 {
		running = count(l.MaxRunning) + " at a time"
	}
	if l.Rate > 0 {
		rate = fmt.Sprintf("%g/s, burst %g", l.Rate, l.Burst)
	}
	return running + ", " + rate
}

func (a *App) limitDelete(g *globals) *cobra.Command {
	var asJSON, yes bool
	var by store.By
	cmd := &cobra.Command{
		Use:     "delete KEY",
		Short:   "Remove the limit for a key",
		Long:    `Remove the limit for a key, so that the jobs waiting for it can start immediately.`,
		Example: "  coppice limit delete api.example.com\n  coppice limit delete api.example.com --yes",
		Args:    operands("KEY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			names{store.LimitName: args}.warnOfUnknown(cmd, st, false)
			if err := a.confirm(cmd, yes, fmt.Sprintf("This removes the limit for key %s in all queues.", oneLine(args[0], 60))); err != nil {
				return err
			}
			changed, err := st.DeleteLimit(cmd.Context(), args[0], by)
			if err != nil {
				return err
			}
			if asJSON {
				return a.writeJSON(view.LimitRemoval{Key: args[0], Changed: changed})
			}
			done := "was not limited"
			if changed {
				done = "is no longer limited"
			}
			_, err = fmt.Fprintf(a.Out, "key %s %s\n", oneLine(args[0], 60), done)
			return err
		},
	}
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) queueLimit(g *globals) *cobra.Command {
	var asJSON, none, yes bool
	var by store.By
	var most int
	cmd := &cobra.Command{
		Use:   "limit QUEUE",
		Short: "Limit the number of running jobs in a queue",
		Long: `Limit the number of running jobs in a queue across all workers, effective from the next claim.

Running jobs continue. Workers do not prefetch from a limited queue.`,
		Example: `  coppice queue limit mail --max 20
  coppice queue limit mail --none`,
		Args: operands("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if none == (most != 0) || most < 0 {
				return usage(cmd, "pass either --max N (at least 1) or --none")
			}
			if most > store.MaxLimitRunning {
				return usage(cmd, "--max must be at most %d", store.MaxLimitRunning)
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			if _, _, err := a.confirmQueue(cmd, st, yes, args[0]); err != nil {
				return err
			}
			changed, err := st.LimitQueue(cmd.Context(), args[0], most, by)
			if err != nil {
				return err
			}
			if asJSON {
				return a.writeJSON(view.QueueLimit{Queue: args[0], MaxRunning: most, Changed: changed})
			}
			said := "any number of jobs"
			if most > 0 {
				said = jobs(most) + " at a time"
			}
			if !changed {
				said += " (unchanged)"
			}
			_, err = fmt.Fprintf(a.Out, "queue %s runs %s\n", oneLine(args[0], 60), said)
			return err
		},
	}
	cmd.Flags().IntVar(&most, "max", 0, "maximum number of running jobs")
	cmd.Flags().BoolVar(&none, "none", false, "remove the limit")
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	return cmd
}

// confirmLimit says whom a new limit is about, and asks as confirmQueue does.
func (a *App) confirmLimit(cmd *cobra.Command, st *store.Store, yes bool, key string) error {
	running, parked, err := st.LimitUse(cmd.Context(), key)
	if err != nil {
		return err
	}
	return a.confirm(cmd, yes || !a.InTerminal, fmt.Sprintf("limit key %s: %s running, %s waiting for capacity.", oneLine(key, 60), count(running), count(parked)))
}
