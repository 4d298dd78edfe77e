//go:build unix

package cli

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

// linkedPipelines has further files beside p.yaml, each of which has run for some periods.
type linkedPipelines struct {
	*pipelineDir
	flags []string // that name the further files
}

func newLinkedPipelines(t *testing.T, stepsOfP string, others map[string]string, periods string) linkedPipelines {
	t.Helper()
	d := linkedPipelines{pipelineDir: newServedDir(t, yearlyPeriodsHeader+stepsOfP)}
	for name, steps := range others {
		d.write(name+".yaml", strings.Replace(yearlyPeriodsHeader, "name: p", "name: "+name, 1)+steps)
		d.flags = append(d.flags, "--config", d.path(name+".yaml"))
	}
	d.serve()
	for _, name := range append([]string{"p"}, slices.Sorted(maps.Keys(others))...) {
		d.do("schedule backfill " + name + " --yes --period " + periods)
	}
	d.write("ran", "")
	return d
}

func (d linkedPipelines) serve() { d.serveFile(d.flags...) }

func (d linkedPipelines) do(command string) string {
	got := d.runWords(command)
	printed := got.ok() + got.err
	d.serve()
	return printed
}

func (d linkedPipelines) onlyProblem() view.StatusProblem {
	problems := slices.DeleteFunc(readJSON[view.Status](d.run("status", "--json")).Problems, func(p view.StatusProblem) bool { return !p.NeedsAttention })
	require.Len(d.t, problems, 1)
	return problems[0]
}

func TestARepairNamesWhatItLeavesBehindAOnceOnlyStep(t *testing.T) {
	t.Parallel()
	const load = "  load: {command: [sh, do, load]}\n"
	for mail, steps := range map[string][2]string{
		"p:mail": {load + "  mail: {after: load, once: true, command: [sh, do, mail]}\n", `  split: {needs: ["p:mail"], command: [sh, do, split]}`},
		"q:mail": {load, `  mail: {needs: ["p:load"], once: true, command: [sh, do, mail]}`},
	} {
		t.Run(mail, func(t *testing.T) {
			t.Parallel()
			files := map[string]string{"q": steps[1]}
			if mail == "q:mail" {
				files["r"] = `  split: {needs: ["q:mail"], command: [sh, do, split]}`
			}
			d := newLinkedPipelines(t, steps[0], files, "2024-01-01,2025-01-01")
			assert.Regexp(t, `steps that need the once-only step `+mail+` stay outdated; .*\(. 2024-01-01, . 2025-01-01\)`,
				d.do("schedule backfill p --period 2024-01-01,2025-01-01 --rerun --downstream --yes"))
			d.ran("load load")

			_, offer, found := strings.Cut(d.onlyProblem().Text, "also accepts 2 steps in 2 runs")
			require.True(t, found, d.onlyProblem().Text)
			for _, command := range quotedCommands(offer) {
				assert.NotContains(t, d.do(command), "stay outdated")
				d.do(strings.TrimSuffix(command, " --dry-run") + " --yes")
			}
			d.ran("split split")

			d.do(strings.Join(d.onlyProblem().Command, " ") + " --yes")
			d.run("status", "--strict").ok()
		})
	}
}

func TestARepairOfAnExpiredRunSaysThatItDropsASkip(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, "  load: {command: [sh, do, load]}\n  mail: {after: load, command: [sh, do, mail]}\n", nil, "2025-01-01")
	d.do(backfillPayday + " --skip mail")
	d.expireHistory()
	assert.Contains(t, d.do(d.rerunPayday()+" --from load --downstream --dry-run"), "p:mail runs although the old tree skipped it")
}

func TestAFindingSuggestsShowingATreeUntilItExpires(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, "  load: {command: [sh, do, load]}\n", nil, "2025-01-01")
	d.do(backfillPayday)
	const trigger = "schedule trigger p --param day=2025-01-01 --dry-run"
	assert.Regexp(t, `which tree \d+ has completed.*; see "coppice tree show \d+"`, d.do(trigger))

	d.expireHistory()
	plan := d.do(trigger)
	assert.Regexp(t, `which tree \d+ has completed`, plan)
	assert.NotContains(t, plan, "tree show")
}

func TestARepairSaysThatTheResultWhichASkippedOnceOnlyStepPassedOnHasExpired(t *testing.T) {
	t.Parallel()
	const steps = `  pay: {once: true, command: [echo, paid]}
  sum: {command: [sh, do, sum]}
  mail: {after: [pay, sum], command: [sh, do, mail]}
`
	d := newLinkedPipelines(t, steps, nil, "2025-01-01")
	d.do(backfillPayday)
	d.expireHistory()
	assert.Contains(t, d.do(d.rerunPayday()+" --from sum --downstream --dry-run --allow absent_input"), "would run without the result of pay (expired)")
}

func TestTheAdviceAfterAStepWasRenamedRunsItsSuccessor(t *testing.T) {
	t.Parallel()
	const steps = `  sum: {needs: ["p:load"], command: [sh, do, sum]}
  send: {after: sum, command: [sh, do, send]}
  count: {needs: ["p:load"], command: [sh, do, count]}
`
	d := newLinkedPipelines(t, "  load: {command: [sh, do, load]}\n", map[string]string{"q": steps}, "2025-01-01")
	d.write("q.yaml", strings.ReplaceAll(d.read("q.yaml"), "sum", "total"))
	d.serve()
	d.do(backfillPayday)
	d.ran("load")

	const advice = "schedule backfill q --period 2025-01-01 --rerun --downstream"
	require.Equal(t, advice+" --dry-run", strings.Join(d.onlyProblem().Command, " "))

	d.do("schedule backfill q --period 2025-01-01 --downstream --skip sum --yes")
	d.ran("count")
	assert.NotContains(t, d.onlyProblem().Text, "tree rerun", "which would be refused")

	d.do(advice + " --yes")
	d.ran("count send total")
	d.run("status", "--strict").ok()
}
