package dlq

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/tree"
)

// Headline returns the part of an error text that says what went wrong, on one line of at most 500 bytes: the exception, message and
// root cause of a Python, Node.js, Java or Go trace, the code and message of a JSON, XML or cloud SDK error, or the title of an HTML
// page. Other text is only shortened. Headlines are for people, and may change between releases.
func Headline(text string) string { return headline.Of(text) }

// Breakdown is the result of [Letters.Breakdown].
type Breakdown struct {
	List     Causes                 // as from [Letters.Causes]
	Details  map[string]CauseDetail // by the ID of each listed cause
	Related  []RelatedCauses        // largest first; each listed cause is in exactly one
	From, To time.Time              // the period that all Deaths divide into 24 equal intervals; zero without causes
}

// CauseDetail describes the dead letters of a cause.
type CauseDetail struct {
	Examined int            // how many were read; zero if larger causes took all the work allowed, so that only a filter shows more
	Sampled  bool           // not all were read, so the counts in Deaths, Varies and Versions are estimates
	Deaths   []int64        // in each interval
	Varies   []VaryingPart  // at most eight; none for a hidden queue or for [tree.ReasonFailFast]
	Versions []VersionCount // largest first; none if no examined dead letter has a version
}

// VersionCount is how many dead letters of a cause had one version of the application in their last attempt.
type VersionCount struct {
	Version string // "": none was recorded
	Count   int64  // dead letters
}

// VaryingPart is a part of a cause's errors that has few distinct values. Each part divides the whole cause.
type VaryingPart struct {
	Name     string    // a word before it, such as a JSON key; may be empty
	Variants []Variant // largest first
	Other    int64     // dead letters with values that are too rare to list
}

// Variant is the dead letters of a cause that have one value of a [VaryingPart].
type Variant struct {
	ID       string  // selects exactly them in a [Filter]'s Causes or ExcludeCauses, even if Count is an estimate
	Value    string  // in at most 500 bytes; "": their errors lack the part
	Count    int64   // dead letters
	Sample   tree.ID // a recent one of them
	Headline string  // of Sample
}

// RelatedCauses is a set of causes that the same jobs met in successive attempts, or a single cause.
type RelatedCauses struct {
	Causes      []string  // their IDs, largest first
	Headline    string    // what the errors of the largest have in common
	Count       int64     // dead letters
	Estimated   bool      // Count was extrapolated from a sample
	Kinds       []string  // those of the largest cause first
	First, Last time.Time // when the first and the last died
	Deaths      []int64   // in each interval
}

// Breakdown is [Letters.Causes] with what varies within each cause, which causes are related, and when their jobs died. It reads all
// matches if there are at most 30,000, or fewer with long errors, and otherwise about 1,200 random ones of each cause.
//
// Errors: [ErrBadFilter].
func (l *Letters) Breakdown(ctx context.Context, f Filter, limit int) (*Breakdown, error) {
	r, err := causes.Read(ctx, l.db, f, limit)
	if err != nil {
		return nil, err
	}
	b := &Breakdown{List: r.DeadCauseList, Details: map[string]CauseDetail{}, From: r.From, To: r.To}
	b.Related = pgdb.Column(r.Related, func(set causes.Related) RelatedCauses { return RelatedCauses(set) })
	for id, d := range r.Details {
		b.Details[id] = CauseDetail{d.Examined, d.Sampled, d.Deaths, pgdb.Column(d.Varies, func(p causes.Part) VaryingPart {
			return VaryingPart{p.Name, pgdb.Column(p.Variants, func(v causes.Variant) Variant { return Variant(v) }), p.Other}
		}), pgdb.Column(d.Versions, func(v causes.VersionCount) VersionCount { return VersionCount(v) })}
	}
	return b, nil
}
