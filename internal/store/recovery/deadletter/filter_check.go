package deadletter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Check validates the filter without using the database. Every function that takes a filter makes the same check. The
// error wraps [jobsql.ErrBadFilter].
func (f DeadFilter) Check() error { return f.normalize() }

// normalize rejects mistaken values that no dead letter can match, and values that PostgreSQL would not accept.
func (f *DeadFilter) normalize() error {
	if err := errors.Join(f.normalizeLists(), f.normalizeCauses(), where.Texts(f.Where).Check()); err != nil {
		return err
	}
	if f.dismissed && len(f.Causes)+len(f.ExcludeCauses) > 0 {
		return fmt.Errorf("%w: dismissed entries have no cause; select them by text or fingerprint", jobsql.ErrBadFilter)
	}
	for _, reason := range append([]tree.Reason{f.Reason}, f.Reasons...) {
		if reason == "" || slices.Contains(tree.Reasons(), reason) {
			continue
		}
		return fmt.Errorf("%w: invalid reason %q: expected one of %s",
			jobsql.ErrBadFilter, clip.String(string(reason), tree.MaxKindBytes), strings.Join(pgdb.Strings(tree.Reasons()), ", "))
	}
	for _, impact := range f.Impacts {
		if err := impact.Check(); err != nil {
			return fmt.Errorf("%w: %w", jobsql.ErrBadFilter, err)
		}
	}
	f.Text = tree.CleanText(f.Text, 3*len(f.Text)) // to match stored errors, and so that it can be stored
	f.AllTexts = slices.Clone(f.AllTexts)
	for i, text := range f.AllTexts {
		f.AllTexts[i] = tree.CleanText(text, 3*len(text))
	}
	for _, text := range f.texts() {
		if n := utf8.RuneCountInString(text); n > MaxFilterText {
			return fmt.Errorf("%w: the text has %d characters; the limit is %d", jobsql.ErrBadFilter, n, MaxFilterText)
		}
	}
	words := slices.Concat([]string{f.Queue, f.Kind, f.Fingerprint}, f.Tags, f.Queues, f.Kinds, f.Fingerprints, f.Subjects, f.Origins)
	for _, word := range words {
		if word != tree.CleanText(word, len(word)) {
			return fmt.Errorf("%w: %q contains NUL or invalid UTF-8",
				jobsql.ErrBadFilter, clip.String(word, tree.MaxKindBytes))
		}
	}
	for _, at := range []time.Time{f.FailedAfter, f.FailedBefore} {
		if year := at.UTC().Year(); year < 1 || year > 9999 {
			return fmt.Errorf("%w: the year %d is not within 1 to 9999", jobsql.ErrBadFilter, year)
		}
	}
	if f.MinAttempts < 0 || f.MaxAttempts < 0 {
		return fmt.Errorf("%w: invalid range of %d to %d attempts: must not be negative", jobsql.ErrBadFilter, f.MinAttempts, f.MaxAttempts)
	}
	if err := f.normalizeIDs(); err != nil {
		return err
	}
	for _, args := range f.args() {
		if err := checkFilterArgs(args); err != nil {
			return err
		}
	}
	return nil
}

// normalizeIDs also sorts the ids and removes duplicates.
func (f *DeadFilter) normalizeIDs() error {
	f.IDs = pgdb.SortedUnique(slices.Clone(f.IDs)) // nil stays nil, and empty stays empty
	if len(f.IDs) > MaxFilterIDs {
		return fmt.Errorf("%w: it names %d jobs; at most %d at a time", jobsql.ErrBadFilter, len(f.IDs), MaxFilterIDs)
	}
	if len(f.IDs) > 0 && f.IDs[0] < 1 {
		return fmt.Errorf("%w: invalid job id %d: ids start at 1", jobsql.ErrBadFilter, f.IDs[0])
	}
	return nil
}

// checkFilterArgs rejects args that jsonb would not accept. Its limit on numbers is stricter than jsonb's, which is
// stricter than json's.
func checkFilterArgs(args json.RawMessage) error {
	if !json.Valid(args) {
		return fmt.Errorf("%w: the args filter is not JSON: %q", jobsql.ErrBadFilter, clip.String(string(args), 64))
	}
	if err := validate.JSON(args, MaxFilterArgs); err != nil {
		return fmt.Errorf("%w: the args filter: %w", jobsql.ErrBadFilter, err)
	}
	const maxDigits = 1000
	words := json.NewDecoder(bytes.NewReader(args))
	words.UseNumber()
	for {
		word, err := words.Token()
		if err != nil {
			return nil //nolint:nilerr // io.EOF: it is valid
		}
		number, ok := word.(json.Number)
		if !ok {
			continue
		}
		exponent := 0
		if i := strings.IndexAny(string(number), "eE"); i >= 0 {
			if exponent, err = strconv.Atoi(string(number[i+1:])); err != nil {
				exponent = maxDigits + 1
			}
		}
		if len(number) > maxDigits || max(exponent, -exponent) > maxDigits {
			return fmt.Errorf("%w: the args filter has a number of more than %d digits", jobsql.ErrBadFilter, maxDigits)
		}
	}
}

// normalizeLists validates the filter's lists, and moves the only value of a list to the field for a single value. That
// field has the faster plans.
func (f *DeadFilter) normalizeLists() error {
	if len(f.AllArgs) == 1 && f.AllArgs[0] != nil && f.Args == nil {
		f.Args, f.AllArgs = f.AllArgs[0], nil
	}
	return errors.Join(
		checkList("Queues", &f.Queues, &f.Queue), checkList("Kinds", &f.Kinds, &f.Kind), checkList("Reasons", &f.Reasons, &f.Reason),
		checkList("Fingerprints", &f.Fingerprints, &f.Fingerprint), checkList("RootIDs", &f.RootIDs, &f.RootID),
		checkList("ParentIDs", &f.ParentIDs, &f.ParentID), checkList("AllTexts", &f.AllTexts, &f.Text),
		checkList("Subjects", &f.Subjects, nil), checkList("Origins", &f.Origins, nil), checkList("Impacts", &f.Impacts, nil))
}

func checkList[T comparable](name string, list *[]T, single *T) error {
	var zero T
	switch {
	case len(*list) > MaxFilterIDs:
		return fmt.Errorf("%w: %s has %d values; the limit is %d", jobsql.ErrBadFilter, name, len(*list), MaxFilterIDs)
	case slices.Contains(*list, zero):
		return fmt.Errorf("%w: %s has an empty value", jobsql.ErrBadFilter, name)
	case len(*list) == 1 && single != nil && *single == zero:
		*single, *list = (*list)[0], nil
	}
	return nil
}
