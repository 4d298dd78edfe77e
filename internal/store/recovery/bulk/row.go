package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// bulkRow is a bulk operation with the internal state of its steps.
type bulkRow struct {
	Bulk
	now       time.Time           // database time when the row was read
	cursor    *deadletter.DeadKey // the last entry processed; nil: none
	pacedAt   time.Time           // when tokens was last refilled
	tokens    float64             // the pace's token bucket; negative after a large tree
	canaryAt  *time.Time          // when the canary's last tree was restored; nil: not yet
	checkedAt *time.Time          // when deaths were last counted; nil: never
	stepSize  int                 // entries in the next step, unless the pace allows fewer
	canary    []int64             // the canary's trees; one appears for each dead letter that counts, if those count singly
	carried   stepState
	idle      bool   // this step found only locked entries
	span      *span  // nil: it is not part of an operation on a cluster
	others    others // set for a step
}

// stepState is the state, besides the cursor, that is passed between steps. It is stored in the sums column and cleared
// when the operation ends, except for Children.
type stepState struct {
	// DetachedTrees lists trees detached from the filter's tree that still had dead letters, which may yet be processed.
	DetachedTrees []int64 `json:"apart,omitempty"`
	// PartialTrees lists recent large trees in which a step left dead letters beyond its own entries, such as orphans or,
	// with Only, jobs that were not entries.
	PartialTrees []int64 `json:"met,omitempty"`
	// FailedTrees lists recent large trees whose restore failed. Their other entries fail without another try.
	FailedTrees []int64 `json:"given_up,omitempty"`
	// Divided is the tree that is returning in parts. Undivided is the last one of which no part could be restored.
	Divided   *dividedTree `json:"divided,omitempty"`
	Undivided int64        `json:"undivided,omitempty"`
	// CanarySucceeded and CanaryFailed are the elements of bulkRow.canary that had passed and failed at the last check.
	CanarySucceeded []int64 `json:"through,omitempty"`
	CanaryFailed    []int64 `json:"lost,omitempty"`
	// CanarySkipped are the trees of CanarySucceeded that did no work.
	CanarySkipped []int64 `json:"canary_skipped,omitempty"`
	// CanaryRepeats counts the canaries that had only such trees, and CanaryOffset is [Bulk.Tried] when the canary was last widened.
	CanaryRepeats int `json:"canary_repeats,omitempty"`
	CanaryOffset  int `json:"canary_offset,omitempty"`
	// CanaryAncestors lists the already live ancestors of the canary's jobs, by ascending id, at most maxCanaryAncestors.
	CanaryAncestors []int64 `json:"above,omitempty"`
	// CanaryRounds has the round in which the canary found a finalizer, if that was not the first.
	CanaryRounds map[int64]int `json:"canary_rounds,omitempty"`
	// CanaryIsAll means that the canary has taken the last entry, so the operation is done when it passes.
	CanaryIsAll bool `json:"canary_is_all,omitempty"`
	// Children counts the jobs that the retry has gained, except those that are still in bulk_children.
	Children int64 `json:"children,omitempty"`
	// LimitRefusals lists recent entries refused with RefusedOften. The refusal is withdrawn if another entry restores the
	// tree.
	LimitRefusals []limitRefusal `json:"often,omitempty"`
	// Deferred is the work deferred because of locks, and Retrying the part of it now being processed. Retrying is nil
	// until all other entries have been processed.
	Deferred []deferral     `json:"later,omitempty"`
	Retrying *deferredBatch `json:"turn,omitempty"`
	// Locked counts the entries that an operation on live jobs has found locked since its last progress.
	Locked int64 `json:"locked,omitempty"`
	// NewestRun is the latest rerun that existed when a bulk rerun selected its trees.
	NewestRun tree.ID `json:"newest_run,omitempty"`
}

const (
	// bulkRowColumns selects a bulkRow from b, except for the number of deaths.
	bulkRowColumns = `b.id, b.kind, b.state, b.actor, coalesce(b.reason, ''), coalesce(b.why, ''), b.filter, b.options,
		coalesce(b.pace, 0), b.canary_trees, b.canary_share, b.canary_ms, b.stop_share, b.stop_after,
		b.started_at, b.finished_at, b.stepped_at, clock_timestamp(), b.matched, b.done, b.entries,
			b.trees, b.jobs, b.resumed, b.refused, b.failed,
		b.sums, b.refused_by, b.refusals, b.failures, b.canary, b.canary_passed,
		b.after_at, b.after_id, b.paced_at, b.tokens,
		b.canary_at, b.checked_at, b.chunk, coalesce(b.owner, ''), ` + outcomesColumn
	// currentDeaths adds up to 100,000 more recent deaths to the count made by the steps, using dead_jobs_bulk.
	currentDeaths = `greatest(b.died, b.died_before + (SELECT count(*) FROM (
		SELECT FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= b.died_from LIMIT 100000) d))`
	// These read the three tables of operations, which have the same columns and share their ids.
	bulksRows      = `SELECT ` + bulkRowColumns + `, ` + currentDeaths + ` FROM {s}.bulks b`
	jobBulksRows   = `SELECT ` + bulkRowColumns + `, b.died FROM {s}.job_bulks b`
	rerunBulksRows = `SELECT ` + bulkRowColumns + `, b.died FROM {s}.rerun_bulks b`
	// bulkSQL reads one operation by its primary key, without a lock. The next three lock it, unless it is already locked.
	bulkSQL = bulksRows + ` WHERE b.id = $1::bigint UNION ALL ` + jobBulksRows + ` WHERE b.id = $1::bigint
		UNION ALL ` + rerunBulksRows + ` WHERE b.id = $1::bigint`
	lockBulkSQL      = `SELECT ` + bulkRowColumns + `, b.died FROM {s}.bulks b WHERE b.id = $1::bigint FOR UPDATE OF b SKIP LOCKED`
	lockJobBulkSQL   = jobBulksRows + ` WHERE b.id = $1::bigint FOR UPDATE OF b SKIP LOCKED`
	lockRerunBulkSQL = rerunBulksRows + ` WHERE b.id = $1::bigint FOR UPDATE OF b SKIP LOCKED`
	// bulksSQL lists the newest, by the primary keys, without a lock.
	newestBulks = ` WHERE $1::bigint = 0 OR b.id < $1::bigint ORDER BY b.id DESC LIMIT $2::integer`
	bulksSQL    = `(` + bulksRows + newestBulks + `) UNION ALL (` + jobBulksRows + newestBulks + `)
		UNION ALL (` + rerunBulksRows + newestBulks + `) ORDER BY id DESC LIMIT $2::integer`
	// openBulksSQL lists the operations that need further steps, using each table's index of open ones, without a lock.
	openBulksSQL = `SELECT id FROM {s}.bulks WHERE state IN ('running', 'canary')
		UNION ALL SELECT id FROM {s}.job_bulks WHERE state IN ('running', 'canary')
		UNION ALL SELECT id FROM {s}.rerun_bulks WHERE state IN ('running', 'canary') ORDER BY id LIMIT $1::integer`
)

// forJobBulks returns a statement on bulks as the same statement on job_bulks.
func forJobBulks(text string) string { return strings.ReplaceAll(text, "{s}.bulks", "{s}.job_bulks") }

// forRerunBulks does the same for rerun_bulks.
func forRerunBulks(text string) string {
	return strings.ReplaceAll(text, "{s}.bulks", "{s}.rerun_bulks")
}

// onTable returns a statement on bulks for the table that has b.
func (b *bulkRow) onTable(text string) string {
	switch {
	case b.Live != nil:
		return forJobBulks(text)
	case b.Rerun != nil:
		return forRerunBulks(text)
	}
	return text
}

func scanBulk(row pgx.CollectableRow) (*bulkRow, error) {
	b := &bulkRow{}
	var filter, options, sums, refusedBy, refusals, failures, outcomes []byte
	var canaryTrees, stopAfter *int
	var canaryMS, afterID *int64
	var canaryShare, stopShare *float64
	var afterAt *time.Time
	var canary []int64
	err := row.Scan(&b.ID, &b.Kind, &b.State, &b.By.Actor, &b.By.Reason, &b.Why, &filter, &options, &b.Pace,
		&canaryTrees, &canaryShare, &canaryMS, &stopShare, &stopAfter,
		&b.StartedAt, (*zeronull.Timestamptz)(&b.FinishedAt), (*zeronull.Timestamptz)(&b.SteppedAt), &b.now,
		&b.Matched, &b.Done, &b.Entries, &b.Trees, &b.Jobs, &b.Resumed, &b.Refused, &b.Failed,
		&sums, &refusedBy, &refusals, &failures, &canary, &b.CanaryPassed,
		&afterAt, &afterID, &b.pacedAt, &b.tokens, &b.canaryAt, &b.checkedAt, &b.stepSize, &b.Owner, &outcomes, &b.Died)
	if err != nil {
		return nil, err
	}
	err = cmp.Or(b.decodeRequest(filter, options), decodeJSON(outcomes, &b.Outcomes), decodeJSON(sums, &b.Sums), decodeJSON(sums, &b.carried),
		decodeJSON(refusedBy, &b.RefusedBy), decodeJSON(refusals, &b.Refusals), decodeJSON(failures, &b.Failures))
	if err != nil {
		return nil, fmt.Errorf("bulk operation %d: %w", b.ID, err)
	}
	b.setCanary(canary)
	if afterAt != nil && afterID != nil {
		b.cursor = &deadletter.DeadKey{FailedAt: *afterAt, ID: tree.ID(*afterID)}
	}
	if canaryTrees != nil {
		b.Canary = &Canary{Trees: *canaryTrees, Share: *canaryShare, Within: time.Duration(*canaryMS) * time.Millisecond}
	}
	if stopShare != nil {
		b.Stop = &Stop{Share: *stopShare, After: *stopAfter}
	}
	b.Took = max(cmp.Or(b.FinishedAt, b.now).Sub(b.StartedAt), 0)
	return b, nil
}

// decodeRequest decodes the columns filter and options, whose types depend on the operation's kind.
func (b *bulkRow) decodeRequest(filter, options []byte) (err error) {
	switch b.Kind {
	case KindRetry, KindDelete:
		var stored struct {
			deadletter.RestoreOptions
			clusterOption
		}
		b.Filter, err = deadletter.DecodeFilter(filter)
		err = cmp.Or(err, deadletter.DecodeStored(options, &stored))
		b.Options, b.span = stored.RestoreOptions, stored.Span
	case KindRerun:
		var stored clusterOption
		b.Rerun = &dlqtype.RerunBulk{}
		err = cmp.Or(deadletter.DecodeStored(filter, b.Rerun), deadletter.DecodeStored(options, &stored))
		b.span = stored.Span
	default:
		var stored struct {
			dlqtype.JobBulk
			clusterOption
		}
		err = cmp.Or(deadletter.DecodeStored(options, &stored), deadletter.DecodeStored(filter, &stored.Filter))
		b.Live, b.span = &stored.JobBulk, stored.Span
	}
	return err
}

// clusterOption is what the options column of every kind has besides, if the operation spans a cluster.
type clusterOption struct {
	Span *span `json:"cluster"`
}

// decodeJSON decodes a column, unless it is NULL.
func decodeJSON(text []byte, into any) error {
	if len(text) == 0 {
		return nil
	}
	return json.Unmarshal(text, into)
}

// readBulk reads or locks one operation. It returns ErrNoBulk if there is no row, or it could not be locked.
func readBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, text string, id ID) (*bulkRow, error) {
	rows, err := tx.Query(ctx, db.SQL(text), int64(id))
	if err != nil {
		return nil, err
	}
	b, err := pgx.CollectExactlyOneRow(rows, scanBulk)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, ErrNoBulk
	}
	return b, err
}

// Get reads a bulk operation. Errors: [ErrNoBulk]. No locks.
func Get(ctx context.Context, db *pgdb.DB, id ID) (*Bulk, error) {
	switch rows, err := readParts(ctx, db, id); {
	case err != nil:
		return nil, err
	case rows != nil:
		return rows.sumWithOutcomes(ctx)
	}
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, scanBulk, bulkSQL, int64(id))
	if err == nil && len(found) == 0 {
		err = ErrNoBulk
	}
	if err != nil {
		return nil, fmt.Errorf("read bulk operation %d: %w", id, err)
	}
	return &found[0].Bulk, found[0].countRerunOutcomes(ctx, db)
}

// List lists bulk operations with ids below before, newest first; zero starts at the newest. limit is 1 to
// jobsql.MaxPage, or zero for jobsql.DefaultPage. It takes no locks.
func List(ctx context.Context, db *pgdb.DB, before ID, limit int) ([]Bulk, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, scanBulk, bulksSQL, int64(before), int32(jobsql.PageSize(limit)))
	if err != nil {
		return nil, fmt.Errorf("list bulk operations: %w", err)
	}
	for _, b := range found {
		if err := b.countRerunOutcomes(ctx, db); err != nil {
			return nil, err
		}
	}
	return pgdb.Column(found, func(b *bulkRow) Bulk { return b.Bulk }), nil
}

// ListOpen lists up to limit (1 to jobsql.MaxPage) bulk operations that need further steps, oldest first. It takes no locks,
// except to apply a request that a paused part in a cluster has missed.
func ListOpen(ctx context.Context, db *pgdb.DB, limit int) ([]ID, error) {
	followPaused(ctx, db)
	ids, err := pgdb.PollAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[ID], openBulksSQL, int32(min(max(limit, 1), jobsql.MaxPage)))
	if err != nil {
		return nil, fmt.Errorf("list open bulk operations: %w", err)
	}
	return ids, nil
}

// encodeLists encodes the refusals and failures for their JSON columns.
func (b *bulkRow) encodeLists() (refusedBy, refusals, failures string, err error) {
	encode := func(v any, empty string) string {
		text, encodeErr := json.Marshal(v)
		if err = errors.Join(err, encodeErr); string(text) == "null" {
			return empty
		}
		return string(text)
	}
	refusedBy, refusals, failures = encode(b.RefusedBy, "{}"), encode(b.Refusals, "[]"), encode(b.Failures, "[]")
	return refusedBy, refusals, failures, err
}

// saveBulkSQL updates the already locked row, using bulks_pkey, and audits the end of an operation or its canary.
const saveBulkSQL = `WITH saved AS (
		UPDATE {s}.bulks b SET state = $2::text, why = $3::text,
			finished_at = CASE WHEN $2::text IN ('stopped', 'done') THEN clock_timestamp() END,
			stepped_at = CASE WHEN $24::boolean THEN b.stepped_at ELSE clock_timestamp() END,
			after_at = $4::timestamptz, after_id = $5::bigint, paced_at = $6::timestamptz, tokens = $7::double precision,
			canary_at = $8::timestamptz, canary = $9::bigint[], canary_passed = $10::boolean, chunk = $11::integer, done = $12::bigint,
			entries = $13::bigint, trees = $14::bigint, jobs = $15::bigint, resumed = $16::bigint, refused = $17::bigint, failed = $18::bigint,
			refused_by = $19::json, refusals = $20::json, failures = $21::json, sums = $23::json,
			filter = CASE WHEN $2::text IN ('stopped', 'done') THEN ` + deadletter.EndedFilter + ` ELSE filter END
		WHERE b.id = $1::bigint RETURNING finished_at, filter ->> 'queue' AS queue
	), audited AS (
		INSERT INTO {s}.audit (action, queue, actor, reason, detail)
		SELECT $22::text, queue, 'coppice', $3::text,
			json_build_object('bulk', $1::bigint, 'done', $25::bigint, 'jobs', $15::bigint, 'refused', $17::bigint, 'failed', $18::bigint)
		FROM saved WHERE $22::text IS NOT NULL
	)
	SELECT finished_at FROM saved`

// saveBulk writes what a step changed.
func saveBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, oldState State) error {
	action := ""
	switch b.State {
	case oldState:
	case StateRunning:
		action = "bulk_canary_passed"
	case StateStopped:
		action = "bulk_stop"
	default:
		action = "bulk_" + string(b.State)
	}
	if b.State.Ended() {
		b.carried = stepState{Children: b.carried.Children}
	}
	refusedBy, refusals, failures, err := b.encodeLists()
	if err != nil {
		return err
	}
	sums, err := json.Marshal(struct {
		dlqtype.BulkSums
		stepState
	}{b.Sums, b.carried})
	if err != nil {
		return err
	}
	var at *time.Time
	var after *int64
	if b.cursor != nil {
		at, after = &b.cursor.FailedAt, new(int64(b.cursor.ID))
	}
	text := b.onTable(saveBulkSQL)
	var finished *time.Time
	err = tx.QueryRow(ctx, db.SQL(text), int64(b.ID), string(b.State), pgdb.OrNull(b.Why), at, after, b.pacedAt, b.tokens,
		b.canaryAt, append([]int64{}, b.canary...), b.CanaryPassed, b.stepSize, b.Done, b.Entries, b.Trees, b.Jobs, b.Resumed, b.Refused, b.Failed,
		refusedBy, refusals, failures, pgdb.OrNull(action), string(sums), b.idle, b.Matched-b.Left()).Scan(&finished)
	if finished != nil {
		b.FinishedAt, b.Took = *finished, max(finished.Sub(b.StartedAt), 0)
	}
	return err
}
