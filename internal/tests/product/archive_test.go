package product

import (
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// archive records which dead letters the reaper has archived.
type archive struct{ ids []tree.ID }

func (a *archive) Archive(_ context.Context, batch reaper.Batch) error {
	a.ids = append(a.ids, batch.IDs...)
	return nil
}

// Archiving purges a queue that requires it. No dead letter may leave without a record.
func (s features) Archiving() feature {
	return feature{actions: []action{{"archive", 2, s.onAny((*job).dead, atMost(2, func(j *job) bool {
		s.logf("dead letters are archived in the queue %s", j.queue())
		dead := s.where((*job).dead)
		s.archive.ids = nil
		s.check(s.letters.RequireArchive(s.ctx(), operator(), j.queue(), true))
		s.check(s.letters.SetRetention(s.ctx(), operator(), j.queue(), retention))
		s.skip(time.Hour, tree.Dead)
		s.check(s.letters.KeepForEver(s.ctx(), operator(), j.queue()))
		s.check(s.letters.RequireArchive(s.ctx(), operator(), j.queue(), false))
		for _, d := range dead {
			if archived := slices.Contains(s.archive.ids, d.id); archived != (d.state == gone) {
				s.violatef("%v is %s; archived: %t", d, d.state, archived)
			}
		}
		return j.state == gone
	}))}}}
}
