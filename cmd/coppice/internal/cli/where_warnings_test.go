//go:build unix

package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestEveryCommandWarnsOfAConditionThatDoesNotFitTheJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	const job = `"kind": "mail", "args": {"env": "prod", "ok": true, "day": "2026-03-02", "at": "2026-03-02T08:00:00Z", "local": "02.03.2026"}`
	root := f.insertDocument(`{` + job + `, "children": [{` + job + `}]}`)
	f.do("job dead-letter --yes %s", f.insertDocument(`{`+job+`}`))
	const warning = "no job has the key args.evn"
	for _, command := range []string{
		"dlq retry --dry-run", "dlq keep --dry-run", "dlq edit --priority 1 --dry-run",
		"dlq list", "dlq causes --by-fingerprint", "dlq causes", "dlq list --count-by kind", "job list", "job search", "job hold --below --dry-run",
		"job edit --priority 1 --dry-run", "tree list", "tree hold --dry-run", "tree rerun --dry-run",
	} {
		got := f.runWords(command + " --json --where args.evn!=prod")
		assert.Contains(t, got.ok(), warning, command)
		assert.Contains(t, got.err, warning, command)
		assert.NotContains(t, f.runWords(command+" --json --where args.env!=prod").ok(), "filter_warnings", command)
	}
	for _, path := range []string{"/dead-letters/keep", "/dead-letters/retry", "/jobs/hold", "/trees/hold"} {
		got := f.callAPI(path, `{"filter": {"where": ["args.evn!=prod"]}, "dry_run": true}`)
		assert.Contains(t, fmt.Sprint(got["filter_warnings"]), warning, path)
	}
	for condition, want := range map[string]string{
		`args.env!=Prod`: `did you mean "prod"`, `kind!=mial`: `did you mean "mail"`, `args.evn=null`: "selects all",
		`args.day<"today"`: "YYYY-MM-DD", `args.day<2026/03/01`: "YYYY-MM-DD", `args.day!=today`: "YYYY-MM-DD",
		`args.env!=production`: `did you mean "prod"`, `args.ok!=1`: "true or false", `args!~env=prod`: "write args.env!=prod",
		`args.at!=2026-03-02`: "use >= with a day", `args.local<2026-01-01`: "not their order in time",
	} {
		assert.Contains(t, f.run("dlq", "delete", "--dry-run", "--where", condition).err, want, condition)
	}
	f.runWords("job cancel --yes --where args.day<today").fails(exitUsage, "YYYY-MM-DD")
	f.insertApproval()
	for _, command := range []string{"signal list", "tree show " + root, "job search --format csv", "dlq export"} {
		assert.Contains(t, f.runWords(command+" --where args.evn!=prod").err, warning, command)
	}
	f.terminal = true
	f.stdin = "n\n"
	f.runWords("dlq keep --where args.evn!=prod").fails(exitFailed, "aborted")
}

func TestConditionsThatTakeTheWrongRunAreExplained(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: sales\nparams: {region: eu}\nsteps:\n  load: {script: 'true'}\n")
	run := "tree " + d.insertRun() + " (sales region=eu)"
	d.exec(`UPDATE {s}.jobs SET meta = (coalesce(meta::jsonb, '{}') ||
		'{"coppice.scheduled_at": "2026-03-02T21:00:00Z", "coppice.schedule_zone": "Asia/Kolkata"}')::json`)
	require.Contains(t, d.runWords("tree cancel --all --dry-run").err, run)
	require.Contains(t, d.runWords("job hold --kind sales:load --where args.region!=eu --dry-run").err, "write root.args.region!=eu")
	d.serveFile()

	got := d.runWords("tree rerun --where args.region!=eu --dry-run")
	require.Contains(t, got.ok(), "sales region=eu")
	require.Contains(t, got.err, "write root.args.region!=eu")
	require.Contains(t, d.runWords("tree rerun --where root.args.region!=eu --dry-run").ok(), "nothing to rerun")

	got = d.runWords("tree rerun --where tick=2026-03-02 --dry-run")
	require.Contains(t, got.ok(), "A rerun of 1 tree")
	require.Contains(t, got.err, "Asia/Kolkata, gives another date to "+run)
	require.Contains(t, got.err, "tick>=2026-03-02T00:00:00+05:30 and tick<2026-03-03T00:00:00+05:30")
	require.Contains(t, d.runWords("job search --where tick=2026-03-03").err, run)
	require.NotContains(t, d.runWords("tree rerun --where tick>=2026-03-02 --dry-run").err, "Kolkata", "both zones agree")
}
