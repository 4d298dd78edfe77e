package input

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/util/cause"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Filter is an unparsed dead-letter filter, with every value that was given for each field.
type Filter struct {
	// A dead letter must have one of the values of each of these.
	Queues, Kinds, Reasons, Fingerprints, Causes, IDs, Trees, Parents []string
	Subjects, Origins, Impacts                                        []string
	// A dead letter must have none of these.
	ExcludeCauses []string
	// All values of these must hold.
	Texts, Args, Tags, After, Before, MinAttempts, MaxAttempts []string

	RootsOnly bool
	Orphans   bool
	Kept      *bool // nil: both
	All       bool
}

// Selection is a parsed [Filter]. Its fingerprints may be prefixes and its trees may be named by any member: resolving them takes a
// database.
type Selection struct {
	filter        store.DeadFilter
	after, before []Moment
}

// At returns the filter, with ages counted from now.
func (s Selection) At(now time.Time) store.DeadFilter {
	f := s.filter
	for _, m := range s.after {
		if at := m.From(now); f.FailedAfter.IsZero() || at.After(f.FailedAfter) {
			f.FailedAfter = at
		}
	}
	for _, m := range s.before {
		if at := m.From(now); f.FailedBefore.IsZero() || at.Before(f.FailedBefore) {
			f.FailedBefore = at
		}
	}
	return f
}

// Relative reports whether the result of At depends on now.
func (s Selection) Relative() bool {
	return slices.ContainsFunc(slices.Concat(s.after, s.before), func(m Moment) bool { return m.At.IsZero() })
}

// Parse parses and checks the filter. now only serves to reject bounds that contradict each other. The error for a single field is a
// [*FieldError].
func (f Filter) Parse(now time.Time) (Selection, error) {
	var errs []error
	check := func(field string, err error) {
		if err != nil {
			errs = append(errs, &FieldError{field, err})
		}
	}
	s := Selection{filter: store.DeadFilter{
		Queues: f.Queues, Kinds: f.Kinds, Fingerprints: f.Fingerprints, AllTexts: f.Texts, Tags: f.Tags,
		Subjects: f.Subjects, Origins: f.Origins, RootsOnly: f.RootsOnly, Orphans: f.Orphans, Kept: f.Kept, All: f.All,
	}}
	check("queue", noneEmpty(f.Queues))
	check("kind", noneEmpty(f.Kinds))
	check("reason", noneEmpty(f.Reasons))
	check("fingerprint", noneEmpty(f.Fingerprints))
	check("cause", noneEmpty(f.Causes))
	check("exclude-cause", noneEmpty(f.ExcludeCauses))
	check("text", noneEmpty(f.Texts))
	check("tag", noneEmpty(f.Tags))
	check("subject", noneEmpty(f.Subjects))
	check("origin", noneEmpty(f.Origins))
	check("impact", noneEmpty(f.Impacts))
	var err error
	s.filter.Impacts, err = Names("impact", f.Impacts, tree.Impacts())
	check("impact", err)
	s.filter.Reasons, err = Names("reason", f.Reasons, tree.Reasons())
	check("reason", err)
	s.filter.Causes, err = causeIDs(f.Causes)
	check("cause", err)
	s.filter.ExcludeCauses, err = causeIDs(f.ExcludeCauses)
	check("exclude-cause", err)
	s.filter.IDs, err = JobIDs(f.IDs, IDList)
	check("id", err)
	s.filter.RootIDs, err = JobIDs(f.Trees, IDs)
	check("tree", err)
	s.filter.ParentIDs, err = JobIDs(f.Parents, IDs)
	check("parent", err)
	s.filter.AllArgs, err = parseEach(f.Args, JSON)
	check("args", err)
	s.after, err = parseEach(f.After, Time)
	check("after", err)
	s.before, err = parseEach(f.Before, Time)
	check("before", err)
	s.filter.MinAttempts, err = attempts(f.MinAttempts, 0, slices.Max)
	check("min-attempts", err)
	s.filter.MaxAttempts, err = attempts(f.MaxAttempts, 1, slices.Min) // the filter treats zero as no bound
	check("max-attempts", err)
	switch got := s.At(now); {
	case len(errs) > 0:
	case s.after != nil && s.before != nil && !got.FailedAfter.Before(got.FailedBefore):
		check("after", fmt.Errorf("empty time range from %s to %s: the start must be the earlier time (the greater age)",
			got.FailedAfter.UTC().Format(time.RFC3339), got.FailedBefore.UTC().Format(time.RFC3339)))
	case got.MaxAttempts > 0 && got.MinAttempts > got.MaxAttempts:
		check("min-attempts", fmt.Errorf("%d is more than the maximum, %d", got.MinAttempts, got.MaxAttempts))
	default:
		return s, got.Check()
	}
	return Selection{}, errs[0]
}

// JobIDs parses lists of IDs, with [IDs] or [IDList], and joins them. No texts give nil.
func JobIDs(texts []string, parse func(string) ([]int64, error)) (ids []tree.ID, err error) {
	lists, err := parseEach(texts, parse)
	for _, id := range slices.Concat(lists...) {
		ids = append(ids, tree.ID(id))
	}
	return ids, err
}

// causeIDs parses lists of ids of causes, separated by commas or white space, and joins them. No texts give nil.
func causeIDs(texts []string) (ids []string, err error) {
	for _, text := range texts {
		words := strings.Fields(strings.ReplaceAll(text, ",", " "))
		if len(words) == 0 {
			words = []string{text} // invalid, and must not match everything
		}
		for _, word := range words {
			cluster, status, ok := cause.SplitID(word)
			if !ok {
				return nil, fmt.Errorf("invalid cause %s: expected an ID from the list of causes, such as 3fa9c2d1 or 3fa9c2d1-503", quote(word))
			}
			ids = append(ids, cause.JoinID(cluster, status))
		}
	}
	return ids, nil
}

// noneEmpty rejects an empty value, which would otherwise match everything.
func noneEmpty(values []string) error {
	if slices.Contains(values, "") {
		return errors.New("empty value (is a shell variable unset?); omit it to match any")
	}
	return nil
}

// attempts returns the tightest of some bounds, or zero if there is none.
func attempts(texts []string, minimum int64, tightest func([]int64) int64) (int, error) {
	bounds, err := parseEach(texts, Int)
	switch {
	case len(bounds) == 0:
		return 0, err
	case slices.Min(bounds) < 0:
		return 0, errors.New("the number of attempts must not be negative")
	case slices.Min(bounds) < minimum:
		return 0, errors.New("must be 1 or more; select jobs that never started by their reason, such as by_hand or fail_fast")
	}
	return int(min(tightest(bounds), math.MaxInt32)), nil
}
