package where

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
)

// This file builds the conditions for the typed fields of filters, such as Kinds and Text. The filters check their own values, so the
// parser's limits do not apply, and these conditions have no text for [Condition.String].

// Compare returns the condition that a field of text, numbers or times compares with a value, or equals one in a list.
func Compare[T string | []string | int64 | []int64 | time.Time](field string, op Op, value T) Condition {
	return Condition{field: Field{definition: lookUp(field)}, op: op, operand: value}
}

// Matches is [Selection.Matches] for one condition. A plain column is unqualified if the alias is empty.
func (c Condition) Matches(t Table, alias string) sq.Sqlizer { return c.compile(row{t, alias}).holds }

// columnTest is the operand of a filter whose released meaning no operator has. It is given the column as it is stored: each of
// these filters has its own rule for hidden and encrypted values, which its callers apply.
type columnTest func(column string) sq.Sqlizer

func onColumn(name string, test columnTest) Condition {
	return Condition{field: Field{definition: lookUp(name)}, op: Contains, operand: test}
}

// HasTags holds if a job has all of the tags.
func HasTags(tags []string) Condition {
	return onColumn("tags", func(column string) sq.Sqlizer { return sq.Expr(column+` @> ?::text[]`, tags) })
}

// ErrorContains holds if the error of a job that has ended contains a text, by Unicode's simple case folding.
func ErrorContains(text string) Condition {
	return onColumn("error", func(column string) sq.Sqlizer { return containsFolded(column, text) })
}

// ArgsContain holds if the args contain one of the JSON documents, by the rules of jsonb.
func ArgsContain(documents ...string) Condition {
	return argsMatchAny(`{s}.args_contain(%s, ?::text::jsonb)`, documents)
}

var (
	pathAndValue = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?s)^\s*(?:\$\.|\.)?([\pL\pN_-]+(?:\.[\pL\pN_-]+)*)\s*=\s*(.*?)\s*$`)
	})
	// plainLiteral excludes exponents, with which a number can exceed the range of jsonb.
	plainLiteral = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?)$`) })
)

// ArgsTerm returns the condition for "path=value", or else for a substring.
func ArgsTerm(term string) Condition {
	parts := pathAndValue().FindStringSubmatch(term)
	if parts == nil {
		return ArgsText(term)
	}
	path, text := strings.Split(parts[1], "."), parts[2]
	var values []any
	if plainLiteral().MatchString(text) {
		values = append(values, json.RawMessage(text))
	} else if len(text) > 1 && text[0] == '"' && strings.HasSuffix(text, `"`) {
		text = text[1 : len(text)-1]
	}
	var documents []string
	for _, value := range append(values, text) {
		for _, part := range []any{value, []any{value}} {
			for _, key := range slices.Backward(path) {
				part = map[string]any{key: part}
			}
			encoded, _ := json.Marshal(part) // strings and valid literals cannot fail
			documents = append(documents, string(encoded))
		}
	}
	return ArgsContain(documents...)
}

// ArgsText matches a substring of the args' JSON text, in any letter case, as typed or as encoders escape it.
func ArgsText(text string) Condition {
	plain := jsonedit.Quote(text)
	html, _ := json.Marshal(text)
	escaped := string(plain[1 : len(plain)-1])
	forms := pgdb.Union(nil, []string{text, escaped, string(html[1 : len(html)-1]), pgdb.EscapeNonASCII(escaped)})
	return argsMatchAny(`strpos(lower(%s::text), lower(?::text)) > 0`, forms)
}

// argsMatchAny holds if a test, which has %s for the args, is true for one of the values.
func argsMatchAny(test string, values []string) Condition {
	return onColumn("args", func(args string) sq.Sqlizer {
		return sq.Or(pgdb.Column(values, func(value string) sq.Sqlizer { return sq.Expr(fmt.Sprintf(test, args), value) }))
	})
}
