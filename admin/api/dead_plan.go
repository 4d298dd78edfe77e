package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) deadPlanRoutes() {
	register(s, operation{
		ID: "planDeadLetters", Method: http.MethodPost, Path: "/dead-letters/plan", Roles: readers, Scoped: true,
		Summary: "Show what a retry would do",
		Description: "Changes nothing. The counts cover the whole selection, so the time grows with it. For a large one, " +
			"set quick and follow next. Each of the warnings names the options that change it.",
	}, planDeadLetters)
	register(s, operation{
		ID: "editDeadLetters", Method: http.MethodPost, Path: "/dead-letters/edit", Roles: operators, Scoped: true, HasArgs: true,
		Summary: "Edit dead letters, and optionally retry them",
		Description: "Answers with a diff. If the edit does not fit one of the dead letters, none is changed. With retry, a single " +
			"dead letter is not edited if its retry is refused; several stay edited.",
	}, editDeadLetters)
}

type planRequest struct {
	param.DeadSelection
	param.RetryOptions
	Quick  bool   `json:"quick,omitempty" doc:"Plan at most 1,000 dead letters. If there may be more, next is set."`
	Cursor string `json:"cursor,omitempty" doc:"The next of the previous answer to the same request. Plans a further part."`
}

type planResult struct {
	view.Retry
	Planned *int64 `json:"planned,omitempty" doc:"With more: the matches that the counts cover. matched is then omitted unless it is known."`
	Next    string `json:"next,omitempty" doc:"With more: the cursor that continues the plan. Each answer replaces the previous one."`
	AtLeast bool   `json:"at_least,omitempty" doc:"The plan was added up from parts, so groups and keys_shared are lower bounds."`
}

func planDeadLetters(ctx context.Context, c *call, in *struct{ Body planRequest }) (out planResult, err error) {
	o, err := retryOptions(in.Body.RetryOptions)
	if err != nil {
		return out, err
	}
	f, byID, err := c.deadSelection(ctx, in.Body.DeadSelection)
	if err != nil {
		return out, err
	}
	if in.Body.Quick || in.Body.Cursor != "" {
		// Only a plan by ID reports the jobs that are not dead letters.
		if out, err = c.planInParts(ctx, f, o, in.Body.Cursor); err != nil || !byID || out.More || *out.Matched == int64(len(f.IDs)) {
			return out, err
		}
	}
	var plan *dlq.Plan
	var matched *int64
	if byID {
		plan, err = c.letters.Plan(ctx, o, f.IDs...)
	} else {
		matched = new(int64)
		plan, *matched, err = c.letters.PlanMatching(ctx, o, f)
	}
	if err != nil {
		return out, err
	}
	out.Retry = view.NewRetry(plan, matched, true)
	out.AsOf = c.asOf
	return out, nil
}

type editRequest struct {
	param.DeadSelection
	param.Action
	Args        json.RawMessage     `json:"args,omitempty" doc:"Replaces all args."`
	Patch       json.RawMessage     `json:"patch,omitempty" doc:"A JSON merge patch (RFC 7386) for the args. Other bytes stay as they are."`
	Fields      []fieldRequest      `json:"fields,omitempty" maxItems:"1000" doc:"Changes to single fields, applied after patch."`
	Each        []entryPatch        `json:"each,omitempty" minItems:"1" maxItems:"10000" doc:"Replaces ids and patch, for different values."`
	Tags        *[]string           `json:"tags,omitempty" doc:"Replaces the tags."`
	Priority    *int                `json:"priority,omitempty"`
	MaxAttempts *int                `json:"max_attempts,omitempty"`
	StepDone    string              `json:"step_done,omitempty" doc:"Marks this interrupted step as completed."`
	StepResult  json.RawMessage     `json:"step_result,omitempty" doc:"The result of that step for the handler."`
	Retry       *param.RetryOptions `json:"retry,omitempty" doc:"Retry the dead letters with these options after editing them."`
}

type fieldRequest struct {
	Path  string          `json:"path" doc:"Such as user.name or items[0].sku."`
	Value json.RawMessage `json:"value,omitempty" doc:"The new value, which may be null. Without it, the field is removed."`
}

type entryPatch struct {
	ID    tree.ID         `json:"id" minimum:"1"`
	Patch json.RawMessage `json:"patch" doc:"A JSON merge patch for the args of this dead letter."`
}

// spec returns the request as an edit of the given selection.
func (in *editRequest) spec(f dlq.Filter, byID bool) (spec dlq.EditSpec, err error) {
	edit := dlq.Edit{
		Args: in.Args, Patch: in.Patch, Tags: in.Tags, Priority: in.Priority, MaxAttempts: in.MaxAttempts,
		StepDone: in.StepDone, StepResult: in.StepResult,
	}
	for _, field := range in.Fields {
		edit.Fields = append(edit.Fields, dlq.FieldEdit{Path: field.Path, Value: field.Value})
	}
	if spec.DryRun = in.DryRun; in.Retry != nil {
		o, err := retryOptions(*in.Retry)
		if err != nil {
			return spec, err
		}
		spec.Retry = &o
	}
	if !byID {
		spec.Filter, spec.Edit, spec.MaxMatched = f, edit, in.MaxMatched
		return spec, invalid(spec.Check())
	}
	spec.Edits = make(map[tree.ID]dlq.Edit, len(f.IDs))
	for i, id := range f.IDs {
		if in.Each != nil {
			if _, repeated := spec.Edits[id]; repeated {
				return spec, invalidAt("body.each", fmt.Errorf("job %d is listed more than once", id))
			}
			edit.Patch = in.Each[i].Patch
		}
		spec.Edits[id] = edit
	}
	return spec, invalid(spec.Check())
}

func editDeadLetters(ctx context.Context, c *call, in *struct{ Body editRequest }) (out view.Edit, err error) {
	body := &in.Body
	if body.Each != nil && (body.IDs != nil || body.Filter != nil || body.Patch != nil) {
		return out, invalidAt("body.each", errors.New("cannot be used with ids, filter or patch"))
	}
	for _, entry := range body.Each {
		body.IDs = append(body.IDs, entry.ID)
	}
	by, f, byID, err := c.deadAction(ctx, body.DeadSelection, body.Action)
	if err != nil {
		return out, err
	}
	spec, err := body.spec(f, byID)
	if err != nil {
		return out, err
	}
	got, err := c.letters.EditMany(ctx, by, spec)
	if errors.Is(err, dlq.ErrBadPatch) || errors.Is(err, dlq.ErrTooManyToRetry) {
		err = invalid(err)
	}
	if err != nil {
		return out, partly(err, got.Written, "dead letter", "edited")
	}
	out = view.NewEdit(spec, got, nil)
	out.AsOf = c.asOf
	return out, nil
}
