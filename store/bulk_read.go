package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// bulkRow is a bulk operation with what only its steps need.
type bulkRow struct {
	Bulk
	clock     time.Time // of the database, when it was read
	cursor    *DeadKey  // of the last entry taken; nil: none
	named     int       // entries that were named
	pacedAt   time.Time
	tokens    float64
	canaryAt  *time.Time
	checkedAt *time.Time
	chunk     int
	notes     bulkNotes
	idle      bool // this step found nothing but what others have locked
}

// bulkNotes are what later steps have to know beside the cursor. They are in the column of the sums, and gone when the operation is over.
type bulkNotes struct {
	// Apart are trees that it made of orphans of the filter's tree, and in which others were still dead, which may have their turn yet.
	Apart []int64 `json:"apart,omitempty"`
	// Met are the last large trees that had a turn and of which more stayed dead than had: orphans, say, or with Only what was no entry.
	Met []int64 `json:"met,omitempty"`
	// GivenUp are the last large trees whose restore failed: their other entries fail without another try.
	GivenUp []int64 `json:"given_up,omitempty"`
	// Through and Lost are the trees of the canary that have ended, well or not, as far as it was looked at.
	Through []int64 `json:"through,omitempty"`
	Lost    []int64 `json:"lost,omitempty"`
	// Above are the finalizers above the jobs of the canary that were live already, ascending, at most canaryAbove.
	Above []int64 `json:"above,omitempty"`
	// Children counts the jobs that were added below restored ones, and are judged with them.
	Children int64 `json:"children,omitempty"`
	// Often are the last entries that were refused because they died again and again: the refusal is taken back if their tree comes back by another.
	Often []oftenRefused `json:"often,omitempty"`
	// Later is what others had locked when its turn came, and Turn what of it has its turn now; nil: all else has not had its own yet.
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
	// diedSince adds to what the steps counted what has died again since, a hundred thousand at most, by dead_jobs_bulk.
	diedSince = `greatest(b.died, b.died_before + (SELECT count(*) FROM (
		SELECT FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= b.died_from LIMIT 100000) d))`
	// bulkSQL reads one by bulks_pkey, without a lock; lockBulkSQL locks it, unless somebody steps it.
	bulkSQL     = `SELECT ` + bulkRowColumns + `, ` + diedSince + ` FROM {s}.bulks b WHERE b.id = $1::bigint`
	lockBulkSQL = `SELECT ` + bulkRowColumns + `, b.died FROM {s}.bulks b WHERE b.id = $1::bigint FOR UPDATE OF b SKIP LOCKED`
	// bulksSQL lists the newest, by bulks_pkey, without a lock.
	bulksSQL = `SELECT ` + bulkRowColumns + `, ` + diedSince + ` FROM {s}.bulks b
		WHERE $1::bigint = 0 OR b.id < $1::bigint ORDER BY b.id DESC LIMIT $2::integer`
	// openBulksSQL lists those that are to be carried on, by bulks_open, without a lock.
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
	for _, part := range []struct {
		text []byte
		into any
	}{{filter, &b.Filter}, {options, &b.Options}, {sums, &b.Sums}, {sums, &b.notes}, {refusedBy, &b.RefusedBy}, {refusals, &b.Refusals}, {failures, &b.Failures}} {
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

func (s *Store) readBulk(ctx context.Context, tx pgx.Tx, text string, id BulkID) (*bulkRow, error) {
	rows, err := tx.Query(ctx, s.sql(text), int64(id))
	if err != nil {
		return nil, err
	}
	b, err := pgx.CollectExactlyOneRow(rows, scanBulk)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, ErrNoBulk
	}
	return b, err
}

// Bulk reads a bulk operation. Errors: [ErrNoBulk]. No locks.
func (s *Store) Bulk(ctx context.Context, id BulkID) (*Bulk, error) {
	found, err := readRowsBy(ctx, s, scanBulk, bulkSQL, int64(id))
	if err == nil && len(found) == 0 {
		err = ErrNoBulk
	}
	if err != nil {
		return nil, fmt.Errorf("read bulk operation %d: %w", id, err)
	}
	return &found[0].Bulk, nil
}

// Bulks lists bulk operations, the newest first, those before an id (zero: from the newest on); limit is 1 to MaxPage; zero:
// DefaultPage. No locks.
func (s *Store) Bulks(ctx context.Context, before BulkID, limit int) ([]Bulk, error) {
	found, err := readRowsBy(ctx, s, scanBulk, bulksSQL, int64(before), int32(pageSize(limit)))
	if err != nil {
		return nil, fmt.Errorf("list bulk operations: %w", err)
	}
	out := make([]Bulk, len(found))
	for i, b := range found {
		out[i] = b.Bulk
	}
	return out, nil
}

// OpenBulks lists bulk operations that are to be carried on, the oldest first, at most limit (1 to MaxPage). No locks.
func (s *Store) OpenBulks(ctx context.Context, limit int) ([]BulkID, error) {
	rows, err := s.pool.Query(ctx, s.sql(openBulksSQL), int32(min(max(limit, 1), MaxPage)))
	if err != nil {
		return nil, fmt.Errorf("list open bulk operations: %w", err)
	}
	ids, err := pgx.CollectRows(rows, pgx.RowTo[BulkID])
	if err != nil {
		return nil, fmt.Errorf("list open bulk operations: %w", err)
	}
	return ids, nil
}
