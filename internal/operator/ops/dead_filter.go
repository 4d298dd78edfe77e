package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/cause"
	"github.com/coppicehq/coppice/tree"
)

// DeadFields lists the fields of a dead-letter filter.
func DeadFields() []Field { return deadFields(&deadletter.DeadFilter{}, time.Time{}) }

func deadFields(f *deadletter.DeadFilter, now time.Time) []Field {
	args := func(texts []string) ([]json.RawMessage, error) { return input.Each(texts, input.JSON) }
	kept := func(texts []string) error {
		f.Kept = new(bool)
		return boolean(f.Kept)(texts)
	}
	return []Field{
		whereField(&f.Where, now),
		{"cause", "string", `with this cause or variant (see "coppice dlq causes")`, into(&f.Causes, input.CauseIDs)},
		{"exclude-cause", "string", "without this cause or variant", into(&f.ExcludeCauses, input.CauseIDs)},
		{"queue", "string", "in this queue", verbatim(&f.Queues)},
		{"kind", "string", "of this kind", verbatim(&f.Kinds)},
		{"reason", "string", "failed for this reason, e.g. attempts_spent", oneOf(&f.Reasons, "reason", tree.Reasons())},
		{"subject", "string", "with this subject", verbatim(&f.Subjects)},
		{"origin", "string", "with this origin", verbatim(&f.Origins)},
		{"impact", "string", "with this impact: none, degraded or blocking", oneOf(&f.Impacts, "impact", tree.Impacts())},
		{"tree", "int", "in the tree that contains this job", jobIDs(&f.RootIDs, input.IDs)},
		{"parent", "int", "children of this job", jobIDs(&f.ParentIDs, input.IDs)},
		{"fingerprint", "string", `with this fingerprint or unique prefix (see "coppice dlq show")`, verbatim(&f.Fingerprints)},
		{"id", "ints", "with these job IDs", jobIDs(&f.IDs, input.IDList)},
		{"text", "string", "with this case-insensitive substring in the error", verbatim(&f.AllTexts)},
		{"args", "string", `with args that contain this JSON or @FILE, e.g. '{"user": {"id": 7}}'`, into(&f.AllArgs, args)},
		{"tag", "stringArray", "with this tag", verbatim(&f.Tags)},
		{"since", "string", "failed at or after this time", timeBound(&f.FailedAfter, now, time.Time.After)},
		{"until", "string", "failed before this time", timeBound(&f.FailedBefore, now, time.Time.Before)},
		{"min-attempts", "int", "with at least this many attempts", attempts(&f.MinAttempts, 0, slices.Max)},
		{"max-attempts", "int", "with at most this many attempts", attempts(&f.MaxAttempts, 1, slices.Min)}, // zero would be no bound
		{"roots", "bool", "without a parent", boolean(&f.RootsOnly)},
		{"orphans", "bool", "with an ancestor that completed, was cancelled or no longer exists", boolean(&f.Orphans)},
		{"kept", "bool", "exempt from retention; --kept=false selects the others", kept},
		{"all", "bool", "select all dead letters, unless a filter narrows the selection", boolean(&f.All)},
	}
}

// attempts stores the tightest of some bounds.
func attempts(to *int, minimum int64, tightest func([]int64) int64) parser {
	return func(texts []string) error {
		bounds, err := input.Each(texts, input.Int)
		switch {
		case err != nil:
			return err
		case slices.Min(bounds) < 0:
			return errors.New("the number of attempts must not be negative")
		case slices.Min(bounds) < minimum:
			return errors.New("must be 1 or more; select jobs that never started by their reason, such as by_hand or fail_fast")
		}
		*to = int(min(tightest(bounds), math.MaxInt32))
		return nil
	}
}

// ParseDeadFilter is the part of [Session.DeadFilter] that needs no database. Errors: [*input.FieldError], [dlq.ErrBadFilter].
func ParseDeadFilter(v Values, now time.Time) (f deadletter.DeadFilter, err error) {
	if err := v.parse(deadFields(&f, now)); err != nil {
		return f, err
	}
	if f.MaxAttempts > 0 && f.MinAttempts > f.MaxAttempts {
		err = &input.FieldError{Field: "min-attempts", Err: fmt.Errorf("%d is more than the maximum, %d", f.MinAttempts, f.MaxAttempts)}
	}
	return f, cmp.Or(checkTimeRange(f.FailedAfter, f.FailedBefore), err, f.Check())
}

// DeadFilter parses a filter, and resolves its ages, trees and fingerprints. restrict, if not nil, narrows it to what the
// user may see before any dead letter is read. In a cluster it also resolves the causes, so the filter means the same on every node.
func (s *Session) DeadFilter(ctx context.Context, v Values, restrict func(context.Context, *deadletter.DeadFilter) error) (deadletter.DeadFilter, error) {
	f, err := parseNow(ctx, s, v, ParseDeadFilter)
	if err == nil && s.Destroys {
		err = cmp.Or(refuseIgnored(v, DeadFields()), refuseMonths(v))
	}
	if err == nil && restrict != nil {
		err = restrict(ctx, &f)
	}
	if err == nil {
		f.RootIDs, err = s.rootsOf(ctx, f.RootIDs)
	}
	if err != nil {
		return f, err
	}
	for i := 0; i < len(f.Fingerprints) && !s.ExactFingerprints; i++ {
		found, err := Each(ctx, s, func(node *Session) ([]string, error) {
			return browse.Fingerprints(ctx, node.db(), f.Fingerprints[i], s.Dismissed, 2)
		})
		if err != nil {
			return f, err
		}
		matches := slices.Compact(slices.Sorted(slices.Values(slices.Concat(found...))))
		if len(matches) == 0 && s.OnUnknown != nil {
			s.OnUnknown("fingerprint", f.Fingerprints[i])
		}
		if f.Fingerprints[i], err = input.Fingerprint(f.Fingerprints[i], matches); err != nil {
			return f, &input.FieldError{Field: "fingerprint", Err: err}
		}
	}
	if !f.IsZero() { // an action must still refuse an empty filter
		f.FailedBefore = s.before(f.FailedBefore)
	}
	if s.Dismissed {
		f = deadletter.OfDismissed(f)
		if err := f.Check(); err != nil {
			return f, invalid(err)
		}
	}
	spans, err := cluster.Is(ctx, s.db())
	if spans {
		err = cmp.Or(s.prepare(ctx, &f), s.checkExclusions(&f))
	}
	if err == nil && s.Destroys {
		err = s.refuseUnknownExclusions(ctx, f)
	}
	if err == nil && len(f.AllArgs) > 0 {
		_, err = Each(ctx, s, func(node *Session) (struct{}, error) {
			return struct{}{}, deadletter.CheckSearchable(ctx, node.db(), f)
		})
	}
	return f, err
}

// checkExclusions refuses to ignore an excluded cause that may have another id only because a node is down.
func (s *Session) checkExclusions(f *deadletter.DeadFilter) error {
	for _, id := range deadletter.UnknownCauses(*f) {
		if s.down != nil && slices.Contains(f.ExcludeCauses, id) {
			return fmt.Errorf("%w, and the other nodes have no cause %s to exclude: list the causes again", s.refusal(), id)
		}
	}
	return nil
}

// PinCauses fixes what the filter's causes stand for, so that a change that waits for a prompt selects what its plan counted.
func (s *Session) PinCauses(ctx context.Context, f *deadletter.DeadFilter) error {
	if err := s.prepare(ctx, f); err != nil || s.OnUnknown == nil {
		return err
	}
	unknown := deadletter.UnknownCauses(*f)
	for _, id := range slices.Concat(f.Causes, f.ExcludeCauses) {
		known := !slices.Contains(unknown, id)
		if _, variant := cause.CutVariant(id); known && variant != nil { // only the errors tell which variants exist
			var err error
			if known, err = s.hasCause(ctx, id, nil); err != nil {
				return err
			}
		}
		if !known {
			s.OnUnknown("cause", id)
		}
	}
	return nil
}
