package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
	"github.com/coppicehq/coppice/tree"
)

// The values of [outcomeHeader]. The others have a status code.
const (
	outcomeComplete = "complete"
	outcomeFanOut   = "fan_out"
	outcomeSnooze   = "snooze"
	outcomeCancel   = "cancel"
	outcomeSkip     = "skip"
	outcomeNotDone  = "not_done"
)

// maxFanOutBytes limits the body of a fan-out.
const maxFanOutBytes = 64 << 20

func bodyLimit(outcome string) int64 {
	if outcome == outcomeFanOut {
		return maxFanOutBytes
	}
	return runner.MaxOutputBytes
}

type paramsKey struct{}

// WithParams returns a context with which [Endpoint.Run] sends the params of a pipeline's run.
func WithParams(ctx context.Context, params map[string]string) context.Context {
	return context.WithValue(ctx, paramsKey{}, params)
}

// Run runs one attempt of a job. It is an [runner.Handler].
func (e *Endpoint) Run(ctx context.Context, job *runner.Job, kids *engine.Children) (json.RawMessage, error) {
	facts, err := runner.Facts(ctx, job, kids)
	if err != nil {
		return nil, err
	}
	m := &message{JobFacts: facts}
	m.Params, _ = ctx.Value(paramsKey{}).(map[string]string)
	if m.Inputs, err = e.inputs(ctx, job); err != nil {
		return nil, err
	}
	if kids == nil {
		return e.finish(ctx, m)
	}
	return e.finalize(ctx, m, runner.Results(ctx, kids), runner.DeadChildren(ctx, kids))
}

// inputs returns the results of a job's dependencies as an object, or nil if it has no dependencies.
func (e *Endpoint) inputs(ctx context.Context, job *runner.Job) (text json.RawMessage, err error) {
	inputs, err := runner.Inputs(ctx, job)
	if err == nil && inputs != nil {
		text, err = jsonedit.Marshal(inputs)
	}
	if len(text) > e.maxResultsBytes {
		return nil, engine.Fatal(e.errorf("the job's inputs (%s) exceed max_results_bytes (%s), so nothing was sent; "+
			"raise it, then retry the job", human.Bytes(int64(len(text))), human.Bytes(int64(e.maxResultsBytes))))
	}
	return text, err
}

// finalize sends a finalizer with its children. It holds one request's worth of them in memory.
func (e *Endpoint) finalize(
	ctx context.Context, m *message, results iter.Seq2[view.ChildResult, error], dead iter.Seq2[view.DeadChild, error],
) (json.RawMessage, error) {
	m.clearLists()
	if e.paged {
		m.Page = &page{Number: 1}
	}
	if err := fill(ctx, e, m, &m.Results, results); err != nil {
		return nil, err
	}
	if err := fill(ctx, e, m, &m.DeadChildren, dead); err != nil {
		return nil, err
	}
	if e.paged {
		m.Page.Last = true
	}
	return e.finish(ctx, m)
}

// fill appends the children to one of m's lists, and sends m whenever the next child does not fit.
func fill[T any](ctx context.Context, e *Endpoint, m *message, list *[]json.RawMessage, children iter.Seq2[T, error]) error {
	for child, err := range children {
		if err != nil {
			return err
		}
		text, err := jsonedit.Marshal(child)
		if err != nil {
			return err
		}
		size := len(text) + len(",")
		if m.listBytes > 0 && m.listBytes+size > e.maxResultsBytes {
			if err := e.sendPage(ctx, m); err != nil {
				return err
			}
		}
		*list, m.listBytes = append(*list, text), m.listBytes+size
	}
	return nil
}

// sendPage sends a page other than the last, and turns m into the next. The receiver must respond with 202, so that one that
// takes a page for the whole does not go unnoticed.
func (e *Endpoint) sendPage(ctx context.Context, m *message) error {
	if !e.paged {
		return engine.Fatal(e.errorf("the results of %s exceed max_results_bytes (%s), so nothing was sent; "+
			"raise it or set paged: true, then retry the job",
			human.Inflect(m.Children.Total, "child", "children"), human.Bytes(int64(e.maxResultsBytes))))
	}
	r, err := e.send(ctx, m)
	if err != nil {
		return err
	}
	if r.outcome == outcomeSnooze || r.outcome == outcomeCancel || r.outcome == outcomeSkip {
		_, err = e.conclude(ctx, r)
		return err
	}
	if r.status != http.StatusAccepted || r.outcome != "" {
		return engine.Fatal(e.errorf("%s for page %d, which is not the last; answer it with 202 and no %s header",
			statusText(r.status), m.Page.Number, outcomeHeader))
	}
	state, err := r.result()
	if r.opaque && len(r.body) > 0 {
		err = engine.Fatal(errCoding)
	}
	if err != nil {
		return e.errorf("the response to page %d: %w", m.Page.Number, err)
	}
	m.Page = &page{Number: m.Page.Number + 1, State: state}
	m.clearLists()
	return nil
}

func (e *Endpoint) send(ctx context.Context, m *message) (*reply, error) {
	id, err := m.id()
	if err != nil {
		return nil, err
	}
	body, err := jsonedit.Marshal(m)
	if err != nil {
		return nil, err
	}
	if err := runner.Pass(ctx); err != nil {
		return nil, err
	}
	startgate.Started(ctx)
	return e.post(ctx, id, body)
}

// finish sends an attempt's only or last request.
func (e *Endpoint) finish(ctx context.Context, m *message) (json.RawMessage, error) {
	r, err := e.send(ctx, m)
	if err != nil {
		return nil, err
	}
	return e.conclude(ctx, r)
}

// conclude returns the outcome that a 2xx response selects.
func (e *Endpoint) conclude(ctx context.Context, r *reply) (json.RawMessage, error) {
	switch r.outcome {
	case "", outcomeComplete:
		if err := secret.From(ctx).Check(r.body); err != nil {
			return nil, runner.BadResult(err)
		}
		return r.result()
	case outcomeFanOut:
		children, err := childrenOf(ctx, r)
		if err != nil {
			return nil, runner.BadFanOut(err)
		}
		return nil, engine.FanOut(children...)
	case outcomeSnooze:
		if r.delay == 0 {
			return nil, engine.NotDone(e.errorf("%s: snooze needs a Retry-After header with a time in the future", outcomeHeader))
		}
		return nil, engine.Snooze(r.delay)
	case outcomeSkip:
		return nil, engine.Skip(e.quotable(ctx, string(r.body), false))
	case outcomeCancel:
		if reason := e.quotable(ctx, string(r.body), false); reason != "" {
			return nil, runner.Cancel(errors.New(reason))
		}
		return nil, runner.Cancel(nil)
	}
	return nil, engine.Fatal(e.errorf("unknown %s %q; expected complete, fan_out, skip, snooze, cancel or not_done, and a status for a failure",
		outcomeHeader, e.quotable(ctx, r.outcome, false)))
}

func childrenOf(ctx context.Context, r *reply) ([]*tree.Node, error) {
	if r.tooLarge {
		return nil, fmt.Errorf("the response is larger than %s; fan out in several rounds or levels", human.Bytes(maxFanOutBytes))
	}
	if err := secret.From(ctx).Check(r.body); err != nil {
		return nil, fmt.Errorf("the response: %w", err)
	}
	body := bytes.TrimSpace(r.body)
	if !bytes.HasPrefix(body, []byte("[")) {
		return nil, errors.New(`the response must be a JSON list of jobs, such as [{"kind": "resize"}]`)
	}
	if !json.Valid(body) {
		_, err := input.JSON(string(body)) // for the position of the mistake
		return nil, fmt.Errorf("the response: %w", runner.QuoteError(ctx, err))
	}
	children, err := runner.Children(ctx, bytes.NewReader(body))
	if invalid, ok := errors.AsType[*runner.ChildError](err); ok {
		err = fmt.Errorf("children[%d]: %w", invalid.Index, invalid.Err) // a response is usually one line
	}
	return children, err
}
