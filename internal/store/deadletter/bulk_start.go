package deadletter

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	// namedSQL lists the dead letters among the given ids, oldest first, using dead_jobs_pkey. It takes no locks.
	namedSQL = `SELECT d.id FROM (SELECT DISTINCT unnest($1::bigint[]) AS id) u
		CROSS JOIN LATERAL (SELECT id, failed_at FROM {s}.dead_jobs d WHERE d.id = u.id AND d.failed_at < now() OFFSET 0) d
		ORDER BY d.failed_at, d.id`
	// startBulkSQL writes the operation's row and the audit. The filter is copied verbatim, because nulls in its args
	// are significant.
	startBulkSQL = `WITH made AS (
			INSERT INTO {s}.bulks (kind, state, actor, reason, filter, ids, options, pace, canary_trees, canary_share, canary_ms,
				stop_share, stop_after, matched, refused, refused_by, refusals, chunk)
			VALUES ($1::text, $2::text, $3::text, $4::text, $19::json, $6::bigint[], $7::json, $8::double precision, $9::integer,
				$10::double precision, $11::bigint, $12::double precision, $13::integer, $14::bigint, $15::bigint, $16::json, $17::json, $18::integer)
			RETURNING id
		), noted AS (
			INSERT INTO {s}.audit (action, queue, actor, reason, detail)
			SELECT 'bulk_start', $5::json ->> 'queue', $3::text, $4::text, (left(json_strip_nulls(json_build_object('bulk', id, 'kind', $1::text, 'matched', $14::bigint,
				'named', cardinality($6::bigint[]), 'options', $7::json, 'pace', $8::double precision,
				'canary_trees', $9::integer, 'stop_share', $12::double precision))::text, -1) || coalesce(',"filter":' || $5::text, '') || '}')::json FROM made
		)
		SELECT id FROM made`
)

// StartBulk starts a bulk operation (docs/internals-dlq.md, Bulks). It only counts the matches and writes a row;
// [StepBulk], which reapers call, does the work. Jobs that die at or after the start are excluded. The tree of a
// filter's ParentID is looked up now and stored with the filter. Named entries that are not dead letters are refused
// immediately.
//
// Errors: [ErrAll], [jobsql.ErrBadFilter]. Locks: none. The count reads every match, using the same index as
// [DeadLetters].
func StartBulk(ctx context.Context, db *pgdb.DB, p BulkSpec, by jobsql.By) (*Bulk, error) {
	p, err := p.checked()
	if err == nil {
		err = by.Check()
	}
	var b *bulkRow
	if err == nil {
		err = db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, func(tx pgx.Tx) error {
			id, err := startBulk(ctx, db, tx, p, by)
			if err == nil {
				b, err = readBulk(ctx, db, tx, bulkSQL, id) // before the commit, so a started operation is not an error
			}
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("start a bulk operation: %w", err)
	}
	return &b.Bulk, nil
}

func startBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, p BulkSpec, by jobsql.By) (id BulkID, err error) {
	b := &bulkRow{Bulk: Bulk{State: BulkRunning, RefusedBy: map[RefusedBecause]int64{}, Refusals: []Refusal{}}}
	var named []int64
	var filter, stored []byte
	if len(p.IDs) > 0 {
		if named, err = nameEntries(ctx, db, tx, p.IDs, b); err != nil {
			return 0, err
		}
		b.Matched = int64(len(named))
	} else {
		if err = locate(ctx, db, tx, &p.Filter); err != nil {
			return 0, err
		}
		if filter, stored, err = encodeBulkFilter(tx.Conn(), p.Filter); err != nil {
			return 0, err
		}
		if b.Matched, err = countMatching(ctx, db, tx, p.Filter); err != nil {
			return 0, err
		}
	}
	options, err := json.Marshal(p.Options)
	if err != nil {
		return 0, err
	}
	refusedBy, refusals, _, err := b.lists()
	if err != nil {
		return 0, err
	}
	args := []any{
		string(p.Kind), string(BulkRunning), by.Actor, pgdb.OrNull(by.Reason), pgdb.OrNull(string(filter)), named, string(options), pgdb.OrNull(p.Pace),
		nil, nil, nil, nil, nil, b.Matched, b.Refused, refusedBy, refusals, bulkFirst, pgdb.OrNull(string(stored)),
	}
	if c := p.Canary; c != nil {
		args[1], args[8], args[9], args[10] = string(BulkCanary), c.Trees, c.Share, pgdb.Millis(c.Within)
	}
	if c := p.Stop; c != nil {
		args[11], args[12] = c.Share, c.After
	}
	err = tx.QueryRow(ctx, db.SQL(startBulkSQL), args...).Scan(&id)
	return id, err
}

// nameEntries lists the named entries that are dead, and refuses the others.
func nameEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, ids []tree.ID, b *bulkRow) ([]int64, error) {
	asked := make([]int64, len(ids))
	for i, id := range ids {
		asked[i] = int64(id)
	}
	named, err := db.QueryIDsTx(ctx, pgdb.PgxTx(tx), namedSQL, asked)
	if err != nil {
		return nil, err
	}
	seen := make(map[int64]bool, len(ids))
	for _, id := range named {
		seen[id] = true
	}
	var missing []int64
	for _, id := range asked {
		if !seen[id] {
			seen[id] = true
			missing = append(missing, id)
		}
	}
	refused, err := refuseMissing(ctx, db, pgdb.PgxTx(tx), missing)
	b.refuse(refused)
	if named == nil {
		named = []int64{}
	}
	return named, err
}

// countMatching counts the matches that died before this transaction began.
func countMatching(ctx context.Context, db *pgdb.DB, tx pgx.Tx, f DeadFilter) (n int64, err error) {
	var now time.Time
	if err := tx.QueryRow(ctx, `SELECT now()`).Scan(&now); err != nil {
		return 0, err
	}
	f.before(now)
	text, args, err := f.placed(f.deadFrom("count(*)")).ToSql()
	if err == nil && f.narrow() {
		_, err = tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.FixedPlan}.Settings())
	}
	if err != nil {
		return 0, err
	}
	err = tx.QueryRow(ctx, db.SQL(text), args...).Scan(&n)
	return n, err
}

// before narrows a filter to what died before a moment.
func (f *DeadFilter) before(at time.Time) {
	if f.FailedBefore.IsZero() || at.Before(f.FailedBefore) {
		f.FailedBefore = at
	}
}
