package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) signalRoutes() {
	register(s, operation{
		ID: "listSignals", Method: http.MethodGet, Path: "/signals", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "List the steps that wait for a signal", Description: "Oldest first.",
	}, listSignals)
	register(s, operation{
		ID: "sendSignal", Method: http.MethodPost, Path: "/jobs/{id}/signal", Roles: operators, Scoped: true,
		Summary: "Send a signal, approval or rejection",
		Description: "The id is that of the waiting step, of an ancestor or of its tree. " +
			"The reason is the note of an approval or rejection. " +
			"A signal that is expected may be sent before its step exists. The request is safe to repeat.",
	}, sendSignal)
	register(s, operation{
		ID: "sendSignals", Method: http.MethodPost, Path: "/signals/send", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Complete all steps that wait for a signal",
	}, sendSignals(false))
	register(s, operation{
		ID: "rejectSignals", Method: http.MethodPost, Path: "/signals/reject", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Reject all steps that wait for a signal",
	}, sendSignals(true))
}

type listSignalsInput struct {
	param.Page
	Tree   tree.ID       `query:"tree" minimum:"1" doc:"Only in this tree."`
	Name   string        `query:"name" doc:"Only for this signal."`
	Queues param.Strings `query:"queue,explode" doc:"Only in these queues."`
	Where  param.Strings `query:"where,explode" doc:"Meeting all these conditions, such as root.args.site=7."`
}

type signalList struct {
	view.LeftOut

	Signals []view.WaitingSignal `json:"signals"`
	Next    tree.ID              `json:"next" doc:"The cursor of the next page, or 0."`

	NextCursor string `json:"next_cursor,omitempty" doc:"Replaces next if the list spans the nodes of a cluster."`
}

func listSignals(ctx context.Context, c *call, in *listSignalsInput) (out signalList, err error) {
	filter := store.SignalFilter{RootID: in.Tree, Name: in.Name, Limit: in.Size()}
	var cursor string
	if filter.After, cursor, err = spanningCursor[tree.ID](in.Page); err != nil {
		return out, err
	}
	if filter.Queues, err = c.queueFilter(in.Queues); err != nil {
		return out, err
	}
	if filter.Where, err = c.resolveWhere(ctx, "query.where", in.Where); err != nil {
		return out, err
	}
	page, err := c.ops.WaitingSignals(ctx, filter, cursor)
	steps := page.Rows
	for i := 0; i < len(steps) && c.limited(); i++ {
		steps[i].RootKind = "" // the root may be in another queue
	}
	return signalList{page.LeftOut, view.List(steps, view.NewWaitingSignal), page.Next, page.Cursor}, err
}

// resolveWhere resolves the conditions at a location of the request.
func (c *call) resolveWhere(ctx context.Context, location string, texts []string) ([]string, error) {
	texts, err := c.ops.ResolveWhere(ctx, texts)
	if field, ok := errors.AsType[*input.FieldError](err); ok {
		return nil, problemBadFilter.at(location, field.Err.Error())
	}
	if err != nil {
		return nil, err
	}
	return where.Restrict(texts, c.Queues)
}

type signalRequest struct {
	param.Action
	Name    string          `json:"name,omitempty" doc:"The signal's name. Optional if the id is that of the step."`
	Payload json.RawMessage `json:"payload,omitempty" doc:"The step's result: any JSON of at most 64 KiB."`
	Reject  bool            `json:"reject,omitempty" doc:"Make the step a dead letter instead of completing it."`
	Strict  bool            `json:"strict,omitempty" doc:"Send nothing if there is a finding."`
}

func sendSignal(ctx context.Context, c *call, in *jobActionInput[signalRequest]) (out view.SentSignal, err error) {
	by, err := c.by(in.Body.Reason)
	if err != nil {
		return out, err
	}
	c.cannotFailTrees = !in.Body.Reject
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return out, err
	}
	d := storetype.Delivery{Name: in.Body.Name, Payload: in.Body.Payload, Reject: in.Body.Reject, Actor: by.Actor, Note: by.Reason, Strict: in.Body.Strict}
	send := signals.SendAndWake
	if in.Body.DryRun {
		send = signals.Plan
	}
	if err := c.server.plaintext.CheckSignal(ctx, c.store, d, in.ID); err != nil {
		return out, err
	}
	receipt, err := send(ctx, c.db, in.ID, d)
	switch {
	case errors.Is(err, store.ErrInvalidSignal):
		return out, invalid(err)
	case errors.Is(err, store.ErrUnknownSignal):
		return out, problemUnknownSignal.errorf("%v", err)
	case errors.Is(err, store.ErrSignalRefused):
		return out, problemSignalRefused.errorf("%v", err)
	}
	out = view.NewSentSignal(receipt, d.Reject, in.Body.DryRun)
	if err == nil && in.Body.DryRun {
		out.Failing, out.FailureJobs, err = ops.EffectsOfSignal(ctx, c.store, d, receipt)
	}
	return out, err
}

type signalsRequest struct {
	param.Action
	param.Confirmed
	Name    string          `json:"name" doc:"The signal's name."`
	Tree    tree.ID         `json:"tree,omitempty" minimum:"1" doc:"Only in this tree."`
	Queues  param.Strings   `json:"queue,omitempty" doc:"Only in these queues."`
	Where   param.Strings   `json:"where,omitempty" doc:"Meeting all these conditions, such as root.args.site=7."`
	Payload json.RawMessage `json:"payload,omitempty" doc:"The result of each step: any JSON of at most 64 KiB."`
	Strict  bool            `json:"strict,omitempty" doc:"Fail and change nothing if the plan has a finding or leaves work out."`
}

func sendSignals(reject bool) func(context.Context, *call, *struct{ Body signalsRequest }) (view.SentSignals, error) {
	return func(ctx context.Context, c *call, in *struct{ Body signalsRequest }) (out view.SentSignals, err error) {
		c.cannotFailTrees, c.ops.Destroys = !reject, reject
		f := store.SignalFilter{Name: in.Body.Name, RootID: in.Body.Tree}
		f.Queues, err = c.queueFilter(in.Body.Queues)
		if err := cmp.Or(err, c.begin(in.Body.Action), c.setBounds(ctx, in.Body.Confirmed)); err != nil {
			return out, err
		}
		if f.Where, err = c.resolveWhere(ctx, "body.where", in.Body.Where); err != nil {
			return out, err
		}
		p, steps, err := c.ops.PlanSignals(ctx, f, storetype.Delivery{Payload: in.Body.Payload, Reject: reject, Strict: in.Body.Strict})
		if err == nil {
			err = c.checkTrees(ctx, steps...)
		}
		if err != nil {
			return out, bodyProblem(err)
		}
		if err := c.server.plaintext.CheckSignal(ctx, c.store, storetype.Delivery{Payload: in.Body.Payload}, steps...); err != nil {
			return out, err
		}
		err = p.Apply(ctx)
		c.evaluation.LeftOut = p.Result.LeftOut
		p.Result.Evaluation = c.evaluation
		return p.Result, err
	}
}
