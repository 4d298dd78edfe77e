package storetest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// SeedJobs writes n ready, n scheduled and n dead jobs to the queue "crowd", in trees of a hundred, and a result for each.
func (k *Fixture) SeedJobs(n int) {
	k.T.Helper()
	k.Exec(`
		WITH seed AS MATERIALIZED (
			SELECT i AS id, i - i % 101 AS root, nullif(i - i % 101, i) AS parent, i / 101 % 3 AS third
			FROM generate_series(1000 * 101, 1000 * 101 + 3 * $1::bigint) i
		), live AS (
			INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, round, pending, run_at, args)
			SELECT id, root, parent, CASE WHEN parent IS NULL THEN 'waiting' WHEN third = 0 THEN 'ready' ELSE 'scheduled' END, 'task',
				'crowd', (parent IS NULL)::int, 0, now() + (third * (id % 7 - 3)) * interval '1 hour', '{"some": "arguments"}'
			FROM seed WHERE third < 2 OR parent IS NULL
		), dead AS (
			INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args)
			SELECT id, root, parent, 'dead', 'task', 'crowd', 'fatal', '1' FROM seed WHERE third = 2 AND parent IS NOT NULL
		)
		INSERT INTO coppice.results (parent_id, child_id, round, kind, value)
		SELECT root, id + 1000000, 1, 'task', '{}' FROM seed`, n)
	// Make the counters match the rows, for the invariant check.
	k.Exec(`UPDATE coppice.jobs p SET
			pending = (SELECT count(*) FROM coppice.jobs c WHERE c.root_id = p.id AND c.parent_id = p.id),
			dead = (SELECT count(*) FROM coppice.dead_jobs c WHERE c.root_id = p.id AND c.parent_id = p.id)
		WHERE parent_id IS NULL AND queue = 'crowd'`)
	k.Exec(`SELECT setval('coppice.job_ids', 9000000)`)
}

// SeedDue writes n scheduled jobs that all became due at the same time, an SQL interval ago.
func (k *Fixture) SeedDue(n int, ago string) {
	k.T.Helper()
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, run_at, args)
		SELECT i, i, 'scheduled', 'task', 'default', now() - $2::interval, '{}'
		FROM (SELECT nextval('coppice.job_ids') AS i FROM generate_series(1, $1::integer)) ids`, n, ago)
}

// SeedDead writes n dead letters of realistic size, ten per millisecond. Nine in ten belong to 200 groups (10 queues, 20 kinds), the
// others to 100,000 fingerprints of one queue, and the very first to a group of its own. Each thousand includes a tree of a hundred.
func (f *Tables) SeedDead(n int) {
	f.t.Helper()
	const chunk = 250_000
	for from := 0; from < n; from += chunk {
		f.Exec(fmt.Sprintf(`INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, fingerprint, error, args,
				attempt, round, dead, created_at, failed_at)
			SELECT i, CASE WHEN i %% 1000 < 100 THEN i - i %% 1000 ELSE i END,
				CASE WHEN i %% 1000 BETWEEN 1 AND 99 THEN i - i %% 1000 END, 'dead',
				CASE WHEN i %% 10 = 9 THEN 'import.row' ELSE 'kind.' || i / 10 %% 20 END,
				CASE WHEN i = 1000 THEN 'first' WHEN i %% 10 = 9 THEN 'import' ELSE 'queue-' || i %% 10 END,
				CASE WHEN i %% 3 = 0 THEN 'fatal' ELSE 'attempts_spent' END,
				substr(md5(CASE WHEN i = 1000 THEN 'first' WHEN i %% 10 = 9 THEN 'row ' || i / 10 %% 100000 ELSE 'error ' || i %% 10 END), 1, 16),
				'dial tcp 10.0.' || i %% 256 || '.7:5432: connect: connection refused, after ' || i || ' bytes',
				json_build_object('user', i, 'path', '/data/in/' || i, 'retry', true), 1 + i %% 10, (i %% 1000 = 0)::int,
				CASE WHEN i %% 1000 = 0 THEN 99 ELSE 0 END,
				timestamptz '2026-01-01 00:00Z' - interval '1 hour',
				timestamptz '2026-01-01 00:00Z' + (i - 1000) / 10 * interval '1 millisecond'
			FROM generate_series(%d, %d) i`, 1000+from, 1000+min(from+chunk, n)-1))
	}
	_, err := deadletter.FoldTallies(f.t.Context(), pgdb.Of(f))
	require.NoError(f.t, err)
	awaitVacuumable(f.t, f.Pool())
	f.Exec(`VACUUM ANALYZE {s}.dead_jobs`)
}

// ForestWorker is the id of the worker that holds the running jobs of NewForest.
const ForestWorker = 7

// NewForest returns tables with a tree of every legal shape, so that an invariant that is too strict fails.
func NewForest(t testing.TB) *Tables {
	t.Helper()
	f := NewTables(t)
	f.Exec(`INSERT INTO {s}.queues (name, paused_at, paused_by) VALUES ('q', NULL, NULL), ('idle', now(), 'ann');
		INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (7, now() + interval '1 minute', 1, 'w', 'h', '{q}', '{k}')`)

	// Stalled: a dead child, beside a ready, a running and a completed one.
	f.Put("jobs", Row{"id": 1, "state": "waiting", "round": 1, "pending": 2, "completed": 1, "dead": 1})
	f.Exec(`UPDATE {s}.jobs SET stalled_at = now() - interval '1 hour' WHERE id = 1`)
	f.Put("jobs", Row{"id": 2, "root_id": 1, "parent_id": 1})
	f.Put("jobs", Row{"id": 3, "root_id": 1, "parent_id": 1, "state": "running", "worker_id": ForestWorker, "attempt": 1})
	f.Put("history", Row{"id": 4, "root_id": 1, "parent_id": 1, "child_key": "four"})
	f.Put("dead_jobs", Row{"id": 5, "root_id": 1, "parent_id": 1, "error": "no such file"})
	f.Put("results", Row{"parent_id": 1, "child_id": 4, "round": 1, "kind": "k", "value": "4"})

	// Two levels, with a leaf that backs off.
	f.Put("jobs", Row{"id": 10, "state": "waiting", "round": 1, "pending": 1})
	f.Put("jobs", Row{"id": 11, "root_id": 10, "parent_id": 10, "state": "waiting", "round": 2, "pending": 1})
	f.Put("jobs", Row{"id": 12, "root_id": 10, "parent_id": 11, "state": "scheduled", "attempt": 1})

	// Finalizers that run in spite of dead children: by policy, by count and by ratio.
	f.Put("jobs", Row{"id": 20, "round": 1, "completed": 1, "dead": 1, "on_dead": "proceed"})
	f.Put("dead_jobs", Row{"id": 21, "root_id": 20, "parent_id": 20})
	f.Put("jobs", Row{"id": 22, "round": 1, "dead": 1, "tolerate_count": 1, "state": "running", "worker_id": ForestWorker})
	f.Put("dead_jobs", Row{"id": 23, "root_id": 22, "parent_id": 22})
	f.Put("jobs", Row{"id": 24, "round": 1, "dead": 1, "cancelled": 1, "tolerate_ratio": 0.5, "state": "scheduled"})
	f.Put("dead_jobs", Row{"id": 25, "root_id": 24, "parent_id": 24})
	f.Put("history", Row{"id": 26, "root_id": 24, "parent_id": 24, "state": "cancelled"})

	// Dead with its child; and dead while a child still runs.
	f.Put("dead_jobs", Row{"id": 40, "round": 1, "completed": 1, "dead": 1})
	f.Put("dead_jobs", Row{"id": 41, "root_id": 40, "parent_id": 40})
	f.Put("results", Row{"parent_id": 40, "child_id": 42, "round": 1, "kind": "k", "value": "{}"})
	f.Put("dead_jobs", Row{"id": 45, "round": 1, "pending": 1})
	f.Put("jobs", Row{"id": 46, "root_id": 45, "parent_id": 45, "state": "running", "worker_id": ForestWorker})

	// Unsealed; terminating with a running child; terminating with no child left.
	f.Put("jobs", Row{"id": 50, "state": "waiting", "round": 1, "sealed": false})
	f.Put("jobs", Row{"id": 60, "state": "waiting", "round": 1, "closing": "cancelled", "pending": 1})
	f.Put("jobs", Row{"id": 61, "root_id": 60, "parent_id": 60, "state": "running", "worker_id": ForestWorker, "closing": "cancelled"})
	f.Put("jobs", Row{"id": 65, "state": "waiting", "round": 1, "closing": "fail_fast"})

	// An orphan, whose parent completed without it.
	f.Put("history", Row{"id": 70, "round": 1, "dead": 1, "on_dead": "proceed"})
	f.Put("dead_jobs", Row{"id": 71, "root_id": 70, "parent_id": 70})

	// Standalone jobs.
	f.Put("jobs", Row{"id": 80, "dedup_key": "d"})
	f.Put("jobs", Row{"id": 81, "held": true})
	f.Put("jobs", Row{"id": 82, "state": "scheduled", "queue": "later"})
	f.Exec(`UPDATE {s}.jobs SET run_at = now() + interval '1 hour' WHERE id = 82`)
	f.Put("history", Row{"id": 83, "dedup_key": "d"})
	f.Put("dead_jobs", Row{"id": 84, "dropped_key": "d"})
	return f
}
