package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// addIncident runs an outage in the fixture's database.
func (f *fixture) addIncident(size incident.Size) *incident.Incident {
	f.t.Helper()
	in, err := incident.Create(f.t.Context(), f.Pool, incident.Config{Schema: f.Schema, Size: size, Seed: 1})
	require.NoError(f.t, err)
	return in
}

func TestStatusAndDoctorSummarizeAnIncident(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	require.Equal(t, "nothing needs attention\ndead letters  none\nworkers       none; no job can run\n", f.run("status", "--exit-code").ok())
	require.NotContains(t, f.run("doctor").ok(), "attention")

	in := f.addIncident(incident.Small())
	f.run("queue", "pause", "mail").ok()
	f.run("dlq", "retry", "--kind", incident.KindPoison, "--no-wait", "--yes").ok()
	f.run("bulk", "pause", "1").ok()
	out := f.run("status").ok()
	for _, line := range []string{
		`dead letters +123; \d+ in the last minute +coppice dlq retry --dry-run --all`,
		`stalled trees +12; the oldest for \S+ +coppice tree list --stalled`,
		`orphans +9 in 2 trees +coppice dlq list --orphans`,
		`held trees +2 +coppice tree list --held`,
		`incomplete trees +2 completed without some children +coppice tree list --incomplete`,
		`paused queues +mail( \(by .*\))? +coppice queue resume mail`,
		`bulk 1 +retry, paused at 0 of 4 +coppice bulk resume 1`,
		` +4  legacy.import in 1 tree +coppice dlq retry --dry-run --cause \w+\n +parse /imports/catalog-…: unsupported format version 2`,
	} {
		require.Regexp(t, `(?m)^`+line+`$`, out)
	}
	incomplete := readJSON[view.Trees](f.run("tree", "list", "--incomplete", "--json")).Trees
	require.Len(t, incomplete, 2)
	require.Equal(t, in.Roots[incident.KindDigest][1], incomplete[0].ID)
	require.Regexp(t, `without \d+ child`, f.run("tree", "list", "--incomplete").ok())
	f.run("tree", "list", "--incomplete", "--stalled").fails(exitUsage, "cannot be used together")
	require.Equal(t, exitFailed, f.run("status", "--exit-code").code)
	require.Contains(t, f.run("status", "--queue", "mail", "--schema", "coppice").ok(), "dlq retry --dry-run --queue mail --schema coppice\n")
	require.Contains(t, f.run("status", "--queue", "mial").err, `"mail"`)

	doctor := f.run("doctor").ok()
	require.Regexp(t, `^database: .*\nneeds attention: 123 dead letters, 12 stalled trees, 9 orphans, 2 held trees, `+
		`1 paused queue, 1 unfinished bulk operation, \d+ problems?\nhealthy: `, doctor)
	require.Contains(t, doctor, "coppice dlq list --orphans")
	diagnosis, status := readJSON[view.Diagnosis](f.run("doctor", "--json")), readJSON[view.Status](f.run("status", "--json"))
	require.True(t, diagnosis.Healthy)
	require.Equal(t, status.Causes, diagnosis.Status.Causes)

	f.run("job", "run-now", "--queue", "mail", "--yes").ok() // as the runbook suggests
	f.run("queue", "hide", "media").ok()
	require.NotContains(t, f.run("status").ok()+f.run("doctor", "--json").ok(), "/imports/")

	for _, line := range lines(out) {
		if _, command, ok := strings.Cut(line, "  coppice "); ok {
			f.run(strings.Fields(command)...).ok()
		}
	}
}

func TestStatusDoesNotSuggestARetryOfWhatDiedAgain(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, reason, kind, queue, args, error, fingerprint, restores) VALUES
		(1, 1, 'dead', 'fatal', 'import', 'q', '{}', 'unsupported format', 'a', 1),
		(2, 2, 'dead', 'fatal', 'mail', 'q', '{}', 'connection refused', 'b', 0); SELECT setval('{s}.job_ids', 100)`)
	again := readJSON[view.Status](f.run("status", "--json")).DiedAgain
	require.Len(t, again, 1)
	out := f.run("status").ok()
	require.Regexp(t, `import in 1 tree, died again +coppice dlq list --cause `+again[0], out)
	require.Regexp(t, `mail in 1 tree +coppice dlq retry --dry-run --cause`, out)
	require.Contains(t, out, "coppice dlq retry --dry-run --only --exclude-cause "+again[0]+"\n")
	f.run("dlq", "retry", "--only", "--exclude-cause", again[0], "--yes").ok()
	require.Contains(t, f.run("bulk", "show", "1").ok(), "0 left, 1 processed")
	require.NotContains(t, f.run("status").ok(), "dlq retry")
}
