package pipeline

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// Pipeline is a sequence of stages for jobs with args A, whose last stage returns Out. It is immutable: each function
// that adds a stage returns a new pipeline. [Pipeline.Register] validates it.
//
// A stage has a name and job options. Its jobs have the queue and priority of the pipeline's job unless the options say
// otherwise. Its handler gets the stage's own job, with the pipeline's args as Args, and may do all that a Work handler
// does except fan out.
type Pipeline[A tree.Args, Out any] struct{ stages []stage }

// New returns a pipeline without stages. The input of its first stage is [engine.None].
func New[A tree.Args]() *Pipeline[A, engine.None] { return &Pipeline[A, engine.None]{} }

// Then adds a stage of one job. Its output is the job's result, and so limited to [tree.MaxResultBytes] by default.
func Then[A tree.Args, In, Out any](
	p *Pipeline[A, In], name string, f func(ctx context.Context, job *engine.Job[A], in In) (Out, error), options ...tree.Option,
) *Pipeline[A, Out] {
	return &Pipeline[A, Out]{with(p.stages, stage{name: name, form: single, run: work(f)}, options)}
}

// Stream adds a stage of one job that lists any number of items for the [Each] that must follow. f calls emit for each
// item, from one goroutine at a time, and must return if emit fails. Items are inserted in chunks, and run while f
// lists more.
//
// The key identifies an item, as [tree.Key] does: if f is retried, it can start from the beginning without repeating
// any. f must not complete its job in a transaction, because the list ends only after f has returned.
func Stream[A tree.Args, In, Item any](
	p *Pipeline[A, In], name string,
	f func(ctx context.Context, job *engine.Job[A], in In, emit func(key string, item Item) error) error, options ...tree.Option,
) *Pipeline[A, []Item] {
	return &Pipeline[A, []Item]{with(p.stages, stage{name: name, form: stream, run: list(f)}, options)}
}

// Mapped is a pipeline whose last stage is an [Each]. It can only be continued by [Merge].
type Mapped[A tree.Args, Out any] struct{ stages []stage }

// Each adds a stage of one job for each item that the previous stage returned or streamed. An item's key is its index
// from 0, or the key that it was streamed with.
//
// [tree.OnDead], [tree.Tolerate] and [tree.TolerateRatio] decide whether the merge runs if some of these jobs die. By
// default it waits until they are retried or deleted.
func Each[A tree.Args, Item, Out any](
	p *Pipeline[A, []Item], name string, f func(ctx context.Context, job *engine.Job[A], item Item) (Out, error), options ...tree.Option,
) *Mapped[A, Out] {
	return &Mapped[A, Out]{with(p.stages, stage{name: name, form: each, run: work(f), split: split[Item]}, options)}
}

// Merge adds a stage of one job that reads the results of an [Each]. It also runs if there were no items.
func Merge[A tree.Args, In, Out any](
	p *Mapped[A, In], name string, f func(ctx context.Context, job *engine.Job[A], results *Results[In]) (Out, error),
	options ...tree.Option,
) *Pipeline[A, Out] {
	return &Pipeline[A, Out]{with(p.stages, stage{name: name, form: merge, run: gather(f)}, options)}
}

// Results gives a merge the outcomes of the items. Children counts them, and lists the dead ones.
type Results[T any] struct{ *engine.Children }

// All yields the items' results in order, one page in memory at a time. Like [engine.Results], it omits results that
// are [engine.None] or encode as null.
func (r *Results[T]) All(ctx context.Context) iter.Seq2[engine.Result[T], error] {
	return engine.Results[T](ctx, r.Children)
}

// Signal is the output of an [Await].
type Signal[In, Payload any] struct {
	Input   In      `json:"input"`   // the output of the stage before
	Payload Payload `json:"payload"` // the zero value if the signal had none
}

// Await adds a stage that waits for the signal with the stage's name, such as an approval. It is a [tree.WaitFor] step,
// and takes its options, including [tree.Prompt]. A rejection or the timeout, which is none if zero, makes it a dead
// letter, and a retry waits again. If the payload does not decode, the run dies: send the signal again, and retry the run.
// With [tree.SkipOnTimeout], the run continues after the timeout with the zero Payload.
func Await[Payload any, A tree.Args, In any](
	p *Pipeline[A, In], name string, timeout time.Duration, options ...tree.Option,
) *Pipeline[A, Signal[In, Payload]] {
	return &Pipeline[A, Signal[In, Payload]]{with(p.stages, stage{name: name, form: await, timeout: timeout, check: decodes[Payload]}, options)}
}

// Node describes a run of the pipeline, which can be inserted, scheduled or made the child of another job. The options
// apply to the pipeline's own job. It expects the signals of its [Await] stages, so they may be sent early.
// To give it [tree.Needs], make it a child of the schedule's root.
func (p *Pipeline[A, Out]) Node(args A, options ...tree.Option) *tree.Node {
	node := tree.New(args, options...).With(tree.OnMissing(tree.MissingCancel))
	for _, s := range p.stages {
		if s.form == await {
			node = node.With(tree.Expect(s.name))
		}
	}
	return node
}

// Wait is [engine.Wait] for a run of the pipeline. It returns the output of the last stage.
func (p *Pipeline[A, Out]) Wait(ctx context.Context, client *engine.Client, id tree.ID) (Out, error) {
	return engine.Wait[Out](ctx, client, id)
}

// with returns a copy of stages with one more.
func with(stages []stage, s stage, options []tree.Option) []stage {
	s.options = slices.Clone(options)
	return append(slices.Clip(stages), s)
}
