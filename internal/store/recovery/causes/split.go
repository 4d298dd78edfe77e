package causes

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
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
	err = deadletter.ScanCauses(ctx, db, f, 0, func(s *deadletter.CauseScan) error {
		selected, err := readSamples(ctx, s, s.Causes)
		if err != nil || selected == nil {
			return err
		}
		baseline, err := readBaseline(ctx, s)
		shares = nil
		for _, own := range selected {
			shares = append(shares, own.split(baseline[own.ID])...)
		}
		return err
	})
	slices.SortStableFunc(shares, func(a, b Share) int { return cmp.Compare(b.Count, a.Count) })
	return shares, err
}

// baselineSize is about how many dead letters are read in all to find the usual values.
const baselineSize = 3_000

// readBaseline returns a sample of each of the scan's causes, from all dead letters in their queues.
func readBaseline(ctx context.Context, s *deadletter.CauseScan) (map[string][]deadletter.Examined, error) {
	var queues []string
	for _, c := range s.Causes {
		queues = pgdb.Union(queues, c.Queues)
	}
	wide, counts, fractions := s.Widen(queues), map[string]float64{}, rates(s.Causes)
	for _, c := range wide.Causes {
		id, _, _ := cause.SplitID(c.ID)
		counts[id] += float64(c.Count)
	}
	size := float64(min(sampleSize, baselineSize/max(len(fractions), 1)))
	for id := range fractions {
		fractions[id] = size / max(counts[id], size)
	}
	letters, err := wide.Sample(ctx, fractions)
	byCause := map[string][]deadletter.Examined{}
	for _, e := range letters {
		id, _ := s.CauseOf(e)
		byCause[id] = append(byCause[id], e)
	}
	return byCause, err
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

// Unselected is [Split] for the dead letters that a planned retry would restore without their being selected. Call it before the retry.
func Unselected(ctx context.Context, db *pgdb.DB, plan *deadletter.RestorePlan) ([]Share, error) {
	if len(plan.UnselectedIDs) == 0 {
		return nil, nil
	}
	shares, err := Split(ctx, db, deadletter.DeadFilter{IDs: plan.UnselectedIDs})
	scale := float64(plan.Unselected) / float64(len(plan.UnselectedIDs))
	for i, s := range shares {
		shares[i].Count, shares[i].Estimated = int64(math.Round(float64(s.Count)*scale)), s.Estimated || scale > 1
	}
	return shares, err
}
