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

func run() *cobra.Command {
	var o suite.Options
	var jsonFile, svgFolder string
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Measure, and print tables",
		Long: `Measure, and print tables. In each round the peers take turns at every case. Nothing else should run meanwhile: what the
machine did right before each run is recorded too, and shows it.

It exits with 1 if Coppice or the limit failed at something. Other peers that fail, or are missing, are named.`,
		Example: `  bench run --short
  bench run --workload flat,trees --peer coppice,river
  bench run --json out/results.json --svg out`,
		Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	flags.BoolVar(&o.Short, "short", false, "small sizes and one round: shows in a few minutes that everything works")
	flags.BoolVar(&o.Long, "long", false, "ten million rows and ten minutes of steady work too: takes hours")
	flags.IntVar(&o.Rounds, "rounds", 0, "how many times each case is measured (default 3, with --short 1)")
	flags.StringSliceVar(&o.Workloads, "workload", nil, `only these workloads or cases, as in "flat,trees/100"; see "bench list"`)
	flags.StringSliceVar(&o.Peers, "peer", nil, `only these peers, as in "coppice,river" or "river-bench"`)
	flags.StringVar(&o.Folder, "folder", suite.DefaultFolder, "have servers keep their data in a folder below this one meanwhile: on the disk that counts")
	flags.StringVar(&jsonFile, "json", "", "write everything that was measured to this file")
	flags.StringVar(&svgFolder, "svg", "", "draw plots into this folder")
	cmd.MarkFlagsMutuallyExclusive("short", "long")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
		out, err := suite.Run(cmd.Context(), o)
		if out == nil || len(out.Runs) == 0 {
			return err
		}
		// What was measured before an interruption is worth something too.
		return errors.Join(err, keep(out, jsonFile, svgFolder), report.Text(out, cmd.OutOrStdout()), broken(out))
	}
	return cmd
}

func keep(s *record.Results, jsonFile, svgFolder string) error {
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

// broken says what failed that must not.
func broken(s *record.Results) error {
	var all []error
	for _, r := range s.Runs {
		if r.Error != "" && (r.Peer == report.Ours || r.Peer == report.Limit) {
			all = append(all, fmt.Errorf("%s failed at %s: %s", r.Peer, r.Case, r.Error))
		}
	}
	for _, p := range s.Peers {
		if p.Missing != "" && (p.Name == report.Ours || p.Name == report.Limit) {
			all = append(all, fmt.Errorf("%s is missing: %s", p.Name, p.Missing))
		}
	}
	return errors.Join(all...)
}
