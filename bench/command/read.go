package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/report"
	"github.com/coppicehq/coppice/bench/suite"
)

func show() *cobra.Command {
	return &cobra.Command{
		Use:   "show FILE",
		Short: `Print the results of "bench run --json FILE" as tables`,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := record.Read(args[0])
			if err != nil {
				return err
			}
			return report.Text(s, cmd.OutOrStdout())
		},
	}
}

func page() *cobra.Command {
	var root string
	cmd := &cobra.Command{
		Use:   "page FILE...",
		Short: `Write the results of "bench run --json FILE" into the documentation`,
		Long: `Write the results of "bench run --json FILE" into the documentation: the main cases into docs/reference/performance.md and
README.md, the others into bench/RESULTS.md, the plots into bench/plots, and the file itself into bench/results. Only the text between
each page's "measured" markers is replaced.

A run must have all cases, or three rounds of the README's. Several files are applied in order. Results of --long runs go to bench/RESULTS-long.md and
bench/plots-long instead, and those of "bench costs" to bench/COSTS.md.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			for _, name := range args {
				s, err := record.Read(name)
				if err != nil {
					return err
				}
				required := suite.PublishedCases()
				if s.Size == record.Costs {
					required = suite.PublishedCostCases()
				}
				if err := report.Write(s, required, root); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&root, "root", "..", "root of the repository")
	return cmd
}

func list() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the cases",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, c := range suite.Cases() {
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%-20s %s\n", c.Name, c.Title); err != nil {
					return err
				}
			}
			return nil
		},
	}
}
