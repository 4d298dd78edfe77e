package queuecmd

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/impact"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ImpactCommand returns "coppice impact".
func ImpactCommand(a *app.App) *cobra.Command {
	return app.Group("impact",
		"Show how unfinished jobs affect their subjects",
		`Show how unfinished jobs affect their subjects, such as users or orders (tree.Subject).

A job's impact is none, degraded or blocking, as mapped from its origin (tree.Origin). An origin
that is not mapped is degraded.`,
		`  coppice impact show user:42
  coppice impact list
  coppice dlq list --impact blocking`,
		impactShow(a),
		impactList(a),
		impactSet(a),
		impactDelete(a),
	)
}

func impactShow(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show SUBJECT",
		Short: "Show the worst impact on a subject",
		Long: `Show the worst impact of a subject's live and dead jobs, and count them by origin.

Columns:
  LIVE, DEAD  the origin's jobs, counted up to 100
  JOB         one of them, a dead letter if there is any`,
		Example: "  coppice impact show user:42\n  coppice impact show order:1017 --json",
		Args:    app.Operands("SUBJECT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := validate.Key(args[0]); err != nil {
				return app.Usage(cmd, "subject %v", err)
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			found, err := s.Subject(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			err = a.WriteResult(view.NewSubjectImpact(args[0], found), "%s: %s%s",
				human.OneLine(args[0], 60), found.Impact, app.TextIf(len(found.Origins) == 0, " (no live or dead jobs)"))
			if err != nil || a.Flags.JSON || len(found.Origins) == 0 {
				return err
			}
			count := func(n int) string { return human.Count(n) + app.TextIf(n == impact.MaxCount, "+") }
			t := term.NewTable("origin~", "impact", "live>", "dead>", "job>")
			for _, o := range found.Origins {
				t.AddRow(cmp.Or(human.OneLine(o.Origin, 60), "-"), string(o.Impact), count(o.Live), count(o.Dead), o.JobID)
			}
			return a.WriteTable(t)
		},
	}
	a.AddJSONFlag(cmd)
	return cmd
}

func impactList(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the impacts of origins",
		Long: `List the mapped origins and their impacts.

Jobs of any other origin are degraded.`,
		Example: "  coppice impact list\n  coppice impact list --json",
		Args:    app.Operands(),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, _ []string) error {
			impacts, err := s.Impacts(cmd.Context())
			if err != nil {
				return err
			}
			mapping := view.NewOrigins(impacts)
			if a.Flags.JSON {
				return a.WriteJSON(mapping)
			}
			if len(impacts) == 0 {
				a.Hint(`no origins are mapped; see "coppice impact set"`)
				return nil
			}
			t := term.NewTable("origin~", "impact")
			for _, o := range mapping.Origins {
				t.AddRow(human.OneLine(o.Origin, 60), string(o.Impact))
			}
			return a.WriteTable(t)
		}),
	}
	a.AddJSONFlag(cmd)
	return cmd
}

func impactSet(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set ORIGIN IMPACT",
		Short: "Set the impact of an origin",
		Long: `Set the impact of an origin to none, degraded or blocking, with immediate effect on all its jobs.

A program that maps the origin at startup (Store.SetImpacts) sets it back when it next starts.`,
		Example: "  coppice impact set checkout blocking\n  coppice impact set search-index none --why \"search is turned off\"",
		Args:    app.Operands("ORIGIN", "IMPACT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			to, err := input.Name("impact", args[1], tree.Impacts())
			if err := cmp.Or(impact.CheckOrigin(args[0]), err); err != nil {
				return app.Usage(cmd, "%v", err)
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			before, err := s.Impacts(cmd.Context())
			if err != nil {
				return err
			}
			if err := s.SetImpact(cmd.Context(), args[0], to, a.Flags.By); err != nil {
				return err
			}
			was := before[args[0]]
			return a.WriteResult(view.OriginChange{Origin: args[0], Impact: to, Changed: was != to},
				"origin %s: %s%s", human.OneLine(args[0], 60), to, app.TextIf(was != "" && was != to, fmt.Sprintf(" (was %s)", was)))
		},
	}
	a.AddAuditFlags(cmd)
	return cmd
}

func impactDelete(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete ORIGIN",
		Short:   "Remove an origin from the mapping",
		Long:    `Remove an origin from the mapping, which makes its jobs degraded.`,
		Example: "  coppice impact delete checkout\n  coppice impact delete checkout --why \"no longer used\"",
		Args:    app.Operands("ORIGIN"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := impact.CheckOrigin(args[0]); err != nil {
				return app.Usage(cmd, "%v", err)
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			changed, err := s.Set(cmd.Context(), func(st *store.Store) (bool, error) {
				return st.DeleteImpact(cmd.Context(), args[0], a.Flags.By)
			})
			if err != nil {
				return err
			}
			done := "was not mapped"
			if changed {
				done = "is no longer mapped"
			}
			return a.WriteResult(view.OriginChange{Origin: args[0], Impact: tree.ImpactDegraded, Changed: changed},
				"origin %s %s", human.OneLine(args[0], 60), done)
		},
	}
	a.AddAuditFlags(cmd)
	return cmd
}
