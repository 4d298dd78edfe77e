package pipeline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// form says which function added a stage. The values are stored with every run, and must not change.
type form string

const (
	single form = "then"
	stream form = "stream"
	each   form = "each"
	merge  form = "merge"
	await  form = "await"
)

// stage is a stage with its types erased.
type stage struct {
	name    string
	form    form
	options []tree.Option
	timeout time.Duration                                         // of an Await
	run     runFunc                                               // nil for an Await
	split   func(json.RawMessage) ([]json.RawMessage, error)      // of an Each: turns its input into items
	check   func(context.Context, *engine.Children, string) error // of an Await: checks the payload of the named signal
}

// spec returns what the stage's options set.
func (s stage) spec() (spec tree.Spec) {
	for _, option := range s.options {
		if option != nil {
			option(&spec)
		}
	}
	return spec
}

// canWait reports whether the stage's options mean the same if its job is inserted early. Delays and deadlines count from the
// insert, and a merge's policy for missing items would also apply to its dependency.
func (s stage) canWait() bool {
	spec := s.spec()
	return spec.Delay == 0 && spec.Deadline == 0 && spec.Meta[reserved.OnMissing] != string(tree.MissingProceed)
}

// runFunc runs a stage's handler and returns its output.
type runFunc func(ctx context.Context, c call) (any, error)

// call is an attempt at a stage's job.
type call struct {
	job     *engine.Job[stageArgs]
	kids    *engine.Children // nil unless it is a merge
	version *version
	index   int // of the stage in the version
}

// stageArgs are the args of a stage's job.
type stageArgs struct {
	kind string

	Input   json.RawMessage `json:"input,omitempty"`
	Args    json.RawMessage `json:"args"`    // the pipeline's
	Version string          `json:"version"` // identifies the list of stages
	// After names the dependency whose result is the input, unless an edit has set Input.
	After string `json:"after,omitempty"`
	// Items has the defaults for the jobs that a Stream or Merge inserts, which its own options may differ from.
	Items *defaults `json:"items,omitempty"`
}

// Kind implements [tree.Args].
func (a stageArgs) Kind() string {
	if a.kind == "" { // the zero value, which handlers are registered with
		return "pipeline stage"
	}
	return a.kind
}

// defaults are what the jobs of stages inherit from the pipeline's job.
type defaults struct {
	Queue    string `json:"queue"`
	Priority int    `json:"priority"`
}

// readInput sets the input of a stage that was inserted without it. That of a stage after a skipped one stays missing.
func (a *stageArgs) readInput(ctx context.Context) (err error) {
	if a.After != "" && a.Input == nil {
		if a.Input, err = engine.Input[json.RawMessage](ctx, a.After); errors.Is(err, engine.ErrNoInput) {
			return nil
		}
	}
	return err
}

// itemsRun returns the run of a stage that inserts items.
func (c call) itemsRun(ctx context.Context) (run, error) {
	if c.job.Args.Items == nil || c.job.ParentID == 0 {
		return run{}, engine.Fatal(errors.New("the stage's job is not part of a run of its pipeline"))
	}
	current, err := c.currentDefaults(ctx)
	return run{version: c.version, cipher: cipherOf(c.job.JobInfo), args: c.job.Args.Args, defaults: current}, err
}

// currentDefaults returns the defaults for a stage's items. Its args have those of the time when it was inserted. If its own job differs
// from them, an operator may have moved the run or changed its priority, so the pipeline's job decides.
func (c call) currentDefaults(ctx context.Context) (defaults, error) {
	stored := *c.job.Args.Items
	if stored == (defaults{c.job.Queue, c.job.Priority}) || c.job.Client() == nil {
		return stored, nil
	}
	above, err := c.job.Client().Store().Job(ctx, c.job.ParentID)
	if err == nil && c.version.stages[c.index].form == stream && above.ParentID != 0 { // its parent is the merge
		above, err = c.job.Client().Store().Job(ctx, above.ParentID)
	}
	if err != nil {
		return stored, fmt.Errorf("read the pipeline's job: %w", err)
	}
	return defaults{above.Queue, above.Priority}, nil
}

// scatter is the Work handler of a merge that was inserted before its items were known.
func scatter(ctx context.Context, c call) error {
	r, err := c.itemsRun(ctx)
	if err != nil {
		return err
	}
	items, err := r.items(c.index-1, c.job.Args.Input)
	if err != nil {
		return err
	}
	return engine.FanOut(items...)
}

// decode returns the job and the input that a handler takes. A missing input is the zero value.
func decode[A tree.Args, In any](c call) (job *engine.Job[A], in In, err error) {
	job = &engine.Job[A]{JobInfo: c.job.JobInfo}
	if err := cipherOf(job.JobInfo).Unmarshal(c.job.Args.Args, &job.Args); err != nil {
		return nil, in, engine.Fatal(fmt.Errorf("the pipeline's args do not decode: %w", err))
	}
	if raw := c.job.Args.Input; raw != nil {
		if err := cipherOf(job.JobInfo).Unmarshal(raw, &in); err != nil {
			return nil, in, engine.Fatal(fmt.Errorf("the stage's input does not decode: %w", err))
		}
	}
	return job, in, nil
}

// cipherOf returns the cipher of a job's client, for keeping payloads out of errors.
func cipherOf(job *engine.JobInfo) payload.Cipher {
	if job.Client() == nil {
		return payload.Cipher{}
	}
	return pgdb.Of(job.Client().Store()).Cipher()
}

// work erases the types of the handler of a Then or an Each.
func work[A tree.Args, In, Out any](f func(context.Context, *engine.Job[A], In) (Out, error)) runFunc {
	if f == nil {
		return nil
	}
	return func(ctx context.Context, c call) (any, error) {
		job, in, err := decode[A, In](c)
		if err != nil {
			return nil, err
		}
		return f(ctx, job, in)
	}
}

// gather erases the types of the handler of a Merge.
func gather[A tree.Args, In, Out any](f func(context.Context, *engine.Job[A], *Results[In]) (Out, error)) runFunc {
	if f == nil {
		return nil
	}
	return func(ctx context.Context, c call) (any, error) {
		if c.kids == nil {
			return nil, scatter(ctx, c)
		}
		job, _, err := decode[A, json.RawMessage](c)
		if err != nil {
			return nil, err
		}
		items := *c.kids
		if c.version.streamed(c.index) { // the job that listed the items is their sibling
			if err := checkListed(ctx, c); err != nil {
				return nil, err
			}
			items.Completed = max(items.Completed-1, 0)
		}
		return f(ctx, job, &Results[In]{&items})
	}
}

// checkListed fails a merge that was sealed although its Stream is dead. That job is its first child.
func checkListed(ctx context.Context, c call) error {
	if c.kids.Dead == 0 {
		return nil
	}
	for first, err := range c.kids.DeadJobs(ctx) {
		if err == nil && first.Kind == c.version.kindOf(c.index-2) {
			return engine.Fatal(fmt.Errorf("job %d, which lists the items, is a dead letter, so they may be incomplete; retry it", first.ID))
		}
		return err
	}
	return nil
}

// errStreamEnded is returned by emit after the stream has failed. The attempt records the stream's own error.
var errStreamEnded = errors.New("coppice: no more items can be added")

// errStreamCompletes refuses a completion that would end a Stream's job before the merge is sealed. After a crash, nothing
// would insert the remaining items or seal it.
var errStreamCompletes = errors.New("a Stream stage cannot complete in a transaction, since its items are inserted outside it; " +
	"use Then and return a slice, or write in the stage that follows")

// list erases the types of the handler of a Stream. Its job is a child of the merge, which is open until it returns.
func list[A tree.Args, In, Item any](f func(context.Context, *engine.Job[A], In, func(string, Item) error) error) runFunc {
	if f == nil {
		return nil
	}
	return func(ctx context.Context, c call) (any, error) {
		job, in, err := decode[A, In](c)
		if err != nil {
			return nil, err
		}
		r, err := c.itemsRun(ctx)
		if err != nil {
			return nil, err
		}
		var failed, skipped error // the handler's
		_, err = job.Client().AddStream(ctx, job.ParentID, func(yield func(*tree.Node, error) bool) {
			open := true
			err := f(bridge.RefuseCompletion(ctx, engine.Fatal(errStreamCompletes)), job, in, func(key string, item Item) error {
				if open {
					open = yield(r.item(c.index+1, key, item))
				}
				if !open {
					return errStreamEnded
				}
				return nil
			})
			if control, ok := errors.AsType[controlError](err); ok && control.Skips() && !engine.Failed(err) {
				skipped = err // the list ends here, so that the merge is sealed
			} else if err != nil && open {
				failed = err
				yield(nil, err)
			}
		})
		if failed != nil {
			return nil, abandon(ctx, job.JobInfo, failed)
		}
		if err == nil {
			err = sealMerge(ctx, c)
		} else {
			err = errors.Unwrap(err) // without the advice to call ContinueStream
		}
		notOpen, closed := errors.AsType[*engine.NotOpenError](err)
		switch {
		case closed && notOpen.Sealed && notOpen.Closing == "":
			return nil, nil // an earlier attempt ended the list, and the source has grown since
		case errors.Is(err, tree.ErrInvalid):
			return nil, engine.Fatal(fmt.Errorf("add an item: %w", err))
		case err != nil:
			return nil, fmt.Errorf("add items: %w", err)
		}
		return nil, skipped
	}
}

// sealMerge ends the list of a Stream. Its job is a child of the merge, but does not count as an item in a tolerated ratio.
func sealMerge(ctx context.Context, c call) error {
	client, stages := c.job.Client(), c.version.stages
	policy := stage{options: slices.Concat(stages[c.index+1].options, stages[c.index+2].options)}.spec()
	if policy.OnDead != tree.Proceed && policy.TolerateRatio > 0 && policy.TolerateRatio < 1 {
		if err := enqueue.ExcludeProducer(ctx, pgdb.Of(client.Store()), c.job.ParentID, policy.TolerateRatio); err != nil {
			return err
		}
	}
	return client.Seal(ctx, c.job.ParentID)
}

// controlError is an error of package engine that says what becomes of the job.
type controlError interface {
	error
	Cancels() bool
	Skips() bool
}

// abandon returns the error of a Stream whose handler returned failed. If that cancels the job, nothing would seal the
// merge, so abandon cancels it too.
func abandon(ctx context.Context, job *engine.JobInfo, failed error) error {
	if engine.Failed(failed) {
		return failed
	}
	if control, ok := errors.AsType[controlError](failed); !ok || !control.Cancels() {
		return failed
	}
	by := engine.By{Actor: job.Kind, Reason: clip.String(tree.CleanText(failed.Error(), tree.MaxErrorBytes), 200)}
	if _, err := job.Client().Cancel(ctx, job.ParentID, engine.ScopeBranch, by); err != nil {
		return fmt.Errorf("cancel the items and their merge: %w", err)
	}
	return failed
}

// decodes checks the payload of a signal while a new one can still replace it: before the next stage gets a copy.
func decodes[Payload any](ctx context.Context, step *engine.Children, name string) error {
	for result, err := range engine.Results[Payload](ctx, step) {
		switch {
		case err != nil && result.ID != 0 && !errors.Is(err, engine.ErrDecrypt):
			return engine.Fatal(fmt.Errorf("%w; send the signal %q again with another payload, then retry this job", err, name))
		case err != nil:
			return err
		}
	}
	return nil
}

// split returns the items of a list. It decodes them as their type first, since not every slice encodes as an array.
func split[Item any](raw json.RawMessage) ([]json.RawMessage, error) {
	if raw == nil {
		return nil, nil
	}
	var items []Item
	if err := (payload.Cipher{}).Unmarshal(raw, &items); err != nil {
		return nil, err
	}
	out := make([]json.RawMessage, len(items))
	for i, item := range items {
		var err error
		if out[i], err = validate.Encode(item); err != nil {
			return nil, err
		}
	}
	return out, nil
}
