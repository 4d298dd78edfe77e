package enginetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Pattern selects jobs, for assertions and faults. Create one with [Like] or [OfKind].
type Pattern struct {
	kind    string
	args    json.RawMessage // nil: any
	options tree.Spec
	named   []string    // the fields of options that were set
	key     tree.Option // the last option that decides the dedup key
	where   []func(*Job) bool
	err     error
}

// Like matches the jobs that have these args and options. Options that are not given may have any value, and a job may
// have more tags, dependencies and metadata. Due times and deadlines may be off by a second. Only a live job has a tree.DedupFor.
func Like(args tree.Args, options ...tree.Option) Pattern {
	kind, err := tree.KindOf(args)
	if err != nil {
		return Pattern{err: err}
	}
	p := OfKind(kind, options...)
	p.args, err = validate.Encode(args)
	p.err = errors.Join(p.err, err)
	return p
}

// OfKind is like [Like], for jobs of the kind with any args.
func OfKind(kind string, options ...tree.Option) Pattern {
	p := Pattern{kind: kind}
	// An option that sets a field to zero shows only on a spec in which that field is not zero.
	probe := nonZeroSpec()
	for _, option := range options {
		if option == nil {
			return Pattern{err: errors.New("an option is nil")}
		}
		option(&p.options)
		option(&probe)
		if setsDedupKey(option) {
			p.key = option
		}
	}
	want, before, after := reflect.ValueOf(p.options), reflect.ValueOf(nonZeroSpec()), reflect.ValueOf(probe)
	for f := range want.Type().Fields() {
		i := f.Index[0]
		set := !want.Field(i).IsZero() || !before.Field(i).IsZero() && after.Field(i).IsZero()
		if f.IsExported() && set && (f.Name != "Delay" || p.options.DueAt.IsZero()) {
			p.named = append(p.named, f.Name)
		}
	}
	if len(p.options.Needs()) > 0 {
		p.named = append(p.named, "Needs")
	}
	if len(p.options.After()) > 0 {
		p.named = append(p.named, "After")
	}
	if len(options) > 0 && len(p.named) == 0 {
		p.err = errors.New("its options set nothing that can be compared")
	}
	return p
}

// nonZeroSpec returns a spec whose exported numbers and strings are not zero.
func nonZeroSpec() (s tree.Spec) {
	for _, f := range reflect.ValueOf(&s).Elem().Fields() {
		switch {
		case !f.CanSet():
		case f.CanInt():
			f.SetInt(1)
		case f.CanFloat():
			f.SetFloat(1)
		case f.Kind() == reflect.String:
			f.SetString("set")
		}
	}
	return s
}

// Where returns a pattern that also requires f to return true.
func (p Pattern) Where(f func(*Job) bool) Pattern {
	p.where = append(slices.Clip(p.where), f)
	return p
}

// String describes the pattern in one line.
func (p Pattern) String() string {
	parts := []string{p.kind}
	if p.args != nil {
		parts = append(parts, shorten(string(p.args)))
	}
	for _, name := range p.named {
		parts = append(parts, name+"="+formatOption(option(&p.options, name)))
	}
	if len(p.where) > 0 {
		parts = append(parts, "with a condition")
	}
	return strings.Join(parts, " ")
}

func (p Pattern) check() error {
	switch {
	case p.err != nil:
		return fmt.Errorf("the pattern is invalid: %w", p.err)
	case p.kind == "":
		return errors.New("the pattern has no kind; use Like or OfKind")
	}
	return nil
}

// compare returns how a job of the pattern's kind differs from it.
func (p Pattern) compare(j *Job) (differences []string, err error) {
	if p.args != nil {
		differences = diffJSON("args", j.Args, p.args)
	}
	if p.key != nil && p.options.DedupKey == "" { // the key is made from the kind, and perhaps the args
		p.options.DedupKey = dedupKeyOf(j, p.key)
	}
	for _, name := range p.named {
		if j.ID != 0 && !slices.Contains(storedOptions(), name) {
			return nil, fmt.Errorf("the option %s cannot be read from a stored job; remove it from the pattern", name)
		}
		if got, want := option(&j.Options, name), option(&p.options, name); !satisfies(name, j.withoutTxAge(name, got, want), want) {
			differences = append(differences, fmt.Sprintf("%s: got %s, want %s", name, formatOption(got), formatOption(want)))
		}
	}
	if len(differences) == 0 && slices.ContainsFunc(p.where, func(f func(*Job) bool) bool { return !f(j) }) {
		differences = []string{"the condition is false for args " + shorten(string(j.Args))}
	}
	return differences, nil
}

func countsFromInsert(name string) bool {
	return name == "Delay" || name == "Deadline" || name == "SealBy"
}

// withoutTxAge corrects an option of a job that was read in a transaction. A delay counts from the insert, but the job records
// only the start of the transaction, so the delay seems longer by up to the transaction's age.
func (j *Job) withoutTxAge(name string, got, want any) any {
	if !countsFromInsert(name) || got.(time.Duration) <= want.(time.Duration) {
		return got
	}
	return max(got.(time.Duration)-j.txAge, want.(time.Duration))
}

// option returns a field of a spec, or what it points to. It returns nil for a nil pointer.
func option(s *tree.Spec, name string) any {
	switch name {
	case "Needs":
		return s.Needs()
	case "After":
		return s.After()
	}
	v := reflect.Indirect(reflect.ValueOf(s).Elem().FieldByName(name))
	if !v.IsValid() {
		return nil
	}
	return v.Interface()
}

func formatOption(v any) string {
	switch v := v.(type) {
	case nil:
		return "none"
	case time.Time:
		return v.UTC().Format(time.RFC3339)
	case string, []string, map[string]string:
		return shorten(fmt.Sprintf("%q", v))
	}
	return fmt.Sprintf("%+v", v)
}

// satisfies reports whether an option's value is the wanted one, to the precision with which it is stored.
func satisfies(name string, got, want any) bool {
	near := func(a, b float64) bool { return math.Abs(a-b) <= 1e-6*max(1, math.Abs(b)) }
	if got == nil {
		return false
	}
	switch want := want.(type) {
	case time.Time:
		return got.(time.Time).Sub(want).Abs() < time.Second
	case time.Duration:
		if countsFromInsert(name) {
			return (got.(time.Duration) - want).Abs() < time.Second
		}
		return (got.(time.Duration)-want).Abs() < time.Millisecond && (got.(time.Duration) < 0) == (want < 0)
	case float64:
		return near(got.(float64), want)
	case tree.Backoff:
		a, b := got.(tree.Backoff).WithDefaults(), want.WithDefaults()
		return satisfies("", a.Base, b.Base) && satisfies("", a.Cap, b.Cap) && near(a.Factor, b.Factor) && near(a.Jitter, b.Jitter)
	case []string:
		return !slices.ContainsFunc(want, func(tag string) bool { return !slices.Contains(got.([]string), tag) })
	case map[string]string:
		return !slices.ContainsFunc(sortedKeys(want), func(key string) bool {
			v, ok := got.(map[string]string)[key]
			return !ok || v != want[key]
		})
	}
	return reflect.DeepEqual(got, want)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
