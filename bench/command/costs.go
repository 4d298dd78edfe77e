package command

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/bench/cost"
	"github.com/coppicehq/coppice/bench/report"
	"github.com/coppicehq/coppice/bench/suite"
)

func costs() *cobra.Command {
	var o suite.CostOptions
	var jsonFile, profiles string
	var names strings.Builder
	for _, c := range suite.CostCases() {
		fmt.Fprintf(&names, "\n  %-20s %s", c.Name, c.Title)
	}
	cmd := &cobra.Command{
		Use:   "costs [CASE...]",
		Short: "Measure what each of Coppice's options costs",
		Long: `Run the same work with and without one option, in pairs of runs whose order alternates. It measures the Coppice that
this program was built with. A name selects a case, or all that begin with it and a slash. The default is all but "million".
` + names.String(),
		Example: `  bench costs --json out/costs.json
  bench costs limit tx/siblings --pairs 1 --statements`,
	}
	flags := cmd.Flags()
	flags.IntVar(&o.Pairs, "pairs", 3, "number of pairs")
	flags.IntVar(&o.Jobs, "jobs", 0, "jobs in each run (default: the case's)")
	flags.StringVar(&o.Command, "command", "", "path of the coppice command (default: build it if a case needs it)")
	flags.StringVar(&o.Folder, "folder", suite.DefaultFolder, folderUsage)
	flags.BoolVar(&o.Statements, "statements", false, "print each case's costs per job, and the costliest statements of its last pair")
	flags.StringVar(&profiles, "profiles", "", "write the worker's CPU profiles to this existing folder")
	flags.StringVar(&jsonFile, "json", "", `write the results to this file, for "bench page"`)
	cmd.MarkFlagsMutuallyExclusive("jobs", "json") // the published titles have the sizes
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		self, err := os.Executable()
		if err != nil {
			return err
		}
		o.Cases, o.Program = args, []string{self, "side", "--", profiles}
		o.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
		out, err := suite.Costs(cmd.Context(), o)
		if out == nil || len(out.Runs) == 0 {
			return err
		}
		return errors.Join(err, save(out, jsonFile, ""), report.Text(out, cmd.OutOrStdout()))
	}
	return cmd
}

// side is the peer's program of "bench costs".
func side() *cobra.Command {
	return &cobra.Command{
		Use:    "side PROFILES run",
		Hidden: true,
		Args:   cobra.ExactArgs(2),
		RunE:   func(_ *cobra.Command, args []string) error { return cost.Program(args[0]).Execute(args[1:]) },
	}
}
