package deadletter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// bulkRow is a bulk operation with the internal state of its steps.
type bulkRow struct {
	Bulk
	clock     time.Time // database time when the row was read
	cursor    *DeadKey  // the last entry processed; nil: none
	named     int       // entries that were named
	pacedAt   time.Time
	tokens    float64
	canaryAt  *time.Time
	checkedAt *time.Time
	chunk     int
	notes     bulkNotes
	idle      bool // this step found only locked entries
}

// bulkNotes is the state, besides the cursor, that is passed between steps. It is stored in the sums column and cleared
// when the operation ends.
type bulkNotes struct {
	// Apart lists trees detached from the filter's tree that still had dead letters, which may yet be processed.
	Apart []int64 `json:"apart,omitempty"`
	// Met lists recent large trees in which a step left dead letters beyond its own entries, such as orphans or, with
	// Only, jobs that were not entries.
	Met []int64 `json:"met,omitempty"`
	// GivenUp lists recent large trees whose restore failed. Their other entries fail without another try.
	GivenUp []int64 `json:"given_up,omitempty"`
	// Through and Lost are the canary trees that had passed and failed at the last check.
	Through []int64 `json:"through,omitempty"`
	Lost    []int64 `json:"lost,omitempty"`
	// Above lists the already live ancestors of the canary's jobs, by ascending id, at most canaryAbove.
	Above []int64 `json:"above,omitempty"`
	// Children counts the jobs that were added below restored ones, and are judged with them.
	Children int64 `json:"children,omitempty"`
	// Often lists recent entries refused with RefusedOften. The refusal is withdrawn if another entry restores the
	// tree.
	Often []oftenRefused `json:"often,omitempty"`
	// Later is the work deferred because of locks, and Turn the part of it now being processed. Turn is nil until all
	// other entries have been processed.
	Later []putOff  `json:"later,omitempty"`
	Turn  *bulkTurn `json:"turn,omitempty"`
}

const (
	// bulkRowColumns are those of a bulkRow, of row b.
	bulkRowColumns = `b.id, b.kind, b.state, b.actor, coalesce(b.reason, ''), coalesce(b.why, ''), b.filter, b.options, coalesce(b.pace, 0),
		b.canary_trees, b.canary_share, b.canary_ms, b.stop_share, b.stop_after,
		b.started_at, b.finished_at, b.stepped_at, clock_timestamp(), b.matched, b.done, b.entries, b.trees, b.jobs, b.resumed, b.refused, b.failed,
		b.sums, b.refused_by, b.refusals, b.failures, b.canary, b.canary_passed,
		b.after_at, b.after_id, coalesce(cardinality(b.ids), 0), b.paced_at, b.tokens, b.canary_at, b.checked_at, b.chunk`
	// diedSince adds up to 100,000 more recent deaths to the count made by the steps, using dead_jobs_bulk.
	diedSince = `greatest(b.died, b.died_before + (SELECT count(*) FROM (
		SELECT FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= b.died_from LIMIT 100000) d))`
	// bulkSQL reads one operation using bulks_pkey, without a lock. lockBulkSQL locks it, unless it is already locked.
	bulkSQL     = `SELECT ` + bulkRowColumns + `, ` + diedSince + ` FROM {s}.bulks b WHERE b.id = $1::bigint`
	lockBulkSQL = `SELECT ` + bulkRowColumns + `, b.died FROM {s}.bulks b WHERE b.id = $1::bigint FOR UPDATE OF b SKIP LOCKED`
	// bulksSQL lists the newest, by bulks_pkey, without a lock.
	bulksSQL = `SELECT ` + bulkRowColumns + `, ` + diedSince + ` FROM {s}.bulks b
		WHERE $1::bigint = 0 OR b.id < $1::bigint ORDER BY b.id DESC LIMIT $2::integer`
	// openBulksSQL lists the operations that need further steps, using bulks_open, without a lock.
	openBulksSQL = `SELECT b.id FROM {s}.bulks b WHERE b.state IN ('running', 'canary') ORDER BY b.id LIMIT $1::integer`
)

func scanBulk(row pgx.CollectableRow) (*bulkRow, error) {
	b := &bulkRow{}
	var filter, options, sums, refusedBy, refusals, failures []byte
	var canaryTrees, stopAfter *int
	var canaryMS, afterID *int64
	var canaryShare, stopShare *float64
	var finished, stepped, afterAt *time.Time
	err := row.Scan(&b.ID, &b.Kind, &b.State, &b.By.Actor, &b.By.Reason, &b.Why, &filter, &options, &b.Pace,
		&canaryTrees, &canaryShare, &canaryMS, &stopShare, &stopAfter,
		&b.StartedAt, &finished, &stepped, &b.clock, &b.Matched, &b.Done, &b.Entries, &b.Trees, &b.Jobs, &b.Resumed, &b.Refused, &b.Failed,
		&sums, &refusedBy, &refusals, &failures, &b.CanaryTrees, &b.CanaryPassed,
		&afterAt, &afterID, &b.named, &b.pacedAt, &b.tokens, &b.canaryAt, &b.checkedAt, &b.chunk, &b.Died)
	if err != nil {
		return nil, err
	}
	if b.Filter, err = decodeBulkFilter(filter); err != nil {
		return nil, fmt.Errorf("bulk operation %d: %w", b.ID, err)
	}
	for _, part := range []struct {
		text []byte
		into any
	}{{options, &b.Options}, {sums, &b.Sums}, {sums, &b.notes}, {refusedBy, &b.RefusedBy}, {refusals, &b.Refusals}, {failures, &b.Failures}} {
		if len(part.text) == 0 {
			continue
		}
		if err := json.Unmarshal(part.text, part.into); err != nil {
			return nil, fmt.Errorf("bulk operation %d: %w", b.ID, err)
		}
	}
	if afterAt != nil && afterID != nil {
		b.cursor = &DeadKey{FailedAt: *afterAt, ID: tree.ID(*afterID)}
	}
	if canaryTrees != nil {
		b.Canary = &Canary{Trees: *canaryTrees, Share: *canaryShare, Within: time.Duration(*canaryMS) * time.Millisecond}
	}
	if stopShare != nil {
		b.Stop = &BulkStop{Share: *stopShare, After: *stopAfter}
	}
	if stepped != nil {
		b.SteppedAt = *stepped
	}
	until := b.clock
	if finished != nil {
		b.FinishedAt, until = *finished, *finished
	}
	b.Took = max(until.Sub(b.StartedAt), 0)
	return b, nil
}

func readBulk(ctx context.Context, db *pgdb.DB, tx pgx.Tx, text string, id BulkID) (*bulkRow, error) {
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

// GetBulk reads a bulk operation. Errors: [ErrNoBulk]. No locks.
func GetBulk(ctx context.Context, db *pgdb.DB, id BulkID) (*Bulk, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, scanBulk, bulkSQL, int64(id))
	if err == nil && len(found) == 0 {
		err = ErrNoBulk
	}
	if err != nil {
		return nil, fmt.Errorf("read bulk operation %d: %w", id, err)
	}
	return &found[0].Bulk, nil
}

// Bulks lists bulk operations with ids below before, newest first; zero starts at the newest. limit is 1 to jobsql.MaxPage, or
// zero for jobsql.DefaultPage. It takes no locks.
func Bulks(ctx context.Context, db *pgdb.DB, before BulkID, limit int) ([]Bulk, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, scanBulk, bulksSQL, int64(before), int32(jobsql.PageSize(limit)))
	if err != nil {
		return nil, fmt.Errorf("list bulk operations: %w", err)
	}
	out := make([]Bulk, len(found))
	for i, b := range found {
		out[i] = b.Bulk
	}
	return out, nil
}

// OpenBulks lists up to limit (1 to jobsql.MaxPage) bulk operations that need further steps, oldest first. It takes no locks.
func OpenBulks(ctx context.Context, db *pgdb.DB, limit int) ([]BulkID, error) {
	ids, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[BulkID], openBulksSQL, int32(min(max(limit, 1), jobsql.MaxPage)))
	if err != nil {
		return nil, fmt.Errorf("list open bulk operations: %w", err)
	}
	return ids, nil
}
