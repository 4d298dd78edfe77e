package doctorcmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/membership"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// clusterCheck is the Check of problems with a cluster's nodes.
const clusterCheck = "cluster"

// backupNote is always shown, because such a dump succeeds without a warning.
const backupNote = "pg_dump on the coordinator saves no jobs, dead letters, schedules or tokens. " +
	"Back up every node too, as docs/operations/backups.md describes."

// runOnCluster checks how the nodes fit together, and then each that can be used.
func runOnCluster(a *app.App, cmd *cobra.Command, st *store.Store, examined view.Database, o doctorOptions) error {
	ctx := cmd.Context()
	survey, err := membership.Read(ctx, pgdb.Of(st))
	if err != nil {
		return err
	}
	defer survey.Close()
	problems, err := survey.Problems(ctx)
	if err != nil {
		return err
	}
	d := view.ClusterDiagnosis{Database: examined, Healthy: true, Notes: append(survey.Notes(ctx), backupNote), Nodes: []view.NodeDiagnosis{}}
	var found []*findings
	for _, n := range survey.Nodes {
		if n.Contents == nil {
			continue
		}
		if o.repair {
			fmt.Fprintf(a.Err, "checking %v\n", n)
		}
		c, err := diagnose(a, cmd, &app.Database{Pool: n.DB.Pool(), Schema: examined.Schema}, pgdb.With(st, n.DB), o)
		if err != nil {
			if o.repair || ctx.Err() != nil {
				return fmt.Errorf("%v: %w", n, err)
			}
			problems = append(problems, membership.Problem{Detail: fmt.Sprintf("%v was not checked: %v", n, err), Remedy: "fix that, and try again"})
			continue
		}
		examined.Host, examined.Port = n.Host, n.Port
		node := view.NodeDiagnosis{Diagnosis: c.view(examined), Node: n.Number}
		d.Nodes, found, d.Healthy = append(d.Nodes, node), append(found, c), d.Healthy && node.Healthy
	}
	d.Healthy = d.Healthy && len(problems) == 0
	d.Problems = view.List(problems, func(p membership.Problem) view.Problem {
		return view.Problem{Check: clusterCheck, Detail: p.Detail, Remedy: p.Remedy, SQL: []string{}}
	})
	switch err := writeCluster(a, d, found); {
	case err != nil, d.Healthy:
		return err
	case survey.Unreachable() != nil:
		return &app.DatabaseError{Err: survey.Unreachable()}
	}
	return app.ErrReported
}

func writeCluster(a *app.App, d view.ClusterDiagnosis, found []*findings) error {
	if a.Flags.JSON {
		return a.WriteJSON(d)
	}
	fmt.Fprint(a.Out, problemLines(a, a.Paint, view.List(d.Problems, func(p view.Problem) storetype.Problem { return storetype.Problem(p) })))
	for _, note := range d.Notes {
		fmt.Fprintln(a.Out, a.Paint(term.Yellow, "note:"), a.Invocation.Rewrite(note))
	}
	growing := slices.ContainsFunc(found, func(c *findings) bool { return c.growth != "" })
	for i, n := range d.Nodes {
		fmt.Fprintf(a.Out, "\nnode %d: %s\n", n.Node, describeDatabase(n.Database))
		n.Healthy = d.Healthy && !growing // scripts search for the word
		if err := writeFindings(a, found[i], n.Diagnosis); err != nil {
			return err
		}
	}
	return nil
}
