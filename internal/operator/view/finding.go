package view

import (
	"strings"

	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// StrictFailure is the output of a strict command that has findings and no plan to show.
type StrictFailure struct {
	Findings []tree.Finding `json:"findings"`
}

// DescribeFinding returns the text of a finding, followed by the command of its remedy. That has not been planned, and may be stopped too,
// so one that runs work is given as its dry run.
func DescribeFinding(f tree.Finding) string {
	args := f.Remedy.Command()
	if args == nil || strings.HasSuffix(f.Text, strings.Join(args, " ")) { // some of a retry's texts end with their command
		return f.Text
	}
	verb := "consider"
	switch {
	case f.Remedy.Action == tree.RemedyInspect:
		verb = "see"
	case standing.IsAction(args):
		verb = "for another way, see"
	}
	return f.Text + "; " + verb + ` "coppice ` + strings.Join(List(standing.AsPlan(args), shell.Quote), " ") + `"`
}
