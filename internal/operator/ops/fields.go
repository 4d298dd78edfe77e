package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/tree"
)

// Values is a filter or a group of settings as the user wrote it: every value of each [Field], by its name.
type Values map[string][]string

// Field is one condition of a filter, or one setting.
type Field struct {
	Name string // of its flag; the API writes "_" for "-"
	Type string // as the help shows it. A field is repeatable unless this is bool or int64
	Help string

	parse parser
}

// parser parses one or more values of a field, and stores the result.
type parser func(texts []string) error

// parse returns an [*input.FieldError] for the first field that is wrong.
func (v Values) parse(fields []Field) error {
	for name := range v {
		if !slices.ContainsFunc(fields, func(f Field) bool { return f.Name == name }) { // ignoring it would widen a selection
			return &input.FieldError{Field: name, Err: errors.New("unknown field")}
		}
	}
	for _, f := range fields {
		if len(v[f.Name]) == 0 {
			continue
		}
		if err := f.parse(v[f.Name]); err != nil {
			return &input.FieldError{Field: f.Name, Err: err}
		}
	}
	return nil
}

// Ignored returns the switches among fields that are false, and for which that is no condition rather than the opposite one.
func (v Values) Ignored(fields []Field) (names []string) {
	for _, f := range fields {
		if f.Type == "bool" && f.Name != "kept" && f.Name != "all" && slices.Contains(v[f.Name], "false") {
			names = append(names, f.Name)
		}
	}
	return names
}

// into stores the result of parse. It rejects an empty value, which would otherwise match everything.
func into[T any](to *T, parse func([]string) (T, error)) parser {
	return func(texts []string) (err error) {
		if slices.Contains(texts, "") {
			return errors.New("empty value (is a shell variable unset?); omit it to match any")
		}
		*to, err = parse(texts)
		return err
	}
}

// last parses a setting, of which the last value wins.
func last(parse func(text string) error) parser {
	return func(texts []string) error { return parse(texts[len(texts)-1]) }
}

func verbatim(to *[]string) parser {
	return into(to, func(texts []string) ([]string, error) { return slices.Clone(texts), nil })
}

func oneOf[S ~string](to *[]S, what string, known []S) parser {
	return into(to, func(texts []string) ([]S, error) { return input.Names(what, texts, known) })
}

func boolean(to *bool) parser {
	return into(to, func(texts []string) (bool, error) { return strconv.ParseBool(texts[0]) })
}

func jobIDs(to *[]tree.ID, parse func(string) ([]int64, error)) parser {
	return func(texts []string) (err error) {
		*to, err = input.JobIDs(texts, parse)
		return err
	}
}

// timeBound stores the tightest of some times, with ages counted from now.
func timeBound(to *time.Time, now time.Time, tighter func(a, b time.Time) bool) parser {
	return func(texts []string) error {
		moments, err := input.Each(texts, input.Time)
		for _, m := range moments {
			if to.IsZero() || tighter(m.From(now), *to) {
				*to = m.From(now)
			}
		}
		return err
	}
}

func checkTimeRange(since, until time.Time) error {
	if until.IsZero() || since.Before(until) {
		return nil
	}
	return &input.FieldError{Field: "since", Err: fmt.Errorf(
		"empty time range from %s to %s: the start must be the earlier time (the greater age)",
		since.UTC().Format(time.RFC3339), until.UTC().Format(time.RFC3339))}
}

// parseNow parses a filter by the database's clock, which set the times that it is compared with.
func parseNow[F any](ctx context.Context, s *Session, v Values, parse func(Values, time.Time) (F, error)) (f F, err error) {
	now, err := s.Now(ctx)
	if err != nil {
		return f, err
	}
	return parse(v, now)
}
