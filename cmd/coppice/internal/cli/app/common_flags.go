package app

import (
	"cmp"
	"os"
	"os/user"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// CommonFlags are the flags that many commands share. Each keeps its zero value in a command that lacks it.
type CommonFlags struct {
	databaseURL, Schema string
	Node                int // 0: all
	Reveal              bool
	JSON                bool
	Strict              bool
	Allow               tree.Allow
	Yes                 bool
	Verbose             bool     // all examples of a plan
	By                  store.By // the actor and reason for the audit log
}

// checkCommonFlags validates the common flags before a command connects, counts or prompts.
func (a *App) checkCommonFlags(cmd *cobra.Command) error {
	flags := cmd.Flags()
	for _, name := range []string{"database-url", "schema"} { // an empty value would silently select another database
		if f := flags.Lookup(name); f != nil && f.Changed && strings.TrimSpace(f.Value.String()) == "" {
			return Usage(cmd, "--%s is empty (is a shell variable unset?); omit it to use the default", name)
		}
	}
	if flags.Changed("node") && a.Flags.Node < 1 {
		return Usage(cmd, "--node must be at least 1")
	}
	if err := a.Flags.By.Check(); err != nil && flags.Lookup("why") != nil {
		return Usage(cmd, "%v", err)
	}
	return checkRanges(cmd)
}

// AddJSONFlag adds --json.
func (a *App) AddJSONFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.Flags.JSON, "json", false, "print JSON")
}

// AddYesFlag adds --yes.
func (a *App) AddYesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&a.Flags.Yes, "yes", "y", false, "do not ask for confirmation")
}

// AddAuditFlags adds --json, --actor and --why.
func (a *App) AddAuditFlags(cmd *cobra.Command) {
	a.AddJSONFlag(cmd)
	cmd.Flags().StringVar(&a.Flags.By.Actor, "actor", DefaultActor(), "name to record in the audit log")
	cmd.Flags().StringVar(&a.Flags.By.Reason, "why", "", "reason to record in the audit log")
}

// AddChangeFlags adds the flags of a command that confirms and audits a change.
func (a *App) AddChangeFlags(cmd *cobra.Command) {
	a.AddYesFlag(cmd)
	a.AddAuditFlags(cmd)
}

// DefaultActor returns user@host.
func DefaultActor() string {
	name := "unknown"
	if u, err := user.Current(); err == nil && u.Username != "" {
		name = u.Username
	}
	if host, err := os.Hostname(); err == nil && host != "" {
		name += "@" + host
	}
	return tree.CleanText(name, store.MaxActorBytes)
}

// Environment variables.
const (
	DatabaseEnv = "COPPICE_DATABASE_URL"
	SchemaEnv   = "COPPICE_SCHEMA"
	CacheEnv    = "COPPICE_CACHE_DIR" // directory of the private server
)

// ConfigureRoot gives the complete command tree its global flags, flag parsers, help layout and error handling.
func (a *App) ConfigureRoot(root *cobra.Command) {
	root.Args, root.RunE = noSubcommand, showHelp
	root.SilenceErrors, root.SilenceUsage = true, true // exit.go prints them
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if words := strings.Fields(cmd.CommandPath()); len(words) > 1 {
			a.family = words[1]
		}
		a.inBatches = cmd.Flags().Lookup("yes") != nil && cmp.Or(cmd.Flags().Lookup("where"), cmd.Flags().Lookup("no-wait")) != nil
		a.loadPackageSettings()
		a.setInvocation(a.Flags.databaseURL, a.Flags.Schema)
		return a.checkCommonFlags(cmd)
	}
	flags := root.PersistentFlags()
	flags.StringVar(&a.Flags.databaseURL, "database-url", "",
		"PostgreSQL URL or key=value string (env "+DatabaseEnv+")")
	flags.StringVar(&a.Flags.Schema, "schema", "",
		"schema of Coppice's tables (env "+SchemaEnv+`; default "`+migrations.DefaultSchema+`")`)
	flags.IntVar(&a.Flags.Node, "node", 0, "use only this node of a cluster")
	flags.BoolVar(&a.Flags.Reveal, "reveal", false, `show data redacted by "coppice queue hide"`)
	root.SetFlagErrorFunc(flagError)
	root.SetUsageFunc(writeUsage)
	installParsers(root)
}
