package app

import (
	"slices"

	"github.com/coppicehq/coppice/internal/operator/view"
)

// WarnOfOutlook writes the findings of an action, and the steps of other runs that it releases. Like findings, these are written once.
func (a *App) WarnOfOutlook(o view.Outlook) {
	a.WarnOfFindings(o.Findings)
	if text := a.DescribeReleases(o); text != "" && !slices.Contains(a.warnedOf, text) {
		a.warnedOf = append(a.warnedOf, text)
		a.Hint("%s", text)
	}
}

// DescribeReleases names the first released steps, or with --verbose all that are known.
func (a *App) DescribeReleases(o view.Outlook) string {
	const maxNamed = 10
	if a.Flags.Verbose {
		return o.DescribeReleases(len(o.Releases))
	}
	return o.DescribeReleases(maxNamed)
}
