package command

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/report"
	"github.com/coppicehq/coppice/bench/suite"
)

const folderUsage = "parent folder for the servers' temporary data, on the disk to measure"

func run() *cobra.Command {
	var o suite.Options
	var jsonFile, svgFolder string
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run the benchmarks and print tables",
		Long: `Run the benchmarks and print tables. In each round the peers take turns at every case. Use an idle machine; a
calibration before each run reveals other load.

The exit code is 1 if Coppice or the baseline (bare) fails. Other peers that fail or are missing are only reported.`,
		Example: `  bench run --short
  bench run --workload flat,trees --peer coppice,river
  bench run --json out/results.json --svg out`,
		Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	flags.BoolVar(&o.Short, "short", false, "use small sizes and one round, to check in a few minutes that everything works")
	flags.BoolVar(&o.Long, "long", false, "add cases with ten million rows and ten-minute runs; takes hours")
	flags.IntVar(&o.Rounds, "rounds", 0, "how many times each case is measured (default 3, with --short 1)")
	flags.StringSliceVar(&o.Workloads, "workload", nil, `only these workloads or cases, as in "flat,trees/100"; see "bench list"`)
	flags.StringSliceVar(&o.Peers, "peer", nil, `only these peers, as in "coppice,river" or "river-bench"`)
	flags.StringVar(&o.Folder, "folder", suite.DefaultFolder, folderUsage)
	flags.BoolVar(&o.Statements, "statements", false, "print the costliest statements of each run, from pg_stat_statements")
	flags.StringVar(&jsonFile, "json", "", "write all results to this file")
	flags.StringVar(&svgFolder, "svg", "", "write plots to this folder")
	cmd.MarkFlagsMutuallyExclusive("short", "long")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
		out, err := suite.Run(cmd.Context(), o)
		if out == nil || len(out.Runs) == 0 {
			return err
		}
		// Keep partial results after an interruption.
		return errors.Join(err, save(out, jsonFile, svgFolder), report.Text(out, cmd.OutOrStdout()), requiredFailures(out))
	}
	return cmd
}

func save(s *record.Results, jsonFile, svgFolder string) error {
	var err error
	if jsonFile != "" {
		err = writeFile(jsonFile, s.Write)
	}
	if svgFolder != "" {
		err = errors.Join(err, report.Charts(s, svgFolder))
	}
	return err
}

func writeFile(name string, write func(io.Writer) error) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

// requiredFailures returns the failures of Coppice, at any setting, and of the baseline.
func requiredFailures(s *record.Results) error {
	var all []error
	for _, r := range s.Runs {
		if r.Error != "" && (report.System(r.Peer) == report.Coppice || r.Peer == report.Baseline) {
			all = append(all, fmt.Errorf("%s failed at %s: %s", r.Peer, r.Case, r.Error))
		}
	}
	for _, p := range s.Peers {
		if p.Missing != "" && (p.Name == report.Coppice || p.Name == report.Baseline) {
			all = append(all, fmt.Errorf("%s is missing: %s", p.Name, p.Missing))
		}
	}
	return errors.Join(all...)
}
