package lease

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Claim is a claim that a worker holds.
type Claim struct {
	jobsql.Fence
	ParentID tree.ID // 0: a root
	Queue    string
	Keys     jobsql.Keys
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

// ListClaims lists a worker's claims as recorded in the database, by ascending id. While an old transaction holds its
// snapshot, it reads an index entry for every job that the worker has run since, in as many transactions as that needs.
// patience is the timeout for each of them, and must be positive. It takes no locks.
func ListClaims(ctx context.Context, db *pgdb.DB, id tree.WorkerID, patience time.Duration) ([]Claim, error) {
	claims, _, err := claimsBetween(ctx, db, id, math.MinInt64, math.MaxInt64, patience)
	if pgdb.IsStatementCancelled(err) {
		search := &rangedSearch{worker: id}
		err = searchRanges(ctx, db, search, patience, new(time.Duration(math.MaxInt64)))
		claims = search.found
	}
	if err != nil {
		return nil, fmt.Errorf("list claims: %w", err)
	}
	return claims, nil
}

func claimsBetween(ctx context.Context, db *pgdb.DB, id tree.WorkerID, after, upTo int64, patience time.Duration) (claims []Claim, took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.CancelAfter(min(slowSearch, patience/2)), pgdb.Step{
		SQL: db.SQL(claimsOfSQL), Args: []any{int64(id), after, upTo},
		Rows: pgdb.ScanRows(&claims, rowToHolding),
	}, pgdb.AddTime(&took))
	return claims, took, err
}

// LookUpClaims returns the current state of those claims that the worker still holds, in the given order. Unlike
// [ListClaims], it reads only these jobs. It takes no locks.
func LookUpClaims(ctx context.Context, db *pgdb.DB, id tree.WorkerID, claims []Claim) ([]Claim, error) {
	claims, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, rowToHolding, stillHeldSQL, int64(id),
		holdingIDs(claims), pgdb.Column(claims, func(h Claim) int64 { return h.Seq }))
	if err != nil {
		return nil, fmt.Errorf("look up claims: %w", err)
	}
	return claims, nil
}

func rowToHolding(row pgx.CollectableRow) (h Claim, err error) {
	err = row.Scan(&h.ID, &h.Seq, &h.ParentID, &h.Queue, &h.Keys.Group, &h.Keys.Limit, &h.Closing)
	return h, err
}

func holdingIDs(claims []Claim) []int64 {
	return pgdb.Column(claims, func(h Claim) int64 { return int64(h.ID) })
}
