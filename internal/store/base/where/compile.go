package where

import (
	"fmt"
	"slices"
	"strings"
	"time"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/tree"
)

// predicate is a compiled condition. holds and unknown fail for no row, and are never both true.
type predicate struct {
	holds   sq.Sqlizer // NULL counts as false
	unknown sq.Sqlizer // never NULL; nil: the condition can always be evaluated
	ifKnown sq.Sqlizer // holds without its own test of unknown, so it may fail where that is true; nil if unknown is
}

func (c Condition) compile(r row) predicate {
	if !c.field.ofRoot {
		return c.compileOn(r)
	}
	holds := fromRoot(r, c.compileOn(rootRow).holds)
	return predicate{holds, c.field.Unknown(r.table, r.alias), holds}
}

// compileOn compiles the condition for the row that has the field.
func (c Condition) compileOn(r row) predicate {
	test, unknown := c.test(r)
	if c.op.negated() {
		test = sq.Expr(`(?) IS NOT TRUE`, test)
	}
	if unknown == nil {
		return predicate{holds: test}
	}
	// Only CASE guarantees that the test is not evaluated for a value on which it would fail.
	holds := sq.Expr(`CASE WHEN ? THEN false ELSE ? END`, unknown, test)
	if c.field.typ == jsonType {
		if possible := c.prefilter(c.field.sql(r)); possible != nil {
			holds, test = sq.And{possible, holds}, sq.And{possible, test}
		}
	}
	return predicate{holds, unknown, test}
}

// test returns the condition without its negation, and when it cannot be evaluated.
func (c Condition) test(r row) (test, unknown sq.Sqlizer) {
	f := c.field
	if stored, ok := c.operand.(columnTest); ok {
		return stored(r.column(f.name)), nil
	}
	if text, ok := c.operand.(substring); ok && f.typ == logType {
		return searchLogs(r, string(text))
	}
	value, unknown := f.sql(r), f.unknownOn(r)
	_, isNull := c.operand.(missing)
	bound, isRelease := c.operand.(release)
	switch {
	case value == "":
		return constant(isNull), nil
	case isNull && f.name == "checkpoint" && len(f.path) == 0:
		return sq.Expr(value + ` IS NULL`), nil // neither hiding nor encryption conceals that there is one
	case f.typ == jsonType:
		return c.testJSON(value), unknown
	case f.typ == tagsType:
		return c.testTags(value), nil
	case isRelease:
		unknown = sq.Expr(`(`+value+` !~ `+releasePattern+` OR `+value+` ~ ?::text) IS TRUE`, bound.incomparable())
	case f.name == "state" && slices.Contains(c.texts(), dismissed):
		return sq.Or{c.compare(value), isDismissed(r)}, nil
	}
	return c.compare(value), unknown
}

func constant(value bool) sq.Sqlizer { return sq.Expr(fmt.Sprint(value)) }

// compare compares an SQL value with the operand.
func (c Condition) compare(value string) sq.Sqlizer {
	op := ` = `
	if c.op.orders() {
		op = ` ` + string(c.op) + ` `
	}
	switch operand := c.operand.(type) {
	case missing:
		return sq.Expr(value + ` IS NULL`)
	case substring:
		return contains(value, string(operand))
	case string:
		if c.op.orders() {
			value += ` COLLATE "C"`
		}
		return sq.Expr(value+op+`?::text`, operand)
	case []string:
		return sq.Expr(value+` = ANY (?::text[])`, operand)
	case int64:
		return sq.Expr(value+op+`?::bigint`, operand)
	case []int64:
		return sq.Expr(value+` = ANY (?::bigint[])`, operand)
	case number:
		return sq.Expr(numberIn(value)+op+`?::text::numeric`, string(operand))
	case release:
		return sq.Expr(releaseNumbers(value)+op+releaseNumbers(`?::text`), string(operand))
	case time.Duration:
		return sq.Expr(value+op+`?::bigint * interval '1 microsecond'`, operand.Microseconds())
	case time.Time:
		return sq.Expr(value+op+`?::timestamptz`, operand)
	case age:
		return sq.Expr(value+op+`now() - ?::bigint * interval '1 microsecond'`, time.Duration(operand).Microseconds())
	case day:
		first, last := time.Time(operand), operand.last()
		if c.op.equates() {
			return sq.Expr(value+` BETWEEN ?::timestamptz AND ?::timestamptz`, first, last)
		}
		if c.op == Greater || c.op == LessOrEqual {
			return sq.Expr(value+op+`?::timestamptz`, last)
		}
		return sq.Expr(value+op+`?::timestamptz`, first)
	}
	panic(fmt.Sprintf("where: an operand of type %T for the field %s", c.operand, c.field))
}

// releasePattern matches a version that has an order. Its first group is the numbers.
const releasePattern = `'^[vV]{0,1}([0-9]{1,30}([.][0-9]{1,30})*)([-+]|$)'`

// incomparable returns a pattern for the versions that consist of numbers, but of another sort than r. The commit 4821907 is not after
// the release 7.31, whereas two build numbers have an order.
func (r release) incomparable() string {
	const shortestHash, usualHash = 4, 7 // digits
	first, _, dotted := strings.Cut(strings.TrimLeft(string(r), "vV"), ".")
	digits := usualHash
	if dotted {
		digits = shortestHash
	}
	pattern := fmt.Sprintf(`^[0-9]{%d,}([-+]|$)`, max(digits, len(first)+2))
	if !dotted && len(first) >= usualHash {
		pattern += fmt.Sprintf(`|^[vV]?[0-9]{1,%d}[.]`, usualHash-1)
	}
	return pattern
}

// releaseNumbers returns a version's numbers without trailing zeros, so that 7.0 is not after 7.
func releaseNumbers(version string) string {
	return `string_to_array(regexp_replace(substring(` + version + ` FROM ` + releasePattern + `), '([.]0+)+$', ''), '.')::numeric[]`
}

func (c Condition) testTags(tags string) sq.Sqlizer {
	switch operand := c.operand.(type) {
	case missing:
		return sq.Expr(`coalesce(cardinality(` + tags + `), 0) = 0`)
	case jsonValues:
		return anyOf(
			alternative{tags + ` && ?::text[]`, operand.strings},
			alternative{`to_jsonb(` + tags + `) = ANY (?::text[]::jsonb[])`, operand.documents})
	}
	return sq.Expr(`EXISTS (SELECT FROM unnest(`+tags+`) w_tag WHERE ?)`, c.compare("w_tag"))
}

// alternative is a comparison with a bound list.
type alternative struct {
	sql    string
	values []string
}

// anyOf joins the alternatives whose lists are not empty.
func anyOf(alternatives ...alternative) (either sq.Or) {
	for _, a := range alternatives {
		if len(a.values) > 0 {
			either = append(either, sq.Expr(a.sql, a.values))
		}
	}
	return either
}

func isDismissed(r row) sq.Sqlizer {
	if r.table == History {
		return sq.Expr(r.column("dismissed") + ` IS TRUE`)
	}
	return constant(r.table == DismissedJobs)
}

// texts returns the operand if it is a text or a list of texts.
func (c Condition) texts() []string {
	if one, ok := c.operand.(string); ok {
		return []string{one}
	}
	list, _ := c.operand.([]string)
	return list
}

// rulesOut reports whether the condition is known to be false for every job of a table.
func (c Condition) rulesOut(t Table) bool {
	if c.field.name == "state" && c.op == Equal {
		return !slices.ContainsFunc(c.texts(), func(name string) bool {
			state := tree.State(name)
			return state.Live() == (t == Jobs) && (state == tree.Dead) == (t == DeadJobs)
		})
	}
	_, isNull := c.operand.(missing)
	return c.field.typ != logType && c.field.sql(row{t, "r"}) == "" && isNull == c.op.negated()
}
