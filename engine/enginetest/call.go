package enginetest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Input is the state in which [Call] finds its job. The zero value is the first attempt of a job without children.
type Input struct {
	// Children are the children of a finalizer, in order. With any, the Finalize handler is called.
	Children []Child
	// Inputs are the results of the job's dependencies, by key. The value engine.ErrNoInput stands for one that was skipped.
	Inputs map[string]any
	// Round is the finalizer's round. Zero means the highest round of Children, or Work if there are none.
	Round int
	// Attempt is the number of the attempt. Zero means 1.
	Attempt int
	// Age is how long ago the job was inserted, for tree.MaxAge and JobInfo.CreatedAt.
	Age time.Duration
	// Checkpoint is what an earlier attempt recorded. Nil means none.
	Checkpoint any
	// Cursor is what the page function of a paged job gets. Nil means the first page or, with Children or a Round, the finalizer.
	Cursor any
	// Steps are the results of the once-only effects that earlier attempts did, by name.
	Steps map[string]any
	// Interrupt, if not nil, is the cause with which the handler's context has ended, such as engine.ErrShutdown.
	Interrupt error

	// Worker supplies the middleware, and the default backoff and timeout. Its Queues are ignored.
	Worker engine.WorkerConfig
	// Hooks are installed on the job's client. OnDeadLetter, OnStall and OnPass need a database.
	Hooks engine.Hooks
	// Timeout is how long to wait for the handler. Zero means a minute.
	Timeout time.Duration
}

// Child is a made-up child of a finalizer. It has completed, unless Err or Cancelled is set.
type Child struct {
	Kind      string      // "": "child"
	Key       string      // "": none
	Round     int         // the parent's round that it belongs to; 0: the round that runs
	Result    any         // encoded as JSON; nil: none
	Err       error       // makes it a dead letter
	Reason    tree.Reason // of the dead letter; "": tree.ReasonAttemptsSpent
	Cancelled bool
}

// The ids that [Call] makes up. Children and inserted jobs are numbered after the job.
const (
	calledJob    tree.ID       = 1
	calledWorker tree.WorkerID = 1
)

// Call runs one attempt of a job without a database, and returns what a worker would make of it. The job's args go
// through JSON, and its options and those of its handler apply.
//
// The handler can fan out, record progress, run steps, read its children, and insert jobs with job.Client(). Keys are
// checked against in.Children only. Anything else that needs the database returns an error, including engine.CompleteTx
// and engine.FanOutTx. Test those with [New].
//
// Call stops the test if the job is invalid, has no handler, or could not be running in the given state.
func Call(t testing.TB, reg *engine.Registry, job *tree.Node, in Input) *Attempt {
	t.Helper()
	plan, err := tree.NewPlan(job)
	check(t, err, "call a handler")
	spec := &plan.Specs[0]
	operation := fmt.Sprintf("call the handler of %q", spec.Kind)
	claimed, err := in.claim(spec)
	check(t, err, operation)
	store, err := newMemoryStore(&in, claimed)
	check(t, err, operation)

	pool, err := unconnectedPool(nil, bridge.ErrNoDatabase)
	check(t, err, operation)
	defer pool.Close()
	// The schema's name explains the error of a statement that reaches a database through the handler's own transaction.
	client, err := engine.NewClient(pool, engine.ClientConfig{Schema: "enginetest.Call has no database"})
	check(t, err, operation)
	client.AddHooks(in.Hooks)
	log := &testLog{t: t}
	defer log.close()
	in.Worker.Logger = cmp.Or(in.Worker.Logger, log.logger())
	r, err := newRunner(client, reg, in.Worker, store)
	check(t, err, operation)
	defer r.worker.Close()
	check(t, findHandler(r, claimed), operation)
	check(t, in.position(claimed, r.worker.IsPaged(claimed.Kind)), operation)

	r.timeout = cmp.Or(in.Timeout, r.timeout)
	r.write = func(context.Context, []settle.Outcome) (*settle.Result, error) { return &settle.Result{}, nil }
	r.worker.SetInsert(store.insert)
	r.worker.Serve(calledWorker, []string{claimed.Queue})
	var s script
	if in.Interrupt != nil {
		s.before = func() { r.worker.Interrupt(in.Interrupt) }
	}
	a, err := r.run(claimed, &s)
	check(t, err, operation)
	_ = client.Close(context.Background()) // waits for the wake-ups, which cannot be sent
	return a
}

// unconnectedPool returns a pool that fails with reason before it makes any connection. It has the settings of like, if any.
func unconnectedPool(like *pgx.ConnConfig, reason error) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig("host=unused sslmode=disable")
	if err != nil {
		return nil, err
	}
	if like != nil {
		config.ConnConfig = like
	}
	config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error { return reason }
	return pgxpool.NewWithConfig(context.Background(), config)
}

func findHandler(r *runner, c *claim.Claim) error {
	work, finalize := r.worker.Kinds()
	switch {
	case c.Round == 0 && slices.Contains(work, c.Kind), c.Round > 0 && slices.Contains(finalize, c.Kind):
		return nil
	case c.Round > 0:
		return fmt.Errorf("it has no Finalize handler; the registry has them for %q", finalize)
	case slices.Contains(finalize, c.Kind):
		return errors.New("it has only a Finalize handler; set Input.Children, or Input.Round for a finalizer without children")
	}
	return fmt.Errorf("it has no Work handler; the registry has them for %q", work)
}

// claim returns the claim that a worker would get.
func (in *Input) claim(s *tree.Spec) (c *claim.Claim, err error) {
	created := time.Now().Add(-in.Age)
	c = &claim.Claim{
		Fence: jobsql.Fence{ID: calledJob, Seq: int64(max(in.Attempt, 1))}, RootID: calledJob, Kind: s.Kind, Queue: s.Queue, Args: s.Args,
		Tags: s.Tags, Attempt: cmp.Or(in.Attempt, 1), MaxAttempts: s.MaxAttempts, Round: in.Round, Timeout: s.Timeout,
		HasAge: s.MaxAge > 0, AgeLeft: s.MaxAge - in.Age, Backoff: s.Backoff, KeepFor: s.KeepFor, CreatedAt: created,
		Position: jobsql.Position{Priority: int16(s.Priority), RunAt: created, ID: calledJob},
	}
	if len(in.Inputs) > 0 {
		keys, _ := json.Marshal(slices.Sorted(maps.Keys(in.Inputs))) // strings always encode
		tree.Meta(reserved.After, string(keys))(s)
	}
	if len(s.Meta) > 0 {
		c.Meta, _ = json.Marshal(s.Meta) // strings always encode
	}
	if c.Checkpoint, err = encode(in.Checkpoint); err != nil {
		return nil, fmt.Errorf("encode Input.Checkpoint: %w", err)
	}
	for i, child := range in.Children {
		switch {
		case child.Round < 0 || in.Round > 0 && child.Round > in.Round:
			return nil, fmt.Errorf("the child Children[%d] is in round %d, but Round is %d", i, child.Round, in.Round)
		case child.Err != nil && child.Cancelled, child.Result != nil && (child.Err != nil || child.Cancelled):
			return nil, fmt.Errorf("the child Children[%d] may have only one of Result, Err and Cancelled", i)
		case child.Reason != "" && child.Err == nil:
			return nil, fmt.Errorf("the child Children[%d] has a Reason but no Err", i)
		case child.Err != nil:
			c.Dead++
		case child.Cancelled:
			c.Cancelled++
		default:
			c.Completed++
		}
		c.Round = max(c.Round, child.Round, 1)
	}
	if s.Finalizes {
		c.Round = max(c.Round, 1)
	}
	tolerated := s.OnDead == tree.Proceed || c.Dead <= s.Tolerate || float64(c.Dead) <= s.TolerateRatio*float64(len(in.Children))+1e-9
	switch {
	case in.Round < 0 || in.Age < 0 || in.Timeout < 0:
		return nil, errors.New("Round, Age and Timeout must not be negative") //nolint:staticcheck // they are fields' names
	case c.Attempt < 1 || c.Attempt > c.MaxAttempts:
		return nil, fmt.Errorf("attempt %d is outside 1 to the job's %d; see tree.MaxAttempts", c.Attempt, c.MaxAttempts)
	case s.Children > 0 && len(in.Children) == 0:
		return nil, errors.New("the job's children do not run; say how they ended in Input.Children")
	case !tolerated:
		return nil, fmt.Errorf("the finalizer would not run with %d of %d children dead; give the job tree.OnDead(tree.Proceed) "+
			"or tree.Tolerate, as in production", c.Dead, len(in.Children))
	}
	return c, nil
}

// position gives the claim of a paged job its checkpoint.
func (in *Input) position(c *claim.Claim, isPaged bool) (err error) {
	switch {
	case !isPaged && in.Cursor != nil:
		return errors.New("it is not a paged job, so it has no use for Input.Cursor")
	case isPaged && in.Checkpoint != nil:
		return errors.New("it is a paged job; set Input.Cursor instead of Input.Checkpoint")
	case !isPaged, in.Cursor == nil && c.Round == 0:
		return nil
	}
	at := jobsql.PagePosition{Last: in.Cursor == nil}
	if at.Cursor, err = encode(in.Cursor); err != nil {
		return fmt.Errorf("encode Input.Cursor: %w", err)
	}
	c.Round = max(c.Round, 1)
	c.Checkpoint, err = encode(at)
	return err
}

// encode returns a value as JSON, or nil for null.
func encode(value any) ([]byte, error) {
	raw, err := validate.Encode(value)
	if _, none := value.(engine.None); err != nil || none || string(raw) == "null" {
		return nil, err
	}
	return raw, nil
}
