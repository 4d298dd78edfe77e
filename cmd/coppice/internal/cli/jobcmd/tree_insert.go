package jobcmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

func treeInsert(a *app.App) *cobra.Command {
	var (
		insert insertFlags
		each   eachFlags
	)
	cmd := &cobra.Command{
		Use:   "insert FILE",
		Short: "Insert a tree from a file",
		Long: `Insert the job, tree or list that a JSON or YAML file defines, and print each root's ID.

FILE is "-" for standard input. All jobs are inserted in one transaction, or none. "coppice tree
schema" prints the format. A pipeline file becomes one run, for the workers that serve the file.
It warns if it repeats or overrules work of its period. --dry-run --strict connects to check that.

--each FILE instead inserts a parent with a child for each row of a CSV, TSV, JSON or .xlsx file,
which may be gzipped. A child's args are its row, keyed by the header, and cells stay text. For a
list without a header, add --lines. The whole input is checked first, so a pipe is copied to a
temporary file. The parent runs after the last child.

After an interruption, the same command continues the same tree, without duplicates. Once all rows
are in, it only prints that tree's ID or waits for it. To run the same rows again, add --new.

` + insertWaitHelp,
		Example: `  coppice tree insert tree.yaml --dry-run
  coppice tree insert tree.yaml --wait --timeout 1h
  coppice tree insert sales.yaml --param region=us
  echo '{"kind": "sum", "children": [{"kind": "count"}]}' | coppice tree insert -
  coppice tree insert --each orders.csv --kind order --parent-kind total --dry-run
  coppice tree insert --each orders.csv --kind order --parent-kind total --key id --wait
  find docs -type f | coppice tree insert --each - --lines --kind scan --parent-kind report`,
		Args: each.operands,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && len(insert.params) > 0 {
				return app.Usage(cmd, "%v", errParamWithoutPipeline)
			}
			if len(args) == 0 && a.Flags.Strict {
				return app.Usage(cmd, "--strict does not apply to --each, which repeats no rows without --new")
			}
			if len(args) == 0 {
				return insertEach(a, cmd, &each, &insert)
			}
			return insertFile(a, cmd, args[0], &insert)
		},
	}
	each.declare(cmd)
	app.Repeatable(cmd, &insert.params, "param", "string", "NAME=VALUE for a param of a pipeline file (repeatable)")
	addInsertFlags(a, cmd, &insert)
	a.AddStrictFlag(cmd)
	a.AddYesFlag(cmd)
	cmd.Flags().Lookup("dry-run").Usage = "check the input and show how it is read, without connecting"
	app.UsualFlags(cmd, "param", "wait", "dry-run", "each", "kind", "parent-kind")
	return cmd
}
