package encryption_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// oldPayment has the former name of payment's kind.
type oldPayment payment

func (oldPayment) Kind() string { return "old_payment" }

// rawArgs is any JSON as the args of a kind.
type rawArgs struct{ kind, text string }

func (a rawArgs) Kind() string                 { return a.kind }
func (a rawArgs) MarshalJSON() ([]byte, error) { return []byte(a.text), nil }

// picky quotes what it rejects, as time.Time does.
type picky struct {
	When  time.Time
	Count map[string]int8
}

func (picky) Kind() string { return "picky" }

// unencodable has an encoder that quotes it.
type unencodable string

func (unencodable) Kind() string                   { return "payment" }
func (u unencodable) MarshalJSON() ([]byte, error) { return nil, errors.New("bad card " + string(u)) }

// payments returns handlers that store the card in every kind of payload, and count their charges. A job's first attempt fails,
// and the second reads what it stored. A finalizer joins its children's results.
func payments(charges *atomic.Int64) *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[payment]) (any, error) {
		card := job.Args.Card
		switch job.Args.Then {
		case "fan out":
			return nil, engine.FanOut(tree.New(payment{Card: card}), tree.New(oldPayment{Card: card}))
		case "bad fan-out":
			return nil, engine.FanOut(tree.New(unencodable(card)))
		case "bad result":
			return unencodable(card), nil
		case "bad checkpoint":
			return nil, engine.Fatal(job.SetProgress(ctx, 0, unencodable(card)))
		}
		receipt, _ := engine.Effect(ctx, engine.Once, "charge", func(context.Context) (string, error) {
			charges.Add(1)
			return card, nil
		})
		var saved string
		if found, _ := job.Checkpoint(&saved); found {
			return receipt + "/" + saved, nil
		}
		if err := job.SetProgress(ctx, 0.5, card); err != nil {
			return nil, err
		}
		if job.Args.Then == "die" {
			return nil, engine.Fatal(errors.New("declined"))
		}
		return nil, engine.RetryAfter(0, errors.New("busy"))
	}, engine.Alias("old_payment"))
	engine.MustFinalize(handlers, func(ctx context.Context, _ *engine.Job[payment], kids *engine.Children) (string, error) {
		var all []string
		for kid := range engine.Results[string](ctx, kids) { //nolint:errcheck // as a careless finalizer would
			all = append(all, kid.Value)
		}
		return strings.Join(all, " "), nil
	})
	engine.MustWork(handlers, func(context.Context, *engine.Job[picky]) (engine.None, error) { return engine.None{}, nil })
	return handlers
}

const paid = secret + "/" + secret

func TestPlaintextReachesNoTableAndNoLog(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	c := f.client(ring(t, "a"))
	f.work(c, payments(new(atomic.Int64)))
	pay := func(then string, options ...tree.Option) *tree.Node {
		return tree.New(payment{secret, then}, options...)
	}

	results := map[tree.ID]string{f.insert(c, pay("fan out")): paid + " " + paid, f.insert(c, tree.New(oldPayment{Card: secret})): paid}
	streamed, err := c.Stream(ctx, pay(""), func(yield func(*tree.Node, error) bool) { yield(pay(""), nil) })
	require.NoError(t, err)
	results[streamed.ID] = paid
	require.NoError(t, pgx.BeginFunc(ctx, f.db.Pool, func(tx pgx.Tx) error {
		open, err := c.InTx(tx).Insert(ctx, pay("", tree.Open(0)))
		require.NoError(t, err)
		results[open.ID] = paid
		_, err = c.InTx(tx).AddChildren(ctx, open.ID, pay(""))
		return errors.Join(err, c.InTx(tx).Seal(ctx, open.ID))
	}))
	for range 2 {
		f.insert(c, pay("", tree.Delay(time.Hour), tree.Dedup("later"), tree.OnDuplicate(tree.Replace)))
	}
	for id, want := range results {
		got, err := wait[string](f, c, id)
		require.NoError(t, err)
		assert.Equal(t, want, got)
		_, err = wait[string](f, f.client(nil), id)
		assert.ErrorIs(t, err, engine.ErrDecrypt)
	}

	for _, node := range []*tree.Node{
		pay("bad fan-out"), pay("bad result"), pay("bad checkpoint"),
		tree.New(rawArgs{"picky", `{"When": "` + secret + `"}`}), tree.New(rawArgs{"picky", `{"Count": {"` + secret + `": ` + secret + `}}`}),
	} {
		assert.Contains(t, f.dead(c, f.insert(c, node)).Error, "details left out")
	}
	_, err = c.Insert(ctx, tree.New(unencodable(secret)))
	require.ErrorIs(t, err, tree.ErrInvalid)
	assert.NotContains(t, err.Error(), secret)

	// A parent keeps its children's results while a dead letter stalls it.
	stalled, err := c.Insert(ctx, pay("").Add(pay(""), pay("die")))
	require.NoError(t, err)
	_, err = wait[string](f, c, stalled.IDs[1])
	require.NoError(t, err)
	id := f.dead(c, stalled.IDs[2]).ID
	letters := dlq.New(c.Store())
	require.NoError(t, letters.Edit(ctx, by(), id, dlq.Edit{Args: json.RawMessage(`{"Card": "` + secret + `"}`)}))
	edited, err := letters.EditMany(ctx, by(), dlq.EditSpec{Edits: map[tree.ID]dlq.Edit{id: {Patch: json.RawMessage(`{"Then": "x"}`)}}})
	require.NoError(t, err)
	assert.Equal(t, `"(encrypted)"`, edited.Diffs[0].Changes[0].Before)
	job := f.dead(c, id)
	require.NoError(t, encryption.DecryptJob(c.Store(), job))
	assert.JSONEq(t, `{"Card": "`+secret+`", "Then": "x"}`, string(job.Args))
	assert.JSONEq(t, `{"charge": "`+secret+`"}`, string(job.Steps))
	assert.Equal(t, `"`+secret+`"`, string(job.Checkpoint))
	f.assertNoLeaks()

	f.insert(f.client(nil), pay("", tree.Delay(time.Hour)))
	assert.Equal(t, []string{"coppice.jobs"}, f.leaks(), "the search finds plaintext")
}

func TestAJobThatCannotBeDecryptedIsKeptUntilTheKeyIsBack(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	var charges atomic.Int64
	handlers := payments(&charges)
	full, plain := f.client(ring(t, "a")), f.client(nil)
	letters := dlq.New(plain.Store())

	// Each job has one encrypted payload.
	stop := f.work(full, handlers)
	checkpoint, step := f.insert(plain, tree.New(payment{secret, "die"})), f.insert(plain, tree.New(payment{secret, "die"}))
	parent, err := plain.Insert(ctx, tree.New(payment{}, tree.Open(0)).Add(tree.New(payment{Card: secret})))
	require.NoError(t, err)
	_, err = wait[string](f, full, parent.IDs[1])
	require.NoError(t, err)
	f.dead(full, checkpoint)
	f.dead(full, step)
	stop()
	_, err = f.db.Pool.Exec(ctx, `UPDATE coppice.dead_jobs
		SET steps = CASE WHEN id = $1 THEN json_build_object('charge', $2::text) ELSE steps END,
			checkpoint = CASE WHEN id = $1 THEN checkpoint ELSE to_json($2::text) END`, int64(checkpoint), secret)
	require.NoError(t, err)
	require.NoError(t, plain.Seal(ctx, parent.ID))
	fields := map[tree.ID]string{
		f.insert(full, tree.New(payment{Card: secret})): "args", checkpoint: "checkpoint", step: "step result", parent.ID: "result",
	}
	retry := func() {
		_, err := letters.RetryMatching(ctx, by(), dlq.Options{}, dlq.Filter{All: true}, nil)
		require.NoError(t, err)
	}
	charges.Store(0)

	for want, codec := range map[string]engine.Codec{"no encryption keys are configured": nil, "does not have the key": ring(t, "b")} {
		retry()
		before := map[tree.ID]*store.JobRow{}
		for id := range fields {
			before[id], err = plain.Store().Job(ctx, id)
			require.NoError(t, err)
		}
		stop := f.work(f.client(codec), handlers)
		for id, field := range fields {
			job := f.dead(plain, id)
			assert.Equal(t, tree.ReasonUndecodable, job.Reason)
			assert.Contains(t, job.Error, `cannot decrypt the `+field+` with key "a"`)
			assert.Contains(t, job.Error, want)
			was := before[id]
			assert.Equal(t, []json.RawMessage{was.Args, was.Checkpoint, was.Steps}, []json.RawMessage{job.Args, job.Checkpoint, job.Steps})
		}
		stop()
	}
	assert.Zero(t, charges.Load())

	retry()
	f.work(f.client(ring(t, "b", "a")), handlers)
	for id := range fields {
		got, err := wait[string](f, f.client(ring(t, "b")), id)
		require.NoError(t, err)
		assert.Equal(t, paid, got)
	}
	assert.EqualValues(t, 1, charges.Load(), "only the job that had not run")
}

func TestLimitsApplyToThePlaintext(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	c := f.client(ring(t, "a"))
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[payment]) (string, error) {
		assert.Error(t, job.SetProgress(ctx, 0, strings.Repeat("x", tree.MaxCheckpointBytes-1)))
		err := job.SetProgress(ctx, 0, strings.Repeat("x", tree.MaxCheckpointBytes-2))
		return strings.Repeat("x", tree.MaxResultBytes-2+len(job.Args.Then)), err
	})
	f.work(c, handlers)
	largest := strings.Repeat("x", tree.MaxArgsBytes-len(`{"Card":""}`))
	got, err := wait[string](f, c, f.insert(c, tree.New(payment{Card: largest})))
	require.NoError(t, err)
	assert.Len(t, got, tree.MaxResultBytes-2)
	_, err = c.Insert(t.Context(), tree.New(payment{Card: largest + "x"}))
	require.ErrorIs(t, err, tree.ErrInvalid)
	assert.Equal(t, tree.ReasonBadResult, f.dead(c, f.insert(c, tree.New(payment{Then: "1"}))).Reason)
}
