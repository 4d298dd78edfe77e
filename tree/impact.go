package tree

import (
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
)

// The keys of a job's metadata that hold its [Subject] and [Origin], for handlers and hooks that read them.
const (
	MetaSubject = reserved.Subject // "coppice.subject"
	MetaOrigin  = reserved.Origin  // "coppice.origin"
)

// Subject names who or what waits for the job, such as "user:42" or "order:1017": 1 to [MaxKeyBytes] bytes.
// store.Store.SubjectImpact reports how a subject is affected by its live and dead jobs. Children inherit the subject
// unless they name their own, also those that are added later.
func Subject(subject string) Option { return Meta(MetaSubject, subject) }

// Origin names the part of the application that the job comes from, such as "checkout": 1 to [MaxKindBytes] bytes.
// store.Store.SetImpacts gives each origin its [Impact]. Children inherit it like a [Subject].
func Origin(origin string) Option { return Meta(MetaOrigin, origin) }

// Impact is what an unfinished job, live or dead, means for its subject. It follows from the job's origin. A job with a
// subject or an origin is [ImpactDegraded] unless its origin is mapped, and a job with neither is [ImpactNone].
type Impact string

// The impacts.
const (
	ImpactNone     Impact = "none"     // the subject does not notice
	ImpactDegraded Impact = "degraded" // the subject works, but something is missing or out of date
	ImpactBlocking Impact = "blocking" // the subject cannot proceed
)

// Impacts returns all impacts, from the least to the worst.
func Impacts() []Impact { return []Impact{ImpactNone, ImpactDegraded, ImpactBlocking} }

// Compare returns a negative number if i is less severe than other, zero if they are equal, and otherwise a positive one.
func (i Impact) Compare(other Impact) int {
	return slices.Index(Impacts(), i) - slices.Index(Impacts(), other)
}

// Check returns an error unless i is one of [Impacts].
func (i Impact) Check() error {
	if !slices.Contains(Impacts(), i) {
		return fmt.Errorf("invalid impact %q: expected none, degraded or blocking", clip.String(string(i), 40))
	}
	return nil
}
