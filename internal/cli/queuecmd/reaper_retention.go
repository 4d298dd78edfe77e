package queuecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	stored "github.com/coppicehq/coppice/internal/store/retention"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/tree"
)

// keepFlags are the flags that set the retention of the audit log, errors and idle queues.
type keepFlags []*keepFlag

type keepFlag struct {
	of    stored.Records
	what  string
	value retentionValue
}

func (f *keepFlags) declare(cmd *cobra.Command) {
	*f = keepFlags{
		{of: stored.Audit, what: "audit rows and ended bulk operations"},
		{of: stored.Errors, what: "errors of removed jobs"},
		{of: stored.Idle, what: "unused queues"},
	}
	for _, k := range *f {
		cmd.Flags().Var(&k.value, "keep-"+string(k.of), "how long to keep "+k.what+`, or "forever"`)
	}
}

// periods returns the retentions that were given.
func (f keepFlags) periods(cmd *cobra.Command) (stored.Periods, error) {
	periods := stored.Periods{}
	for _, k := range f {
		switch {
		case !cmd.Flags().Changed("keep-" + string(k.of)):
		case k.value.forever:
			periods[k.of] = 0
		case k.value.Duration <= 0 || k.value.Duration > tree.MaxDuration:
			return nil, app.Usage(cmd, `--keep-%s must be more than 0 and at most %s, or "forever"; omit it to change nothing`,
				k.of, human.Duration(tree.MaxDuration))
		default:
			periods[k.of] = k.value.Duration
		}
	}
	return periods, nil
}

func reaperRetention(a *app.App) *cobra.Command {
	var flags keepFlags
	cmd := &cobra.Command{
		Use:   "retention",
		Short: "Show or set the retention of the audit log and errors",
		Long: `Show or set how long all reapers keep the audit log, errors and unused queues.

A value stays until it is set again, here or by a change to a program's reaper.Config. For jobs and
dead letters, see "coppice queue retention".`,
		Example: `  coppice reaper retention
  coppice reaper retention --keep-audit forever --keep-errors 90d`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			periods, err := flags.periods(cmd)
			if err != nil {
				return err
			}
			st, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			db := pgdb.Of(st)
			if err := confirmShorter(a, cmd, db, flags, periods); err != nil {
				return err
			}
			if err := stored.Set(cmd.Context(), db, periods, a.Flags.By); err != nil {
				return err
			}
			return writeRetentions(cmd.Context(), a, db, flags)
		},
	}
	flags.declare(cmd)
	a.AddChangeFlags(cmd)
	return cmd
}

// confirmShorter prompts if a retention gets shorter.
func confirmShorter(a *app.App, cmd *cobra.Command, db *pgdb.DB, flags keepFlags, periods stored.Periods) error {
	var purged []string
	for _, k := range flags {
		before, err := stored.ReadPeriod(cmd.Context(), db, k.of)
		if err != nil {
			return err
		}
		if keep := periods[k.of]; keep > 0 && (before.Keep == 0 || keep < before.Keep) {
			purged = append(purged, fmt.Sprintf("%s after %s", k.what, human.Duration(keep)))
		}
	}
	if len(purged) == 0 {
		return nil
	}
	return a.Confirm(cmd, "reapers will permanently delete "+strings.Join(purged, ", and "))
}

func writeRetentions(ctx context.Context, a *app.App, db *pgdb.DB, flags keepFlags) error {
	var list []view.ReaperRetention
	var fields []term.Field
	for _, k := range flags {
		p, err := stored.ReadPeriod(ctx, db, k.of)
		if err != nil {
			return err
		}
		row := view.ReaperRetention{Name: string(k.of), Default: !p.Stored}
		text := "forever" + app.TextIf(!p.Stored, " (not set; reapers of an older release apply their own)")
		if p.Keep > 0 {
			row.Seconds, text = new(p.Keep.Seconds()), human.Duration(p.Keep)+app.TextIf(!p.Stored, " (default)")
		}
		list, fields = append(list, row), append(fields, term.Field{row.Name, text})
	}
	return a.WriteResultFields(list, fields...)
}
