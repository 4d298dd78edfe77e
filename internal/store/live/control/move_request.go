package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
)

// This file gives live or dead jobs another queue or kind. The caller selects and locks them.

// ErrMoveRefused is wrapped by the error for a job that cannot go to the target.
var ErrMoveRefused = errors.New("move refused")

// builtIn begins the kinds that need no handler.
const builtIn = "coppice."

// CheckMoveTarget validates the target without using the database.
func CheckMoveTarget(t storetype.MoveTarget) error {
	if t.Queue == "" && t.Kind == "" {
		return errors.New("coppice: a move needs a new queue or a new kind")
	}
	if err := validate.Queue(t.Queue); err != nil && t.Queue != "" {
		return fmt.Errorf("coppice: the new queue %w", err)
	}
	if err := validate.Kind(t.Kind); err != nil && t.Kind != "" {
		return fmt.Errorf("coppice: the new kind %w", err)
	}
	if strings.HasPrefix(t.Kind, builtIn) {
		return fmt.Errorf("coppice: the new kind must not begin with %q", builtIn)
	}
	return nil
}

// MoveRequest is a move of some jobs.
type MoveRequest struct {
	To    storetype.MoveTarget // valid
	Table string               // jobs or dead_jobs
	IDs   []int64              // those that are not in the table are ignored
}

// from is a FROM clause for those of the jobs ($1) that the queue $2 and the kind $3 change, as p. It uses the primary key. A
// running job stays, because its worker counts it against its queue and encrypts for its kind.
func (r MoveRequest) from() string {
	return ` FROM unnest($1::bigint[]) AS u(id) JOIN LATERAL (SELECT * FROM {s}.` + r.Table + ` WHERE id = u.id OFFSET 0) p
		ON p.state <> 'running' AND (p.queue <> $2::text OR p.kind <> $3::text)`
}

func (r MoveRequest) query(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, read func(pgdb.RowScanner) error, more ...any) error {
	return pgdb.QueryTx(ctx, tx, db.SQL(text), append([]any{r.IDs, pgdb.OrNull(r.To.Queue), pgdb.OrNull(r.To.Kind)}, more...), read)
}

// moveObstacleSQL says why job p cannot go from queue a to queue b, or get the kind $3. $4 is Force.
const moveObstacleSQL = `CASE
	WHEN starts_with(p.queue, '` + backlog.LocalRunPrefix + `') OR starts_with($2::text, '` + backlog.LocalRunPrefix + `')
		THEN 'a queue of "coppice run" serves only its pipeline, whose programs no worker has; select other queues'
	WHEN p.kind <> $3::text AND starts_with(p.kind, '` + builtIn + `') THEN 'its kind is built in; select jobs by their kind'
	WHEN p.kind <> $3::text AND (` + jobsql.IsBegunRun + ` OR p.child_key IS NOT NULL AND p.kind = (
		SELECT kind FROM {s}.jobs WHERE id = p.parent_id AND round_checkpoint IS NOT NULL
		UNION ALL SELECT kind FROM {s}.dead_jobs WHERE id = p.parent_id AND round_checkpoint IS NOT NULL) || '.' || p.child_key)
		THEN 'a pipeline that has started depends on its kind; insert a new run instead'
	WHEN a.hidden AND b.hidden IS NOT TRUE THEN 'its queue is hidden and the new one is not; hide that one first'
	WHEN $4::boolean THEN NULL
	WHEN a.archive AND b.archive IS NOT TRUE THEN 'its queue requires archiving and the new one does not; require it there, or force the move'
	WHEN b.dead_retention IS NOT NULL AND CASE WHEN p.state = 'dead'
		THEN a.dead_retention IS NULL OR greatest(b.dead_retention, b.dead_floor) < greatest(a.dead_retention, a.dead_floor)
		ELSE greatest(b.dead_retention, b.dead_floor) < a.dead_floor END
		THEN 'the new queue purges dead letters sooner; extend its retention, or force the move'
	END`

// refuse returns an error for the first job with an obstacle. It also uses queues_pkey.
func (r MoveRequest) refuse(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	var id int64
	var queue, why string
	err := r.query(ctx, db, tx, `SELECT * FROM (SELECT p.id, p.queue, `+moveObstacleSQL+` AS why`+r.from()+`
		LEFT JOIN {s}.queues a ON a.name = p.queue LEFT JOIN {s}.queues b ON b.name = coalesce($2::text, p.queue) OFFSET 0) o
		WHERE why IS NOT NULL LIMIT 1`, pgdb.ScanEach([]any{&id, &queue, &why}, func() {}), r.To.Force)
	if err == nil && why != "" {
		return fmt.Errorf("%w: job %d of queue %q: %s", ErrMoveRefused, id, queue, why)
	}
	return err
}

// Check is a dry run of [MoveRequest.Apply]. It takes no locks. Errors: [ErrMoveRefused].
func (r MoveRequest) Check(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	err := r.refuse(ctx, db, tx)
	if err == nil {
		err = r.reencrypt(ctx, db, tx, false)
	}
	if errors.Is(err, payload.ErrDecrypt) {
		return fmt.Errorf("%w: %w", ErrMoveRefused, err)
	}
	return err
}

// moveTalliesSQL counts the dead letters in moved out of their old groups, and into their new ones. It uses dead_jobs_pkey, and locks
// only new rows.
const moveTalliesSQL = `tallied AS (
		INSERT INTO {s}.dead_changes (n, queue, kind, reason, fingerprint)
		SELECT sum(g.n), g.queue, g.kind, d.reason, d.fingerprint FROM moved m
		CROSS JOIN LATERAL (SELECT reason, fingerprint FROM {s}.dead_jobs WHERE id = m.id OFFSET 0) d
		CROSS JOIN LATERAL (VALUES (-1, m.old_queue, m.old_kind), (1, m.queue, m.kind)) AS g(n, queue, kind)
		GROUP BY g.queue, g.kind, d.reason, d.fingerprint
	), `

// Apply moves the jobs, which tx must have locked, and audits each. It returns those that changed, and the queues to wake.
//
// A parked job is unparked, so that a claim of its new queue decides again. Both queues get an unpark request, since the job may
// have been given capacity that others wait for. Dead letters move to the tallies of their new groups.
// Errors: [ErrMoveRefused], [payload.ErrDecrypt].
func (r MoveRequest) Apply(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, by storetype.By, bulk int64) (moved []int64, wake []string, err error) {
	if err = r.refuse(ctx, db, tx); err == nil {
		err = r.reencrypt(ctx, db, tx, true)
	}
	if err == nil {
		err = r.moveFailureJobs(ctx, db, tx)
	}
	if err != nil {
		return nil, nil, err
	}
	var id int64
	var queue string
	queues := map[string]bool{}
	read := pgdb.ScanEach([]any{&id, &queue}, func() {
		moved, queues[queue], queues[cmp.Or(r.To.Queue, queue)] = append(moved, id), true, true
	})
	var tallies string
	if r.Table == "dead_jobs" {
		tallies = moveTalliesSQL
	}
	err = r.query(ctx, db, tx, `WITH p AS MATERIALIZED (SELECT p.id, p.queue, p.kind`+r.from()+`), moved AS (
			UPDATE {s}.`+r.Table+` j SET queue = coalesce($2::text, j.queue), kind = coalesce($3::text, j.kind), restores = 0, parked = false,
				unparked_at = CASE WHEN j.parked THEN clock_timestamp() ELSE j.unparked_at END
			FROM p WHERE j.id = ANY (ARRAY[p.id])
			RETURNING j.id, j.root_id, j.state, j.queue, j.kind, j.group_key, j.limit_key, j.tree_limit, p.queue AS old_queue, p.kind AS old_kind
		), `+tallies+`unpark_requests AS (
			INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
			SELECT q.name, `+jobsql.UnparkKeys+` FROM moved, unnest(ARRAY[queue, old_queue]) AS q(name)
			WHERE state = 'ready' AND (group_key IS NOT NULL OR limit_key IS NOT NULL) GROUP BY q.name
		), audited AS (
			INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
			SELECT root_id, id, 'move', old_queue, $4::text, $5::text, json_strip_nulls(json_build_object(
				'before', json_build_object('queue', old_queue, 'kind', old_kind), 'after', json_build_object('queue', queue, 'kind', kind),
				'forced', nullif($6::boolean, false), 'bulk', nullif($7::bigint, 0))) FROM moved
		)
		SELECT id, old_queue FROM moved`, read, by.Actor, pgdb.OrNull(by.Reason), r.To.Force, bulk)
	return moved, slices.Sorted(maps.Keys(queues)), err
}
