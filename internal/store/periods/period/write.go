package period

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// startSQL locks only new rows. The run exists already if it supersedes another. It leaves maybe_same empty for the scheduler's own
// runs of a period, for which [MaybeSame] is false under every definition.
const startSQL = `WITH run AS (
		INSERT INTO {s}.period_runs (root_id, schedule, tick, cause, kind, starts_at, position, value, named_value, maybe_same)
		VALUES ($1::bigint, $2::text, $3::timestamptz, $4::text, nullif($5::text, ''), CASE WHEN $5::text <> '' THEN $6::timestamptz END,
			CASE WHEN $5::text <> '' THEN $7::integer END, CASE WHEN $5::text <> '' THEN $8::text END,
			CASE WHEN $5::text = '' THEN nullif($8::text, '') END,
			CASE WHEN $10::boolean THEN NULL WHEN $9::boolean OR $5::text = '' OR $4::text = 'insert' THEN $9::boolean END)
		ON CONFLICT (root_id) DO UPDATE SET tick = excluded.tick, cause = excluded.cause, kind = excluded.kind, starts_at = excluded.starts_at,
			position = excluded.position, value = excluded.value, named_value = excluded.named_value, maybe_same = excluded.maybe_same
	) INSERT INTO {s}.period_changes (root_id, job_id, event) VALUES ($1::bigint, $1::bigint, 'started') ON CONFLICT DO NOTHING`

// Start records a tree that tx has inserted. At the commit, it becomes the current tree of its period. A new run must come through
// the method Start of package gate.
func Start(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, r Run) error {
	return db.ExecTx(ctx, tx, startSQL, int64(r.Root), r.Schedule, r.Tick, r.Cause, string(r.Kind), r.Start, int32(r.Position), r.Value,
		r.MaybeSame, r.Uncompared)
}

// leaveSQL takes the run $1 from its period, which goes back to its latest other run. Without one, a period that was due counts as
// skipped. It uses the primary keys and period_runs_period, and locks the period.
const leaveSQL = `WITH own AS (
		SELECT r.*, p.tick <> r.tick OR r.cause IN ('tick', 'backfill') AS was_due, (SELECT max(o.root_id + 0) FROM {s}.period_runs o
			WHERE (o.schedule, o.starts_at, o.position, o.kind) = (r.schedule, r.starts_at, r.position, r.kind) AND o.root_id <> r.root_id) AS other
		FROM {s}.period_runs r JOIN {s}.periods p ON ` + periodOfRun + ` AND p.root_id = r.root_id WHERE r.root_id = $1::bigint
	), skipped AS (
		UPDATE {s}.periods p SET state = CASE WHEN r.other IS NULL THEN 'skipped' ELSE 'ended' END, reason = 'params', root_id = NULL FROM own r
		WHERE ` + periodOfRun + ` AND (r.other IS NOT NULL OR r.was_due)
	), forgotten AS (
		DELETE FROM {s}.periods p USING own r WHERE ` + periodOfRun + ` AND r.other IS NULL AND NOT r.was_due
	) INSERT INTO {s}.period_changes (root_id, job_id, event) SELECT other, other, 'retried' FROM own WHERE other IS NOT NULL
	ON CONFLICT DO NOTHING`

// Move takes a run from its period, and records it again. Its root must be locked.
func Move(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, r Run) error {
	if err := db.ExecTx(ctx, tx, leaveSQL, int64(r.Root)); err != nil {
		return err
	}
	return Start(ctx, db, tx, r)
}

// onlyPaused is [Record.OnlyPaused] for row p.
const onlyPaused = `(p.state = 'skipped' AND p.reason IS NOT DISTINCT FROM 'paused')`

// OnlyPaused reports whether the period's tick fell in a pause. A new expression or zone may give it another tick, which then counts.
func (r Record) OnlyPaused() bool { return r.State == Skipped && r.Reason == "paused" }

// notStartedSQL uses periods_pkey. It locks only periods without a tree, for which no settle waits.
const notStartedSQL = `WITH u AS (
		SELECT * FROM unnest($2::text[], $3::timestamptz[], $4::integer[], $5::text[], $6::timestamptz[], $7::text[], $8::text[])
			AS u(kind, starts_at, position, value, tick, state, reason)
	), due_again AS (
		UPDATE {s}.periods p SET tick = u.tick, state = u.state, reason = nullif(u.reason, ''), changed_at = now() FROM u
		WHERE p.ctid = (SELECT ctid FROM {s}.periods p WHERE (schedule, starts_at, position, kind) = ($1::text, u.starts_at, u.position, u.kind)
			AND ` + onlyPaused + `) AND u.reason <> 'paused'
	) INSERT INTO {s}.periods (schedule, kind, starts_at, position, value, tick, state, reason, expected)
	SELECT $1::text, u.kind, u.starts_at, u.position, u.value, u.tick, u.state, nullif(u.reason, ''), u.kind <> 'tick' AND u.kind = $9::text
	FROM u ON CONFLICT DO NOTHING`

// NotStarted records ticks that were skipped or queued, unless their periods have records other than of a pause. kind is that of the
// schedule, which must be locked.
func NotStarted(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string, kind Kind, records []Record) error {
	if len(records) == 0 {
		return nil
	}
	args := keyArgs(schedule, pgdb.Column(records, func(r Record) Key { return r.Key }))
	return db.ExecTx(ctx, tx, notStartedSQL, append(args,
		pgdb.Column(records, func(r Record) string { return r.Value }), pgdb.Column(records, func(r Record) time.Time { return r.Tick }),
		pgdb.Column(records, func(r Record) string { return string(r.State) }), pgdb.Column(records, func(r Record) string { return r.Reason }),
		string(kind))...)
}

// skipQueuedSQL uses periods_queued. It locks only a period without a tree, for which no settle waits.
const skipQueuedSQL = `UPDATE {s}.periods p SET state = 'skipped', reason = $3::text, changed_at = now()
	WHERE schedule = $1::text AND state = 'queued' AND tick = $2::timestamptz AND (` + oldestFirst + `) <> ($4::timestamptz, $5::integer, $6::text)`

// SkipQueued skips the period for which the tick of r was queued, for the reason of r, unless it has the key of r. The schedule must be locked.
func SkipQueued(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string, r Record) error {
	return db.ExecTx(ctx, tx, skipQueuedSQL, schedule, r.Tick, r.Reason, r.Start, int32(r.Position), string(r.Kind))
}

// replaceRunSQL uses the primary keys. It locks the period and then the run, which may now expire.
const replaceRunSQL = `WITH skipped AS (
		UPDATE {s}.periods p SET state = 'skipped', reason = $5::text, tick = $6::timestamptz, root_id = NULL, changed_at = now()
		WHERE (schedule, ` + oldestFirst + `) = ($1::text, $2::timestamptz, $3::integer, $4::text) AND root_id = $7::bigint RETURNING 1
	) UPDATE {s}.period_runs SET due_at = DEFAULT WHERE root_id = $7::bigint AND EXISTS (TABLE skipped)`

// ReplaceRun replaces the record of a period by that of the skipped tick r, if root is still its current tree. A retry does not make
// that tree current again. The schedule must be locked, and tx must not wait for a job afterward.
func ReplaceRun(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string, r Record, root tree.ID) error {
	return db.ExecTx(ctx, tx, replaceRunSQL, schedule, r.Start, int32(r.Position), string(r.Kind), r.Reason, r.Tick, int64(root))
}

// expectAgainSQL uses periods_pkey. It locks only periods that were given up.
const expectAgainSQL = `UPDATE {s}.periods SET given_up_at = NULL, given_up_by = NULL, given_up_why = NULL WHERE ctid = ANY (ARRAY(
	SELECT (SELECT ctid FROM {s}.periods p WHERE (schedule, ` + oldestFirst + `) = ($1::text, u.starts_at, u.position, u.kind)
		AND given_up_at IS NOT NULL) FROM unnest($2::text[], $3::timestamptz[], $4::integer[]) AS u(kind, starts_at, position)))`

// ExpectAgain ends the decision to give up periods whose ticks have now come, because it was about an earlier run. The schedule must
// be locked, and tx must not wait for a job afterward.
func ExpectAgain(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string, keys []Key) error {
	if len(keys) == 0 {
		return nil
	}
	return db.ExecTx(ctx, tx, expectAgainSQL, keyArgs(schedule, keys)...)
}

func keyArgs(schedule string, keys []Key) []any {
	return []any{
		schedule, pgdb.Column(keys, func(k Key) string { return string(k.Kind) }), pgdb.Column(keys, func(k Key) time.Time { return k.Start }),
		pgdb.Column(keys, func(k Key) int32 { return int32(k.Position) }),
	}
}

// giveUpSQL locks periods in the order of periods_pkey.
const giveUpSQL = `WITH locked AS MATERIALIZED (
		SELECT p.* FROM (SELECT * FROM unnest($2::text[], $3::timestamptz[], $4::integer[]) AS p(kind, starts_at, position)
			ORDER BY ` + oldestFirst + `) u
		CROSS JOIN LATERAL (SELECT ` + oldestFirst + ` FROM {s}.periods p
			WHERE (p.schedule, ` + oldestFirst + `) = ($1::text, u.starts_at, u.position, u.kind)
				AND p.missing AND p.state NOT IN ('queued', 'running') FOR UPDATE) p
	), changed AS (
		UPDATE {s}.periods p SET given_up_at = now(), given_up_by = $5::text, given_up_why = $6::text, changed_at = now() FROM locked u
		WHERE p.schedule = $1::text AND p.starts_at = ANY (ARRAY[u.starts_at]) AND p.position = ANY (ARRAY[u.position])
			AND p.kind = ANY (ARRAY[u.kind]) RETURNING ` + oldestFirst + `
	) SELECT * FROM changed ORDER BY 1, 2`

// GiveUp records that nobody will make up those of the periods that are missing and not live, and returns them. The schedule must be
// locked, and tx must not wait for a job afterward.
func GiveUp(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string, keys []Key, by storetype.By) ([]Key, error) {
	targets := func(k *Key) []any { return []any{utc{&k.Start}, &k.Position, &k.Kind} }
	return collect(ctx, db, tx, targets, giveUpSQL, append(keyArgs(schedule, keys), by.Actor, by.Reason)...)
}
