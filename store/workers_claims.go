package store

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// Holding is a claim that a worker holds.
type Holding struct {
	Fence
	ParentID tree.ID // 0: a root
	Queue    string
	Keys     Keys
	Closing  bool // it cannot go back to its queue: it was asked to stop, or a once-only step is in flight
}

const holdingColumns = `j.id, j.claim_seq, coalesce(j.parent_id, 0), j.queue, coalesce(j.group_key, ''), coalesce(j.limit_key, ''),
	coalesce(j.closing, '') <> '' OR j.effect IS NOT NULL`

// claimsOfSQL uses jobs_running, for the ids above $2 and up to $3, and stillHeldSQL uses jobs_pkey. Neither takes locks.
const (
	claimsOfSQL = `SELECT ` + holdingColumns + ` FROM {s}.jobs j
WHERE j.state = 'running' AND j.worker_id = $1::bigint AND j.id > $2::bigint AND j.id <= $3::bigint ORDER BY j.id`
	stillHeldSQL = `SELECT h.* FROM unnest($2::bigint[], $3::bigint[]) AS u(id, seq) CROSS JOIN LATERAL (
	SELECT ` + holdingColumns + ` FROM {s}.jobs j
	WHERE j.id = ANY (ARRAY[u.id]) AND j.claim_seq = u.seq AND j.worker_id + 0 = $1::bigint OFFSET 0) h`
)

// ClaimsOf lists a worker's claims as recorded in the database, by ascending id. While an old transaction holds its
// snapshot, it reads an index entry for every job that the worker has run since, in as many transactions as that needs.
// patience is the timeout for each of them, and must be positive. It takes no locks.
func (s *Store) ClaimsOf(ctx context.Context, id tree.WorkerID, patience time.Duration) ([]Holding, error) {
	claims, _, err := s.claimsBetween(ctx, id, math.MinInt64, math.MaxInt64, patience)
	if IsStatementCancelled(err) {
		search := &rangedSearch{worker: id}
		err = s.searchRanges(ctx, search, patience, new(time.Duration(math.MaxInt64)))
		claims = search.found
	}
	if err != nil {
		return nil, fmt.Errorf("list claims: %w", err)
	}
	return claims, nil
}

func (s *Store) claimsBetween(ctx context.Context, id tree.WorkerID, after, upTo int64, patience time.Duration) (claims []Holding, took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = s.batch(ctx, txOptions{}, cancelAfter(min(slowSearch, patience/2)), step{
		sql: s.sql(claimsOfSQL), args: []any{int64(id), after, upTo},
		rows: scanRows(&claims, rowToHolding),
	}, addTime(&took))
	return claims, took, err
}

// StillHeld returns the current state of those claims that the worker still holds, in the given order. Unlike
// [Store.ClaimsOf], it reads only these jobs. It takes no locks.
func (s *Store) StillHeld(ctx context.Context, id tree.WorkerID, claims []Holding) ([]Holding, error) {
	claims, err := queryAll(ctx, s, txOptions{}, rowToHolding, stillHeldSQL, int64(id),
		holdingIDs(claims), column(claims, func(h Holding) int64 { return h.Seq }))
	if err != nil {
		return nil, fmt.Errorf("look up claims: %w", err)
	}
	return claims, nil
}

func rowToHolding(row pgx.CollectableRow) (h Holding, err error) {
	err = row.Scan(&h.ID, &h.Seq, &h.ParentID, &h.Queue, &h.Keys.Group, &h.Keys.Limit, &h.Closing)
	return h, err
}

func holdingIDs(claims []Holding) []int64 {
	return column(claims, func(h Holding) int64 { return int64(h.ID) })
}
