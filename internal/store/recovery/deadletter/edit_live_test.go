package deadletter_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// beforeStatement is a tracer that calls a function once, before the first statement that contains a text is sent.
type beforeStatement struct {
	storetest.Recorder
	text string
	call func()
}

func (b *beforeStatement) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	if call := b.call; call != nil && strings.Contains(q.SQL, b.text) {
		b.call = nil
		call()
	}
	return ctx
}

func (b *beforeStatement) TraceBatchStart(ctx context.Context, _ *pgx.Conn, batch pgx.TraceBatchStartData) context.Context {
	for _, q := range batch.Batch.QueuedQueries {
		b.TraceQueryStart(ctx, nil, pgx.TraceQueryStartData{SQL: q.SQL})
	}
	return ctx
}

func TestALiveEditAndAClaimExcludeEachOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w, hook := k.Worker(), &beforeStatement{}
	st := k.Configured(func(c *pgxpool.Config) { c.ConnConfig.Tracer = hook })
	edit := dlq.Edit{Args: []byte(`{"v":"new"}`)}
	const beforeLock, beforeWrite = "FOR UPDATE", "'edit', queue"
	for i, c := range []struct {
		at                    string
		run, filter, prefetch bool
		want                  error
	}{
		{at: beforeLock, want: store.ErrJobRunning},
		{at: beforeLock, prefetch: true, want: store.ErrJobRunning},
		{at: beforeLock, filter: true},
		{at: beforeLock, run: true, want: deadletter.ErrBadPatch},
		{at: beforeWrite},
		{at: beforeWrite, run: true},
	} {
		queue := fmt.Sprint("q", i)
		node := storetest.Tasks(1, tree.Queue(queue))[0]
		if c.run {
			node = storetest.Tree(node)
		}
		if c.prefetch { // another job takes the only free slot
			k.MustInsert(storetest.Tasks(1, tree.Queue(queue))...)
		}
		id := k.MustInsert(node)[0]
		k.Exec(`UPDATE coppice.jobs SET kind = 'pipeline:p' WHERE pending > 0`)
		spec := store.JobEditSpec{Edits: map[tree.ID]dlq.Edit{id: edit}}
		if c.filter {
			spec = store.JobEditSpec{Filter: storetype.JobFilter{Queues: []string{queue}}, Edit: edit}
		}
		claimed := -1
		hook.text, hook.call = c.at, func() {
			request := storetest.ClaimRequest(w, queue, 1)
			if c.prefetch {
				request.Limit, request.FreeSlots = 2, 1
			}
			got, err := storetest.Claim(t.Context(), k, request)
			require.NoError(t, err)
			claimed = len(got.Jobs)
		}
		got, err := st.EditJobs(t.Context(), spec, storetest.Actor())
		require.ErrorIs(t, err, c.want, c)
		if c.at == beforeLock {
			require.Positive(t, claimed, c)
			require.Equal(t, c.filter, got.Running == 1, c)
			require.NotContains(t, string(k.MustJob(id).Args), "new", c)
			continue
		}
		require.Zero(t, claimed, c)
		require.JSONEq(t, string(edit.Args), string(k.MustJob(id).Args), c)
		require.Len(t, k.MustClaim(w, queue, 1), 1, c)
	}
}

func TestALiveEditLeavesOutAJobThatNoLongerMatches(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Deduped("a"), storetest.Deduped("b"))
	hook := &beforeStatement{text: "FOR UPDATE", call: func() { k.Exec(`UPDATE coppice.jobs SET priority = 1 WHERE dedup_key = 'a'`) }}
	got, err := k.Configured(func(c *pgxpool.Config) { c.ConnConfig.Tracer = hook }).EditJobs(t.Context(), store.JobEditSpec{
		Filter: storetype.JobFilter{Where: []string{"priority=0"}}, Edit: dlq.Edit{Patch: []byte(`{"v":"new"}`)},
	}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, [2]int{1, 1}, [2]int{got.Written, got.DedupKeys})
	require.EqualValues(t, ids[1], k.QueryInt(`SELECT id FROM coppice.jobs WHERE args ->> 'v' = 'new' AND dedup_key IS NOT NULL`))
}
