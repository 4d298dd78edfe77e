package workcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
)

// reportDryRun prints what --dry-run has found, apart from the errors and warnings that a start prints too.
func reportDryRun(a *app.App, v view.WorkCheck) error {
	if missing := slices.Concat(v.MissingVariables, v.MissingFiles); len(missing) > 0 {
		a.Hint("not checked: a start needs these variables or secret files, which are missing here: %s", human.Sanitize(strings.Join(missing, ", ")))
	}
	if !v.OK && !a.Flags.JSON {
		return nil
	}
	if len(v.Needs) > 0 && !a.Flags.JSON {
		fmt.Fprintln(a.Out, human.Sanitize(strings.Join(v.Needs, "\n")))
	}
	var parts []string
	describe := func(noun string, names []string) {
		if len(names) > 0 {
			parts = append(parts, fmt.Sprintf("%s (%s)", human.Plural(len(names), noun), human.OneLine(strings.Join(names, ", "), 200)))
		}
	}
	describe("pipeline", v.Pipelines)
	describe("kind", v.Kinds)
	return a.WriteResult(v, "dry run: no errors in %s; the database was not checked", cmp.Or(strings.Join(parts, " and "), "0 files"))
}
