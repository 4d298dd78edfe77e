package claim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
)

// Limit restricts the jobs with one key (tree.Limit), across all processes and queues.
type Limit struct {
	// MaxRunning is the maximum number of concurrent jobs. Zero means no limit.
	MaxRunning int
	// Rate is the maximum average number of starts per second. Zero means no limit.
	Rate float64
	// Burst is how many jobs may start at once after an idle period, at least 1. Zero means max(1, Rate).
	Burst float64
}

// Bounds of a Limit.
const (
	MaxLimitRunning = 1_000_000
	MaxLimitRate    = jobsql.MaxRate // per second; the minimum is one per day
)

// Check reports what is wrong with the limit, or nil.
func (l Limit) Check() error {
	const minRate = 1.0 / 86_400
	switch {
	case l.MaxRunning < 0 || l.MaxRunning > MaxLimitRunning:
		return fmt.Errorf("coppice: max running %d is outside 0 to %d", l.MaxRunning, MaxLimitRunning)
	case l.Rate != 0 && !(l.Rate >= minRate && l.Rate <= MaxLimitRate): // written so that NaN fails
		return fmt.Errorf("coppice: rate %v is outside one a day to %d a second", l.Rate, MaxLimitRate)
	case l.Burst != 0 && !(l.Burst >= 1 && l.Burst <= MaxLimitRate):
		return fmt.Errorf("coppice: burst %v is outside 1 to %d", l.Burst, MaxLimitRate)
	case l.MaxRunning == 0 && l.Rate == 0:
		return fmt.Errorf("coppice: a limit needs a number of running jobs or a rate; to lift one, delete it")
	}
	return nil
}

// WithDefaults returns the limit with a zero Burst replaced by its default.
func (l Limit) WithDefaults() Limit {
	if l.Burst == 0 {
		l.Burst = math.Max(1, l.Rate)
	}
	return l
}

// capacity returns how many jobs could start at once.
func (l Limit) capacity() int {
	capacity := cmp.Or(l.MaxRunning, MaxLimitRunning)
	if l.Rate > 0 {
		return min(capacity, int(l.Burst))
	}
	return capacity
}

// columns returns the arguments of setLimitSQL after the key.
func (l Limit) columns() []any {
	return []any{pgdb.OrNull(int32(l.MaxRunning)), pgdb.OrNull(l.Rate), l.Burst}
}

// These statements use limits_pkey.
const (
	limitSQL = `SELECT coalesce(max_running, 0), coalesce(rate, 0), burst FROM {s}.limits WHERE key = $1::text`

	setLimitSQL = `INSERT INTO {s}.limits AS l (key, max_running, rate, burst, tokens, rate_lowered_at)
	VALUES ($1::text, $2::integer, $3::double precision, $4::double precision, $4::double precision, clock_timestamp())
	ON CONFLICT (key) DO UPDATE SET max_running = $2::integer, rate = $3::double precision, burst = $4::double precision,
		tokens = CASE WHEN l.rate IS NULL THEN $4::double precision ELSE least($4::double precision, ` + jobsql.BucketTokens + `) END,
		rate_lowered_at = CASE WHEN l.rate <= $3::double precision AND l.burst <= $4::double precision
			THEN l.rate_lowered_at ELSE clock_timestamp() END,
		refilled_at = clock_timestamp(), retry_at = NULL, retry_queue = NULL
	WHERE (l.max_running, l.rate, l.burst) IS DISTINCT FROM ($2::integer, $3::double precision, $4::double precision)`
)

// SetLimit sets the limit for a key, effective from the next claim; running jobs are unaffected. A rate's token bucket
// starts full. Setting the same limit again changes nothing. Locks: the limit's row; then, in chunks by ascending id,
// the key's parked jobs, which become claimable again.
func SetLimit(ctx context.Context, db *pgdb.DB, key string, limit Limit, by storetype.By) error {
	if err := limit.Check(); err != nil {
		return err
	}
	limit = limit.WithDefaults()
	changed, err := changeLimit(ctx, db, key, limit.capacity(), by, "limit_set", setLimitSQL, limit.columns()...)
	if changed && err == nil {
		outwaitAdmissions(ctx, db, keyExceededSQL, key, int32(limit.MaxRunning), limit.Rate > 0)
	}
	return err
}

// LimitOf returns a key's limit, or the zero value if it has none. It uses limits_pkey and takes no locks.
func LimitOf(ctx context.Context, db *pgdb.DB, key string) (l Limit, err error) {
	err = db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{
		SQL: db.SQL(limitSQL), Args: []any{key},
		Rows: pgdb.ScanRow(&l.MaxRunning, &l.Rate, &l.Burst),
	})
	if err != nil {
		return l, fmt.Errorf("read the limit %q: %w", key, err)
	}
	return l, nil
}

// DeleteLimit lifts the limit of a key. It returns false if there was none. Locks: as SetLimit.
func DeleteLimit(ctx context.Context, db *pgdb.DB, key string, by storetype.By) (bool, error) {
	return changeLimit(ctx, db, key, math.MaxInt32, by, "limit_delete", `DELETE FROM {s}.limits WHERE key = $1::text`)
}

// changeLimit changes a limit's row, writes the audit, and unparks as many of the key's jobs as could start.
func changeLimit(
	ctx context.Context, db *pgdb.DB, key string, capacity int, by storetype.By, action, change string, args ...any,
) (changed bool, err error) {
	if err := validate.Key(key); err != nil {
		return false, fmt.Errorf("coppice: limit key %w", err)
	}
	if err := by.Check(); err != nil {
		return false, err
	}
	err = db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
		changed, err = changeLimitTx(ctx, db, tx, key, by, action, change, args...)
		return err
	})
	if err == nil && changed {
		err = useNewLimit(ctx, db, key, capacity)
	}
	if err != nil {
		return changed, fmt.Errorf("%s %q: %w", action, key, err)
	}
	return changed, nil
}

// changeLimitTx is the transaction of changeLimit.
func changeLimitTx(ctx context.Context, db *pgdb.DB, tx pgx.Tx, key string, by storetype.By, action, change string, args ...any) (changed bool, _ error) {
	before, err := limitJSON(ctx, db, tx, key)
	if err != nil {
		return false, err
	}
	tag, err := tx.Exec(ctx, db.SQL(change), append([]any{key}, args...)...)
	if err != nil || tag.RowsAffected() == 0 {
		return false, err
	}
	after, err := limitJSON(ctx, db, tx, key)
	if err != nil {
		return false, err
	}
	_, err = tx.Exec(ctx, db.SQL(`
		INSERT INTO {s}.audit (action, actor, reason, detail)
		VALUES ($1::text, $2::text, $3::text, json_build_object('key', $4::text, 'before', $5::text::json, 'after', $6::text::json))`),
		action, by.Actor, pgdb.OrNull(by.Reason), key, before, after)
	return true, err
}

// useNewLimit unparks up to capacity jobs of a key whose limit has changed, and wakes their workers.
func useNewLimit(ctx context.Context, db *pgdb.DB, key string, capacity int) error {
	woken, err := unparkKey(ctx, db, key, capacity)
	if len(woken) > 0 {
		_ = notify.Wake(ctx, db, woken) // if this fails, the next poll finds the jobs
	}
	return err
}

// unparkKey unparks the first capacity jobs of a limit key in each queue, using jobs_limit_parked.
func unparkKey(ctx context.Context, db *pgdb.DB, key string, capacity int) (woken []string, err error) {
	var ids []int64
	lock := claimLockStep(db) // a claim may be parking jobs by the old limit
	err = db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, lock, pgdb.Step{
		SQL: db.SQL(`SELECT p.id FROM (SELECT $1::text AS limit_key) k CROSS JOIN LATERAL (` + parkedQueues + `) q CROSS JOIN LATERAL (
				SELECT j.id FROM {s}.jobs j WHERE j.limit_key = k.limit_key AND j.queue = q.queue AND ` + jobsql.ParkedForLimit + `
				ORDER BY j.priority, j.run_at, j.id LIMIT $2::integer) p`),
		Args: []any{key, int32(capacity)},
		Rows: pgdb.ScanRows(&ids, pgx.RowTo[int64]),
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(ids)
	unparked := newUnparkedQueues()
	for chunk := range slices.Chunk(ids, jobsql.UpdateChunk) {
		err = db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, lock, pgdb.Step{
			SQL: db.SQL(`WITH next AS MATERIALIZED (SELECT unnest($1::bigint[]) AS id), ` + unparkNext), Args: []any{chunk},
			Rows: unparked.scan,
		})
		if err != nil {
			break
		}
	}
	return slices.Sorted(maps.Keys(unparked.woken)), err
}

// limitJSON returns the limit of a key as JSON for the audit log, or nil if it has none. Locks: the key's row.
func limitJSON(ctx context.Context, db *pgdb.DB, tx pgx.Tx, key string) (limit *string, err error) {
	err = tx.QueryRow(ctx, db.SQL(`SELECT json_build_object('max_running', max_running, 'rate', rate, 'burst', burst)::text
		FROM {s}.limits WHERE key = $1::text FOR UPDATE`), key).Scan(&limit)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	return limit, err
}

// LimitQueue limits a queue's concurrency across all processes, effective from the next claim; 0 removes the limit.
// Running jobs are unaffected. Locks: the queue's row.
func LimitQueue(ctx context.Context, db *pgdb.DB, name string, maxRunning int, by storetype.By) (bool, error) {
	if maxRunning < 0 || maxRunning > MaxLimitRunning {
		return false, fmt.Errorf("coppice: max running %d is outside 0 to %d", maxRunning, MaxLimitRunning)
	}
	changed, err := queues.Update(ctx, db, name, by, "queue_limit", `
		INSERT INTO {s}.queues AS q (name, max_running) VALUES ($1::text, $2::integer)
		ON CONFLICT (name) DO UPDATE SET max_running = $2::integer WHERE q.max_running IS DISTINCT FROM $2::integer
		RETURNING true`, name, pgdb.OrNull(int32(maxRunning)))
	if changed {
		_ = notify.Wake(ctx, db, []string{name}) // there may be more capacity
	}
	if changed && maxRunning > 0 {
		outwaitAdmissions(ctx, db, queueExceededSQL, name, int32(maxRunning))
	}
	return changed, err
}

// limitUse counts Running and Parked of the key l.key.
const limitUse = `(SELECT count(*) FROM {s}.jobs j WHERE j.limit_key = l.key AND j.state = 'running'),
	(SELECT count(*) FROM (SELECT FROM {s}.jobs j WHERE j.limit_key = l.key AND ` + jobsql.ParkedForLimit + ` LIMIT 1000) p)`

// LimitUse counts the jobs of a key as [storetype.LimitRow] does, whether it has a limit or not. It uses jobs_limit_running and
// jobs_limit_parked, and takes no locks.
func LimitUse(ctx context.Context, db *pgdb.DB, key string) (running, parked int, err error) {
	if err := jobsql.CheckSearchTerm("key", key); err != nil {
		return 0, 0, fmt.Errorf("count jobs of a limit: %w", err)
	}
	use, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[int],
		`SELECT unnest(ARRAY[`+limitUse+`]) FROM (SELECT $1::text AS key) l`, key)
	if err != nil {
		return 0, 0, fmt.Errorf("count jobs of limit %q: %w", key, err)
	}
	return use[0], use[1], nil
}

// Limits lists up to limit rows for keys greater than after, in key order; "" starts at the first. It uses limits_pkey,
// jobs_limit_running and jobs_limit_parked, and takes no locks. Errors: [jobsql.ErrBadFilter].
func Limits(ctx context.Context, db *pgdb.DB, after string, limit int) ([]storetype.LimitRow, error) {
	if err := jobsql.CheckSearchTerm("key", after); err != nil {
		return nil, fmt.Errorf("list limits: %w", err)
	}
	out, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[storetype.LimitRow], `
		SELECT l.key, coalesce(l.max_running, 0), coalesce(l.rate, 0), l.burst,
			CASE WHEN l.rate IS NULL THEN 0 ELSE `+jobsql.BucketTokens+` END,
			greatest(coalesce(`+pgdb.Nanos("l.retry_at - clock_timestamp()")+`, 0), 0),
			`+limitUse+`
		FROM {s}.limits l WHERE l.key > $1::text ORDER BY l.key LIMIT $2::integer`, after, int32(min(max(limit, 1), jobsql.MaxPage)))
	if err != nil {
		return nil, fmt.Errorf("list limits: %w", err)
	}
	return out, nil
}
