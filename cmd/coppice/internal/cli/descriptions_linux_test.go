package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const describedPipeline = `name: p
description: "Adds up \e[31msales\nAsk Ann"
params: {region: {default: eu, description: Where to look}}
defaults: {env: {FORMAT: csv}}
steps:
  one: {script: 'sh do "$FORMAT"', description: "Loads\nall rows"}
  two: {after: one, script: sh do two}
`

func TestDescriptionsAreShownAsText(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, describedPipeline)
	d.run("schedule", "create", "s", "--cron", "@manual", "--job", d.path("p.yaml")).ok()
	require.Regexp(t, `DESCRIPTION\ns .* Adds up \x{fffd}\[31msales\n$`, d.run("schedule", "list").ok())
	require.Regexp(t, `(?s)up \x{fffd}\[31msales\n +Ask Ann\n.*region=eu\n +Where to look\nsteps +one\n +Loads\n +all rows\n`, d.run("schedule", "show", "s").ok())
	d.run("schedule", "update", "s", "--description", "").ok()
	require.NotContains(t, d.run("schedule", "list").ok(), "DESCRIPTION")
}

func TestALocalRunRepeatsAStepForANewDefaultButNotForANewDescription(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, describedPipeline)
	require.Contains(t, d.start("--dry-run").ok(), "# Ask Ann\n# --param region=eu\n#   region: Where to look\n# one\n#   Loads\n#   all rows\n")
	d.write("broken", "two\n")
	d.start().fails(exitFailed, "two")
	d.ran("csv two")
	for _, word := range []string{"Ann", "Where", "Loads"} {
		d.edit(word, "edited")
	}
	d.start().fails(exitFailed, "two")
	d.ran("two")
	d.edit("csv", "json")
	d.start().fails(exitFailed, "two")
	d.ran("json two")
}
