package dlq_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// payment dies with its Error, or else returns its inputs. As a finalizer, it joins its children's results.
// With the Error "child: X", it fans out to one that dies with X.
type payment struct{ Error string }

func (payment) Kind() string { return "payment" }

func pay(failure string, options ...tree.Option) *tree.Node {
	return tree.New(payment{failure}, options...)
}

func ann() dlq.By { return dlq.By{Actor: "ann", Reason: "decided"} }

func named(ids ...tree.ID) dlq.Decision { return dlq.Decision{Filter: dlq.Filter{IDs: ids}} }

// payments runs trees of payments. The ids of a tree follow its root's, in preorder.
type payments struct {
	*dlq.Letters
	t   *testing.T
	env *enginetest.Env
}

func newPayments(t *testing.T, config engine.ClientConfig) payments {
	t.Helper()
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[payment]) (string, error) {
		if failure, ok := strings.CutPrefix(job.Args.Error, "child: "); ok {
			return "", engine.FanOut(pay(failure))
		}
		if job.Args.Error != "" {
			return "", engine.Fatal(errors.New(job.Args.Error))
		}
		inputs, err := job.Inputs(ctx)
		return "paid" + string(inputs["a"]), err
	})
	engine.MustFinalize(handlers, func(ctx context.Context, _ *engine.Job[payment], children *engine.Children) (string, error) {
		var all []string
		for r, err := range engine.Results[string](ctx, children) {
			if err != nil {
				return "", err
			}
			all = append(all, r.Value)
		}
		return strings.Join(all, " "), nil
	})
	db := testdb.New(t)
	env := enginetest.New(t, handlers, enginetest.Config{DatabaseURL: db.URL, Client: config})
	return payments{dlq.New(env.Client().Store()), t, env}
}

func (p payments) run(root *tree.Node) tree.ID {
	id := p.env.Insert(p.t, root)
	p.env.RunUntilBlocked(p.t)
	return id
}

// finish runs what can run, and returns the job.
func (p payments) finish(id tree.ID) *enginetest.Job {
	p.env.RunUntilBlocked(p.t)
	return p.env.Tree(p.t, id)
}

func (p payments) checked(d *dlq.Decided, err error) dlq.Decided {
	p.t.Helper()
	require.NoError(p.t, err)
	testcheck.AssertInvariants(p.t, p.env.Client().Store())
	return *d
}

func (p payments) dismiss(ids ...tree.ID) dlq.Decided {
	return p.checked(p.Dismiss(p.t.Context(), ann(), named(ids...)))
}

func (p payments) undismiss(ids ...tree.ID) dlq.Decided {
	return p.checked(p.Undismiss(p.t.Context(), ann(), named(ids...)))
}

func (p payments) complete(ids ...tree.ID) dlq.Decided {
	return p.checked(p.Complete(p.t.Context(), ann(), named(ids...), json.RawMessage(`"cash"`)))
}

func (p payments) retry(o dlq.Options, ids ...tree.ID) *dlq.Retried {
	got, err := p.Retry(p.t.Context(), ann(), o, ids...)
	require.NoError(p.t, err)
	return got
}

func reasonsOf(refused []dlq.Refusal) (all []dlq.RefusedBecause) {
	for _, r := range refused {
		all = append(all, r.Because)
	}
	return all
}

func TestADismissedEntryStaysAsEvidenceAndIsNeverRestored(t *testing.T) {
	t.Parallel()
	p, ctx := newPayments(t, engine.ClientConfig{}), t.Context()
	root := p.run(pay("").Add(pay("closed", tree.KeepFor(0)), pay("offline")))
	_, err := p.Dismiss(ctx, dlq.By{Actor: "ann"}, named(root+1))
	require.ErrorIs(t, err, dlq.ErrNoReason)
	_, err = p.Dismiss(ctx, ann(), dlq.Decision{})
	require.ErrorIs(t, err, dlq.ErrAll)
	_, err = p.Dismiss(ctx, ann(), dlq.Decision{Filter: dlq.Filter{All: true}, MaxMatched: new(int64(1))})
	require.ErrorIs(t, err, dlq.ErrTooManyMatches)
	require.Equal(t, dlq.Decided{Matched: 1, Changed: 1, Finalizers: 1}, p.dismiss(root+1))

	got := p.retry(dlq.Options{Reopen: true, Detach: true}, root+1, root+2)
	require.Equal(t, 1, got.Jobs)
	require.Contains(t, got.Refused[0].String(), "it is dismissed")
	require.NoError(t, got.Err(), "a person has decided that")
	p.finish(root)
	_, err = p.SetRetention(ctx, ann(), tree.DefaultQueue, time.Hour)
	require.NoError(t, err)
	for range 2 {
		p.env.Advance(t, 60*24*time.Hour)
		p.env.RunUntilBlocked(t)
	}
	list, _, err := p.Dismissed(ctx, dlq.Filter{Queue: tree.DefaultQueue, Fingerprint: tree.Fingerprint("closed")}, dlq.Page{})
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.Equal(t, ann(), list[0].By)
	st := p.env.Client().Store()
	attempts, err := st.Errors(ctx, root+1, 5)
	require.NoError(t, err)
	require.Len(t, attempts, 1)

	require.Equal(t, 1, p.checked(p.DeleteDismissed(ctx, ann(), named(root+1))).Changed)
	_, err = st.Job(ctx, root+1)
	require.ErrorIs(t, err, store.ErrNotFound)
}

func TestADismissalIsUndoneUntilTheTreeActsOnIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	p := newPayments(t, engine.ClientConfig{})
	actedOn := []dlq.RefusedBecause{dlq.RefusedActedOn}
	root := p.run(pay("").Add(pay("closed", tree.Key("a")), pay("")))
	p.dismiss(root + 1)
	require.Equal(t, tree.Ready, p.env.Tree(t, root).State)
	require.Equal(t, 1, p.undismiss(root+1).Changed)
	require.Equal(t, tree.Waiting, p.finish(root).State)
	p.dismiss(root + 1)
	require.Equal(t, "paid", enginetest.Result[string](t, p.finish(root)))
	require.Equal(t, actedOn, reasonsOf(p.undismiss(root+1).Refused))

	root = p.run(pay("", tree.OnMissing(tree.MissingCancel)).Add(pay("closed")))
	require.Equal(t, 1, p.dismiss(root+1).Cancelled)
	require.Equal(t, tree.Cancelled, p.env.Tree(t, root).State)
	require.Equal(t, actedOn, reasonsOf(p.undismiss(root+1).Refused))

	for policy, state := range map[tree.MissingPolicy]tree.State{tree.MissingCancel: tree.Cancelled, tree.MissingProceed: tree.Ready} {
		root = p.run(pay("").Add(pay("closed", tree.Key("a")), pay("", tree.After("a"), tree.OnMissing(policy)), pay("offline")))
		p.dismiss(root + 1)
		require.Equal(t, state, p.env.Tree(t, root).Children[1].State)
		require.Equal(t, actedOn, reasonsOf(p.undismiss(root+1).Refused))
	}
}

func TestADeadTreeReturnsWholeFromItsDismissals(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	p := newPayments(t, engine.ClientConfig{})
	root := p.run(pay("", tree.OnDead(tree.Fail), tree.OnMissing(tree.MissingCancel)).Add(
		pay(""), pay("closed", tree.Key("a")), pay("", tree.After("a"))))
	require.Equal(t, 1, p.dismiss(root+2).DeadParents)
	require.Equal(t, 1, p.dismiss(root).Orphans)
	p.dismiss(root + 3)
	require.Equal(t, []dlq.RefusedBecause{dlq.RefusedRelatives, dlq.RefusedRelatives}, reasonsOf(p.undismiss(root, root+2).Refused))
	require.Equal(t, 3, p.undismiss(root, root+2, root+3).Changed)
	require.NotContains(t, p.env.Tree(t, root).Options.Meta, "coppice.missing")

	got := p.complete(root, root+2, root+3)
	require.Equal(t, []dlq.RefusedBecause{dlq.RefusedDeadChildren, dlq.RefusedMustRun}, reasonsOf(got.Refused))
	require.Equal(t, 1, got.DeadParents)
	p.retry(dlq.Options{}, root)
	require.Equal(t, `paid cash paid"cash"`, enginetest.Result[string](t, p.finish(root)))
}

func TestCompleteGivesAnEncryptedResultToTheParentAndDependents(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	p := newPayments(t, engine.ClientConfig{Codec: keys})
	root := p.run(pay("", tree.OnMissing(tree.MissingCancel)).Add(pay("closed", tree.Key("a")), pay("", tree.After("a"))))
	for _, bad := range []string{"", "{", `"\u0000"`, `"` + strings.Repeat("x", tree.MaxResultBytes) + `"`} {
		_, err := p.Complete(t.Context(), ann(), named(root+1), json.RawMessage(bad))
		require.ErrorIs(t, err, dlq.ErrBadResult)
	}
	keyless, err := store.New(p.env.Pool(), p.env.Schema())
	require.NoError(t, err)
	require.Equal(t, []dlq.RefusedBecause{dlq.RefusedEncrypted}, reasonsOf(payments{dlq.New(keyless), t, p.env}.complete(root+1).Refused))

	require.Equal(t, dlq.Decided{Matched: 1, Changed: 1, Finalizers: 1}, p.complete(root+1))
	stored, err := keyless.Job(t.Context(), root+1)
	require.NoError(t, err)
	require.NotContains(t, string(stored.Result), `"cash"`)
	require.Equal(t, `cash paid"cash"`, enginetest.Result[string](t, p.finish(root)))

	root = p.run(pay("", tree.OnDead(tree.Proceed)).Add(pay("closed")))
	require.Equal(t, []dlq.RefusedBecause{dlq.RefusedUnread}, reasonsOf(p.complete(root+1).Refused))
}

func TestARetryOfEverythingLeavesRejectionsDead(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	p, ctx, all := newPayments(t, engine.ClientConfig{}), t.Context(), dlq.Filter{All: true}
	reject := func(node *tree.Node) tree.ID {
		id := p.run(node)
		_, err := p.env.Client().SendSignal(ctx, id, engine.Delivery{Name: "approve", Reject: true, Actor: "bo"})
		require.NoError(t, err)
		return id
	}
	root := reject(pay("").Add(tree.WaitFor("approve", 0), pay("offline")))
	reject(pay("", tree.OnDead(tree.Fail)).Add(tree.WaitFor("approve", 0)))
	p.run(pay("offline"))
	plan, _, err := p.PlanMatching(ctx, dlq.Options{}, all)
	require.NoError(t, err)
	require.Equal(t, map[dlq.RefusedBecause]int{dlq.RefusedRejected: 2, dlq.RefusedWithRejected: 2}, plan.RefusedBy)
	plan, _, err = p.PlanMatching(ctx, dlq.Options{}, dlq.Filter{Text: "offline"})
	require.NoError(t, err)
	require.Equal(t, []tree.ID{root + 1}, plan.RejectedIDs)

	bulk, err := p.Start(ctx, ann(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: all})
	require.NoError(t, err)
	bulk, err = p.Run(ctx, bulk.ID, nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, bulk.Jobs)
	got, err := p.RetryMatching(ctx, ann(), dlq.Options{Only: true}, dlq.Filter{All: true, Queue: tree.DefaultQueue}, nil)
	require.NoError(t, err)
	require.Equal(t, 1, got.Jobs)
	require.Equal(t, []dlq.RefusedBecause{dlq.RefusedMustRun}, reasonsOf(p.complete(root+1).Refused))
	got, err = p.RetryMatching(ctx, ann(), dlq.Options{}, dlq.Filter{Reason: tree.ReasonRejected}, nil)
	require.NoError(t, err)
	require.Equal(t, 3, got.Jobs)
}
