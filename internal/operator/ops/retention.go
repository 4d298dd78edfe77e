package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ErrTooShort is wrapped by the error for a retention such as zero, which could mean keeping all or none.
var ErrTooShort = errors.New("must be at least " + deadletter.MinDeadRetention.String())

// RetentionFields lists the retention settings of a queue.
func RetentionFields() []Field { return retentionFields(&storetype.Retention{}) }

func retentionFields(r *storetype.Retention) []Field {
	type words = map[string]*time.Duration
	longest := new(tree.MaxDuration)
	return []Field{
		{"dead", "retention", `how long to keep dead letters, or "forever"`, period(&r.Dead, nil, nil)},
		{"dead-floor", "retention", `minimum allowed value of --dead, or "none"`, period(&r.DeadFloor, longest, words{"none": nil})},
		{
			"history", "retention", `how long to keep finished jobs, "none" or "default"`,
			period(&r.History, longest, words{"none": new(time.Duration), "default": nil}),
		},
		{"archive", "string", `archiving before a purge: "required" or "none"`, last(func(text string) error {
			r.Archive = input.Canonical(text) == "required"
			if !r.Archive && input.Canonical(text) != "none" {
				return errors.New(`expected "required" or "none"; the directory is a setting of the reaper`)
			}
			return nil
		})},
	}
}

// period stores a duration, or the given meaning of "forever" or of another word.
func period(to **time.Duration, forever *time.Duration, words map[string]*time.Duration) parser {
	return last(func(text string) error {
		meaning, isWord := words[input.Canonical(text)]
		d, isForever, err := input.Retention(text)
		switch {
		case isWord:
			*to = meaning
		case isForever:
			*to = forever
		case err != nil:
			return err
		case d < deadletter.MinDeadRetention:
			return ErrTooShort
		case d > tree.MaxDuration:
			return fmt.Errorf("must be at most %s", human.Duration(tree.MaxDuration))
		default:
			*to = &d
		}
		return nil
	})
}

// ParseRetention returns r with the given settings. Errors: [*input.FieldError], [*dlqtype.FloorError].
func ParseRetention(queue string, v Values, r storetype.Retention) (storetype.Retention, error) {
	err := v.parse(retentionFields(&r))
	if err == nil && v["dead"] != nil && r.Dead != nil && *r.Dead < floorOf(r) {
		err = &dlqtype.FloorError{Queue: queue, Keep: *r.Dead, Floor: floorOf(r)}
	}
	return r, err
}

func floorOf(r storetype.Retention) time.Duration { return *cmp.Or(r.DeadFloor, new(time.Duration)) }

// RetentionPlan is the plan of a change to a queue's retention. The count to confirm is of the expired dead letters.
type RetentionPlan struct {
	*Plan[view.RetentionChange]

	Settings        storetype.Retention // after the change
	PurgesDead      bool                // dead letters are expired under a setting that this change makes
	ShortensHistory bool                // Result.History counts the finished jobs
}

// Deletes reports whether the change lets reapers delete something that they would otherwise keep.
func (p *RetentionPlan) Deletes() bool {
	return p.PurgesDead && p.Result.Changed || p.ShortensHistory && p.Result.History.Possible()
}

// describe says what reapers may delete after the change, and by which retention.
func (p *RetentionPlan) describe(queue string) (parts []string) {
	queue = human.OneLine(queue, 60)
	if p.PurgesDead {
		text := fmt.Sprintf("%s of queue %s that died more than %s ago",
			human.Plural(p.Result.Expired, "dead letter"), queue, human.Retention(max(*p.Settings.Dead, floorOf(p.Settings))))
		if p.Settings.Archive {
			text += " (once archived)"
		}
		parts = append(parts, text)
	}
	if p.ShortensHistory {
		text := fmt.Sprintf("%s of queue %s, with their results,", p.Result.History.Count("finished job"), queue)
		if keep := view.HistoryRetention(p.Settings.History); keep > 0 {
			parts = append(parts, text+" that ended more than "+human.Retention(keep)+" ago")
		} else {
			parts = append(parts, text+" and each job that ends from now on")
		}
	}
	return parts
}

// PlanRetention plans a change to the given settings of a queue. Errors: as [ParseRetention].
func (s *Session) PlanRetention(ctx context.Context, queue string, v Values) (*RetentionPlan, error) {
	if len(v) == 0 && !s.DryRun { // only shows the settings
		r, err := s.Retention(ctx, queue)
		p := newPlan(s, view.RetentionChange{Retention: view.NewRetention(queue, r, false)}, 0)
		p.change = func(context.Context) error { return nil }
		return &RetentionPlan{Plan: p, Settings: r}, err
	}
	_, err := s.Now(ctx) // all nodes count by it
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	all, first := &RetentionPlan{}, cluster.MaxNumber
	all.Plan, err = planNodes(ctx, s, nil, addRetention, func(node *Session, _ []tree.ID) (*Plan[view.RetentionChange], error) {
		p, err := node.planNodeRetention(ctx, queue, v)
		if err != nil {
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		if node.Node.Number <= first {
			all.Settings, first = p.Settings, node.Node.Number
		}
		all.PurgesDead, all.ShortensHistory = all.PurgesDead || p.PurgesDead, all.ShortensHistory || p.ShortensHistory
		return p.Plan, nil
	})
	if err != nil {
		return nil, err
	}
	all.Result.Deletes = all.describe(queue)
	all.change = func(ctx context.Context) error {
		_, err := s.Set(ctx, func(st *store.Store) (bool, error) {
			return true, (&Session{Store: st, By: s.By}).setRetention(ctx, queue, v, all.Settings)
		})
		return err
	}
	return all, nil
}

func addRetention(sum *view.RetentionChange, more view.RetentionChange) {
	sum.Changed = sum.Changed || more.Changed
	sum.Add(more.Expiry)
	if more.History != nil {
		sum.History = new(cmp.Or(sum.History, &view.Loss{}).Plus(*more.History))
	}
}

// planNodeRetention checks and counts the change for one node.
func (s *Session) planNodeRetention(ctx context.Context, queue string, v Values) (*RetentionPlan, error) {
	before, err := s.Store.Retention(ctx, queue)
	if err != nil {
		return nil, err
	}
	r, err := ParseRetention(queue, v, before)
	if err != nil {
		return nil, err
	}
	result := view.RetentionChange{Retention: view.NewRetention(queue, r, !reflect.DeepEqual(before, r)), DryRun: s.DryRun}
	p := &RetentionPlan{Plan: newPlan(s, result, 0), Settings: r}
	p.ShortensHistory = view.HistoryRetention(r.History) < view.HistoryRetention(before.History)
	if p.ShortensHistory {
		loss, err := retention.PreviewHistory(ctx, s.db(), queue, view.HistoryRetention(r.History))
		if err != nil {
			return nil, err
		}
		p.Result.History = new(view.NewLoss(loss))
	}
	if r.Dead == nil {
		return p, nil
	}
	keep := max(*r.Dead, floorOf(r))
	p.recount = func(ctx context.Context) (int64, error) {
		now, err := s.Now(ctx)
		if err != nil {
			return 0, err
		}
		expired, err := deadletter.PlanDelete(ctx, s.db(), deadletter.DeadFilter{Queue: queue, FailedBefore: now.Add(-keep), Kept: new(false)})
		p.Result.Expiry = view.NewExpiry(expired)
		return expired.Matched, err
	}
	p.count, err = p.recount(ctx)
	p.PurgesDead = p.count > 0 && (v["dead"] != nil || keep < floorOf(before) || before.Archive && !r.Archive)
	return p, err
}

// setRetention stores the settings of r that v names.
func (s *Session) setRetention(ctx context.Context, queue string, v Values, r storetype.Retention) (err error) {
	if v["archive"] != nil && r.Archive { // set first and lifted last, so that no purge gets in between
		_, err = s.letters().RequireArchive(ctx, s.By, queue, true)
	}
	if err == nil && v["dead-floor"] != nil { // before the retention, which it may permit
		_, err = s.letters().SetFloor(ctx, s.By, queue, floorOf(r))
	}
	switch {
	case err != nil, v["dead"] == nil:
	case r.Dead == nil:
		_, err = s.letters().KeepForEver(ctx, s.By, queue)
	default:
		_, err = s.letters().SetRetention(ctx, s.By, queue, *r.Dead)
	}
	if err == nil && v["archive"] != nil && !r.Archive {
		_, err = s.letters().RequireArchive(ctx, s.By, queue, false)
	}
	if err == nil && v["history"] != nil {
		_, err = s.Store.SetHistoryRetention(ctx, queue, r.History, s.By)
	}
	return err
}
