package jobcmd

import (
	"cmp"

	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

// AddFailOnRefused adds that flag to a rerun or a backfill.
func AddFailOnRefused(flags *pflag.FlagSet, into *bool) {
	flags.BoolVar(into, "fail-on-refused", false, "also fail for work that was dismissed, given up or already rerun")
}

// PlanEnd is what the exit code of a rerun or a backfill depends on, as far as its plan tells.
type PlanEnd struct {
	Shortfall     string
	LeavesOut     bool // selected work, for any reason
	FailOnRefused bool
	DryRun        bool // that is how one finds out what would be left out
}

// failure returns why the command fails, or "".
func (e PlanEnd) failure() string {
	switch {
	case e.FailOnRefused && e.LeavesOut:
		return cmp.Or(e.Shortfall, "it left out some of the selected work")
	case e.DryRun && !e.FailOnRefused:
		return ""
	}
	return e.Shortfall
}

// Report fails the command if the action has failed, and says why.
func (e PlanEnd) Report(a *app.App, action string) error {
	why := e.failure()
	if why == "" {
		return nil
	}
	a.Hint("the %s is incomplete: %s", action, why)
	return app.ErrReported
}
