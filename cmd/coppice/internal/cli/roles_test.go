package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// newRoleFixture returns a fixture with jobs in every state, whose commands have only the given grants. Jobs 1 to 8 are
// a live tree, 20 is a dead letter, and 21 is an orphan whose parent 19 is in the history.
func newRoleFixture(t *testing.T, grants string) *fixture {
	t.Helper()
	db := testroles.New(t)
	f := fixtureOn(t, db)
	url := testroles.URL(t, db, grants)
	_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(f.store)) // partitions that are newer than the grants
	require.NoError(t, err)
	f.exec(`SELECT setval('{s}.job_ids', 100), setval('{s}.worker_ids', 100)`)
	f.addAlbumTree()
	f.insert("dead_jobs", row{"id": 20, "args": `{"a":1}`, "error": "boom"})
	f.insert("history", row{"id": 19, "round": 1, "dead": 1, "on_dead": "proceed"})
	f.insert("dead_jobs", row{"id": 21, "root_id": 19, "parent_id": 19})
	f.run("dlq", "retry", "--id", "20", "--rate", "0.001", "--no-wait", "--yes").ok()
	f.run("bulk", "cancel", "1", "--yes").ok()
	f.env[app.DatabaseEnv] = url
	return f
}

// permitted runs commands, which must succeed without any statement being denied.
func (f *fixture) permitted(commands ...string) {
	f.t.Helper()
	for _, command := range commands {
		got := f.run(strings.Fields(command)...)
		assert.Equal(f.t, exitOK, got.code, "%s\n%s%s", command, got.out, got.err)
	}
	testroles.AssertNothingDenied(f.t, f.DB)
}

func TestTheReadRoleRunsEveryReadingCommand(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newRoleFixture(t, testroles.Read)
	f.permitted(
		"audit", "migrate status", "worker list", "limit list", "queue list", "queue shares media", "queue retention media", "reaper status",
		"job list", "job show 6", "job show 2", "job explain 5", "job explain 7",
		"tree list", "tree list --finished", "tree list --stalled", "tree show 1", "tree explain 1", "tree watch 19",
		"dlq list", "dlq list --text boom", "dlq list --where parent=1", `dlq list --args {"a":1}`,
		"dlq causes --by-fingerprint", "dlq causes --by-fingerprint --text boom", "dlq show 4",
		"bulk list", "bulk show 1",
		"dlq retry 4 --dry-run", "dlq retry 21 --reopen --dry-run",
		"dlq retry --queue media --dry-run", "dlq delete --queue media --dry-run",
		"doctor", "doctor --history",
	)
}

func TestTheWorkerRoleRunsEveryCommandThatChangesJobs(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newRoleFixture(t, testroles.Worker)
	f.permitted(
		"job hold 5 --yes", "job release 5 --yes", "job priority 5 3 --yes", "job run-now 5 --yes", "job rescue 6 --yes",
		"queue pause media --yes", "queue resume media --yes", "queue limit media --max 3 --yes", "queue hide media", "queue unhide media",
		"limit set l --max 1 --yes", "limit delete l --yes",
		"dlq dismiss 20 --why test --yes", "dlq undismiss 20 --yes",
		"dlq keep 20", "dlq unkeep 20 --yes", "dlq edit 20 --priority 1", `dlq retry --args {"a":1} --yes`, "dlq retry 21 --reopen --yes",
		"dlq delete 8 --yes", "dlq retry --queue media --rate 1000 --yes",
		"tree dead-letter 1 --yes", "dlq retry 1 --yes", "tree cancel 1 --yes",
		"doctor",
	)
}
