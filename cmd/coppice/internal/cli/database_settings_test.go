package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestCommandsWorkWithAnotherDateStyle(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`ALTER SEQUENCE {s}.job_ids RESTART WITH 100; ALTER SEQUENCE {s}.worker_ids RESTART WITH 100;
		INSERT INTO {s}.queues (name) VALUES ('q');
		INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (9, now() + interval '1 hour', 1, 'w', 'h', '{q}', '{k}')`)
	f.insert("jobs", row{"id": 1, "state": "waiting", "round": 1, "pending": 2, "dead": 1})
	f.insert("jobs", row{"id": 2, "root_id": 1, "parent_id": 1, "state": "scheduled", "run_at": "2100-02-01 00:00:00Z"})
	f.insert("jobs", row{"id": 3, "root_id": 1, "parent_id": 1, "state": "running", "worker_id": 9, "attempt": 1, "started_at": "now"})
	f.insert("dead_jobs", row{"id": 4, "root_id": 1, "parent_id": 1})
	for id := 5; id <= 8; id++ {
		f.insert("dead_jobs", row{"id": id, "error": "refused", "failed_at": "2020-02-01 12:00:00Z"})
	}
	f.Set(t, "datestyle = 'SQL, DMY'", "timezone = 'Asia/Kathmandu'", "intervalstyle = iso_8601", "quote_all_identifiers = on")
	assert.Contains(t, f.run("dlq", "show", "5", "--json").out, `"2020-02-01T12:00:00Z"`)
	for _, command := range []string{
		"tree list", "tree show 1", "tree explain 1", "job list", "job show 2", "job explain 2", "worker list", "queue list",
		"dlq list", "dlq list --where parent=1", "dlq causes --by-fingerprint", "dlq show 4", "dlq keep 5",
		"dlq unkeep 5 --yes", `dlq edit 5 --args {"a":1} --yes`,
		"dlq retry --text refused --dry-run", "dlq retry 4 --yes", "dlq delete 5 --yes", "dlq retry --text refused --rate 1000 --yes",
		"bulk list", "bulk show 1", "limit set mail --rate 5", "limit list",
		"limit delete mail --yes", "queue pause q", "queue resume q",
		"queue limit q --max 3", "queue retention q --dead 90d --yes", "queue retention q",
		"job hold 2", "job release 2", "job priority 2 5",
		"job run-now 2", "job rescue 3 --yes", "job dead-letter 2 --yes",
		"tree cancel 1 --yes", "tree show 1", "reaper run", "reaper status",
		"audit", "migrate up", "migrate status", "doctor",
	} {
		got := f.run(strings.Fields(command)...)
		assert.Equal(t, exitOK, got.code, "%s: %s%s", command, got.out, got.err)
	}
}

func TestDeleteByTextMatchesCharactersInLatin1(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := fixtureOn(t, testdb.NewEncoded(t, "LATIN1"))
	f.exec(`ALTER SEQUENCE {s}.job_ids RESTART WITH 100`)
	f.insert("dead_jobs", row{"id": 1, "error": "Größe überschritten"})
	f.insert("dead_jobs", row{"id": 2, "error": "AÑO"})
	f.run("dlq", "delete", "--text", "ñ", "--yes").ok()
	var left []int64
	require.NoError(t, f.Pool.QueryRow(t.Context(), `SELECT array_agg(id) FROM coppice.dead_jobs`).Scan(&left))
	require.Equal(t, []int64{1}, left)
}
