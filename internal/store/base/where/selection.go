// Package where parses conditions of the form FIELD OP VALUE, and compiles them to SQL. docs/reference/selecting.md is its specification.
//
// For a given job a condition holds, does not hold, or cannot be evaluated. A [Selection] matches a job only if all of its conditions hold.
//
// The package does no I/O. Its expressions contain ? for bound values and {s} for the schema. They may read any column of the row whose
// alias they are given, and they take no locks. Their own aliases begin with "w_".
package where

import (
	"fmt"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
)

// Table is the name of a table of jobs.
type Table string

// The tables.
const (
	Jobs          Table = "jobs"
	DeadJobs      Table = "dead_jobs"
	DismissedJobs Table = "dismissed_jobs"
	History       Table = "history"
)

// Selection is a list of conditions, all of which must hold. The empty selection matches every job.
type Selection []Condition

// Parse parses one condition from each text. Errors: [jobsql.ErrBadFilter].
func Parse(texts []string) (s Selection, err error) {
	if len(texts) > maxConditions {
		return nil, fmt.Errorf("%w: %d conditions; the limit is %d", jobsql.ErrBadFilter, len(texts), maxConditions)
	}
	for _, text := range texts {
		c, err := parseCondition(text)
		if err == nil {
			err = c.checkMeaning()
		}
		if err != nil {
			return nil, fmt.Errorf("%w: condition %q: %w", jobsql.ErrBadFilter, clip.String(text, quotedBytes), err)
		}
		s = append(s, c)
	}
	return s, nil
}

// Fix replaces relative times with absolute ones, so that a later statement selects the same period. Errors: [jobsql.ErrBadFilter].
func Fix(texts []string, now time.Time) ([]string, error) {
	s, err := Parse(texts)
	if err != nil {
		return nil, err
	}
	fixed := slices.Clone(texts)
	for i, c := range s {
		if ago, ok := c.operand.(age); ok {
			fixed[i] = Format(c.field.String(), c.op, now.Add(-time.Duration(ago)).UTC().Truncate(time.Microsecond).Format(time.RFC3339Nano))
		}
	}
	return fixed, nil
}

// Restrict returns the conditions for a caller who may see only the given queues; nil means all. A job's root, and the job whose error
// it quotes, may be in another queue. If a condition reads those, Restrict adds one that leaves out such jobs. It does not restrict
// the job's own queue. Errors: [jobsql.ErrBadFilter].
func Restrict(texts, queues []string) ([]string, error) {
	s, err := Parse(texts)
	if err != nil || queues == nil {
		return texts, err
	}
	texts = slices.Clone(texts)
	for _, c := range s {
		guard := Format("error", NotContains, jobsql.QuoteMarker)
		if c.field.ofRoot {
			guard = FormatList("root.queue", Equal, queues)
		}
		if c.field.ReadsOtherJobs() && !slices.Contains(texts, guard) {
			texts = append(texts, guard)
		}
	}
	return texts, nil
}

// Matches returns an expression that is true if every condition holds, and otherwise false or NULL. A condition on a plain column is
// a plain comparison, which indexes and partition pruning can use.
func (s Selection) Matches(t Table, alias string) sq.Sqlizer {
	var plain, finished, costly sq.And // the server keeps this order outside WHERE, and among conditions of equal cost
	for _, c := range s {
		switch p := c.compile(row{t, alias}); {
		case p.unknown != nil:
			costly = append(costly, p.holds)
		case c.field.name == "finished": // it is near the end of a long row, and rules out little in the partitions that remain
			finished = append(finished, p.holds)
		default:
			plain = append(plain, p.holds)
		}
	}
	return slices.Concat(plain, finished, costly)
}

// Unevaluated returns an expression that is true if some condition cannot be evaluated and all others hold, and otherwise false or NULL.
func (s Selection) Unevaluated(t Table, alias string) sq.Sqlizer {
	var plain, noneFails sq.And
	var someUnknown sq.Or
	for _, c := range s {
		if p := c.compile(row{t, alias}); p.unknown == nil {
			plain = append(plain, p.holds)
		} else {
			someUnknown, noneFails = append(someUnknown, p.unknown), append(noneFails, sq.Or{p.unknown, p.holds})
		}
	}
	if len(someUnknown) <= 1 {
		return append(plain, someUnknown)
	}
	return append(plain, someUnknown, noneFails)
}

// Verdict returns an expression that is true where [Selection.Matches] is, NULL where [Selection.Unevaluated] is true, and otherwise
// false. It is cheaper than the two together, but no index can use it.
func (s Selection) Verdict(t Table, alias string) sq.Sqlizer {
	var all sq.And
	for _, c := range s {
		if p := c.compile(row{t, alias}); p.unknown == nil {
			all = append(all, sq.Expr(`(?) IS TRUE`, p.holds))
		} else {
			all = append(all, sq.Expr(`CASE WHEN NOT (?) THEN (?) IS TRUE END`, p.unknown, p.ifKnown))
		}
	}
	return all
}

// CanBeUnevaluated reports whether [Selection.Unevaluated] can be true of any job.
func (s Selection) CanBeUnevaluated() bool {
	return slices.ContainsFunc(s, func(c Condition) bool { return c.compile(row{History, "r"}).unknown != nil })
}

// CanMatch reports false if the conditions rule out every job of a table, which then need not be read.
func (s Selection) CanMatch(t Table) bool {
	return !slices.ContainsFunc(s, func(c Condition) bool { return c.rulesOut(t) })
}

// Mutable reports whether a dead letter can stop matching while it stays dead.
func (s Selection) Mutable() bool {
	return slices.ContainsFunc(s, func(c Condition) bool { return !c.field.fixed })
}

// Sensitive reports whether the conditions may quote data that a hidden queue withholds.
func (s Selection) Sensitive() bool {
	return slices.ContainsFunc(s, func(c Condition) bool { return c.field.sensitive })
}

// TimeRange returns bounds, both inclusive, for a time field of every match. Zero means no bound. It ignores relative times: see [Fix].
func (s Selection) TimeRange(name string) (from, to time.Time) {
	for _, c := range s {
		first, ok := c.operand.(time.Time)
		last := first
		if d, isDay := c.operand.(day); isDay {
			first, last, ok = time.Time(d), d.last(), true
		}
		if !ok || c.field.name != name || c.op.negated() {
			continue
		}
		lower, upper := c.op != Less && c.op != LessOrEqual, c.op != Greater && c.op != GreaterOrEqual
		if c.op == Less || c.op == Greater {
			first, last = last.Add(time.Microsecond), first.Add(-time.Microsecond)
		}
		if lower && first.After(from) {
			from = first
		}
		if upper && (to.IsZero() || last.Before(to)) {
			to = last
		}
	}
	return from, to
}
