package causes

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/util/cause"
)

// Share is the dead letters of a selection that have one cause and variant.
type Share struct {
	ID        string // of the variant, or of the cause if they have none
	Cause     string
	Headline  string
	Variant   string // its value
	Count     int64
	Estimated bool
}

// Split counts the matches of f by cause and variant, largest first. Each counts once. A cause is split by the part that best tells
// the matches from its other dead letters in their queues, so matches that all have the same rare value are named by it.
func Split(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter) (shares []Share, err error) {
	var selected []*sample
	err = deadletter.ScanCauses(ctx, db, f, 0, func(s *deadletter.CauseScan) (err error) {
		selected, err = readSamples(ctx, s, s.Causes)
		return err
	})
	if err != nil || selected == nil {
		return nil, err
	}
	var queues []string
	all := map[string][]deadletter.Examined{}
	for _, own := range selected {
		queues, all[own.ID] = append(queues, own.Queues...), []deadletter.Examined{}
	}
	err = deadletter.ScanCauses(ctx, db, deadletter.DeadFilter{Queues: pgdb.SortedUnique(queues)}, 0, func(s *deadletter.CauseScan) error {
		samples, err := readSamples(ctx, s, slices.DeleteFunc(s.Causes, func(c deadletter.DeadCause) bool { return all[c.ID] == nil }))
		for _, whole := range samples {
			all[whole.ID] = whole.letters
		}
		return err
	})
	for _, own := range selected {
		shares = append(shares, own.split(all[own.ID])...)
	}
	slices.SortStableFunc(shares, func(a, b Share) int { return cmp.Compare(b.Count, a.Count) })
	return shares, err
}

func (s *sample) split(all []deadletter.Examined) (shares []Share) {
	isOwn := pgdb.SetOf(pgdb.Column(s.letters, func(e deadletter.Examined) int64 { return int64(e.ID) }))
	others := slices.DeleteFunc(all, func(e deadletter.Examined) bool { return isOwn[int64(e.ID)] })
	const margin = 0.25 // by which a later part must be better, because small selections differ by chance
	var best cause.Part
	most := -1.0
	for _, p := range s.vary(others...) {
		difference := 0.0
		for i, v := range p.Values {
			own, _ := slices.BinarySearch(v.Members, len(s.letters))
			difference += max(0, float64(own)/float64(len(s.letters))-float64(len(v.Members)-own)/float64(max(len(others), 1)))
			p.Values[i].Members = v.Members[:own]
		}
		if difference > most+margin {
			best, most = p, difference
		}
	}
	examined, counted := 0, int64(0)
	for _, value := range best.Values {
		if len(value.Members) > 0 {
			v := s.variant(best.Place, value)
			examined += len(value.Members)
			shares = append(shares, Share{v.ID, s.ID, v.Headline, v.Value, s.scale(examined) - counted, s.partial()})
			counted = s.scale(examined) // so that the rounded counts add up
		}
	}
	if counted < s.Count {
		shares = append(shares, Share{s.ID, s.ID, s.Headline, "", s.Count - counted, s.Estimated || counted > 0 && s.partial()})
	}
	return shares
}
