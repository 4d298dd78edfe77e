package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/clustercmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/dbcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/democmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/dlqcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/doctorcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/queuecmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/runcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/schedulecmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/servecmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/workcmd"
	"github.com/coppicehq/coppice/internal/operator/view"
)

// App runs the commands of coppice.
type App struct{ app.App }

// System returns the App of this process.
func System() *App {
	return &App{app.App{Streams: term.System(), After: time.After, OwnsProcess: true}}
}

// Run runs the command that args name, prints its error if it fails, and returns the exit code.
func (a *App) Run(ctx context.Context, args []string) int { return a.Execute(ctx, rootCommand, args) }

func rootCommand(a *app.App) *cobra.Command {
	root := &cobra.Command{
		Use:     "coppice",
		Version: view.NewBuild().Version, // enables --version
		Short:   "Operate the Coppice job engine",
		Long: `Operate Coppice, a job engine for Go and PostgreSQL in which jobs form trees.

Without --database-url or COPPICE_DATABASE_URL, commands use a private server: see "coppice db".
Exit codes: 0 success, 1 failure or negative result (such as a missing job), 2 usage error, 3
database unreachable or schema incompatible, 124 wait timed out, 130 interrupted or output closed.`,
		Example: `  coppice status   # see what needs attention`,
	}
	add := func(heading string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: heading, Title: heading})
		for _, cmd := range commands {
			cmd.GroupID = heading
		}
		root.AddCommand(commands...)
	}
	add("Job Commands", runcmd.Command(a), jobcmd.Command(a), jobcmd.TreeCommand(a), jobcmd.SignalCommand(a), jobcmd.BulkCommand(a),
		dlqcmd.Command(a), schedulecmd.Command(a), queuecmd.Command(a), queuecmd.LimitCommand(a))
	add("Monitoring Commands", doctorcmd.StatusCommand(a), doctorcmd.Command(a),
		queuecmd.WorkerCommand(a, workcmd.ReloadCommand(a)), queuecmd.ImpactCommand(a), queuecmd.AuditCommand(a))
	add("Service and Database Commands", workcmd.Command(a), servecmd.Command(a), servecmd.TokenCommand(a),
		queuecmd.ReaperCommand(a), dbcmd.MigrateCommand(a), clustercmd.Command(a), dbcmd.EncryptionCommand(a), dbcmd.Command(a))
	root.AddCommand(democmd.Command(a), democmd.BenchCommand(a), dbcmd.VersionCommand(a))
	a.ConfigureRoot(root)
	return root
}
