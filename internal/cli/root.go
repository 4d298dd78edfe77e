package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/migrations"
)

// The environment variables that stand in for global flags.
const (
	databaseEnv = "COPPICE_DATABASE_URL"
	schemaEnv   = "COPPICE_SCHEMA"
	cacheEnv    = "COPPICE_CACHE_DIR" // where the private PostgreSQL lives
)

// globals are the flags of every command.
type globals struct {
	databaseURL string
	schema      string
	reveal      bool
	prepare     bool // for commands that run jobs: prepare statements, as programs do
}

func (a *App) root() *cobra.Command {
	g := &globals{}
	root := &cobra.Command{
		Use:     "coppice",
		Version: thisBuild().Version, // for --version, which people try first
		Short:   "Operate the Coppice job engine",
		Long: `Operate Coppice, a job engine for Go and PostgreSQL in which jobs form trees.

Without --database-url or COPPICE_DATABASE_URL, commands use a private server: see "coppice db".

Exit codes: 0 success, 1 failure or negative result (damage found, no such job, not confirmed), 2
usage error, 3 database unreachable or schema incompatible, 130 interrupted or output closed.`,
		Example: `  coppice doctor       # find out why jobs are not running
  coppice dlq groups   # see what failed`,
		Args: noSubcommand,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.target = a.targetWords(g)
			return namesDatabase(cmd)
		},
		RunE:          showHelp,
		SilenceErrors: true, // exit.go prints them
		SilenceUsage:  true,
	}
	flags := root.PersistentFlags()
	flags.StringVar(&g.databaseURL, "database-url", "",
		"PostgreSQL URL or key=value string (env "+databaseEnv+")")
	flags.StringVar(&g.schema, "schema", "",
		"schema of Coppice's tables (env "+schemaEnv+`; default "`+migrations.DefaultSchema+`")`)
	flags.BoolVar(&g.reveal, "reveal", false, `show data redacted by "coppice queue hide"`)
	root.SetFlagErrorFunc(wrongFlag)
	root.SetUsageFunc(writeUsage)
	root.AddCommand(
		a.demo(g),
		a.bench(g),
		a.tree(g),
		a.job(g),
		a.dlq(g),
		a.queue(g),
		a.limit(g),
		a.audit(g),
		a.worker(g),
		a.reaper(g),
		a.doctor(g),
		a.migrate(g),
		a.db(g),
		a.version(),
	)
	installParsers(root)
	return root
}

// namesDatabase refuses an empty name of the database: the answer would be about another one.
func namesDatabase(cmd *cobra.Command) error {
	for _, name := range []string{"database-url", "schema"} {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed && strings.TrimSpace(f.Value.String()) == "" {
			return usage(cmd, "--%s is empty (is a shell variable unset?); omit it to use the default", name)
		}
	}
	return nil
}

// group makes a command that only holds others.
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
