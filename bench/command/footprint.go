package command

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/bench/suite"
)

func footprint() *cobra.Command {
	var o suite.Options
	cmd := &cobra.Command{
		Use:   "footprint",
		Short: "Compare what Coppice and River add to an application",
		Long: `Add a program that migrates, inserts a job and works it to an application, once with each library. Print the modules that
this upgrades, the memory that the program allocates before main, and the size of its binary.`,
		Args: cobra.NoArgs,
	}
	file := cmd.Flags().String("application", "footprint/application.mod", "the application's go.mod, which is only read")
	cmd.Flags().StringVar(&o.Folder, "folder", suite.DefaultFolder, folderUsage)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		goMod, err := os.ReadFile(*file)
		if err != nil {
			return err
		}
		o.Progress = func(line string) { fmt.Fprintln(cmd.ErrOrStderr(), line) }
		return suite.Footprint(cmd.Context(), o, goMod, cmd.OutOrStdout())
	}
	return cmd
}
