package where

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/input"
)

// The limits of a selection.
const (
	maxConditions = 32
	maxFields     = 32      // whose values are read
	maxBytes      = 8 << 10 // of one condition
	maxPath       = 16      // keys after a field's name
	maxSubstring  = 512     // characters after ~

	quotedBytes = 80 // of the input that an error repeats
)

// Op is an operator.
type Op string

// The operators.
const (
	Equal          Op = "="
	NotEqual       Op = "!="
	Less           Op = "<"
	LessOrEqual    Op = "<="
	Greater        Op = ">"
	GreaterOrEqual Op = ">="
	Contains       Op = "~"
	NotContains    Op = "!~"
)

func (o Op) equates() bool  { return o == Equal || o == NotEqual }
func (o Op) searches() bool { return o == Contains || o == NotContains }
func (o Op) negated() bool  { return o == NotEqual || o == NotContains }
func (o Op) orders() bool {
	return o == Less || o == LessOrEqual || o == Greater || o == GreaterOrEqual
}

// Condition is one parsed FIELD OP VALUE.
type Condition struct {
	field   Field
	op      Op
	value   string // as it was typed
	operand any    // the parsed value: see parseOperand
}

// literal is a value, or an element of a list of values.
type literal struct {
	text   string
	quoted bool
}

// isDocument reports whether the literal is a JSON object or array.
func (l literal) isDocument() bool {
	return !l.quoted && (strings.HasPrefix(l.text, "{") || strings.HasPrefix(l.text, "["))
}

func (l literal) isNull() bool { return !l.quoted && strings.EqualFold(l.text, "null") }

func parseCondition(text string) (c Condition, err error) {
	if err = checkText(text); err != nil {
		return c, err
	}
	if c.field, text, err = cutField(text); err != nil {
		return c, err
	}
	if c.op, c.value, err = cutOperator(text); err != nil {
		return c, err
	}
	values, err := parseLiterals(c.op, c.value)
	if err == nil {
		c.operand, err = parseOperand(c.field, c.op, values)
	}
	return c, err
}

func checkText(text string) error {
	if len(text) > maxBytes {
		return fmt.Errorf("the text has %d bytes; the limit is %d", len(text), maxBytes)
	}
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return errors.New("the text contains NUL or invalid UTF-8")
	}
	return nil
}

var (
	operatorForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:[=!<>~]+|[:≠≤≥]|(?i:not +|is +)?[A-Za-z]+)`)
	})
	// foreignOperators are those of other languages, with what to write instead.
	foreignOperators = map[string]string{ //nolint:gochecknoglobals // never modified
		"==": "=", "===": "=", ":": "=", "eq": "=", "<>": "!=", "!==": "!=", "=!": "!=", "≠": "!=", "ne": "!=",
		"=>": ">=", "≥": ">=", "=<": "<=", "≤": "<=", "gt": ">", "lt": "<", "=~": "~", "~=": "~", "~~": "~",
		"like": "~", "ilike": "~", "contains": "~", "not like": "!~", "is null": "=null", "is not": "!=",
		"in": `=["a","b"]`, "not in": `!=["a","b"]`,
	}
)

func cutOperator(text string) (op Op, value string, err error) {
	typed := operatorForm().FindString(text)
	if op = Op(typed); op.equates() || op.orders() || op.searches() {
		return op, strings.TrimSpace(text[len(typed):]), nil
	}
	const expected = "expected one of =, !=, <, <=, >, >=, ~ and !~ after the field"
	if meant, ok := foreignOperators[strings.ToLower(typed)]; ok {
		return "", "", fmt.Errorf("unknown operator %q; write %s", typed, meant)
	}
	if text == "" {
		return "", "", errors.New(expected + "; in a shell, quote the condition, because < and > redirect")
	}
	return "", "", errors.New(expected + "; put a key or value with special characters in double quotes")
}

var errCombined = errors.New(`conditions cannot be joined: give each one separately, and all must hold; ` +
	`for one of several values write FIELD=["a","b"]; if this is one value, put all of it in double quotes`)

var errWildcard = errors.New("there are no wildcards or regular expressions: ~ finds text anywhere; if this is the text, put it in double quotes")

// parseLiterals parses what follows the operator. Only = and != take a list.
func parseLiterals(op Op, value string) ([]literal, error) {
	switch {
	case startsWithQuote(value):
		text, rest, err := cutQuoted(value)
		if err == nil && rest != "" {
			err = errCombined
		}
		return []literal{{text, true}}, err
	case op.equates() && strings.HasPrefix(value, "["):
		return parseList(value)
	case op.equates() && strings.HasPrefix(value, "{"):
		return parseList("[" + value + "]")
	}
	return []literal{{text: value}}, checkUnquoted(op, value)
}

func parseList(value string) ([]literal, error) {
	var elements []json.RawMessage
	if json.Unmarshal([]byte(value), &elements) != nil {
		return nil, errors.New(`a list or an object must be JSON, as in ["a","b"]; put other text in double quotes`)
	}
	list := make([]literal, len(elements))
	for i, element := range elements {
		if list[i].text = string(element); list[i].isNull() {
			return nil, errors.New("a list cannot contain null")
		}
		if element[0] == '"' {
			text, _, err := cutQuoted(string(element))
			if err != nil {
				return nil, err
			}
			list[i] = literal{text, true}
		}
	}
	return list, nil
}

var (
	conjunction = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`\s(AND|OR)(\s|$)|&&|\|\||(?i:\s(and|or)\s+[\w.]+\s*!?[=<>~])`)
	})
	laterCondition = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[\s,;&|](\w+)(?:\.[^\s=!<>~]+)?\s*!?[=<>~]`) })
	alternatives   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^\s,|]+(?:(?:\s*[,|]\s*| or )[^\s,|]+)+$`) })
	wildcard       = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\*|\*$|\.\*|^%.+%$`) })
)

// checkUnquoted rejects a value that was probably not meant literally. Taken literally it would match no job, and so its negation
// would select all of them.
func checkUnquoted(op Op, value string) error {
	first, _ := utf8.DecodeRuneInString(value)
	switch {
	case value == "":
		return errors.New(`the value is missing; write "" for empty text, or null for no value`)
	case strings.ContainsRune("=!<>~", first):
		return fmt.Errorf("the value begins with %q; write the operator without spaces, or put the value in double quotes", string(first))
	case strings.ContainsRune("“”„‘’`", first):
		return errors.New(`quote a value with " or '`)
	case conjunction().MatchString(value):
		return errCombined
	case wildcard().MatchString(value), op.searches() && (first == '^' || strings.Contains(value, "|")):
		return errWildcard
	}
	for _, m := range laterCondition().FindAllStringSubmatch(value, -1) {
		if lookUp(input.Canonical(m[1])) != nil {
			return errCombined
		}
	}
	if op.equates() && alternatives().MatchString(value) {
		return errors.New(`write several values as a list, like ["a","b"] or [1,2], and a number without separators; ` +
			`if this is one text, put it in double quotes`)
	}
	return nil
}

func startsWithQuote(text string) bool { return text != "" && (text[0] == '"' || text[0] == '\'') }

// cutQuoted parses the JSON string, or the literal text in single quotes, at the start of text.
func cutQuoted(text string) (value, rest string, err error) {
	if text[0] == '\'' {
		var closed bool
		if value, rest, closed = strings.Cut(text[1:], "'"); !closed {
			err = errors.New("the closing quote is missing")
		}
		return value, rest, err
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	if decoder.Decode(&value) != nil {
		return "", "", errors.New(`text in double quotes must be a JSON string: close the quote, and write \" for " and \\ for \`)
	}
	return value, text[decoder.InputOffset():], checkText(value)
}
