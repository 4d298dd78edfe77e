package engine

import "github.com/coppicehq/coppice/store"

// dueCursor is a cursor's position among the scheduled jobs. They leave dead index entries too, so a claim that starts
// after the last job claimed also looks for due jobs only after the last one made ready. Jobs that appear before that
// position are left to the next full search or scout.
type dueCursor struct {
	after   store.Position // zero: unknown
	skipped bool           // a claim has used the position since the last search from the front
}

// apply sets where a claim looks for due jobs. A full search looks from the front if earlier claims have not.
func (d *dueCursor) apply(r *store.ClaimRequest) {
	if r.Within != nil {
		r.PromoteAfter = d.after
	} else if d.skipped {
		r.Promote = true
	}
}

// took records the result of a claim.
func (d *dueCursor) took(r *store.ClaimRequest, got *store.Claimed) {
	if r.Promote {
		d.moveTo(got.PromotedTo)
		d.skipped = !r.PromoteAfter.RunAt.IsZero()
	}
}

// moveTo sets the position. One without an id is a moment, which jobs that were uncommitted then may precede.
func (d *dueCursor) moveTo(p store.Position) {
	if p.ID == 0 {
		p.RunAt = p.RunAt.Add(-lateness)
	}
	d.after = p
}
