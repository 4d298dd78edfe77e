package cli

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/migrations"
)

// Environment variables.
const (
	databaseEnv = "COPPICE_DATABASE_URL"
	schemaEnv   = "COPPICE_SCHEMA"
	cacheEnv    = "COPPICE_CACHE_DIR" // directory of the private server
)

func (a *App) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:     "coppice",
		Version: view.NewBuild().Version, // enables --version
		Short:   "Operate the Coppice job engine",
		Long: `Operate Coppice, a job engine for Go and PostgreSQL in which jobs form trees.

Without --database-url or COPPICE_DATABASE_URL, commands use a private server: see "coppice db".
Exit codes: 0 success, 1 failure or negative result (damage found, no such job, not confirmed), 2
usage error, 3 database unreachable or schema incompatible, 130 interrupted or output closed.`,
		Example: `  coppice status   # see what needs attention
  coppice doctor   # find out why jobs are not running`,
		Args: noSubcommand,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.setInvocation(a.flags.databaseURL, a.flags.schema)
			return a.checkCommonFlags(cmd)
		},
		RunE:          showHelp,
		SilenceErrors: true, // exit.go prints them
		SilenceUsage:  true,
	}
	flags := root.PersistentFlags()
	flags.StringVar(&a.flags.databaseURL, "database-url", "",
		"PostgreSQL URL or key=value string (env "+databaseEnv+")")
	flags.StringVar(&a.flags.schema, "schema", "",
		"schema of Coppice's tables (env "+schemaEnv+`; default "`+migrations.DefaultSchema+`")`)
	flags.BoolVar(&a.flags.reveal, "reveal", false, `show data redacted by "coppice queue hide"`)
	root.SetFlagErrorFunc(flagError)
	root.SetUsageFunc(writeUsage)
	root.AddCommand(
		a.statusCommand(),
		a.demoCommand(),
		a.benchCommand(),
		a.serveCommand(),
		a.workCommand(),
		a.tokenCommand(),
		a.treeCommand(),
		a.jobCommand(),
		a.signalCommand(),
		a.dlqCommand(),
		a.bulkCommand(),
		a.scheduleCommand(),
		a.queueCommand(),
		a.limitCommand(),
		a.impactCommand(),
		a.encryptionCommand(),
		a.auditCommand(),
		a.workerCommand(),
		a.reaperCommand(),
		a.doctorCommand(),
		a.migrateCommand(),
		a.dbCommand(),
		a.versionCommand(),
	)
	installParsers(root)
	return root
}

// group returns a command that only has subcommands.
func group(use, short, long, example string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:     use,
		Short:   short,
		Long:    long,
		Example: example,
		Args:    noSubcommand,
		RunE:    showHelp,
	}
	cmd.AddCommand(commands...)
	return cmd
}

func showHelp(cmd *cobra.Command, _ []string) error { return cmd.Help() }
