package cli

import "github.com/spf13/cobra"

func (a *App) treeInsert() *cobra.Command {
	var insert insertFlags
	cmd := &cobra.Command{
		Use:   "insert FILE",
		Short: "Insert a tree from a file",
		Long: `Insert the job, tree or list that a JSON or YAML file defines, and print each root's ID.

FILE is "-" for standard input. All jobs are inserted in one transaction, or none. "coppice tree
schema" prints the format.

` + insertWaitHelp,
		Example: `  coppice tree insert tree.yaml --dry-run
  coppice tree insert tree.yaml --wait --timeout 1h
  echo '{"kind": "sum", "children": [{"kind": "count"}]}' | coppice tree insert -`,
		Args: operands("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.insertFile(cmd, args[0], &insert)
		},
	}
	a.addInsertFlags(cmd, &insert)
	return cmd
}
