package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// This file checks the filter of an action that cannot be undone: see [Session.Destroys]. A condition that such an action ignored, or
// misread, would cost the jobs that it was meant to spare.

// refuseIgnored returns an [*input.FieldError] for a field that was given, but is no condition.
func refuseIgnored(v Values, fields []Field) error {
	if ignored := v.Ignored(fields); len(ignored) > 0 {
		return &input.FieldError{Field: ignored[0], Err: errors.New(
			"false does not select the opposite, and would be ignored; omit it to select both")}
	}
	for _, text := range v["args"] {
		if strings.Join(strings.Fields(text), "") == "{}" {
			return &input.FieldError{Field: "args", Err: errors.New("every object contains {}, so it would be ignored; omit it to match any")}
		}
	}
	return nil
}

// refuseMonths returns an [*input.FieldError] for a minimum age such as 6m. If that meant months, nearly everything would match. A maximum
// age that is misread selects less than was meant, so it is accepted.
func refuseMonths(v Values) error {
	for _, text := range v["until"] {
		if err := input.CheckMinutes("age", text); err != nil {
			return &input.FieldError{Field: "until", Err: err}
		}
	}
	if err := where.Texts(v["where"]).Selection().CheckMinimumAges(); err != nil {
		return &input.FieldError{Field: "where", Err: err}
	}
	return nil
}

// refuseUnknownExclusions returns an [*input.FieldError] if no dead letter in the session's scope has one of the excluded causes.
func (s *Session) refuseUnknownExclusions(ctx context.Context, f deadletter.DeadFilter) error {
	for _, id := range f.ExcludeCauses {
		switch found, err := s.hasCause(ctx, id, s.Scope); {
		case err != nil:
			return err
		case !found:
			return &input.FieldError{Field: "exclude-cause", Err: fmt.Errorf(
				`no dead letter has the cause %s, so it would spare nothing; see "coppice dlq causes"`, id)}
		}
	}
	return nil
}

// hasCause is [deadletter.MayMatch] for a cause or variant, on all nodes. Nil queues are all.
func (s *Session) hasCause(ctx context.Context, id string, queues []string) (bool, error) {
	only := deadletter.DeadFilter{Causes: []string{id}, Queues: queues}
	if err := s.prepare(ctx, &only); err != nil {
		return false, err
	}
	found, err := Each(ctx, s, func(node *Session) (bool, error) { return deadletter.MayMatch(ctx, node.db(), only) })
	return slices.Contains(found, true), err
}
