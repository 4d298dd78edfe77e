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
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// run is one run of a pipeline. Its job's children are its steps: the job of a Then or an Await, or that of a Merge with
// the jobs of its Stream and Each below it. A round inserts the next step, and as its dependents all that can follow it.
// The checkpoint lists the stages that the run began with.
type run struct {
	*version
	defaults
	args   json.RawMessage
	cipher payload.Cipher
	policy attempt.Policy // of the pipeline's job
}

// checkpoint is the checkpoint of a pipeline's job.
type checkpoint struct {
	Stages []string `json:"stages"`
}

func newRun[A tree.Args](ctx context.Context, policies *policyReader, v *version, job *engine.Job[A]) (run, error) {
	cipher := cipherOf(job.JobInfo)
	args, err := validate.Encode(job.Args)
	if err != nil {
		return run{}, engine.Fatal(fmt.Errorf("the pipeline's args do not encode: %w", cipher.Redact(err)))
	}
	policy, err := policies.read(ctx, job.JobInfo)
	return run{version: v, args: args, cipher: cipher, policy: policy, defaults: defaults{job.Queue, job.Priority}}, err
}

// begin is the Work handler of a pipeline's job.
func begin[A tree.Args](ctx context.Context, policies *policyReader, v *version, job *engine.Job[A]) error {
	r, err := newRun(ctx, policies, v, job)
	if err != nil {
		return err
	}
	if r.policy.AllowsAfter {
		r.version = v.linked
	}
	return r.start(0, nil)
}

// advance is the Finalize handler of a pipeline's job. It starts the next round, or returns the output of the last.
func advance[A tree.Args](
	ctx context.Context, policies *policyReader, known versions, job *engine.Job[A], kids *engine.Children,
) (json.RawMessage, error) {
	var began checkpoint
	if _, err := job.Checkpoint(&began); err != nil || len(began.Stages) == 0 {
		return nil, engine.Fatal(errors.New("the job has children, but did not start as a pipeline; insert it without children"))
	}
	v := known.find(versionID(began.Stages))
	if v == nil {
		stages := slices.DeleteFunc(began.Stages, func(s string) bool { return s == linkedMark })
		return nil, known.changed(fmt.Sprintf("the stages %q", stages))
	}
	done := kids.Total() // steps
	if done == 0 || done > len(v.steps) || done < job.Round || done > job.Round && v.linked != nil {
		return nil, engine.Fatal(fmt.Errorf("the pipeline's job has %d children in round %d, which its stages did not add", done, job.Round))
	}
	switch last := v.stages[v.steps[min(kids.Completed, done-1)]].name; {
	case kids.Dead > 0: // the policy of the pipeline's job let it run
		return nil, engine.Fatal(fmt.Errorf("stage %q is a dead letter, so the next has no input", last))
	case kids.Removed > 0: // only a run without tree.MissingCancel gets here, such as one inserted as JSON
		return nil, engine.Cancel(fmt.Errorf("stage %q was deleted or detached", last))
	case kids.Cancelled > 0:
		return nil, engine.Cancel(fmt.Errorf("stage %q was cancelled", last))
	}
	out, err := v.output(ctx, kids, done-1, job.Round)
	if err != nil || done == len(v.steps) {
		return out, err
	}
	r, err := newRun(ctx, policies, v, job)
	if err != nil {
		return nil, err
	}
	return nil, r.start(done, out)
}

// output returns the output of step n, which was inserted in the given round, or nil if it has none.
func (v *version) output(ctx context.Context, kids *engine.Children, n, round int) (out json.RawMessage, err error) {
	s := v.stages[v.steps[n]]
	for result, err := range engine.Results[json.RawMessage](ctx, kids.InRound(round)) {
		if err != nil {
			return nil, err
		}
		if result.Key == s.name {
			out = result.Value
		}
	}
	if s.form != await {
		return out, nil
	}
	if err := s.check(ctx, kids.InRound(round), s.name); err != nil {
		return nil, err
	}
	signal := Signal[json.RawMessage, json.RawMessage]{Payload: out}
	if round > 1 {
		if signal.Input, err = v.output(ctx, kids, n-1, round-1); err != nil {
			return nil, err
		}
	}
	return validate.Encode(signal)
}

// start returns the fan-out of the round that follows done steps, with the run's progress.
func (r run) start(done int, input json.RawMessage) error {
	var nodes []*tree.Node
	from := stageArgs{Input: input}
	for n := done; n == done || n < len(r.steps) && r.follows(n); n++ {
		node, err := r.step(r.steps[n], from)
		if err != nil {
			return err
		}
		if from.After != "" {
			node = node.With(tree.After(from.After))
		}
		from = stageArgs{After: r.stages[r.steps[n]].name}
		nodes = append(nodes, node.With(tree.Key(from.After)))
	}
	fanOut := &bridge.ProgressError{FanOut: engine.FanOut(nodes...), Fraction: float32(done) / float32(len(r.steps))}
	if done == 0 {
		fanOut.Checkpoint = checkpoint{r.layout}
	}
	return fanOut
}

// step describes the job of stage i, with those below it. from has the input, or says where it will be.
func (r run) step(i int, from stageArgs) (*tree.Node, error) {
	if r.stages[i].form != merge {
		return r.node(i, from), nil
	}
	policy := []tree.Option{deadPolicy(r.stages[i-1].options)}
	if r.policy.FailsFast { // the run learns of a dead item only from its merge
		policy = slices.Insert(policy, 0, tree.OnDead(tree.Fail))
	}
	from.Items = &r.defaults
	switch {
	case r.streamed(i):
		return r.node(i, stageArgs{}, policy...).With(tree.Open(0), r.failWithStream).Add(r.node(i-2, from, tree.Meta(reserved.Producer, "true"))), nil
	case from.After != "":
		return r.node(i, from, policy...), nil
	}
	items, err := r.items(i-1, from.Input)
	return r.node(i, stageArgs{}, policy...).Add(items...), err
}

// failWithStream keeps tree.Proceed on a merge from covering its Stream, in a run that fails fast.
func (r run) failWithStream(s *tree.Spec) {
	if r.policy.FailsFast && s.OnDead == tree.Proceed {
		s.OnDead, s.TolerateRatio = tree.Fail, 1
	}
}

// items describes the jobs of the Each at index i, for a list.
func (r run) items(i int, list json.RawMessage) ([]*tree.Node, error) {
	items, err := r.stages[i].split(list)
	if err != nil {
		return nil, engine.Fatal(fmt.Errorf("the input of stage %q does not decode: %w", r.stages[i].name, r.cipher.Redact(err)))
	}
	nodes := make([]*tree.Node, len(items))
	for n, item := range items {
		nodes[n] = r.node(i, stageArgs{Input: item}).With(tree.Key(strconv.Itoa(n)))
	}
	return nodes, nil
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
	raw, err := validate.Encode(item)
	if err = r.cipher.Redact(err); err == nil {
		err = validate.Strings(item, raw)
	}
	if err != nil {
		return nil, &tree.InvalidError{Path: fmt.Sprintf("item %q", clip.String(key, 40)), Kind: r.kindOf(i), Field: "args", Problem: err.Error()}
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
