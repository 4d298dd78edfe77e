package store

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// replaceable says which live jobs may be replaced: those that neither run nor are, or were, parents, and
// that are not being closed.
const replaceable = `state IN ('ready', 'scheduled') AND round = 0 AND closing IS NULL`

// lockReplacedSQL finds the jobs that hold some keys and may be replaced (jobs_dedup), and locks them by
// jobs_pkey in ascending id. It comes before the insert takes any key: rows of jobs are locked first, as a
// fan-out does that takes keys for the children of such a job. Others are left alone, so that nobody's
// settle waits for a caller's transaction. It answers also which of them could not be replaced any more when their
// lock came. OFFSET 0 has them sorted when they are found: in the order of their ids it could go through all jobs for them.
const lockReplacedSQL = `
SELECT u.id, l.id IS NOT NULL FROM (SELECT id FROM (
	SELECT id FROM {s}.jobs WHERE dedup_key = ANY ($1::text[]) AND ` + replaceable + ` OFFSET 0) h ORDER BY id) u
LEFT JOIN LATERAL (SELECT id FROM {s}.jobs j WHERE j.id = u.id AND ` + replaceable + ` FOR UPDATE) l ON true`

// lockReplaced locks what the plan may replace, and returns the ids. A job that began to run while its lock was waited for is
// locked all the same: all is undone then, or that job's outcome would wait for the caller's commit. again: it may wait, for of
// thousands that are being worked off some begin each time.
func (s *Store) lockReplaced(ctx context.Context, tx Tx, plan *tree.Plan, again bool) (map[int64]struct{}, error) {
	var keys []string
	for i := range plan.Specs {
		if plan.Specs[i].OnDuplicate == tree.Replace && plan.Specs[i].DedupKey != "" {
			keys = append(keys, plan.Specs[i].DedupKey)
		}
	}
	locked := map[int64]struct{}{}
	if len(keys) == 0 {
		return locked, nil
	}
	return locked, tx.query(ctx, s.sql(lockReplacedSQL), []any{keys}, func(rows scanner) error {
		var id int64
		var may, changed bool
		for rows.Next() {
			if err := rows.Scan(&id, &may); err != nil {
				return err
			}
			if may {
				locked[id] = struct{}{}
			}
			changed = changed || !may
		}
		if err := rows.Err(); err != nil || !changed || again {
			return err
		}
		return errKeyFreed
	})
}

// replaceSQL puts specs in the place of live jobs that hold their keys, which are locked, by jobs_pkey. They
// begin anew, and what they were in a group or a limit is marked, for the queue that they are in now: that
// is the one that is woken. The parameters are those of insertText; ids are the holders'.
const replaceSQL = `WITH held AS MATERIALIZED (
	SELECT j.id, u.queue, j.group_key, j.limit_key
	FROM unnest($23::bigint[], $5::text[]) AS u(id, queue) CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = u.id LIMIT 1) j
), replaced AS (
	UPDATE {s}.jobs j SET
		state = CASE WHEN coalesce(n.delay_ms, 0) > 0 OR n.due_at > now() THEN 'scheduled' ELSE 'ready' END,
		run_at = greatest(n.due_at, statement_timestamp() + n.delay_ms * interval '1 millisecond', now()),
		kind = n.kind, args = n.args::json, queue = n.queue, priority = n.priority, max_attempts = n.max_attempts,
		timeout_ms = n.timeout_ms, max_age_ms = n.max_age_ms, backoff_base_ms = n.backoff_base_ms, backoff_cap_ms = n.backoff_cap_ms,
		backoff_factor = n.backoff_factor, backoff_jitter = n.backoff_jitter, tags = n.tags::text[], meta = n.meta::json,
		keep_ms = n.keep_ms, on_dead = n.on_dead, on_lost = n.on_lost, tolerate_count = n.tolerate_count,
		tolerate_ratio = n.tolerate_ratio, group_key = n.group_key, limit_key = n.limit_key,
		deadline_at = statement_timestamp() + n.deadline_ms * interval '1 millisecond',
		claim_seq = j.claim_seq + 1, attempt = 0, lost = 0, snoozes = 0, restores = 0, age_from = statement_timestamp(), parked = false,
		progress = NULL, checkpoint = NULL, steps = NULL, circuit = NULL
	FROM ` + specRows + `
	WHERE j.id = ANY (ARRAY[n.id]) AND $33::boolean IS NOT NULL
	RETURNING j.id
), marked AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys)
	SELECT queue, ` + markedKeys + ` FROM held WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
)
SELECT id FROM replaced`

// replace lets the specs at these places take the place of the jobs that hold their keys, whose ids are in ids. Those may be
// replaced, and are locked, or the insert made them itself.
func (s *Store) replace(ctx context.Context, tx Tx, plan *tree.Plan, at []int, ids []int64, out []Inserted) error {
	// Of two specs with one key the later counts, as if they had come one after the other.
	last := make(map[int64]int, len(at))
	for _, i := range at {
		last[ids[i]] = i
	}
	at = slices.DeleteFunc(at, func(i int) bool { return last[ids[i]] != i })
	slices.SortFunc(at, func(a, b int) int { return cmp.Compare(ids[a], ids[b]) })
	done := map[int64]struct{}{}
	if err := tx.query(ctx, s.sql(replaceSQL), specArgs(plan, at, ids, nil), readSet(done)); err != nil {
		return err
	}
	for _, i := range at {
		_, out[i].Replaced = done[ids[i]]
	}
	return nil
}
