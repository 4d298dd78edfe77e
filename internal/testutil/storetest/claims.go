package storetest

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Worker registers a worker whose lease outlasts the test.
func (k *Fixture) Worker() tree.WorkerID {
	k.T.Helper()
	return k.WorkerOfVersion("")
}

// WorkerOfVersion is Worker with a version of the application.
func (k *Fixture) WorkerOfVersion(version string) tree.WorkerID {
	k.T.Helper()
	id, _, err := lease.Register(k.T.Context(), pgdb.Of(k), lease.WorkerInfo{
		Name: "test", Host: "test", PID: 1, Lease: time.Hour, Version: version,
		Queues: []string{tree.DefaultQueue}, Kinds: []string{"task"}, Finalizes: []string{"task"},
	})
	require.NoError(k.T, err)
	return id
}

// StartedAt returns a worker's start time in Unix microseconds, as Register returned it.
func (k *Fixture) StartedAt(w tree.WorkerID) int64 {
	k.T.Helper()
	return int64(k.QueryInt(`SELECT (extract(epoch FROM started_at) * 1000000)::bigint FROM coppice.workers WHERE id = $1`, int64(w)))
}

// ExpireLease ends a worker's lease.
func (k *Fixture) ExpireLease(w tree.WorkerID) {
	k.T.Helper()
	k.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second' WHERE id = $1`, int64(w))
}

// MustRescue runs one rescue.
func (k *Fixture) MustRescue(limit int) storetype.Rescued {
	k.T.Helper()
	got, err := lease.Rescue(k.T.Context(), pgdb.Of(k), limit)
	require.NoError(k.T, err)
	return got
}

// Request is a claim's request and hints.
type Request struct {
	claim.Request
	claim.Hints
}

// Claimed is a claim's result and progress.
type Claimed struct {
	claim.Result
	claim.Progress
}

// Claim makes one claim, without the statement that times it.
func Claim(ctx context.Context, s pgdb.Store, r Request) (*Claimed, error) {
	r.Untimed = true
	got, progress, err := claim.Jobs(ctx, pgdb.Of(s), r.Request, r.Hints)
	if err != nil {
		return nil, err
	}
	return &Claimed{*got, progress}, nil
}

// ClaimRequest returns a request for up to n tasks of a queue, finalizers included.
func ClaimRequest(w tree.WorkerID, queue string, n int) Request {
	kinds := []string{"task"}
	return Request{Request: claim.Request{WorkerID: w, Queue: queue, Limit: n, WorkKinds: kinds, FinalizeKinds: kinds}}
}

// RandomClaimRequest is ClaimRequest with random hints from a previous claim, which must not affect the result.
func RandomClaimRequest(w tree.WorkerID, queue string, n int) Request {
	r := ClaimRequest(w, queue, n)
	r.Keyed = rand.N(2) == 0
	r.Saturated = r.Keyed && rand.N(2) == 0
	return r
}

// MustClaim claims up to n tasks of a queue, finalizers included, and records their start where that is required.
func (k *Fixture) MustClaim(w tree.WorkerID, queue string, n int) []claim.Claim {
	k.T.Helper()
	request := ClaimRequest(w, queue, n)
	request.Promote = true
	got, err := Claim(k.T.Context(), k, request)
	require.NoError(k.T, err)
	var toBegin []jobsql.Fence
	for i := range got.Jobs {
		if got.Jobs[i].MustBegin {
			toBegin = append(toBegin, got.Jobs[i].Fence)
		}
	}
	if len(toBegin) > 0 {
		holds, err := claim.Begin(k.T.Context(), pgdb.Of(k), w, toBegin)
		require.NoError(k.T, err)
		require.Len(k.T, holds, len(toBegin))
	}
	return got.Jobs
}

// MustBeginStep begins a step of a claimed job.
func (k *Fixture) MustBeginStep(w tree.WorkerID, c *claim.Claim, step string) {
	k.T.Helper()
	begun, err := attempt.BeginStep(k.T.Context(), pgdb.Of(k), w, c.Fence, step, step)
	require.NoError(k.T, err)
	require.Equal(k.T, attempt.StepStatus{Held: true}, begun)
	require.Equal(k.T, step, k.MustJob(c.ID).Effect)
}

// IDsOf returns the job ids of claims.
func IDsOf(claims []claim.Claim) []tree.ID {
	var ids []tree.ID
	for i := range claims {
		ids = append(ids, claims[i].ID)
	}
	return ids
}

// Positions returns the positions of the live jobs that meet a condition, in queue order.
func (k *Fixture) Positions(where string, args ...any) []jobsql.Position {
	k.T.Helper()
	rows, err := k.DB.Pool.Query(k.T.Context(),
		`SELECT priority, run_at, id FROM coppice.jobs WHERE `+where+` ORDER BY 1, 2, 3`, args...)
	require.NoError(k.T, err)
	positions, err := pgx.CollectRows(rows, pgx.RowToStructByPos[jobsql.Position])
	require.NoError(k.T, err)
	return positions
}

// PointRanges returns a range for each position that contains only that position.
func PointRanges(positions ...jobsql.Position) []claim.Range {
	ranges := make([]claim.Range, len(positions))
	for i, p := range positions {
		ranges[i].Only = p
	}
	return ranges
}

// JobShapes returns functions that insert and claim a standalone job, a leaf, a root finalizer and an inner finalizer.
func JobShapes() map[string]func(*Fixture, tree.WorkerID) *claim.Claim {
	one := func(k *Fixture, w tree.WorkerID) *claim.Claim {
		claims := k.MustClaim(w, tree.DefaultQueue, 10)
		require.Len(k.T, claims, 1)
		return &claims[0]
	}
	return map[string]func(*Fixture, tree.WorkerID) *claim.Claim{
		"alone": func(k *Fixture, w tree.WorkerID) *claim.Claim {
			k.MustInsert(tree.New(Task{}))
			return one(k, w)
		},
		"leaf": func(k *Fixture, w tree.WorkerID) *claim.Claim {
			k.MustInsert(tree.New(Task{}, tree.Queue("parents")).Add(tree.New(Task{})))
			return one(k, w)
		},
		"finalizer": func(k *Fixture, w tree.WorkerID) *claim.Claim {
			k.MustInsert(tree.New(Task{}).Add(tree.New(Task{})))
			k.MustSettle(w, Completed(one(k, w)))
			return one(k, w)
		},
		"inner finalizer": func(k *Fixture, w tree.WorkerID) *claim.Claim {
			k.MustInsert(tree.New(Task{}, tree.Queue("parents")).Add(tree.New(Task{}).Add(tree.New(Task{}))))
			k.MustSettle(w, Completed(one(k, w)))
			return one(k, w)
		},
	}
}
