package where

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/input"
)

// The types of a condition's operand, beside string, int64, lists of those two, time.Time and time.Duration.
type (
	missing   struct{}      // null
	substring string        // what ~ looks for
	number    string        // in JSON's notation, to order JSON values by
	release   string        // a version to order by
	age       time.Duration // a time before the database's clock
	day       time.Time     // the 24 hours from this time

	// jsonValues are the values of which a JSON value or a tag must equal one.
	jsonValues struct {
		strings   []string
		numbers   []string
		booleans  []string
		documents []string // objects and arrays
	}
)

var (
	// numberForm has the bounds that numberIn applies to stored numbers.
	numberForm   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d{1,3})?$`) })
	almostNumber = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[-+]?[\d,_ ]*\.?\d[\d,_]*\.?(?: ?[a-zA-Z%]{1,3}|[eE][-+]?\d+)?$`)
	})
	releaseForm  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[vV]?\d{1,30}(\.\d{1,30})*$`) })
	relativeTime = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)^\s*(now|in\s)|\sago\s*$`) })
)

// last returns the last time of the day that the database can store.
func (d day) last() time.Time { return time.Time(d).Add(24*time.Hour - time.Microsecond) }

func (l literal) isNumber() bool {
	return !l.quoted && len(l.text) <= maxNumberBytes && numberForm().MatchString(l.text)
}

// parseOperand converts values to the field's type. There is exactly one value unless op is = or !=.
func parseOperand(f Field, op Op, values []literal) (any, error) {
	switch {
	case op.searches():
		return parseSubstring(f, values[0].text)
	case f.typ == logType:
		return nil, errors.New("log takes only ~ and !~")
	case len(values) == 1 && values[0].isNull():
		if op.orders() {
			return nil, errors.New("null takes only = and !=")
		}
		return missing{}, nil
	case f.typ == timeType || f.typ == durationType:
		if len(values) != 1 {
			return nil, fmt.Errorf("%s takes one value; for a range, give one condition with >= and one with <", f)
		}
		if f.typ == timeType {
			return parseTime(f, op, values[0].text)
		}
		return input.Duration(values[0].text)
	case op.orders():
		return parseBound(f, values[0])
	case f.typ == jsonType || f.typ == tagsType:
		return parseJSONValues(values)
	case f.typ == numberType:
		return parseEach(values, input.Int)
	}
	return parseEach(values, func(text string) (string, error) {
		if f.values != nil {
			return input.Name(f.name, text, f.values)
		}
		return text, nil
	})
}

// parseEach returns a T for one value, so that an index can return the matches in order, and otherwise a []T.
func parseEach[T any](values []literal, parse func(string) (T, error)) (operand any, err error) {
	list := make([]T, len(values))
	for i, v := range values {
		if v.isDocument() {
			return nil, errors.New("this field is not JSON; put text in double quotes")
		}
		if list[i], err = parse(v.text); err != nil {
			return nil, err
		}
	}
	if len(list) == 1 {
		return list[0], nil
	}
	return list, nil
}

func parseSubstring(f Field, text string) (substring, error) {
	switch {
	case f.values != nil:
		return "", fmt.Errorf("%s takes only = and !=", f)
	case f.typ == numberType || f.typ == timeType || f.typ == durationType:
		return "", fmt.Errorf("%s is a %s, and takes =, !=, <, <=, > and >=", f, f.typ)
	case text == "":
		return "", errors.New("the text to look for is empty")
	case utf8.RuneCountInString(text) > maxSubstring:
		return "", fmt.Errorf("the text to look for has more than %d characters", maxSubstring)
	}
	return substring(text), nil
}

// parseBound parses the value after <, <=, > or >=.
func parseBound(f Field, v literal) (any, error) {
	switch {
	case f.values != nil || f.typ == tagsType:
		return nil, fmt.Errorf("%s has no order; use = or !=", f)
	case v.isDocument():
		return nil, errors.New("a list or an object takes only = and !=")
	case f.typ == numberType:
		return input.Int(v.text)
	case f.typ == versionType:
		if !releaseForm().MatchString(v.text) {
			return nil, errors.New("only versions such as 7.31 or v1.2.3 have an order; use =, != or ~")
		}
		return release(v.text), nil
	case v.isNumber():
		return number(v.text), nil
	case !v.quoted && almostNumber().MatchString(v.text):
		return nil, errors.New("write a number like 10000 or 0.5; to compare text, put it in double quotes")
	case !v.quoted && relativeTime().MatchString(v.text):
		return nil, fmt.Errorf("%s is not a time, and is compared as text; write the value as it is stored, in double quotes", f)
	}
	return v.text, nil
}

func parseTime(f Field, op Op, text string) (any, error) {
	moment, err := input.Time(text)
	switch {
	case err != nil:
		return nil, err
	case moment.At.IsZero() && (op.equates() || !relativeTime().MatchString(text)):
		// "created>2h" reads as "older than two hours" to some, and as "since two hours ago" to others.
		if relativeTime().MatchString(text) {
			text = "2h"
		}
		return nil, fmt.Errorf("ambiguous time: write %[1]s>now-%[2]s for the last %[2]s, or %[1]s<now-%[2]s for the time before", f, text)
	case moment.At.IsZero():
		return age(moment.Ago), nil
	case moment.At.Year() < 1 || moment.At.Year() > 9999:
		return nil, errors.New("the year is outside 1 to 9999")
	}
	if end, _ := input.TimeIn(text, time.UTC, moment.At, true); end.After(moment.At) {
		return day(moment.At), nil
	}
	return moment.At.Truncate(time.Microsecond), nil
}

func parseJSONValues(values []literal) (out jsonValues, err error) {
	for _, v := range values {
		switch {
		case v.isDocument():
			document, err := storableDocument(v.text)
			if err != nil {
				return out, err
			}
			out.documents = append(out.documents, document)
			continue
		case v.isNumber():
			out.numbers = append(out.numbers, v.text)
		case !v.quoted && (strings.EqualFold(v.text, "true") || strings.EqualFold(v.text, "false")):
			out.booleans = append(out.booleans, strings.ToLower(v.text))
		}
		out.strings = append(out.strings, v.text)
	}
	return out, nil
}

var hugeNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(hugeNumberPattern) })

// storableDocument rewrites valid JSON so that jsonb accepts it.
func storableDocument(text string) (string, error) {
	var value any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return "", err
	}
	encoded, err := json.Marshal(value)
	text = string(encoded)
	if strings.Contains(strings.ReplaceAll(text, `\\`, ""), `\u0000`) || hugeNumber().MatchString(text) ||
		strings.Count(text, "[")+strings.Count(text, "{") > maxContainers {
		return "", errors.New("the JSON contains NUL, a number that is too large, or too many arrays and objects")
	}
	return text, err
}
