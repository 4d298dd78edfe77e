//go:build unix

package cli

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
)

const loadStep = "  load: {command: [sh, do, load]}\n"

func (d *pipelineDir) requireHealthy(healthy bool) {
	d.t.Helper()
	got := d.run("status", "--exit-code")
	require.Equal(d.t, map[bool]int{true: exitOK, false: exitFailed}[healthy], got.code, got.out+got.err)
	require.Equal(d.t, !healthy, readJSON[view.Status](d.run("status", "--json")).NeedsAttention)
}

// takeAdvice requires that a problem fails the status, and applies the command that it suggests.
func (d *pipelineDir) takeAdvice(problemType string) {
	d.t.Helper()
	d.requireHealthy(false)
	problems := readJSON[view.Status](d.run("status", "--json")).Problems
	i := slices.IndexFunc(problems, func(p view.StatusProblem) bool { return p.Type == problemType })
	require.GreaterOrEqual(d.t, i, 0, problems)
	d.run(append(slices.DeleteFunc(problems[i].Command, func(word string) bool { return word == "--dry-run" }), "--yes")...).ok()
}

func (d *pipelineDir) passYears(years int) {
	require.NoError(d.t, schedule.SkipTime(d.t.Context(), pgdb.Of(d.store), time.Duration(years)*366*24*time.Hour))
}

func TestStatusFailsForALostPeriodUntilItIsBeingMadeUp(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+loadStep)
	d.serveFile()
	d.requireHealthy(true)
	d.passYears(3)
	d.serveFile()
	d.ran("load")

	d.takeAdvice("missing_periods")
	d.requireHealthy(true)
	assert.Equal(t, exitFailed, d.run("status", "--strict").code)
	d.runWords("schedule pause p --yes").ok()
	d.requireHealthy(false)
	d.runWords("schedule resume p --yes").ok()
	d.serveFile()
	d.ran("load load")
	d.run("status", "--strict").ok()

	d.runWords("schedule pause p --yes").ok()
	d.passYears(1)
	d.requireHealthy(true)
	d.runWords("schedule resume p --yes").ok()
	d.serveFile()
	d.requireHealthy(true)
}

func TestStatusFailsForALostPeriodThatABackfillLeavesOut(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+loadStep)
	d.serveFile()
	d.passYears(3)
	d.serveFile()
	d.runWords("schedule backfill p --yes --period " + d.column("SELECT min(value) FROM {s}.periods WHERE missing")).ok()
	d.requireHealthy(false)
}

func TestStatusFailsForADroppedTickUntilItIsBeingMadeUp(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nschedule: '0 0 1 1 *'\ndeadline: 1h\nsteps:\n"+loadStep+"  mail: {after: load, command: [sh, do, mail]}\n")
	d.serveFile()
	d.passYears(1)
	d.serveFile("--kind", "p:load")
	d.ran("load")
	d.requireHealthy(true)
	d.exec(`UPDATE {s}.jobs SET deadline_at = now() WHERE parent_id IS NULL`)
	d.run("reaper", "run", "--drain").ok()

	d.takeAdvice("dropped_ticks")
	d.requireHealthy(true)
	d.serveFile()
	d.ran("mail")
	d.run("status", "--strict").ok()
}

func TestStatusFailsForOutdatedStepsUntilTheyAreBeingRepaired(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, loadStep, map[string]string{"q": `  sum: {needs: ["p:load"], command: [sh, do, sum]}`}, "2025-01-01")
	d.requireHealthy(true)
	d.do(backfillPayday)
	d.takeAdvice("outdated_steps")
	d.requireHealthy(true)
	d.serve()
	d.ran("load sum")
	d.run("status", "--strict").ok()
}

// nestedRows is a tree in which a finalizer below the root fans out to a row, which fails until there is a file named fixed.
const nestedRows = `case $COPPICE_KIND in
	list) [ "$COPPICE_ROUND" != 0 ] || echo '[{"kind": "row"}]' > "$COPPICE_FAN_OUT_FILE";;
	row) [ -e "$0" ] || exit 65;;
esac`

func (d *pipelineDir) workOnNestedRows() {
	d.run("work", "--until-idle", "--kind", "total", "--kind", "list", "--kind", "row", "--kind", "other", "--", "sh", "-c", nestedRows, d.path("fixed"))
}

const nestedRowsTree = `{"kind": "total", "children": [{"kind": "list"}, {"kind": "other", "key": "other"}]}`

func TestStatusFailsForPurgedChildrenUntilTheirTreeIsBeingRepeated(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "")
	root := d.insertDocument(nestedRowsTree)
	d.workOnNestedRows()
	d.exec(`UPDATE {s}.queues SET dead_retention = '1 day'; UPDATE {s}.dead_jobs SET failed_at = now() - interval '2 days'`)
	d.workOnNestedRows()
	require.Contains(t, d.run("tree", "show", root).ok(), "; incomplete")

	d.requireHealthy(false)
	problem := readJSON[view.Status](d.run("status", "--json")).Problems[0]
	require.Equal(t, []string{"audit", "--tree", root}, problem.Command, "a rerun repeats completed work, so it is only a choice")
	require.Equal(t, []string{"tree rerun " + root + " --dry-run"}, quotedCommands(problem.Text))
	d.run("tree", "rerun", root, "--yes").ok()
	d.requireHealthy(true)
	d.write("fixed", "")
	d.workOnNestedRows()
	d.run("status", "--strict").ok()
}

func TestATreeIsIncompleteAfterADeadLetterLeftItAtAnyDepth(t *testing.T) {
	t.Parallel()
	for action, incomplete := range map[string]bool{"delete": true, "dismiss": true, "retry": false} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			d := newServedDir(t, "")
			d.run("schedule", "create", "s", "--cron", "0 0 1 1 *", "--job", nestedRowsTree).ok()
			d.runWords("schedule backfill s --period 2025-01-01T00:00:00Z --yes").ok()
			d.workOnNestedRows()
			root, row := d.column("SELECT root_id FROM {s}.dead_jobs"), d.column("SELECT id FROM {s}.dead_jobs")
			assert.Contains(t, d.run("dlq", "delete", row, "--dry-run").ok(), "their trees would be reported as incomplete")
			d.write("fixed", "")
			d.run("dlq", action, row, "--why", "decided", "--yes").ok()
			d.workOnNestedRows()

			assert.Equal(t, incomplete, strings.Contains(d.run("tree", "show", root).ok(), "; incomplete"))
			assert.Equal(t, incomplete, strings.Contains(d.run("tree", "wait", root).err, "its tree is incomplete"))
			assert.Equal(t, incomplete, readJSON[view.JobOutcome](d.run("tree", "wait", root, "--json")).Incomplete)
			assert.Equal(t, incomplete, readJSON[view.Trees](d.run("tree", "list", "--finished", "--json")).Trees[0].Incomplete)
			assert.Equal(t, incomplete, len(readJSON[view.Trees](d.run("tree", "list", "--incomplete", "--json")).Trees) == 1)
			assert.Equal(t, incomplete, readJSON[view.Status](d.run("status", "--json")).IncompleteTrees.N == 1)
			assert.Equal(t, incomplete, readJSON[[]view.SchedulePeriod](d.run("schedule", "periods", "s", "--json"))[0].Partial)
			d.requireHealthy(true)

			if action == "delete" {
				partial := strings.TrimSpace(d.run("tree", "rerun", root, "--from", "other", "--yes").ok())
				d.workOnNestedRows()
				assert.Contains(t, d.run("tree", "show", partial).ok(), "; incomplete", "it reuses the branch")
				whole := strings.TrimSpace(d.run("tree", "rerun", root, "--yes").ok())
				d.workOnNestedRows()
				assert.NotContains(t, d.run("tree", "show", whole).ok(), "incomplete")
			}
		})
	}
}
