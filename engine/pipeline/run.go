package pipeline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/payload"
	"github.com/coppicehq/coppice/tree"
)

// run is one run of a pipeline. Its job has one child in each round: the job of a Then or an Await, or that of a
// Merge with the jobs of its Stream and Each below it.
// The checkpoint lists the stages that the run began with.
type run struct {
	*version
	defaults
	args   json.RawMessage
	cipher payload.Cipher
	job    *engine.JobInfo // the pipeline's
}

// metaProducer marks the job of a Stream, so that the database does not treat it as one of the items beside it.
const metaProducer = "coppice.producer"

// checkpoint is the checkpoint of a pipeline's job.
type checkpoint struct {
	Stages []string `json:"stages"`
}

func newRun[A tree.Args](v *version, job *engine.Job[A]) (run, error) {
	cipher := cipherOf(job.JobInfo)
	args, err := tree.Encode(job.Args)
	if err != nil {
		return run{}, engine.Fatal(fmt.Errorf("the pipeline's args do not encode: %w", cipher.Redact(err)))
	}
	return run{version: v, args: args, cipher: cipher, job: job.JobInfo, defaults: defaults{job.Queue, job.Priority}}, nil
}

// begin is the Work handler of a pipeline's job.
func begin[A tree.Args](ctx context.Context, v *version, job *engine.Job[A]) error {
	r, err := newRun(v, job)
	if err != nil {
		return err
	}
	if err := job.SetProgress(ctx, 0, checkpoint{v.layout}); err != nil {
		return err
	}
	return r.start(ctx, 0, nil)
}

// advance is the Finalize handler of a pipeline's job. It starts the next stage, or returns the output of the last.
func advance[A tree.Args](ctx context.Context, known versions, job *engine.Job[A], kids *engine.Children) (json.RawMessage, error) {
	var began checkpoint
	if _, err := job.Checkpoint(&began); err != nil || len(began.Stages) == 0 {
		return nil, engine.Fatal(errors.New("the job has children, but did not start as a pipeline; insert it without children"))
	}
	v := known.find(versionID(began.Stages))
	if v == nil {
		return nil, known.changed(fmt.Sprintf("the stages %q", began.Stages))
	}
	done := kids.Total() // rounds
	if done == 0 || done > len(v.rounds) || done != job.Round {
		return nil, engine.Fatal(fmt.Errorf("the pipeline's job has %d children in round %d, which its stages did not add", done, job.Round))
	}
	switch last := v.stages[v.rounds[done-1]].name; {
	case kids.Dead > 0: // the policy of the pipeline's job let it run
		return nil, engine.Fatal(fmt.Errorf("stage %q is a dead letter, so the next has no input", last))
	case kids.Cancelled > 0: // only a run without tree.MissingCancel gets here, such as one inserted as JSON
		return nil, engine.Cancel(fmt.Errorf("stage %q was cancelled", last))
	case kids.Removed > 0:
		return nil, engine.Cancel(fmt.Errorf("stage %q was deleted or detached", last))
	}
	out, err := v.output(ctx, kids, done)
	if err != nil || done == len(v.rounds) {
		return out, err
	}
	r, err := newRun(v, job)
	if err != nil {
		return nil, err
	}
	if err := job.SetProgress(ctx, float64(done)/float64(len(v.rounds)), nil); err != nil {
		return nil, err
	}
	return nil, r.start(ctx, done, out)
}

// output returns the output of a round, numbered from 1, or nil if it has none.
func (v *version) output(ctx context.Context, kids *engine.Children, round int) (out json.RawMessage, err error) {
	for result, err := range engine.Results[json.RawMessage](ctx, kids.InRound(round)) {
		if err != nil {
			return nil, err
		}
		out = result.Value
	}
	s := v.stages[v.rounds[round-1]]
	if s.form != await {
		return out, nil
	}
	if err := s.check(ctx, kids.InRound(round), s.name); err != nil {
		return nil, err
	}
	signal := Signal[json.RawMessage, json.RawMessage]{Payload: out}
	if round > 1 {
		if signal.Input, err = v.output(ctx, kids, round-1); err != nil {
			return nil, err
		}
	}
	return tree.Encode(signal)
}

// start returns the fan-out of the round that follows done others.
func (r run) start(ctx context.Context, done int, input json.RawMessage) error {
	i := r.rounds[done]
	key := tree.Key(r.stages[i].name)
	if r.stages[i].form != merge {
		return engine.FanOut(r.node(i, stageArgs{Input: input}).With(key))
	}
	own, err := r.job.Client().Store().Job(ctx, r.job.ID)
	if err != nil && !errors.Is(err, bridge.ErrNoDatabase) {
		return err
	}
	policy := tree.Wait
	if err == nil && own.OnDead == tree.Fail { // the run learns of a dead item only from its merge
		policy = tree.Fail
	}
	parent := r.node(i, stageArgs{}, tree.OnDead(policy), deadPolicy(r.stages[i-1].options)).With(key).Add()
	if r.streamed(i) {
		return engine.FanOut(parent.With(tree.Open(0)).Add(r.node(i-2, stageArgs{Input: input, Items: &r.defaults}, tree.Meta(metaProducer, "true"))))
	}
	items, err := r.stages[i-1].split(input)
	if err != nil {
		return engine.Fatal(fmt.Errorf("the input of stage %q does not decode: %w", r.stages[i-1].name, r.cipher.Redact(err)))
	}
	for n, item := range items {
		parent.Add(r.node(i-1, stageArgs{Input: item}).With(tree.Key(strconv.Itoa(n))))
	}
	return engine.FanOut(parent)
}

// node describes a job of stage i. The stage's own options override the given ones.
func (r run) node(i int, args stageArgs, options ...tree.Option) *tree.Node {
	args.kind, args.Args, args.Version = r.kindOf(i), r.args, r.id
	s := r.stages[i]
	options = slices.Concat(options, []tree.Option{tree.Queue(r.Queue), tree.Priority(r.Priority)}, s.options)
	if s.form == await {
		return tree.WaitFor(s.name, s.timeout, options...)
	}
	return tree.New(args, options...)
}

// item describes the job of stage i for a streamed item.
func (r run) item(i int, key string, item any) (*tree.Node, error) {
	raw, err := tree.Encode(item)
	if err = r.cipher.Redact(err); err == nil {
		err = tree.CheckStrings(item, raw)
	}
	if err != nil {
		return nil, &tree.InvalidError{Path: fmt.Sprintf("item %q", tree.Clip(key, 40)), Kind: r.kindOf(i), Field: "args", Problem: err.Error()}
	}
	return r.node(i, stageArgs{Input: raw}).With(tree.Key(key)), nil
}

// deadPolicy returns the policy for dead children among the options of an Each, for the parent of its jobs.
func deadPolicy(options []tree.Option) tree.Option {
	return func(s *tree.Spec) {
		from := *s
		for _, option := range options {
			option(&from)
		}
		s.OnDead, s.Tolerate, s.TolerateRatio = from.OnDead, from.Tolerate, from.TolerateRatio
	}
}
