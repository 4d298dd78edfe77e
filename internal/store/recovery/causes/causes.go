// Package causes examines a random sample of each cause of dead letters: what varies within it, when its jobs died, and which other
// causes they met (docs/internals/dead-letters.md, Causes). It also compares dead letters with completed jobs. It takes no locks.
//
//   - causes.go: the report on each cause
//   - related.go: the causes that the same jobs met
//   - split.go: counting a selection by cause and variant
//   - nodes.go: merging the causes of a cluster's nodes
//   - compare.go and compare_traits.go: what distinguishes dead letters from completed jobs of their kind
package causes

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/cause"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/tree"
)

// Intervals is the number of equal periods in which deaths are counted.
const Intervals = 24

// The size of samples. The work is counted in dead letters, of which one with a long error counts as several.
const (
	sampleSize   = 1_200 // of a cause: it misses a minority of 1% with a probability of 0.99^1200, or 6 in a million
	maxWork      = 30_000
	bytesPerWork = 500
	maxStatuses  = 3 // causes that differ only in their status code share a sample of up to this multiple of sampleSize
)

// Report is a list of causes with what their samples show. dlq.Breakdown documents the fields.
type Report struct {
	List     deadletter.DeadCauseList
	Details  map[string]dlqtype.CauseDetail
	Related  []dlqtype.RelatedCauses
	From, To time.Time
}

// Read is [List] with details. On a single server, they are from the same snapshot.
func Read(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter, limit int) (r *Report, err error) {
	if cluster.HasSpan(ctx) {
		return readNodes(ctx, db, f, limit)
	}
	err = deadletter.ScanCauses(ctx, db, f, limit, func(s *deadletter.CauseScan) error {
		found, err := examine(ctx, s, s.Causes)
		if err == nil {
			r = found.report(s.DeadCauseList)
		}
		return err
	})
	return r, err
}

// findings has a sample and a set for each cause of a list.
type findings struct {
	samples []*sample
	sets    []*causeSet
}

func examine(ctx context.Context, s *deadletter.CauseScan, list []deadletter.DeadCause) (f findings, err error) {
	if f.samples, err = readSamples(ctx, s, list); err == nil && len(list) > 0 {
		f.sets, err = readEncounters(ctx, s, f.samples)
	}
	return f, err
}

func (f findings) report(list deadletter.DeadCauseList) *Report {
	r := &Report{List: list, Details: map[string]dlqtype.CauseDetail{}}
	if len(list.Causes) == 0 {
		return r
	}
	r.From = slices.MinFunc(list.Causes, func(a, b deadletter.DeadCause) int { return a.First.Compare(b.First) }).First
	r.To = slices.MaxFunc(list.Causes, func(a, b deadletter.DeadCause) int { return a.Last.Compare(b.Last) }).Last
	for _, own := range f.samples {
		r.Details[own.ID] = dlqtype.CauseDetail{
			Examined: len(own.letters), Sampled: own.partial(), Deaths: own.deaths(r.From, r.To), Varies: own.parts(), Versions: own.versions(),
		}
	}
	r.Related = r.summarize(fold(f.sets))
	return r
}

// sample is the examined dead letters of a cause.
type sample struct {
	deadletter.DeadCause
	letters  []deadletter.Examined // newest first
	byText   bool                  // false for fail_fast and hidden queues, whose texts are not examined
	encoding string
}

// readSamples returns a sample for each cause, in order. Those beyond maxWork are empty.
func readSamples(ctx context.Context, s *deadletter.CauseScan, list []deadletter.DeadCause) (samples []*sample, err error) {
	if len(list) == 0 {
		return nil, nil
	}
	byID := map[string]*sample{}
	for _, c := range list {
		byID[c.ID] = &sample{DeadCause: c, encoding: pgdb.ClientEncoding(s.Tx.Conn())}
		samples = append(samples, byID[c.ID])
	}
	letters, err := s.Sample(ctx, rates(list))
	slices.SortFunc(letters, newestFirst)
	for _, e := range letters {
		id, byText := s.CauseOf(e)
		if own := byID[id]; own != nil {
			own.letters, own.byText = append(own.letters, e), byText
		}
	}
	return samples, err
}

func newestFirst(a, b deadletter.Examined) int {
	return cmp.Or(b.FailedAt.Compare(a.FailedAt), cmp.Compare(b.ID, a.ID))
}

// rates returns the fractions for [deadletter.CauseScan.Sample]: everything if maxWork allows it, or else samples of the largest causes.
func rates(list []deadletter.DeadCause) map[string]float64 {
	var order []string
	var total float64
	count, smallest, work := map[string]float64{}, map[string]float64{}, map[string]float64{}
	for _, c := range list {
		id, _, _ := cause.SplitID(c.ID)
		if count[id] == 0 {
			order = append(order, id)
		}
		own := float64(c.Count) * max(1, float64(len(c.Error))/bytesPerWork)
		count[id], smallest[id], work[id], total = count[id]+float64(c.Count), float64(c.Count), work[id]+own, total+own
	}
	out, left := map[string]float64{}, float64(maxWork)
	for _, id := range order {
		rate := 1.0
		if total > maxWork {
			rate = min(1, sampleSize/smallest[id], maxStatuses*sampleSize/count[id], (maxWork-1)/work[id])
		}
		if total <= maxWork || rate*work[id] <= left {
			out[id], left = rate, left-rate*work[id]
		}
	}
	return out
}

func (s *sample) partial() bool { return s.Estimated || int64(len(s.letters)) != s.Count }

// scale extrapolates a number of examined dead letters to the cause.
func (s *sample) scale(n int) int64 {
	return int64(math.Round(float64(n) * float64(s.Count) / float64(max(len(s.letters), 1))))
}

func (s *sample) deaths(from, to time.Time) []int64 {
	counts := make([]int, Intervals)
	for _, e := range s.letters {
		i := int(Intervals * float64(e.FailedAt.Sub(from)) / float64(max(to.Sub(from), 1)))
		counts[min(max(i, 0), Intervals-1)]++
	}
	return pgdb.Column(counts, s.scale)
}

// versions counts the dead letters by version, largest first. It returns nil if none has a version.
func (s *sample) versions() (out []dlqtype.VersionCount) {
	counts := map[string]int{}
	for _, e := range s.letters {
		counts[e.Version]++
	}
	if counts[""] == len(s.letters) {
		return nil
	}
	for version, n := range counts {
		out = append(out, dlqtype.VersionCount{Version: version, Count: s.scale(n)})
	}
	slices.SortFunc(out, func(a, b dlqtype.VersionCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Version, b.Version))
	})
	return out
}

// vary finds what varies in the sample and in further dead letters of its cause.
func (s *sample) vary(further ...deadletter.Examined) []cause.Part {
	if !s.byText {
		return nil
	}
	return cause.Vary(pgdb.Column(slices.Concat(s.letters, further), func(e deadletter.Examined) string { return e.Error }))
}

func (s *sample) parts() []dlqtype.VaryingPart {
	return pgdb.Column(s.vary(), func(p cause.Part) dlqtype.VaryingPart {
		variants := pgdb.Column(p.Values, func(v cause.Value) dlqtype.Variant { return s.variant(p.Place, v) })
		return dlqtype.VaryingPart{Name: p.Anchor, Variants: variants, Other: s.scale(p.Other)}
	})
}

func (s *sample) variant(at cause.Place, v cause.Value) dlqtype.Variant {
	readable := func(text string) string { return string(pgdb.ToUTF8([]byte(text), s.encoding)) }
	newest := s.letters[v.Members[0]]
	return dlqtype.Variant{
		ID: at.VariantID(s.ID, v.Text), Value: tree.CleanText(readable(v.Unquoted()), headline.MaxBytes), Count: s.scale(len(v.Members)),
		Sample: newest.ID, Headline: headline.Of(readable(newest.Error)),
	}
}
