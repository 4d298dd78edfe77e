package dbcmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view/local"
)

func dbStatus(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of the private server",
		Long: `Show the status of the private server without starting it.

Fields:
  state  "no database" (never started), stopped, starting (or stopping), or running
  kept   whether it keeps running after its last user exits (see "coppice db start")
  url    the connection URL, while it is running
  users  the programs that started it or attached to it, with their process IDs`,
		Example: `  coppice db status
  coppice db status --json`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			st, err := pglocal.GetStatus(cmd.Context(), a.PrivateServer())
			if err != nil {
				return err
			}
			if a.Flags.JSON {
				return a.WriteJSON(local.NewServerStatus(st))
			}
			return a.WriteFields(dbFields(st)...)
		},
	}
	a.AddJSONFlag(cmd)
	return cmd
}

func dbFields(st pglocal.Status) []term.Field {
	fields := []term.Field{{"state", string(st.State)}, {"folder", st.Folder}}
	if st.State == pglocal.Absent {
		return fields
	}
	users := make([]string, len(st.Users))
	for i, u := range st.Users {
		users[i] = fmt.Sprintf("%s (%d)", u.Program, u.PID)
	}
	kept := "no"
	if st.Kept {
		kept = "yes"
	}
	return append(fields,
		term.Field{"version", st.Version},
		term.Field{"process", app.TextIf(st.PID > 0, fmt.Sprint(st.PID))},
		term.Field{"url", st.URL},
		term.Field{"log", st.Log},
		term.Field{"size", human.Bytes(st.Size)},
		term.Field{"kept", kept},
		term.Field{"users", strings.Join(users, "\n")},
	)
}
