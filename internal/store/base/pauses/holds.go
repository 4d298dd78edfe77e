package pauses

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

const (
	jobsPerRead = 100_000   // bounds the memory for ancestors and audit rows
	scheduler   = "coppice" // the actor that holds a run until its turn; its release lifts no operator's hold

	// ancestorsSQL lists the live jobs $1 and their live or dead ancestors, using the primary keys.
	ancestorsSQL = `WITH RECURSIVE up AS (
			SELECT j.* FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT id, parent_id, root_id FROM {s}.jobs WHERE id = u.id OFFSET 0) j
			UNION
			SELECT p.* FROM up CROSS JOIN LATERAL (SELECT id, parent_id, root_id FROM {s}.jobs WHERE id = up.parent_id
				UNION ALL SELECT id, parent_id, root_id FROM {s}.dead_jobs WHERE id = up.parent_id LIMIT 1) p
		) SELECT id, coalesce(parent_id, 0), root_id FROM up`
	// eventsSQL lists the holds and releases in the trees $1, using audit_tree.
	eventsSQL = `SELECT a.id, a.action = 'release', a.actor, a.at, coalesce(a.reason, ''), coalesce(a.detail ->> 'scope', 'job'),
			CASE WHEN a.detail ->> 'scope' = 'tree' THEN a.root_id ELSE coalesce(a.job_id, a.root_id) END
		FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT * FROM {s}.audit WHERE root_id = u.id AND action IN ('hold', 'release') OFFSET 0) a`
)

// event is a hold or a release in the audit log.
type event struct {
	storetype.Pause
	id      int64
	release bool
}

// target is the job, branch or tree to which an event applied.
type target struct {
	scope string
	id    int64
}

// OfJobs returns the holds on the given held jobs, merged as by [Merge]. A job is under every hold on itself, an enclosing branch or
// its tree that came after its last release.
func OfJobs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, held []int64) (all []storetype.Pause, err error) {
	for ids := range slices.Chunk(held, jobsPerRead) {
		parents, roots := map[int64]int64{}, map[int64]int64{}
		var id, parent, root int64
		err := pgdb.QueryTx(ctx, tx, db.SQL(ancestorsSQL), []any{ids}, pgdb.ScanEach([]any{&id, &parent, &root}, func() {
			parents[id], roots[id] = parent, root
		}))
		if err != nil {
			return nil, err
		}
		events, err := readEvents(ctx, db, tx, pgdb.SortedUnique(slices.Collect(maps.Values(roots))))
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			own := slices.Concat(events[target{"job", id}], events[target{"tree", roots[id]}])
			for above := id; above != 0; above = parents[above] {
				own = append(own, events[target{"branch", above}]...)
			}
			all = append(all, replay(own)...)
		}
		all = Merge(all)
	}
	return all, nil
}

func readEvents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (map[target][]event, error) {
	events := map[target][]event{}
	var e event
	var on target
	into := []any{&e.id, &e.release, &e.Actor, &e.Since, &e.Reason, &on.scope, &on.id}
	err := pgdb.QueryTx(ctx, tx, db.SQL(eventsSQL), []any{roots}, pgdb.ScanEach(into, func() {
		e.Since, e.Jobs = e.Since.UTC(), 1
		events[on] = append(events[on], e)
	}))
	return events, err
}

// replay returns the holds that remain after the events of one held job, or else one without an actor.
func replay(events []event) (holds []storetype.Pause) {
	slices.SortFunc(events, func(a, b event) int { return cmp.Compare(a.id, b.id) })
	for _, e := range events {
		if e.release {
			holds = slices.DeleteFunc(holds, func(h storetype.Pause) bool { return e.Actor != scheduler || h.Actor == scheduler })
		} else if !slices.ContainsFunc(holds, func(h storetype.Pause) bool { return h.Actor == e.Actor && h.Reason == e.Reason }) {
			holds = append(holds, e.Pause)
		}
	}
	if len(holds) == 0 {
		return []storetype.Pause{{Jobs: 1}}
	}
	return holds
}
