package command

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/report"
	"github.com/coppicehq/coppice/bench/sitting"
)

func show() *cobra.Command {
	return &cobra.Command{
		Use:   "show FILE",
		Short: `Print the tables of what "bench run --json FILE" has measured`,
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
	var docs, readme string
	cmd := &cobra.Command{
		Use:   "page FILE...",
		Short: `Write what "bench run --json FILE" has measured into the documentation`,
		Long: `Write what "bench run --json FILE" has measured into the documentation: the tables and plots of performance.md, and
the line of the README that has the ratios. Only what is between their marks is replaced. A sitting with --long
goes to performance-long.md instead, and leaves the README alone.

Several sittings with --long are combined: a later file replaces an earlier one's runs of the same case and peer.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			var parts []*record.Sitting
			for _, name := range args {
				part, err := record.Read(name)
				if err != nil {
					return err
				}
				if len(args) > 1 && part.Size != "long" {
					return fmt.Errorf("%s: only sittings with --long can be combined", name)
				}
				parts = append(parts, part)
			}
			s := record.Combine(sitting.Cases(), parts...)
			write := func(name string) error {
				return errors.Join(report.Charts(s, filepath.Join(docs, name)), report.Fill(filepath.Join(docs, name+".md"), report.Page(s, name)))
			}
			if s.Size == "long" {
				return write("performance-long")
			}
			return errors.Join(write("performance"), report.Fill(readme, report.Headline(s)))
		},
	}
	cmd.Flags().StringVar(&docs, "docs", "../docs", "the folder of performance.md")
	cmd.Flags().StringVar(&readme, "readme", "../README.md", "the README")
	return cmd
}

func list() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the cases",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, c := range sitting.Cases() {
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%-20s %s\n", c.Name, c.Title); err != nil {
					return err
				}
			}
			return nil
		},
	}
}
