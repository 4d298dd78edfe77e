package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// stallsSQL reads the stalled parents of tree $1 (jobs_stalled), each with its first dead child (dead_jobs_tree), and
// then their ancestors (jobs_pkey). It skips jobs with ids below $2, which cannot be below that job. UNION makes paths
// end where they meet, so each ancestor is visited once, or twice if it is stalled itself. A terminating job ends a path,
// because its subtree needs no operator's decision. It takes no locks.
const stallsSQL = `WITH RECURSIVE path AS (
	SELECT s.*, coalesce((
		SELECT d.id FROM {s}.dead_jobs d WHERE d.root_id = $1::bigint AND d.parent_id BETWEEN s.id AND s.id AND NOT ` + jobsql.IsOptional + `
		ORDER BY d.parent_id, d.id LIMIT 1), 0) AS first_dead
	FROM (
		SELECT id, coalesce(parent_id, 0) AS parent_id, dead, stalled_at FROM {s}.jobs
		WHERE root_id = $1::bigint AND ` + jobsql.Stalled + ` AND dead > 0 AND id + 0 >= $2::bigint ORDER BY root_id, stalled_at) s
	UNION
	SELECT p.id, coalesce(p.parent_id, 0), 0, NULL, 0 FROM path c
	CROSS JOIN LATERAL (SELECT id, parent_id, closing FROM {s}.jobs WHERE id = c.parent_id OFFSET 0) p
	WHERE c.parent_id >= $2::bigint AND p.closing IS NULL
)
SELECT * FROM path`

// stallRow is a row of stallsSQL. The last three fields are zero for an ancestor.
type stallRow struct {
	ID, Parent tree.ID
	Dead       int
	Since      *time.Time
	FirstDead  tree.ID
}

// stall describes the dead letters that block a job.
type stall struct {
	first tree.ID // its first blocking dead child, or else the lowest such id of its children
	// The other fields describe only the stalled parents below the job.
	dead    int        // their dead children
	since   *time.Time // when the first of them stalled
	parents []tree.ID  // those with the lowest ids, ascending, at most maxObstacleJobs
}

// stalls holds the jobs of a tree that are blocked by a dead letter at any depth.
type stalls map[tree.ID]*stall

// stallsOf propagates each stall to its ancestors, visiting each row once.
func stallsOf(rows []stallRow) stalls {
	out := make(stalls, len(rows))
	for _, r := range rows {
		out[r.ID] = &stall{}
	}
	// Children have higher ids, and so come first.
	slices.SortFunc(rows, func(a, b stallRow) int { return cmp.Or(cmp.Compare(b.ID, a.ID), cmp.Compare(b.Dead, a.Dead)) })
	for _, r := range slices.CompactFunc(rows, func(a, b stallRow) bool { return a.ID == b.ID }) {
		job := out[r.ID]
		job.first = cmp.Or(r.FirstDead, job.first)
		parent := out[r.Parent]
		if parent == nil {
			continue
		}
		parent.add(job)
		if r.Dead > 0 {
			parent.add(&stall{first: job.first, dead: r.Dead, since: r.Since, parents: []tree.ID{r.ID}})
		}
	}
	return out
}

func (s *stall) add(other *stall) {
	if s.first == 0 || other.first != 0 && other.first < s.first {
		s.first = other.first
	}
	if s.since == nil || other.since != nil && other.since.Before(*s.since) {
		s.since = other.since
	}
	s.dead += other.dead
	s.parents = append(s.parents, other.parents...)
	slices.Sort(s.parents)
	s.parents = s.parents[:min(len(s.parents), maxObstacleJobs)]
}

// readStalls returns the stalls of a tree's jobs with ids of at least from.
func readStalls(ctx context.Context, db *pgdb.DB, root, from tree.ID) (stalls, error) {
	rows, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[stallRow], stallsSQL, int64(root), int64(from))
	return stallsOf(rows), err
}

// StalledJobs returns the live jobs of a tree that are blocked by a dead letter at any depth: its stalled parents and
// their ancestors. Each maps to one such dead letter, a child of its own if possible. The cost is linear in the number
// of these jobs.
func (s *Store) StalledJobs(ctx context.Context, root tree.ID) (map[tree.ID]tree.ID, error) {
	all, err := readStalls(ctx, s.db, root, root)
	if err != nil {
		return nil, fmt.Errorf("read stalled jobs of tree %d: %w", root, err)
	}
	out := make(map[tree.ID]tree.ID, len(all))
	for id, st := range all {
		out[id] = st.first
	}
	return out, nil
}

// stalled adds the dead children that block the job, and then the dead letters further down that do.
func (x *explainer) stalled() {
	j := x.job
	if j.Dead > 0 && (j.StalledAt != nil || j.Pending == 0 && j.Sealed) {
		x.addStall(Obstacle{Since: j.StalledAt, Count: j.Dead}, j.ID)
	}
	if x.stalls == nil && j.Pending > 0 && x.err == nil {
		x.stalls, x.err = readStalls(x.ctx, x.db, j.RootID, j.ID)
	}
	if below := x.stalls[j.ID]; below != nil && below.dead > 0 {
		x.addStall(Obstacle{Since: below.since, Count: below.dead, Indirect: true}, below.parents...)
	}
}

// stalledKey adds the dedup key that a stall keeps from being freed. It follows stalled.
func (x *explainer) stalledKey() {
	j := x.job
	mayHold := j.DedupKey != "" || j.ID == j.RootID
	waits := j.Blocked || slices.ContainsFunc(x.e.Reasons, func(o Obstacle) bool { return o.Because == BecauseStalled })
	if !mayHold || !waits {
		return
	}
	keys := collect[tree.StalledKey](x, `SELECT * FROM (`+jobsql.StalledKeys(jobsql.StalledInTrees)+`) k
		WHERE $2::bigint IN (id, root_id) ORDER BY id LIMIT 1`, []int64{int64(j.RootID)}, int64(j.ID))
	if len(keys) > 0 {
		x.e.StalledKey = &keys[0]
	}
}

// deadChildren returns up to limit dead children of the given parents (dead_jobs_tree).
func (x *explainer) deadChildren(root tree.ID, parents []int64, limit int32) []ObstacleJob {
	return collect[ObstacleJob](x, `
		SELECT d.* FROM unnest($2::bigint[]) AS u(parent)
		CROSS JOIN LATERAL (
			SELECT id, kind, state FROM {s}.dead_jobs WHERE root_id = $1::bigint AND parent_id BETWEEN u.parent AND u.parent
				AND NOT `+jobsql.IsOptional+`
			ORDER BY parent_id, id LIMIT $3::integer) d
		LIMIT $3::integer`, int64(root), parents, limit)
}

// addStall completes o with the dead children of the given parents, and adds it.
func (x *explainer) addStall(o Obstacle, parents ...tree.ID) {
	o.Because, o.Jobs = BecauseStalled, x.deadChildren(x.job.RootID, pgdb.Bigints(parents), maxObstacleJobs)
	if len(o.Jobs) > 0 && !x.queryRow([]any{&o.Cause, &o.Why}, causeSQL(), int64(o.Jobs[0].ID)) {
		// The cause has been deleted. By dead_jobs_pkey.
		x.queryRow([]any{&o.Cause, &o.Why}, `SELECT id, `+whyDeadSQL+` FROM {s}.dead_jobs d WHERE id = $1::bigint`, int64(o.Jobs[0].ID))
	}
	x.add(o)
}

// whyDeadSQL is the reason and the error of dead letter d.
var whyDeadSQL = `d.reason || coalesce(': ' || nullif(` + jobsql.RedactText("d.error", "d.queue") + `, ''), '') AS error`

// causeSQL returns dead letter $1 (dead_jobs_pkey) or, if it failed fast, the nearest descendant that made it fail
// (dead_jobs_tree). The search is breadth-first and ends with the first match. It takes no locks.
var causeSQL = sync.OnceValue(func() string {
	return `WITH RECURSIVE below AS (
	SELECT id, root_id, reason, on_dead FROM {s}.dead_jobs WHERE id = $1::bigint
	UNION ALL
	SELECT c.* FROM below b CROSS JOIN LATERAL (
		SELECT id, root_id, reason, on_dead FROM {s}.dead_jobs WHERE root_id = b.root_id AND parent_id BETWEEN b.id AND b.id
		ORDER BY parent_id, id) c
	WHERE b.on_dead IN ('fail', '` + reserved.FailLast + `')
)
SELECT d.id, ` + whyDeadSQL + ` FROM (SELECT id FROM below WHERE reason <> 'fail_fast' LIMIT 1) cause
CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = cause.id OFFSET 0) d`
})
