package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
)

const (
	startBulkSQL = `INSERT INTO {s}.bulks (kind, state, actor, reason, filter, ids, options, pace, canary_trees, canary_share, canary_ms,
			stop_share, stop_after, matched, refused, refused_by, refusals, chunk, owner)
		VALUES ($1::text, $2::text, $3::text, $4::text, $5::json, $6::bigint[], $7::json, $8::double precision, $9::integer,
			$10::double precision, $11::bigint, $12::double precision, $13::integer, 0, $14::bigint, $15::json, $16::json, $17::integer, $18::text)
		RETURNING id`
	// auditBulkSQL completes the new row (bulks_pkey), and audits the start. The filter $3 is copied verbatim, because nulls in its args
	// are significant.
	auditBulkSQL = `WITH started AS (UPDATE {s}.bulks SET matched = $2::bigint WHERE id = $1::bigint RETURNING *)
		INSERT INTO {s}.audit (action, queue, actor, reason, detail)
		SELECT 'bulk_start', $3::json ->> 'queue', actor, reason,
			(left(json_strip_nulls(json_build_object('bulk', id, 'kind', kind, 'matched', matched,
			'named', cardinality(ids), 'options', options, 'pace', pace,
			'canary_trees', canary_trees, 'stop_share', stop_share))::text, -1)
				|| coalesce(',"filter":' || $3::text, '') || '}')::json FROM started`
)

// Start starts a bulk operation (docs/internals/dead-letters.md, Bulks). It only writes a row, and the ids of the matches;
// [Step], which reapers call, does the work. Jobs that die at or after the start are excluded. The tree of a
// filter's ParentID is looked up now and stored with the filter. Named entries that are not dead letters are refused
// immediately.
//
// Errors: [deadletter.ErrAll], [jobsql.ErrBadFilter], [deadletter.ErrTooManyMatches]. Locks: a retry waits for
// purges ([deadletter.AwaitPurges]). The count reads every match, using the same index as [deadletter.DeadLetters].
func Start(ctx context.Context, db *pgdb.DB, p Spec, by storetype.By) (*Bulk, error) {
	p, err := p.checked()
	if err == nil {
		err = by.Check()
	}
	if err == nil {
		err = p.prepare(ctx, db)
	}
	if err == nil {
		err = p.checkStrict(ctx, db)
	}
	if err != nil {
		return nil, fmt.Errorf("start a bulk operation: %w", err)
	}
	return create(ctx, db, func(tx pgx.Tx) (ID, error) { return startBulk(ctx, db, tx, p, by, 0) })
}

// prepare reads what the start needs before its transaction.
func (p *Spec) prepare(ctx context.Context, db *pgdb.DB) error {
	if p.Kind == KindDelete {
		if err := deadletter.CheckExclusions(ctx, db, p.Filter); err != nil {
			return err
		}
	}
	err := deadletter.Prepare(ctx, db, &p.Filter)
	if err != nil {
		return err
	}
	selected := p.Filter
	if len(p.IDs) > 0 {
		selected = deadletter.DeadFilter{IDs: p.IDs}
	}
	p.Options, err = deadletter.Compare(ctx, db, selected, p.Options, nil)
	return err
}

// create runs the insert of an operation, and reads it back before the commit, so that a started operation is not an error.
func create(ctx context.Context, db *pgdb.DB, insert func(pgx.Tx) (ID, error)) (*Bulk, error) {
	var b *bulkRow
	err := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, func(tx pgx.Tx) error {
		id, err := insert(tx)
		if err == nil {
			b, err = readBulk(ctx, db, tx, bulkSQL, id)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("start a bulk operation: %w", err)
	}
	return &b.Bulk, nil
}

func startBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, p Spec, by storetype.By, given ID) (id ID, err error) {
	isRetry := p.Kind == KindRetry
	if isRetry {
		if err := deadletter.AwaitPurges(ctx, db, tx); err != nil {
			return 0, err
		}
	}
	b := &bulkRow{}
	var named []int64
	var filter, stored []byte
	var refused []deadletter.Refusal
	if len(p.IDs) > 0 {
		named, refused, err = deadletter.FindNamed(ctx, db, pgdb.PgxTx(tx), p.IDs)
		b.Matched = int64(len(named))
	} else if err = deadletter.PinAtStart(ctx, db, tx, &p.Filter); err == nil {
		filter, stored, err = deadletter.EncodeFilter(p.Filter)
	}
	if err != nil {
		return 0, err
	}
	b.refuse(refused)
	options, err := json.Marshal(p.Options)
	if err != nil {
		return 0, err
	}
	refusedBy, refusals, _, err := b.encodeLists()
	if err != nil {
		return 0, err
	}
	args := []any{
		string(p.Kind), string(StateRunning), by.Actor, pgdb.OrNull(by.Reason), pgdb.OrNull(string(stored)), named, string(options),
		pgdb.OrNull(p.Pace), nil, nil, nil, nil, nil, // the canary and the stop condition follow
		b.Refused, refusedBy, refusals, firstStepSize, pgdb.OrNull(p.Owner),
	}
	if c := p.Canary; c != nil {
		args[1], args[8], args[9], args[10] = string(StateCanary), c.Trees, c.Share, pgdb.Millis(c.Within)
	}
	if c := p.Stop; c != nil {
		args[11], args[12] = c.Share, c.After
	}
	text, args := withID(startBulkSQL, given, args...)
	err = tx.QueryRow(ctx, db.SQL(text), args...).Scan(&id)
	switch {
	case err != nil:
	case len(p.IDs) == 0:
		b.Matched, err = deadletter.StoreMatches(ctx, db, tx, &p.Filter, id, isRetry)
	case isRetry:
		err = deadletter.SpareNamed(ctx, db, tx, id, named)
	}
	if err := cmp.Or(err, deadletter.CheckMatched(b.Matched, p.MaxMatched)); err != nil {
		return 0, err
	}
	_, err = tx.Exec(ctx, db.SQL(auditBulkSQL), int64(id), b.Matched, pgdb.OrNull(string(filter)))
	if err == nil {
		err = deadletter.SaveComparison(ctx, db, pgdb.PgxTx(tx), id, p.Options)
	}
	if err == nil && isRetry {
		_, err = tx.Exec(ctx, db.SQL(trackOutcomesSQL), int64(id))
	}
	return id, err
}

// Pause pauses a bulk operation until it is resumed or cancelled. It waits for a step in progress to finish. It
// returns false and changes nothing if the operation is already paused or has ended. Errors: [ErrNoBulk]. Locks: the
// operation's row.
func Pause(ctx context.Context, db *pgdb.DB, id ID, by storetype.By) (bool, error) {
	return setBulkState(ctx, db, id, by, "bulk_pause", `state = 'paused'`, `state IN ('running', 'canary')`)
}

// Resume resumes a paused bulk operation. A canary's time limit keeps running during a pause. It returns false and
// changes nothing if the operation is not paused. Errors and locks: as Pause.
func Resume(ctx context.Context, db *pgdb.DB, id ID, by storetype.By) (bool, error) {
	return setBulkState(ctx, db, id, by, "bulk_resume",
		`state = CASE WHEN canary_trees IS NULL OR canary_passed THEN 'running' ELSE 'canary' END`, `state = 'paused'`)
}

// Cancel ends a bulk operation without undoing its work. It returns false and changes nothing if the operation has
// already ended. Errors and locks: as Pause.
func Cancel(ctx context.Context, db *pgdb.DB, id ID, by storetype.By) (bool, error) {
	// The sums column also holds the stepState, which may be large. Only the keys of Sums and the number of children are kept.
	keep, err := json.Marshal(dlqtype.BulkSums{})
	if err != nil {
		return false, fmt.Errorf("bulk_cancel %d: %w", id, err)
	}
	return setBulkState(ctx, db, id, by, "bulk_cancel", `state = 'cancelled', finished_at = clock_timestamp(), filter = `+deadletter.EndedFilter+`,
		sums = (SELECT coalesce(json_object_agg(key, value), '{}') FROM json_each(sums) WHERE $6::text::jsonb ? key OR key = 'children')`,
		`finished_at IS NULL`, string(keep))
}

// setBulkState changes the state, by the primary key, and writes the audit if that changed anything. more are the
// parameters from $6 on.
func setBulkState(ctx context.Context, db *pgdb.DB, id ID, by storetype.By, action, set, where string, more ...any) (bool, error) {
	if err := by.Check(); err != nil {
		return false, err
	}
	to := map[string]State{"bulk_pause": StatePaused, "bulk_resume": StateRunning, "bulk_cancel": StateCancelled}[action]
	switch rows, err := readParts(ctx, db, id); {
	case err != nil:
		return false, err
	case rows != nil:
		return rows.setState(ctx, to, by)
	}
	text := `WITH changed AS (
			UPDATE {s}.bulks SET why = NULL, ` + set + ` WHERE id = $1::bigint AND ` + where + `
			RETURNING id, least(matched, done + coalesce((sums ->> 'along')::bigint, 0)) AS done, filter ->> 'queue' AS queue
		), audited AS (
			INSERT INTO {s}.audit (action, queue, actor, reason, detail)
			SELECT $2::text, queue, $3::text, $4::text,
				json_strip_nulls(json_build_object('bulk', id, 'done', done, 'lifted', $5::text::json)) FROM changed
		)
		SELECT EXISTS (SELECT FROM changed), EXISTS (SELECT FROM {s}.bulks WHERE id = $1::bigint)`
	changed, exists := false, false
	err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
		var lifted string
		if to == StateRunning {
			if lifted, err = pauses.AsJSON(pauses.OfBulk(ctx, db, pgdb.PgxTx(tx), int64(id))); err != nil {
				return err
			}
		}
		args := append([]any{int64(id), action, by.Actor, pgdb.OrNull(by.Reason), pgdb.OrNull(lifted)}, more...)
		var isRerun bool
		for _, onTable := range []string{text, forJobBulks(text), forRerunBulks(text)} {
			isRerun = onTable == forRerunBulks(text)
			if err = tx.QueryRow(ctx, db.SQL(onTable), args...).Scan(&changed, &exists); err != nil || exists {
				break
			}
		}
		if err == nil && changed && action == "bulk_cancel" {
			err = dropRest(ctx, db, tx, id, isRerun)
		}
		return err
	})
	if err == nil && !exists {
		err = ErrNoBulk
	}
	if err != nil {
		return false, fmt.Errorf("%s %d: %w", action, id, err)
	}
	return changed, nil
}

// purgeBulksSQL examines the oldest bulk operations (bulks_pkey, SKIP LOCKED). An unfinished one stays and does not
// block the rest of the batch. It takes locks only if a row has expired. It also deletes the child
// counts that no step consumed (bulk_children_pkey), and any entries that an ended operation has left (job_bulk_entries_pkey).
const purgeBulksSQL = `WITH old AS MATERIALIZED (
		SELECT id, finished_at FROM {s}.bulks
		WHERE (SELECT min(finished_at) FROM (SELECT finished_at FROM {s}.bulks ORDER BY id LIMIT $2::integer) o)
			< now() - $1::bigint * interval '1 microsecond'
		ORDER BY id LIMIT $2::integer FOR UPDATE SKIP LOCKED
	), deleted_entries AS (
		DELETE FROM {s}.job_bulk_entries WHERE bulk_id = ANY (ARRAY(SELECT id FROM old WHERE finished_at IS NOT NULL))
	), deleted_counts AS (
		DELETE FROM {s}.bulk_children WHERE bulk_id = ANY (ARRAY(SELECT id FROM old
			WHERE finished_at < now() - $1::bigint * interval '1 microsecond'))
	)
	DELETE FROM {s}.bulks b USING old o WHERE b.id = o.id AND o.finished_at < now() - $1::bigint * interval '1 microsecond'`

// Purge deletes up to 1,000 operations of each table that ended more than keep ago, and returns their number.
// If keep is zero or negative, they are kept forever. Any number of processes may call it concurrently. Locks: the
// oldest rows, SKIP LOCKED.
func Purge(ctx context.Context, db *pgdb.DB, keep time.Duration) (removed int, err error) {
	if keep <= 0 {
		return 0, nil
	}
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		removed = 0
		for _, text := range []string{purgeBulksSQL, forJobBulks(purgeBulksSQL), forRerunBulks(purgeBulksSQL)} {
			tag, err := tx.Exec(ctx, db.SQL(text), pgdb.MicrosUp(keep), int32(pgdb.PurgeChunk))
			if err != nil {
				return err
			}
			removed += int(tag.RowsAffected())
		}
		_, err := tx.Exec(ctx, db.SQL(purgeOutcomesSQL))
		if err == nil {
			_, err = tx.Exec(ctx, db.SQL(deadletter.PurgeComparisonsSQL))
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("purge bulk operations: %w", err)
	}
	return removed, nil
}
