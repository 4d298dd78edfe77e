package encryption_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// expiry is written as any text, and read as a time, whose errors quote the text.
type expiry string

func (*expiry) UnmarshalJSON(data []byte) error { return new(time.Time).UnmarshalJSON(data) }

// run is the args of a pipeline, whose kind is named after the type of its items.
type run[Item any] struct{ Card string }

func (run[Item]) Kind() string { return fmt.Sprintf("%T", *new(Item)) }

// startPipelines registers and inserts two pipelines that pass the card through a stage for each item: one lists its items, and
// the other streams them.
func startPipelines[Item ~string](f *fixture, c *engine.Client, handlers *engine.Registry) (listed, streamed tree.ID) {
	each := func(_ context.Context, _ *engine.Job[run[Item]], item Item) (string, error) { return string(item), nil }
	list := pipeline.Then(pipeline.New[run[Item]](), "list",
		func(_ context.Context, job *engine.Job[run[Item]], _ engine.None) ([]Item, error) {
			return []Item{Item(job.Args.Card)}, nil
		})
	first := pipeline.Merge(pipeline.Each(list, "each", each), "merge", joinItems[run[Item]])
	first.MustRegister(handlers)

	type streaming = run[*Item]
	stream := pipeline.Stream(pipeline.New[streaming](), "list",
		func(_ context.Context, job *engine.Job[streaming], _ engine.None, emit func(string, Item) error) error {
			return emit("only", Item(job.Args.Card))
		})
	second := pipeline.Merge(pipeline.Each(stream, "each", func(ctx context.Context, _ *engine.Job[streaming], item Item) (string, error) {
		return each(ctx, nil, item)
	}), "merge", joinItems[streaming])
	second.MustRegister(handlers)
	return f.insert(c, first.Node(run[Item]{secret})), f.insert(c, second.Node(streaming{secret}))
}

func joinItems[A tree.Args](ctx context.Context, _ *engine.Job[A], items *pipeline.Results[string]) (all string, err error) {
	for item, err := range items.All(ctx) {
		if err != nil {
			return "", err
		}
		all += item.Value
	}
	return all, nil
}

func TestPipelinesKeepPlaintextOutOfTablesAndErrors(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	c, handlers := f.client(ring(t, "a")), engine.NewRegistry()
	listed, streamed := startPipelines[string](f, c, handlers)
	startPipelines[expiry](f, c, handlers)
	startPipelines[unencodable](f, c, handlers)
	f.work(c, handlers)
	for _, id := range []tree.ID{listed, streamed} {
		got, err := wait[string](f, c, id)
		require.NoError(t, err)
		assert.Equal(t, secret, got)
	}
	require.Eventually(t, testdb.Paced(func() bool {
		dead, _, err := dlq.New(c.Store()).List(t.Context(), dlq.Filter{Text: "details left out"}, dlq.Page{})
		return err == nil && len(dead) == 4
	}), time.Minute, 10*time.Millisecond)
	f.assertNoLeaks()
}

func TestSchedulesAreEncryptedAndRotated(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	for name, codec := range map[string]engine.Codec{"earlier": nil, "later": ring(t, "a")} {
		_, err := schedule.ForStore(f.client(codec).Store(), nil).Create(ctx, schedule.Definition{
			Name: name, Cron: "@yearly", Job: tree.New(payment{Card: secret}).Add(tree.New(oldPayment{Card: secret})),
		}, by())
		require.NoError(t, err)
	}
	uses, err := encryption.KeysInUse(ctx, f.client(nil).Store())
	require.NoError(t, err)
	assert.Equal(t, []encryption.KeyUse{{Table: "schedules", Payloads: 2}, {KeyID: "a", Table: "schedules", Payloads: 2}}, uses)
	got, err := encryption.Reencrypt(ctx, f.client(ring(t, "b", "a")).Store(), by())
	require.NoError(t, err)
	assert.Equal(t, encryption.Reencrypted{KeyID: "b", Rewritten: 4}, got)

	c := f.client(ring(t, "b"))
	f.work(c, payments(new(atomic.Int64)))
	for name, st := range map[string]*engine.Client{"earlier": c, "later": f.client(nil)} { // a process needs no keys to start a run
		started, err := schedule.ForStore(st.Store(), nil).Trigger(ctx, name, schedule.OverlapAllow, by())
		require.NoError(t, err)
		result, err := wait[string](f, c, started.JobID)
		require.NoError(t, err)
		assert.Equal(t, paid, result)
	}
	f.assertNoLeaks()
}

func TestTransactionalCompletionEncryptsTheResult(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, handlers := f.client(ring(t, "a")), engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[payment]) (engine.None, error) {
		var result any = job.Args.Card
		if job.Args.Then == "bad result" {
			result = unencodable(job.Args.Card)
		}
		return engine.None{}, pgx.BeginFunc(ctx, f.db.Pool, func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, result) })
	})
	f.work(c, handlers)
	got, err := wait[string](f, c, f.insert(c, tree.New(payment{Card: secret})))
	require.NoError(t, err)
	assert.Equal(t, secret, got)
	assert.Equal(t, tree.ReasonBadResult, f.dead(c, f.insert(c, tree.New(payment{secret, "bad result"}))).Reason)
	f.assertNoLeaks()
}

func TestTransactionalFanOutEncryptsTheChildren(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c, handlers := f.client(ring(t, "a")), engine.NewRegistry()
	cards := make(chan string, 1)
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, job *engine.Job[payment]) error {
		if job.ParentID != 0 {
			cards <- job.Args.Card
			return nil
		}
		return pgx.BeginFunc(ctx, f.db.Pool, func(tx pgx.Tx) error { return engine.FanOutTx(ctx, tx, tree.New(job.Args)) })
	}))
	engine.MustFinalize(handlers, engine.NoResultFinalizer(func(context.Context, *engine.Job[payment], *engine.Children) error { return nil }))
	f.work(c, handlers)
	_, err := wait[engine.None](f, c, f.insert(c, tree.New(payment{Card: secret})))
	require.NoError(t, err)
	assert.Equal(t, secret, <-cards)
	f.assertNoLeaks()
}

func TestSignalsAreEncryptedAndRotated(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	old := f.client(ring(t, "a"))
	root := f.insert(old, tree.New(payment{}, tree.Open(0), tree.Expect("early", "empty"), tree.Subject("user:1")).
		Add(tree.WaitFor("waiting", 0)))
	for name, value := range map[string]any{"waiting": secret, "early": secret, "empty": nil} {
		_, err := old.SendSignal(ctx, root, engine.Delivery{Name: name, Payload: value, Actor: "test"})
		require.NoError(t, err)
	}
	f.assertNoLeaks()
	uses, err := encryption.KeysInUse(ctx, old.Store())
	require.NoError(t, err)
	assert.Contains(t, uses, encryption.KeyUse{KeyID: "a", Table: "jobs", Payloads: 2}, "the root's args, and the early signal")
	got, err := encryption.Reencrypt(ctx, f.client(ring(t, "b", "a")).Store(), by())
	require.NoError(t, err)
	assert.Zero(t, got.Remaining)
	user, err := old.Store().SubjectImpact(ctx, "user:1")
	require.NoError(t, err)
	assert.Equal(t, tree.ImpactDegraded, user.Impact, "the rest of the metadata is kept")

	c := f.client(ring(t, "b"))
	_, err = c.AddChildren(ctx, root, tree.WaitFor("early", 0), tree.WaitFor("empty", 0))
	require.NoError(t, err)
	require.NoError(t, c.Seal(ctx, root))
	f.work(c, payments(new(atomic.Int64)))
	result, err := wait[string](f, c, root)
	require.NoError(t, err)
	assert.Equal(t, secret+" "+secret, result)
	f.assertNoLeaks()
}
