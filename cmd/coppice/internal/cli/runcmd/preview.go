package runcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/localrun"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
)

// preview prints the params, and the commands in an order in which they could run.
func preview(a *app.App, r *localrun.Run) error {
	var text strings.Builder
	text.WriteString(comment("# ", r.Description))
	if len(r.Values) > 0 {
		fmt.Fprintln(&text, "#", localrun.ParamFlags(r.Values))
	}
	for _, p := range r.Params {
		text.WriteString(comment("#   ", app.TextIf(p.Description != "", p.Name+": "+p.Description)))
	}
	for _, s := range r.Ordered() {
		for _, step := range append([]*workconfig.Step{s}, localrun.OrderedInner(s)...) {
			if err := previewStep(&text, r, step); err != nil {
				return err
			}
		}
	}
	_, err := fmt.Fprint(a.Out, text.String())
	return err
}

func previewStep(text *strings.Builder, r *localrun.Run, s *workconfig.Step) error {
	fmt.Fprintf(text, "# %s%s\n", s.FullName(), app.TextIf(len(s.Job.After) > 0, ", after "+strings.Join(s.Job.After, ", "))+
		app.TextIf(s.If != "", ", if "+s.If)+app.TextIf(s.Optional, ", optional"))
	text.WriteString(comment("#   ", s.Description))
	if len(s.Job.Needs) > 0 {
		fmt.Fprintln(text, "# on workers, needs", s.DescribeNeeds())
	}
	rows, known := r.Rows(cmp.Or(s.Outer, s))
	if s.Steps != nil {
		return nil
	}
	if script := s.Script(); script != "" {
		fmt.Fprintln(text, strings.TrimRight(script, "\n"))
	} else if !known && s.Args != nil {
		rows = make([]tabular.Row, 1) // the command without a row
	}
	for _, row := range rows {
		args, err := s.Fill(workconfig.Values{Params: r.Values, Row: row.Args})
		if err != nil {
			return err
		}
		fmt.Fprintln(text, app.TextIf(s.Script() != "", "# row: ")+commandLine(s, args))
	}
	return nil
}

// comment puts a prefix before each line of a description, so that a shell would run none of them.
func comment(prefix, description string) string {
	return app.TextIf(description != "", prefix+strings.ReplaceAll(human.Sanitize(description), "\n", "\n"+prefix)+"\n")
}

// commandLine shows the filled arguments of a step. For a script, it shows only those that come from the row.
func commandLine(s *workconfig.Step, args []string) string {
	if s.Script() != "" {
		args = args[len(s.Args):]
	}
	return strings.Join(view.List(args, shell.Quote), " ")
}
