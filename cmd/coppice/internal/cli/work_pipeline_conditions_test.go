//go:build unix

package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

const branchingPipeline = `name: p
steps:
  fresh: {script: 'sh do fresh > /dev/null; cat answer'}
  load: {if: fresh, each: [x], command: [sh, do, "{}"], finalizer: [sh, do, sum]}
  approve: {after: load, wait_for: ok}
  publish: {after: approve, each: [publish], command: [sh, do, "{}"]}
  join: {after: [publish, fresh], command: [sh, do, join]}
`

// withAndWithoutKeys runs a test twice, because the database reads a plain result and a worker an encrypted one.
func withAndWithoutKeys(t *testing.T, pipeline string, test func(*pipelineDir)) {
	t.Helper()
	for name, keys := range map[string]string{"plain": "", "encrypted": "k1:" + strings.Repeat("A", 43) + "="} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newServedDir(t, pipeline)
			if keys != "" {
				d.env[app.KeysEnv] = keys
			}
			test(d)
		})
	}
}

func TestIfSkipsAStepForAnEmptyOrFalseResult(t *testing.T) {
	t.Parallel()
	skips := []string{"", " \n", "false\n", "False\r\n", " FALSE \n\n", "null\n", `""`, `"false"`, "[ ]\n", "{}", "f\n", "No\n", " off"}
	outputs := slices.Concat([]string{"true\n", "1\n", "not\n", "false\ntrue\n", "[false]", `\n`}, skips)
	var file strings.Builder
	for i := range outputs {
		fmt.Fprintf(&file, "  c%d: {command: [cat, out%[1]d]}\n  s%[1]d: {if: c%[1]d, each: [%[1]d], command: [sh, do, '{}']}\n", i)
	}
	withAndWithoutKeys(t, "steps:\n"+file.String(), func(d *pipelineDir) {
		for i, output := range outputs {
			d.write(fmt.Sprint("out", i), output)
		}
		got := d.start()
		assert.Equal(d.t, "0\n1\n2\n3\n4\n5\n", got.ok())
		assert.Contains(d.t, got.err, "s6: skipped because the result of c6 is empty or false")
		d.ran("0 1 2 3 4 5")
	})
}

func TestSkippedBranchWaitsForNoApprovalAndFollowsReruns(t *testing.T) {
	t.Parallel()
	withAndWithoutKeys(t, branchingPipeline, func(d *pipelineDir) {
		d.write("answer", "false\n")
		id := d.insertRun()
		d.run("signal", "send", d.insertRun(), "ok").ok() // an early approval does not open the branch
		// Nor does a worker with an older file. With keys, the test would have to wait for that worker's reaper.
		if d.env[app.KeysEnv] == "" {
			d.edit("if: fresh", "after: fresh")
		}
		d.serveFile("--kind", "p:fresh", "--kind", "p:load", "--kind", "p:publish")
		d.edit("after: fresh", "if: fresh")
		d.serveFile().ok()
		d.ran("fresh fresh join join")
		assert.Contains(d.t, d.run("tree", "show", id).ok(), "skipped because the result of fresh is empty or false")

		d.write("answer", "true\n")
		d.run("tree", "rerun", id, "--from", "publish", "--yes").ok()
		d.serveFile().ok()
		d.ran("join")

		d.run("tree", "rerun", id, "--from", "fresh", "--skip", "load", "--yes").ok()
		d.serveFile()
		d.ran("fresh")
		d.run("signal", "send", d.column("SELECT id FROM {s}.jobs WHERE parent_id IS NULL"), "ok").ok()
		d.serveFile().ok()
		d.ran("join publish")
	})
}

func TestLongChainIsSkippedAtOnce(t *testing.T) {
	t.Parallel()
	var file strings.Builder
	for i := range 600 {
		fmt.Fprintf(&file, "  s%d: {after: s%d, command: [sh, do, x]}\n", i+1, i)
	}
	d := newServedDir(t, "steps:\n  c: {command: [echo, 'false']}\n  s0: {if: c, command: [sh, do, x]}\n"+file.String())
	d.start().ok()
	d.ran("")
}

func TestLocalRunFollowsTheEditOfACondition(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, strings.Replace(branchingPipeline, "wait_for: ok", "command: [sh, do, approve]", 1))
	d.write("answer", "")
	d.write("broken", "join")
	d.start()
	d.ran("fresh join")
	d.edit("  join:", "  added: {after: publish, command: [sh, do, added]}\n  join:")
	d.start()
	d.ran("join")
	d.write("broken", "")
	d.edit("if: fresh", "after: fresh")
	d.start().ok()
	d.ran("added approve join publish sum x")
}

func TestConditionIsDecidedBeforeNeeds(t *testing.T) {
	t.Parallel()
	withAndWithoutKeys(t, `name: p
schedule: "0 0 1 1 *"
params: {day: {date: 0d}}
steps:
  stale: {command: [echo, "false"]}
  fresh: {command: [echo, "true"]}
  extra: {optional: true, command: ["false"]}
  skipped: {if: stale, needs: [absent], command: [sh, do, skipped]}
  unmet: {if: fresh, needs: [absent], command: [sh, do, unmet]}
  met: {if: fresh, after: [extra, skipped], needs: [previous], command: [sh, do, met]}
  late: {optional: true, needs: [{step: absent, timeout: 1ms}], command: [sh, do, late]}
  last: {after: late, command: [sh, do, last]}
`, func(d *pipelineDir) {
		d.serveFile()
		d.run("schedule", "trigger", "p").ok()
		for range 3 { // an idle worker does not wait for the timeout of a need
			d.serveFile()
		}
		d.ran("last met")
		assert.Equal(d.t, "extra:dead late:dead skipped:skipped unmet:pending",
			d.column("SELECT name || ':' || state FROM {s}.period_steps WHERE state <> 'completed'"))
	})
}
