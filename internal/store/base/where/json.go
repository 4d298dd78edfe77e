package where

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// The type json accepts values on which its own operators, or the cast to jsonb, fail. Catching the error would take a subtransaction
// for each row and rule out parallel plans. These expressions therefore check the text first, and convert as little as they can.

const (
	maxNumberBytes = 200
	// maxContainers bounds the arrays and objects, and so the depth, of a value that is converted to jsonb.
	maxContainers = 2000
	// hugeNumberPattern finds, in JSON, every number that may exceed the range of numeric.
	hugeNumberPattern = `[0-9][eE][-+]{0,1}[0-9]{4,}([],}[:space:]]|$)|[0-9]{255}`
)

// undecodable returns the condition that JSON has an escape which the server may be unable to turn into text: NUL, half of a surrogate
// pair, or anything beyond ASCII unless the database is in UTF-8. It removes the harmless escapes, and looks for what remains.
func undecodable(document string) string {
	const ascii = `\\\\([^u]|u000[^0]|u00[1-7]`
	return `(` + document + `::text LIKE E'%\\\\u%' AND strpos(regexp_replace(` + document + `::text, CASE getdatabaseencoding()
		WHEN 'UTF8' THEN E'` + ascii + `|u00[^0]|u0[^0]|u[^0dD]|u[dD][0-7]|u[dD][89abAB]..\\\\u[dD][c-fC-F])'
		ELSE E'` + ascii + `)' END, '', 'g'), E'\\u') > 0) IS TRUE`
}

// unreadableJSON returns the condition that JSON is encrypted or undecodable. Most values are objects, which are never encrypted.
func unreadableJSON(document string) string {
	return `ascii(` + document + `::text) <> ascii('{') AND ` + jobsql.KeyOf(document) + ` IS NOT NULL OR ` + undecodable(document)
}

// withValue evaluates an expression in which w_value is the JSON text at the field's path, or NULL if that is missing or null.
// OFFSET 0 makes the server parse the document only once.
func (f Field) withValue(document string, expression sq.Sqlizer) sq.Sqlizer {
	return sq.Expr(`(SELECT ? FROM (SELECT nullif(?::text, 'null') AS w_value OFFSET 0) w_json)`, expression, f.extract(document, ">"))
}

// extract returns the value at the field's path, as json if the arrow is > and as text if it is >>.
func (f Field) extract(document, arrow string) sq.Sqlizer {
	if len(f.path) == 1 && f.startsWithKey() {
		return sq.Expr(`(`+document+` -`+arrow+` ?::text)`, f.path[0]) // faster
	}
	return sq.Expr(`(`+document+` #`+arrow+` ?::text[])`, append([]string{}, f.path...))
}

// startsWithKey reports whether the path begins with something that cannot be an index.
func (f Field) startsWithKey() bool {
	return len(f.path) > 0 && strings.ContainsFunc(f.path[0], unicode.IsLetter)
}

// prefilter returns a test of a document's text that is true wherever the condition holds, or nil. It is much faster than parsing, and
// rules out most jobs.
func (c Condition) prefilter(document string) sq.Sqlizer {
	const maxValues = 4
	patterns := []string{likeAnywhere(`\`)} // with escapes, a string has many spellings
	if text, ok := c.operand.(substring); ok && c.op == Contains && pgdb.IsASCII(text) {
		return sq.Expr(lowerASCII(document+`::text`)+` LIKE ANY (?::text[])`, append(patterns, likeAnywhere(strings.ToLower(string(text)))))
	}
	v, ok := c.operand.(jsonValues)
	if !ok || c.op != Equal || len(v.documents) > 0 || len(v.strings) > maxValues {
		return nil
	}
	for _, text := range slices.Concat(v.strings, v.booleans) {
		pattern := likeAnywhere(text)
		if slices.Contains(v.numbers, text) {
			// All spellings of a number have its significant digits, in order.
			mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
			digits := strings.Trim(strings.ReplaceAll(mantissa, ".", ""), "-0")
			pattern = "%" + strings.Join(strings.Split(digits, ""), "%") + "%"
		}
		patterns = append(patterns, pattern)
	}
	return sq.Expr(document+`::text LIKE ANY (?::text[])`, patterns)
}

func (c Condition) testJSON(document string) sq.Sqlizer {
	f := c.field
	switch operand := c.operand.(type) {
	case missing:
		return sq.Expr(`? IS NULL`, f.extract(document, ">>"))
	case substring:
		// Encoders escape different characters. The conversion to jsonb decodes those within an object or array.
		normal := `(` + asJSONB("w_value") + `)::text`
		within := sq.Or{c.compare(normal)}
		if strings.ContainsFunc(string(operand), func(r rune) bool { return r < ' ' || r == '"' || r == '\\' }) {
			within = append(within, c.compare(unescaped(normal))) // jsonb escapes these too
		}
		test := sq.Expr(`? OR NOT `+isString("w_value")+` AND strpos(w_value, E'\\') > 0 AND ?`,
			c.compare(decoded("w_value")), within)
		return f.withValue(document, test)
	}
	test := sq.Expr(`? OR CASE WHEN ascii(w_value) = ascii('[')
		THEN EXISTS (SELECT FROM json_array_elements(w_value::json) w_element WHERE ?) END`,
		c.compareJSON("w_value"), c.compareJSON("w_element::text"))
	return f.withValue(document, test)
}

// compareJSON compares the text of one JSON value with the operand. The subqueries convert the operand once, not for each row.
func (c Condition) compareJSON(value string) sq.Sqlizer {
	switch operand := c.operand.(type) {
	case jsonValues:
		return anyOf(
			alternative{isString(value) + ` AND ` + decoded(value) + ` = ANY (?::text[])`, operand.strings},
			alternative{jsonNumber(value) + ` = ANY ((SELECT ?::text[]::numeric[])::numeric[])`, operand.numbers},
			alternative{value + ` = ANY (?::text[])`, operand.booleans},
			alternative{asJSONB(value) + ` = ANY ((SELECT ?::text[]::jsonb[])::jsonb[])`, operand.documents})
	case number:
		return sq.Expr(`CASE WHEN `+isString(value)+` THEN ? ELSE `+jsonNumber(value)+` `+string(c.op)+` (SELECT ?::text::numeric) END`,
			c.compare(decoded(value)), string(operand))
	}
	return sq.And{sq.Expr(isString(value)), c.compare(decoded(value))}
}

func isString(value string) string { return `ascii(` + value + `) = ascii('"')` }

// decoded returns the content of a JSON string, and the text of any other JSON value.
func decoded(value string) string {
	return `CASE WHEN NOT ` + isString(value) + ` THEN ` + value + `
		WHEN ` + value + ` NOT LIKE E'%\\\\%' THEN replace(` + value + `, '"', '') ELSE ` + value + `::json #>> '{}' END`
}

// unescaped decodes the escapes in the text of a jsonb value, by making one JSON string of all of it.
func unescaped(text string) string {
	return `(('"' || replace(replace(replace(` + text + `, E'\\\\', E'\\u005c'), E'\\"', '"'), '"', E'\\"') || '"')::json #>> '{}')`
}

// numberIn returns the number that a text spells, or NULL.
func numberIn(text string) string {
	return `CASE WHEN octet_length(` + text + `) <= ` + strconv.Itoa(maxNumberBytes) + `
		AND ` + text + ` ~ '^-{0,1}[0-9]+([.][0-9]+|)([eE][-+]{0,1}[0-9]{1,3}|)$' THEN (` + text + `)::numeric END`
}

// jsonNumber is numberIn for the text of a JSON value. Its first character tells whether it is a number, so only one with an exponent
// needs the regular expression, which is slow.
func jsonNumber(value string) string {
	return `CASE WHEN ascii(` + value + `) BETWEEN ascii('-') AND ascii('9') THEN
		CASE WHEN octet_length(` + value + `) > ` + strconv.Itoa(maxNumberBytes) + ` OR ` + value + ` LIKE '%e%' OR ` + value + ` LIKE '%E%'
		THEN ` + numberIn(value) + ` ELSE ` + value + `::numeric END END`
}

// asJSONB converts the text of decodable JSON. A value that jsonb may reject becomes a string with that text.
func asJSONB(value string) string {
	limit := strconv.Itoa(maxContainers)
	return `CASE WHEN NOT ` + isString(value) + ` AND octet_length(` + value + `) > 5 AND (` + value + ` ~ '` + hugeNumberPattern + `'
			OR octet_length(` + value + `) > ` + limit + ` AND octet_length(` + value + `) - octet_length(translate(` + value + `, '[{', '')) > ` + limit + `)
		THEN to_jsonb(` + value + `) ELSE ` + value + `::jsonb END`
}
