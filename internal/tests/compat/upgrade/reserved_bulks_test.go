package upgrade_test

import (
	"regexp"
	"strconv"

	"github.com/stretchr/testify/require"
)

// reservedBulks starts the operations that 0.2.0 would run wrongly. Its commands must work beside them, and change no job.
func reservedBulks(old, current site) {
	t, pool := old.t, old.db.Pool
	current.coppice("migrate up")
	current.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, reason, kind, queue, args, fingerprint, error)
		SELECT n, n, 'dead', 'fatal', 'k', 'q', '{}', 'f',
			'{"code":"refused","detail":"' || CASE WHEN n <= 10 THEN 'account_closed' ELSE 'bank_offline' END || '"}'
		FROM generate_series(1, 100) n;
		INSERT INTO coppice.dead_jobs (id, root_id, state, reason, kind, queue, args) VALUES (102, 102, 'dead', 'fatal', 'k', 'undone', '{}');
		INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args) VALUES (103, 103, 'ready', 'k', 'typo', '{}');
		SELECT setval('coppice.job_ids', 1000)`)
	const guarded = `{"kind": "k", "children": [{"kind": "coppice.signal", "wait_for": {"name": "approve"}}]}`
	current.coppice("signal reject --why no", current.output(guarded, current.bin.coppice, "tree", "insert", "-"), "approve")
	variants := regexp.MustCompile(`"([0-9a-f]{8}:[^"]+)"`).FindAllStringSubmatch(current.coppice("dlq causes --json"), -1)
	require.Len(t, variants, 2)
	operations := []string{
		"dlq delete --rate 1000 --cause " + variants[1][1],
		"dlq retry --queue undone --allow-undone --release",
		"job move --queue typo --to-queue q",
		"dlq retry --all",
	}
	for _, command := range operations {
		current.coppice(command + " --yes --no-wait")
	}
	for _, command := range []string{"bulk list", "status", "reaper run", "bulk pause 1", "bulk resume 1", "bulk show 3", "reaper run"} {
		old.coppice(command)
	}
	require.Equal(t, 102, count(t, pool, `dead_jobs`))
	require.Equal(t, 1, count(t, pool, `jobs WHERE queue = 'typo'`))

	for i := range operations {
		current.coppice("bulk watch", strconv.Itoa(i+1))
	}
	require.Equal(t, []string{"rejected"}, list[string](t, pool, `SELECT reason FROM coppice.dead_jobs`))
	require.Equal(t, 91, count(t, pool, `jobs WHERE queue = 'q'`))
	require.NotContains(t, current.coppice("bulk list --json"), ": 1000001")

	current.coppice("job move --queue q --to-queue other --yes --no-wait")
	current.coppice("migrate down --to 26 --yes")
	require.Contains(t, old.coppice("bulk show 5"), "the schema was migrated down")
	current.coppice("migrate up")
}
