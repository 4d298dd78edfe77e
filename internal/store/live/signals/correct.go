package signals

import (
	"bytes"
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// readersSQL defines readers: the jobs of tree $3 that have the step $1 of parent $2 as an input, and whether each may have
// acted on it. If the step has a key, it reads the step's siblings, by jobs_tree, dead_jobs_tree and history_tree.
const readersSQL = `WITH RECURSIVE readers AS (
	SELECT parent_id AS id, child_key AS key, NULL::text COLLATE "C" AS state, 0 AS attempt, false AS acted
	FROM {s}.results WHERE parent_id = $2::bigint AND child_id = $1::bigint AND child_key IS NOT NULL
	UNION ALL
	SELECT c.id, NULL, c.state, c.attempt, c.state IN ('running', 'completed') OR steps IS NOT NULL OR effect IS NOT NULL
		OR round > (meta ->> '` + reserved.OpenMillis + `' IS NOT NULL)::integer
	FROM readers p CROSS JOIN LATERAL (
		SELECT ` + readerColumns + ` FROM {s}.jobs WHERE root_id = $3::bigint AND parent_id = p.id
		UNION ALL SELECT ` + readerColumns + ` FROM {s}.dead_jobs WHERE root_id = $3::bigint AND parent_id = p.id
		UNION ALL SELECT ` + readerColumns + ` FROM {s}.history WHERE root_id = $3::bigint AND parent_id = p.id OFFSET 0) c
	WHERE ` + jobsql.HasInputs + ` AND NOT ` + jobsql.Blocked + ` AND NOT ` + isStep + ` AND (p.key IS NULL OR p.key = ANY (` + jobsql.After + `))
)`

const readerColumns = `id, kind, state, attempt, round, steps, effect, meta, blocked_on`

// correctableSQL returns the payload of the completed step $1, if its parent $2 or a reader has failed on it: that job is not
// running and its last error is that of decoding this payload, or it died in the step's round before any once-only effect and
// no reader has acted. It uses the primary keys, history_id and job_errors_job, and takes no locks.
var correctableSQL = readersSQL + `
SELECT true, coalesce((` + jobsql.RedactJSON("r.value", "coalesce(h.queue, p.queue)") + `)::text, '')
FROM (SELECT queue, round, false AS died FROM {s}.jobs WHERE id = $2::bigint AND state <> 'running' AND closing IS NULL
	UNION ALL
	SELECT queue, round, attempt > 0 AND ` + jobsql.StepsOfRound + ` IS NULL AND effect IS NULL FROM {s}.dead_jobs WHERE id = $2::bigint) p
LEFT JOIN {s}.results r ON r.parent_id = $2::bigint AND r.child_id = $1::bigint
LEFT JOIN (SELECT queue, parent_round FROM {s}.history WHERE id = $1::bigint LIMIT 1) h ON true
WHERE (p.died AND p.round = coalesce(r.round, h.parent_round, 1) OR EXISTS (SELECT FROM readers WHERE state = 'dead' AND attempt > 0))
	AND NOT EXISTS (SELECT FROM readers WHERE acted)
OR EXISTS (SELECT FROM readers d WHERE state IN ('ready', 'scheduled', 'dead') AND (
	SELECT strpos(e.error, 'decode the result of dependency ' || $1::bigint || ' ') > 0
	FROM {s}.job_errors e WHERE e.job_id = d.id ORDER BY e.at DESC LIMIT 1))
OR (
	SELECT e.round = p.round AND strpos(e.error, 'decode the result of child ' || $1::bigint || ' ') > 0
	FROM {s}.job_errors e WHERE e.job_id = $2::bigint ORDER BY e.at DESC LIMIT 1)`

// corrects reports whether a repeated signal replaces the payload of a completed step. A stored payload that the sender
// may not read counts as different.
func (s session) corrects(ctx context.Context, step job, m message) (failed bool, err error) {
	if m.Payload == nil {
		return false, nil
	}
	var stored string
	if err := s.query(ctx, correctableSQL, pgdb.ScanTxRow(&failed, &stored), int64(step.id), int64(step.parent), int64(step.root)); err != nil {
		return false, err
	}
	plain := func(value []byte) []byte {
		value, _ = s.db.Cipher().Decrypt(payload.Result(tree.SignalKind), value)
		return []byte(pgdb.EscapeNonASCII(string(value)))
	}
	return failed && !bytes.Equal(plain([]byte(stored)), plain(m.Payload)), nil
}

// correctSQL gives step $1 of parent $2 the result $3 (results_pkey, history_id), and repeats its audit row in tree $4
// (audit_tree) for the new sender. The parent is already locked.
const correctSQL = `WITH ended AS (
	UPDATE {s}.history SET result = $3::text::json WHERE id = $1::bigint RETURNING parent_round
), stored AS (
	INSERT INTO {s}.results (parent_id, child_id, round, kind, value)
	VALUES ($2::bigint, $1::bigint, coalesce((SELECT min(parent_round) FROM ended), 1), '` + tree.SignalKind + `', $3::text::json)
	ON CONFLICT (parent_id, child_id) DO UPDATE SET value = excluded.value
)
INSERT INTO {s}.audit (at, root_id, job_id, action, queue, actor, reason, detail)
SELECT statement_timestamp(), root_id, job_id, action, queue, $5::text, $6::text, detail FROM {s}.audit
WHERE root_id = $4::bigint AND job_id = $1::bigint AND action = 'signal' ORDER BY id DESC LIMIT 1 RETURNING at`

// correct replaces the payload of a completed step, whose parent must be locked.
func (s session) correct(ctx context.Context, step job, m message) (at time.Time, err error) {
	err = s.query(ctx, correctSQL, pgdb.ScanTxRow(&at),
		int64(step.id), int64(step.parent), pgdb.EscapeNonASCII(string(m.Payload)), int64(step.root), m.Actor, pgdb.OrNull(m.Note))
	return at, err
}
