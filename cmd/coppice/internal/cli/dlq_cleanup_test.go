package cli

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestServeArchivesWithoutRemoteWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, dir := newFixture(t), t.TempDir()
	f.addEvidence(1)
	f.serve("--archive-dir", dir)
	require.Eventually(t, func() bool { return f.run("dlq", "show", "1").code == exitFailed }, 3*time.Minute, time.Second,
		"the reaper purges once a minute")
	require.Contains(t, readArchive(t, dir), "secret log")
}

func TestAMistypedVariantGetsAWarning(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addEvidence(60)
	f.exec(`UPDATE {s}.dead_jobs SET fingerprint = '0123456789abcdef',
		error = format('refused: {"detail":"%s"}', CASE WHEN id <= 5 THEN 'closed' ELSE 'offline' END)`)
	f.exec(storetest.RecountDeadSQL)
	id := regexp.MustCompile(`(\S+) +5 +closed`).FindStringSubmatch(f.run("dlq", "causes").ok())[1]
	require.NotContains(t, f.run("dlq", "retry", "--exclude-cause", id, "--dry-run").err, "warning")
	f.run("dlq", "export", "--cause", id).fails(exitOK, "exported: 5\n")
	f.run("dlq", "retry", "--exclude-cause", id[:len(id)-4]+"0000", "--dry-run").fails(exitOK, "no dead letter has the cause")
	require.Contains(t, f.run("dlq", "dismiss", "--cause", id, "--why", "closed", "--yes").ok(), "5 dead letters dismissed")
}

func TestAFingerprintPrefixSelectsDismissedEntries(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addEvidence(1)
	f.exec(`UPDATE {s}.dead_jobs SET fingerprint = '0123456789abcdef'`)
	f.exec(storetest.RecountDeadSQL)
	f.run("dlq", "dismiss", "1", "--why", "closed", "--yes").ok()
	require.Contains(t, f.run("dlq", "undismiss", "--fingerprint", "012345", "--yes").ok(), "1 dead letter undismissed")
}
