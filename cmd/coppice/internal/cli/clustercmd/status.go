package clustercmd

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/membership"
	"github.com/coppicehq/coppice/internal/util/human"
)

func statusCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "List the nodes and what is on them",
		Long: `List the nodes with their state, shards, schema version and contents.

The command counts what keeps a node in service: live jobs, dead letters, dismissed jobs and
unfinished bulk operations. It also counts the dedup keys and groups that would stay behind if the
node's tenants moved.

The exit code is 3 if a node is down, and 1 if one has another problem, such as an outdated schema.`,
		Example: `  coppice cluster status
  coppice cluster status --json`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			db, err := open(a, cmd)
			if err != nil {
				return err
			}
			return showStatus(cmd.Context(), a, db)
		},
	}
	a.AddJSONFlag(cmd)
	return cmd
}

func showStatus(ctx context.Context, a *app.App, db *pgdb.DB) error {
	survey, err := membership.Read(ctx, db)
	if err != nil {
		return err
	}
	defer survey.Close()
	status := view.Cluster{Nodes: view.List(survey.Nodes, nodeView), Notes: append([]string{}, survey.Notes(ctx)...)}
	switch err := writeStatus(a, status); {
	case err != nil:
		return err
	case survey.Unreachable() != nil:
		return &app.DatabaseError{Err: survey.Unreachable()}
	case slices.ContainsFunc(status.Nodes, func(n view.ClusterNode) bool { return n.Problem != "" }):
		return app.ErrReported
	}
	return nil
}

func nodeView(n membership.Node) view.ClusterNode {
	v := view.ClusterNode{
		Number: n.Number, Address: n.Address.String(), State: string(n.State), Home: n.Home, Shards: n.Shards, Version: n.Version,
		Contents: (*view.NodeContents)(n.Contents),
	}
	if p := n.Problem(); p != nil {
		v.Problem = p.String()
	}
	return v
}

func writeStatus(a *app.App, status view.Cluster) error {
	if a.Flags.JSON {
		return a.WriteJSON(status)
	}
	t := term.NewTable("node>", "address~", "state", "shards>", "version>", "jobs>", "dead>", "dismissed>?", "bulks>?", "keys>", "groups>")
	for _, n := range status.Nodes {
		row := []any{
			app.TextIf(n.Number != 0, strconv.Itoa(n.Number)), n.Address, strings.ReplaceAll(n.State, "_", " ") + app.TextIf(n.Home, ", home"),
			n.Shards, app.TextIf(n.Version != 0, strconv.FormatInt(n.Version, 10)),
		}
		if c := n.Contents; c != nil {
			for _, count := range []int64{c.Jobs, c.DeadLetters, c.Dismissed, c.Bulks, c.DedupKeys, c.Groups} {
				row = append(row, human.Count(count))
			}
		}
		t.AddRow(row...)
	}
	err := a.WriteTable(t)
	for _, n := range status.Nodes {
		if n.Problem != "" {
			a.Hint("problem: %s", n.Problem)
		}
	}
	for _, note := range status.Notes {
		a.Hint("note: %s", note)
	}
	return err
}
