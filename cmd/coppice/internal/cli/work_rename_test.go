//go:build unix

package cli

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

// guideSection returns the commands in each block of a section of the page on renaming and retiring, and the fields that it quotes.
func guideSection(t *testing.T, heading string) (blocks [][][]string, fields []string) {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/operations/retiring.md")
	require.NoError(t, err)
	_, section, found := strings.Cut(string(page), "## "+heading+"\n")
	require.True(t, found, heading)
	section, _, _ = strings.Cut(section, "\n## ")
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllString(section, -1) {
		commands := regexp.MustCompile(`coppice ([^#\n]+)`).FindAllStringSubmatch(block, -1)
		blocks = append(blocks, view.List(commands, func(match []string) []string { return strings.Fields(match[1]) }))
	}
	quoted := regexp.MustCompile("`(\\w+: [^`]+)`").FindAllStringSubmatch(section, -1)
	return blocks, view.List(quoted, func(match []string) string { return match[1] })
}

// runConfirmed runs commands, and agrees if one asks.
func (d *pipelineDir) runConfirmed(commands ...[]string) {
	d.t.Helper()
	for _, args := range commands {
		got := d.run(args...)
		if got.code != 0 && strings.Contains(got.err, "--yes") {
			got = d.run(slices.Concat(args, []string{"--yes"})...)
		}
		got.ok()
	}
}

// problemsOf returns the problems of one type in the status.
func (s *console) problemsOf(problemType string) []view.StatusProblem {
	all := readJSON[view.Status](s.run("status", "--json")).Problems
	return slices.DeleteFunc(all, func(p view.StatusProblem) bool { return p.Type != problemType })
}

const expireDeclarations = `UPDATE {s}.schedules SET seen_at = seen_at - interval '2 minutes'`

func TestGuideRenamesAndRetiresAPipeline(t *testing.T) {
	t.Parallel()
	firstTick := time.Now().UTC().Add(12 * time.Hour)
	day := func(n int) string { return firstTick.AddDate(0, 0, n).Format(time.DateOnly) }
	head := func(name, bound string) string {
		bound = strings.NewReplacer("2026-03-31", day(1), "2026-04-01", day(2)).Replace(bound)
		return fmt.Sprintf("name: %s\nschedule:\n  cron: 0 %d * * *\n  %s\nparams: {day: {date: 0d}}\nsteps:\n", name, firstTick.Hour(), bound)
	}
	const steps = "  extract: {each: [a], max_running: 2, command: [echo]}\n  load: {after: extract, command: [sh, do, 'load-{day}']}\n"
	report := func(needs string) string {
		return head("report", "") + "  total: {" + needs + ", command: [sh, do, 'total-{day}']}\n"
	}
	d := newServedDir(t, report("needs: [sales:load]"))
	deploy := func() {
		got := d.run("work", "--config", d.dir, "--until-idle")
		require.Contains(t, got.out, "idle after", got.err)
		require.NotContains(t, got.err, "seems to replace")
	}
	nextDay := func() {
		d.exec(`UPDATE {s}.schedules SET clock_offset_us = clock_offset_us + 86400e6, due_at = due_at - interval '24 hours'`)
		deploy()
	}
	d.write("sales.yaml", head("sales", "")+steps)
	deploy()

	rename, fields := guideSection(t, "Rename a pipeline")
	d.write("sales.yaml", head("sales", fields[0])+steps)
	d.write("revenue.yaml", head("revenue", fields[1])+steps)
	d.write("p.yaml", report(fields[2]))
	deploy()
	d.runConfirmed(rename[0]...)
	require.Equal(t, "0", d.column(`SELECT runs_started FROM {s}.schedules WHERE paused_at IS NOT NULL`))
	require.Equal(t, "2/5", d.column(`SELECT max_running || '/' || rate FROM {s}.limits WHERE key = 'revenue:extract'`))
	d.runConfirmed([]string{"schedule", "resume", "revenue"})
	d.write("broken", "load-"+day(0))
	nextDay()
	d.ran("load-" + day(0))
	nextDay()
	d.ran("load-" + day(1))
	d.runConfirmed(rename[1]...)
	nextDay()
	d.ran("load-" + day(2) + " total-" + day(1) + " total-" + day(2))

	retire, _ := guideSection(t, "Retire a pipeline")
	d.write("p.yaml", report("needs: [revenue:load]"))
	d.run("schedule", "delete", "sales", "--yes").fails(exitFailed, "remove its file")
	d.exec(expireDeclarations)
	require.Regexp(t, `(?s)1 missing period.*1 live run.*needed by report`, d.run("schedule", "delete", "sales").err)
	d.runConfirmed(retire[0]...)
	require.NoError(t, os.Remove(d.path("sales.yaml")))
	nextDay()
	d.ran("load-" + day(3) + " total-" + day(0) + " total-" + day(3))
	undeclared := d.problemsOf("undeclared_pipeline")
	require.Len(t, undeclared, 1)
	require.Contains(t, d.run(undeclared[0].Command...).ok(), "sales")
	require.Contains(t, d.run("schedule", "delete", "sales").err, "it will no longer be paused")
	d.runConfirmed(retire[1]...)
	d.run("status", "--strict").ok()

	t.Log("a file that comes back is a new pipeline, which repeats no period")
	d.write("sales.yaml", head("sales", "")+steps)
	deploy()
	d.ran("")
	d.run("status", "--strict").ok()

	t.Log("an overdue pipeline has one problem")
	d.exec(expireDeclarations + `, due_at = now() - interval '1 hour' WHERE name = 'sales'`)
	require.Contains(t, d.problemsOf("no_scheduler")[0].Text, "no worker has declared pipeline sales")
	require.Empty(t, d.problemsOf("undeclared_pipeline"))
}
