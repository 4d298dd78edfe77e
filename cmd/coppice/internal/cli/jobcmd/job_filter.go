package jobcmd

import (
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// addJobFilter adds the flags that select live jobs or trees to cmd.
func addJobFilter(cmd *cobra.Command, trees bool, except ...string) app.Fields {
	except = append(except, "older-than", "newer-than") // --where says these
	if trees {
		except = append(except, "tree")
	}
	fields := app.AddFields(cmd, app.JobFilterGroup, ops.JobFields(), except...)
	app.ExplainFlags(cmd, app.JobFilterGroup, app.WhereHelp, app.JobFilterHelp)
	return fields
}

// openJobFilter checks the flags, opens a session and resolves the filter in it.
func openJobFilter(a *app.App, cmd *cobra.Command, flags app.Fields) (s *ops.Session, f storetype.JobFilter, err error) {
	states, _ := input.Names("state", flags.Values()["state"], tree.States()) // the filter reports unknown ones
	switch i := slices.IndexFunc(states, func(s tree.State) bool { return !s.Live() }); {
	case i >= 0 && states[i] == tree.Dead:
		return nil, f, app.Usage(cmd, `--state: dead jobs are not live; see "coppice dlq list"`)
	case i >= 0 && flags["tree"] == nil: // a command on trees
		return nil, f, app.Usage(cmd, `--state: %s trees are not live; see "coppice tree list --finished"`, states[i])
	case i >= 0:
		return nil, f, app.Usage(cmd, `--state: %[1]s jobs are not live; see "coppice job search --state %[1]s"`, states[i])
	}
	if _, err := ops.ParseJobFilter(flags.Values(), time.Now()); err != nil {
		return nil, f, app.Usage(cmd, "%s%v", app.TextIf(app.HasType[*input.FieldError](err), "--"), err)
	}
	if s, err = a.SessionOfAll(cmd); err == nil {
		f, err = s.JobFilter(cmd.Context(), flags.Values())
	}
	return s, f, err
}
