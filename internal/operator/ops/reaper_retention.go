package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// reaperRetentionActions lists the actions with which the audit log records a change of these retentions.
func reaperRetentionActions() []string {
	return view.List(retention.AllRecords(), func(r retention.Description) string { return string(r.Name) + "_retention" })
}

// ReaperRetentionFields lists the retentions that all reapers share.
func ReaperRetentionFields() []Field { return reaperRetentionFields(retention.Periods{}) }

func reaperRetentionFields(periods retention.Periods) []Field {
	return view.List(retention.AllRecords(), func(r retention.Description) Field {
		return Field{r.Name.Option(), "retention", "how long to keep " + r.What, last(func(text string) error {
			d, forever, err := input.Retention(text)
			if err == nil && !forever && (d <= 0 || d > tree.MaxDuration) {
				err = fmt.Errorf(`must be more than 0 and at most %s, or "forever"; omit it to change nothing`, human.Duration(tree.MaxDuration))
			}
			periods[r.Name] = d
			return err
		})}
	})
}

// ParseReaperRetention returns the retentions that were given. Errors: [*input.FieldError].
func ParseReaperRetention(v Values) (retention.Periods, error) {
	periods := retention.Periods{}
	return periods, v.parse(reaperRetentionFields(periods))
}

// PlanReaperRetention plans storing retentions. shortened describes those that get shorter, as in
// "unused queues after 1d (3 rows at once)".
func (s *Session) PlanReaperRetention(
	ctx context.Context, periods retention.Periods,
) (p *Plan[[]view.ReaperRetentionDetail], shortened []string, err error) {
	byNode, err := Each(ctx, s, func(node *Session) (map[retention.Records]retention.Period, error) {
		return retention.ReadPeriods(ctx, node.db())
	})
	if err != nil {
		return nil, nil, err
	}
	p = newPlan(s, []view.ReaperRetentionDetail{}, 0)
	for _, r := range retention.AllRecords() {
		stored := view.List(byNode, func(all map[retention.Records]retention.Period) retention.Period { return all[r.Name] })
		// If the nodes differ, show one that deletes.
		current := stored[max(0, slices.IndexFunc(stored, func(p retention.Period) bool { return p.Effective() > 0 }))]
		var expired *view.Loss
		if keep, given := periods[r.Name]; given {
			if keep > 0 && slices.ContainsFunc(stored, func(was retention.Period) bool { return was.Effective() == 0 || keep < was.Keep }) {
				if expired, err = s.previewRecords(ctx, r.Name, keep); err != nil {
					return nil, nil, err
				}
				shortened = append(shortened, fmt.Sprintf("%s after %s (%s at once)", r.What, human.Retention(keep), expired.Count("row")))
			}
			current = retention.Period{Keep: keep, Stored: true}
		}
		detail := view.NewReaperRetention(r, current)
		detail.Expired = expired
		p.Result = append(p.Result, detail)
	}
	p.change = func(ctx context.Context) (err error) {
		if len(periods) > 0 {
			_, err = s.Set(ctx, func(st *store.Store) (bool, error) { return true, retention.Set(ctx, pgdb.Of(st), periods, s.By) })
		}
		return err
	}
	return p, shortened, nil
}

// previewRecords is [retention.Preview] for all nodes.
func (s *Session) previewRecords(ctx context.Context, of retention.Records, keep time.Duration) (*view.Loss, error) {
	parts, err := Each(ctx, s, func(node *Session) (retention.Loss, error) { return retention.Preview(ctx, node.db(), of, keep) })
	var sum view.Loss
	for _, part := range parts {
		sum = sum.Plus(view.NewLoss(part))
	}
	return &sum, err
}

// DeletesRecords reports whether a plan of [Session.PlanReaperRetention] lets reapers delete records that exist.
func DeletesRecords(planned []view.ReaperRetentionDetail) bool {
	return slices.ContainsFunc(planned, func(r view.ReaperRetentionDetail) bool { return r.Expired != nil && r.Expired.Possible() })
}
