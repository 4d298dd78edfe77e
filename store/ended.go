package store

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// Ended is how a job ended.
type Ended struct {
	ID     tree.ID
	State  tree.State // completed, cancelled or dead; "": not known, since its history was not kept, or there is no such job yet or any more
	Result json.RawMessage
	// Skipped: it completed without running.
	Skipped bool
	Reason  tree.Reason // of a dead letter
	Actor   string      // who cancelled it; "": itself, or the engine
	Error   string      // why it died, was cancelled or was skipped
}

// awaitSQL marks live jobs, so that their end is told, by jobs_pkey. It waits for nobody (SKIP LOCKED): a
// caller's transaction may hold one row for long, and all who wait by one client share this statement. What
// it skips is asked for again. A claim that came by meanwhile has passed over what was locked here, and so
// the queues of ready jobs are answered.
const awaitSQL = `
UPDATE {s}.jobs j SET awaited = true
FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT l.id FROM {s}.jobs l WHERE l.id = u.id AND NOT l.awaited FOR UPDATE SKIP LOCKED) AS l
WHERE j.id = ANY (ARRAY[l.id])
RETURNING CASE WHEN j.state = 'ready' THEN j.queue ELSE '' END`

// endedSQL looks for each job where it may be: by jobs_pkey, dead_jobs_pkey and history_id of every
// partition; and by results_pkey with a parent that is known. It answers for live ones too, as long as their
// parents are not known or they are not marked. No locks.
const endedSQL = `
SELECT u.id, j.live IS NOT NULL, coalesce(NOT j.awaited, false), coalesce(j.parent_id, -1), coalesce(d.state, h.state, r.state, ''), coalesce(h.result, r.value),
	coalesce(h.skipped, false), coalesce(d.reason, ''), coalesce(h.actor, ''), coalesce(d.error, h.error, '')
FROM unnest($1::bigint[], $2::bigint[]) AS u(id, parent)
LEFT JOIN LATERAL (SELECT true AS live, j.parent_id, j.awaited FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j ON true
LEFT JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d ON true
LEFT JOIN LATERAL (SELECT * FROM {s}.history h WHERE h.id = u.id LIMIT 1) h ON true
LEFT JOIN LATERAL (SELECT 'completed' AS state, r.value FROM {s}.results r
	WHERE r.parent_id = u.parent AND r.child_id = u.id AND r.value IS NOT NULL) r ON true
WHERE j.live IS NULL OR u.parent = 0 OR NOT j.awaited`

// NoParent is the Parent of a job that has none.
const NoParent tree.ID = -1

// Awaited is a job that somebody waits for.
type Awaited struct {
	ID tree.ID
	// Parent is the job's parent, which keeps the result where the job's history is not kept. 0: not known,
	// [Store.Await] returns it; [NoParent]: a root.
	Parent tree.ID
}

// Ends is what [Store.Await] found out.
type Ends struct {
	Ended  []Ended   // those that have ended
	Live   []Awaited // those that live and whose parents were not known, with their parents
	Missed []tree.ID // live ones that others have locked, and whose ends are not told therefore: ask again soon
	Woken  []string  // queues, ascending, in which a claim may have passed over ready jobs, because this locked them
}

// Await returns which of some jobs have ended, and marks the others so that their end is notified
// ([Store.ListenEnded]). For live jobs with an unknown parent it returns the parent, to be given with the
// next call. Meant for up to a few thousand jobs. Locks: live jobs that nobody waited for yet, SKIP LOCKED;
// those skipped are in Missed.
func (s *Store) Await(ctx context.Context, jobs []Awaited) (*Ends, error) {
	out := &Ends{}
	sorted := slices.SortedFunc(slices.Values(jobs), func(a, b Awaited) int { return cmp.Compare(a.ID, b.ID) })
	ids, parents := make([]int64, len(sorted)), make([]int64, len(sorted))
	for i, job := range sorted {
		ids[i], parents[i] = int64(job.ID), int64(job.Parent)
	}
	err := s.pipe(ctx, step{sql: keptPlan}, step{
		sql: s.sql(awaitSQL), args: []any{ids},
		rows: func(rows pgx.Rows) (err error) {
			out.Woken, err = pgx.CollectRows(rows, pgx.RowTo[string])
			return err
		},
	}, step{
		sql: s.sql(endedSQL), args: []any{ids, parents},
		rows: func(rows pgx.Rows) error {
			out.Ended, out.Live, out.Missed = nil, nil, nil
			var e Ended
			var lives, missed bool
			var parent tree.ID
			_, err := pgx.ForEachRow(rows, []any{&e.ID, &lives, &missed, &parent, &e.State, &e.Result, &e.Skipped, &e.Reason, &e.Actor, &e.Error}, func() error {
				if missed {
					out.Missed = append(out.Missed, e.ID)
				}
				if lives {
					out.Live = append(out.Live, Awaited{ID: e.ID, Parent: parent})
				} else {
					out.Ended = append(out.Ended, e)
				}
				e = Ended{}
				return nil
			})
			return err
		},
	})
	if err != nil {
		return nil, fmt.Errorf("wait for jobs: %w", s.explainMissing(err))
	}
	slices.Sort(out.Woken)
	out.Woken = slices.DeleteFunc(slices.Compact(out.Woken), func(queue string) bool { return queue == "" }) // of those that are not ready
	return out, nil
}

// endedChannel is where the ends of awaited jobs are told; the payload is a job's id.
func (s *Store) endedChannel() string { return s.channel("coppice_ended") }

// NotifyEnded hints to those who wait that jobs have ended.
func (s *Store) NotifyEnded(ctx context.Context, ids []tree.ID) error {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.FormatInt(int64(id), 10)
	}
	return s.hint(ctx, s.endedChannel(), words)
}

// ListenEnded hands the ids of awaited jobs that ended to ended until ctx ends or the connection breaks, on
// a connection of its own that is made with the pool's settings. ready is called once it listens.
func (s *Store) ListenEnded(ctx context.Context, ready func(), ended func(tree.ID)) error {
	return s.listen(ctx, askEvery, ready, map[string]func(string){s.endedChannel(): func(payload string) {
		if id, err := strconv.ParseInt(payload, 10, 64); err == nil {
			ended(tree.ID(id))
		}
	}})
}
