package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/admin/api/internal/work"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// workJobRoutes registers what a remote worker does with the jobs that it has claimed.
func (s *server) workJobRoutes() {
	register(s, operation{
		ID: "settleJobs", Method: http.MethodPost, Path: "/workers/{worker}/settle", Nodes: allNodes, Roles: workers, Scoped: true,
		OwnValidation: true, Payloads: true,
		Summary:     "Record the outcomes of attempts",
		Description: "Each outcome gets a status, and none fails the others. If all claims are stale, the HTTP status is 409.",
	}, settleJobs)
	register(s, operation{
		ID: "saveProgress", Method: http.MethodPost, Path: "/workers/{worker}/jobs/{id}/progress", Roles: workers, Scoped: true,
		OwnValidation: true, Summary: "Save a running job's progress and checkpoint",
	}, saveProgress)
	register(s, operation{
		ID: "listClaimResults", Method: http.MethodGet, Path: "/workers/{worker}/jobs/{id}/results", Roles: workers, Scoped: true,
		Payloads: true, Summary: "List the results of a running finalizer's children",
	}, listClaimResults)
	register(s, operation{
		ID: "listClaimDeadChildren", Method: http.MethodGet, Path: "/workers/{worker}/jobs/{id}/dead-children", Roles: workers,
		Scoped: true, Summary: "List the dead children of a running finalizer",
	}, listClaimDeadChildren)
	register(s, operation{
		ID: "listClaimInputs", Method: http.MethodGet, Path: "/workers/{worker}/jobs/{id}/inputs", Roles: workers, Scoped: true,
		Payloads: true, Summary: "List the results of a running job's dependencies",
	}, listClaimInputs)
}

// rawBody is the JSON of a T, which huma neither checks nor alters.
type rawBody[T any] struct{ data []byte }

// UnmarshalJSON keeps the bytes as they were sent.
func (b *rawBody[T]) UnmarshalJSON(data []byte) error {
	b.data = bytes.Clone(data)
	return nil
}

// Schema implements [huma.SchemaProvider].
func (*rawBody[T]) Schema(r huma.Registry) *huma.Schema {
	r.RegisterTypeAlias(reflect.TypeFor[treedoc.Duration](), reflect.TypeFor[param.Quantity]())
	return r.Schema(reflect.TypeFor[T](), true, "")
}

// decodeStrictly decodes valid JSON, and rejects unknown and repeated fields. It sets the fields that it can even after an error.
func decodeStrictly(data []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if wrong.Field == "" {
			return errors.New("expected an object")
		}
		return fmt.Errorf("%s: unexpected %s", wrong.Field, clip.String(wrong.Value, 60))
	} else if err != nil {
		return errors.New(clip.String(strings.TrimPrefix(err.Error(), "json: "), 200))
	}
	if name := input.RepeatedKey(data); name != "" {
		return fmt.Errorf("%s: given more than once", name)
	}
	return nil
}

// valueOrNil treats null as absent.
func valueOrNil(raw json.RawMessage) json.RawMessage {
	if string(raw) == "null" {
		return nil
	}
	return raw
}

type settleRequest struct {
	Outcomes []attemptOutcome `json:"outcomes" minItems:"1" maxItems:"1000"`
}

type attemptOutcome struct {
	ID       tree.ID                 `json:"id"`
	Claim    *int64                  `json:"claim" nullable:"false"`
	Outcome  string                  `json:"outcome" enum:"complete,retry,fatal,snooze,cancel,release,fan_out,skip"`
	Result   json.RawMessage         `json:"result,omitempty" doc:"For complete: any JSON of at most 256 KiB."`
	Children rawBody[[]*treedoc.Job] `json:"children,omitzero" doc:"For fan_out: the jobs to wait for."`
	Error    string                  `json:"error,omitempty" doc:"For retry, fatal, cancel and skip."`
	Stack    string                  `json:"stack,omitempty" doc:"For retry and fatal."`
	Failure  tree.Outcome            `json:"failure,omitempty" enum:"error,timeout,panic,bad_result,bad_fan_out,undecodable" doc:"How it failed."`
	Delay    treedoc.Duration        `json:"delay,omitempty" doc:"For snooze, and for retry instead of the backoff."`
	Logged   bool                    `json:"logged,omitempty" doc:"The attempt has written a log, so it counts as incomplete until that arrives."`

	NothingDone bool `json:"nothing_done,omitempty" doc:"The handler of a once-only job has said that its work did not happen, or was not called."`
	NotDone     bool `json:"not_done,omitempty" deprecated:"true" doc:"Ignored, because workers have sent it with every error."`
}

// report checks an item. decodeErr is the error from decoding it.
func (o *attemptOutcome) report(decodeErr error) work.Report {
	r := work.Report{
		Fence: jobsql.Fence{ID: o.ID}, Outcome: o.Outcome, Result: valueOrNil(o.Result), Children: valueOrNil(o.Children.data),
		Error: o.Error, Stack: o.Stack, Failure: o.Failure, Logged: o.Logged, NothingDone: o.NothingDone, Invalid: decodeErr,
	}
	if o.Claim != nil {
		r.Seq = *o.Claim
	}
	known := []string{work.Complete, work.Retry, work.Fatal, work.Snooze, work.Cancel, work.Release, work.FanOut, work.Skip}
	switch {
	case decodeErr != nil:
	case o.ID <= 0 || o.Claim == nil:
		r.Invalid = errors.New("id and claim are required, as the job had them")
	case !slices.Contains(known, o.Outcome):
		r.Invalid = fmt.Errorf("outcome: expected one of %s", strings.Join(known, ", "))
	case r.Result != nil && o.Outcome != work.Complete:
		r.Invalid = errors.New("result: only the outcome complete has one")
	case (r.Children != nil) != (o.Outcome == work.FanOut):
		r.Invalid = errors.New("children: required with the outcome fan_out, and allowed with no other")
	case o.Error != "" && (o.Outcome == work.Complete || o.Outcome == work.FanOut):
		r.Invalid = errors.New("error: a failure needs the outcome retry or fatal")
	case o.NothingDone && (o.Outcome == work.Complete || o.Outcome == work.FanOut):
		r.Invalid = errors.New("nothing_done: the outcomes complete and fan_out mean that the handler did its work")
	case !allowsFailure(o.Outcome, o.Failure):
		r.Invalid = errors.New("failure: expected error, timeout or panic, or with the outcome fatal, bad_result, bad_fan_out or undecodable")
	case o.Delay == "" && o.Outcome == work.Snooze:
		r.Invalid = errors.New("delay: required with the outcome snooze")
	case o.Delay == "":
	case o.Outcome != work.Retry && o.Outcome != work.Snooze:
		r.Invalid = errors.New("delay: only the outcomes retry and snooze have one")
	default:
		delay, err := param.Quantity(o.Delay).Duration()
		if r.Delay = &delay; err != nil {
			r.Invalid = fmt.Errorf("delay: %w", err)
		}
	}
	return r
}

func allowsFailure(outcome string, failure tree.Outcome) bool {
	if failure == tree.OutcomeBadResult || failure == tree.OutcomeBadFanOut || failure == tree.OutcomeUndecodable {
		return outcome == work.Fatal
	}
	return slices.Contains([]tree.Outcome{"", tree.OutcomeError, tree.OutcomeTimeout, tree.OutcomePanic}, failure)
}

// parseReports reads a settleRequest. It decodes the items one by one, so that a malformed one does not fail the others.
func parseReports(data []byte) ([]work.Report, error) {
	var items struct {
		Outcomes [work.MaxBatch + 1]json.RawMessage `json:"outcomes"` // the decoder skips any more
	}
	if err := decodeStrictly(data, &items); err != nil {
		return nil, invalidAt("body", fmt.Errorf(`%w; send {"outcomes": [...]}`, err))
	}
	n := slices.IndexFunc(items.Outcomes[:], func(item json.RawMessage) bool { return item == nil })
	if n <= 0 {
		return nil, invalidAt("body.outcomes", fmt.Errorf("expected 1 to %d items", work.MaxBatch))
	}
	reports := make([]work.Report, n)
	for i := range reports {
		var item attemptOutcome
		err := decodeStrictly(items.Outcomes[i], &item)
		reports[i] = item.report(err)
	}
	return reports, nil
}

type settleInput struct {
	param.WorkerPath
	Body rawBody[settleRequest]
}

func settleJobs(ctx context.Context, c *call, in *settleInput) (out view.Settled, err error) {
	reports, err := parseReports(in.Body.data)
	if err != nil {
		return out, err
	}
	w, err := c.worker(in.WorkerPath)
	if err != nil {
		return out, err
	}
	out.Outcomes, err = c.server.work.Settle(ctx, w, reports, c.checkInsert)
	c.allowWait(0) // large fan-outs may have outlasted the deadline
	if err != nil {
		return out, err
	}
	if slices.ContainsFunc(out.Outcomes, func(o view.SettledJob) bool { return o.Status != work.Stale }) {
		return out, nil
	}
	p := problemStaleClaim.errorf("the worker holds none of these claims, so nothing was recorded; drop the jobs")
	p.Outcomes = out.Outcomes
	return out, p
}

// work returns the service of the call's node.
func (c *call) work() *work.Service { return c.server.work.On(c.ops.Node) }

// holder returns the worker's row for a request about one claim, which a worker that is gone does not hold.
func (c *call) holder(ctx context.Context, path param.WorkerPath) (*remote.Worker, error) {
	caller, err := c.worker(path)
	if err != nil {
		return nil, err
	}
	w, err := c.work().Worker(ctx, caller)
	if errors.Is(err, remote.ErrGone) {
		err = work.ErrStale
	}
	return w, err
}

type progressRequest struct {
	Claim      *int64          `json:"claim" nullable:"false"`
	Progress   *float64        `json:"progress,omitempty" minimum:"0" maximum:"1"`
	Checkpoint json.RawMessage `json:"checkpoint,omitempty" doc:"Any JSON of at most 64 KiB, which later attempts receive."`
}

type progressInput struct {
	param.WorkerPath
	param.JobPath
	Body rawBody[progressRequest]
}

func saveProgress(ctx context.Context, c *call, in *progressInput) (done, error) {
	var body progressRequest
	err := invalidAt("body", decodeStrictly(in.Body.data, &body))
	checkpoint := valueOrNil(body.Checkpoint)
	switch {
	case err != nil:
	case body.Claim == nil:
		err = invalidAt("body.claim", errors.New("required"))
	case body.Progress == nil && checkpoint == nil:
		err = invalidAt("body", errors.New("expected progress, checkpoint or both"))
	case body.Progress != nil && (*body.Progress < 0 || *body.Progress > 1):
		err = invalidAt("body.progress", fmt.Errorf("%v is outside 0 to 1", *body.Progress))
	default:
		err = invalidAt("body.checkpoint", validate.JSON(checkpoint, tree.MaxCheckpointBytes))
	}
	if err != nil {
		return done{}, err
	}
	w, err := c.holder(ctx, in.WorkerPath)
	if err != nil {
		return done{}, err
	}
	return done{}, c.work().SaveProgress(ctx, w, jobsql.Fence{ID: in.ID, Seq: *body.Claim}, body.Progress, checkpoint)
}

type claimChildrenInput struct {
	param.WorkerPath
	param.JobPath
	Claim int64   `query:"claim" required:"true" doc:"The finalizer's claim."`
	After tree.ID `query:"after" minimum:"0" doc:"The previous page's next."`
	Limit int     `query:"limit" minimum:"0" doc:"How many children: 1,000 by default, and reduced to that."`
	Round int     `query:"round" minimum:"0" maximum:"2147483647" doc:"Only the children of this round, from 1."`
}

func (in *claimChildrenInput) page() work.Page {
	limit := min(cmp.Or(in.Limit, work.MaxBatch), work.MaxBatch)
	return work.Page{Parent: jobsql.Fence{ID: in.ID, Seq: in.Claim}, Round: in.Round, After: in.After, Limit: limit}
}

func listClaimResults(ctx context.Context, c *call, in *claimChildrenInput) (view.ChildResults, error) {
	w, err := c.holder(ctx, in.WorkerPath)
	if err != nil {
		return view.ChildResults{}, err
	}
	page, err := c.work().Results(ctx, w, in.page())
	return page, explainUndecrypted(in.ID, err)
}

func explainUndecrypted(id tree.ID, err error) error {
	if errors.Is(err, payload.ErrDecrypt) {
		return problemEncrypted.errorf("job %d is now a dead letter, to be retried once the server has the key: %v", id, err)
	}
	return err
}

func listClaimDeadChildren(ctx context.Context, c *call, in *claimChildrenInput) (view.DeadChildren, error) {
	w, err := c.holder(ctx, in.WorkerPath)
	if err != nil {
		return view.DeadChildren{}, err
	}
	return c.work().DeadChildren(ctx, w, in.page())
}

type claimInputsInput struct {
	param.WorkerPath
	param.JobPath
	Claim int64   `query:"claim" required:"true" doc:"The job's claim."`
	After tree.ID `query:"after" minimum:"0" doc:"The previous page's next."`
}

func listClaimInputs(ctx context.Context, c *call, in *claimInputsInput) (view.ChildResults, error) {
	w, err := c.holder(ctx, in.WorkerPath)
	if err != nil {
		return view.ChildResults{}, err
	}
	page, err := c.work().Inputs(ctx, w, jobsql.Fence{ID: in.ID, Seq: in.Claim}, in.After)
	return page, explainUndecrypted(in.ID, err)
}
