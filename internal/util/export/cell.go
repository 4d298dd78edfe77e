package export

import (
	"encoding/json"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

const month = `(jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|(nov|dec)(ember)?)`

var (
	// converted matches text that a spreadsheet may take for a number, an amount, a date, a time, a boolean or an error value.
	converted = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^\s*(true|false|#(n/a|name\?|[a-z/0]+!)|([\s(.,\p{Sc}-]*|` + month + `[\s./-]*)` +
			`\p{Nd}([\p{Nd}\p{Sc}\p{Zs}.,:/%)+-]|[et][+-]?\d|` + month + `)*(z|[ap]m| [ap])?)\s*$`)
	})
	// shortInteger matches the numbers that it shows as they are written, and longInteger those of which it loses digits.
	shortInteger = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(0|[1-9]\d{0,10})$`) })
	longInteger  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-?\d{16,}$`) })
)

// maxConverted bounds the text that is matched against converted, which takes time.
const maxConverted = 1024

// cell converts JSON for CSV. What a spreadsheet would evaluate or alter gets an apostrophe in front. So does text that begins
// with one, so that a reader can always remove it.
func cell(encoded []byte) string {
	if string(encoded) == "null" {
		return ""
	}
	if longInteger().Match(encoded) {
		return "'" + string(encoded)
	}
	var text string
	if encoded[0] != '"' || json.Unmarshal(encoded, &text) != nil {
		return guardJSON(string(encoded))
	}
	text = guardText(text)
	first, _ := utf8.DecodeRuneInString(strings.TrimLeftFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }))
	if strings.ContainsRune("'=+-@＝＋－＠", first) || strings.IndexAny(text, "\t\r") == 0 ||
		len(text) <= maxConverted && !shortInteger().MatchString(text) && converted().MatchString(text) {
		return "'" + text
	}
	return text
}

// A spreadsheet whose separator is the semicolon or the tab ignores quotes that follow a comma. It begins a new cell at each
// separator and line break within a text, so a formula can also begin there.
const otherSeparators = ";\t\r\n"

var (
	// innerFormula matches a separator with any spaces and quotes, and then the formula. Apostrophes before the formula count as
	// part of it, so that a reader can always remove one.
	innerFormula = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`([;\t\r\n][ "]*)('*[=+@＝＋－＠-][^;\t\r\n]*)`) })
	// prose matches the item of a list, a rule, a long option or a number. Without a call, these are harmless and stay as they are.
	prose = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([+-] +[^\d ]|--+(\D|$)|===|[+-][\d.]*$)`) })
	call  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[\pL\d]\(|\|.*!`) })
)

// guardText puts an apostrophe before each formula within a text.
func guardText(text string) string {
	if !strings.ContainsAny(text, otherSeparators) {
		return text
	}
	return innerFormula().ReplaceAllStringFunc(text, func(match string) string {
		parts := innerFormula().FindStringSubmatch(match)
		if prose().MatchString(parts[2]) && !call().MatchString(parts[2]) {
			return match
		}
		return parts[1] + "'" + parts[2]
	})
}

// guardJSON escapes each semicolon before a formula, which keeps the value. Compact JSON has no other separator.
func guardJSON(encoded string) string {
	if !strings.Contains(encoded, ";") {
		return encoded
	}
	return innerFormula().ReplaceAllStringFunc(encoded, func(match string) string { return `\u003b` + match[1:] })
}

// quoted returns a field of CSV. Unlike package csv, it also quotes the other separators, since a spreadsheet may accept several.
func quoted(text string) string {
	first, _ := utf8.DecodeRuneInString(text)
	if strings.ContainsAny(text, `,"`+otherSeparators) || unicode.IsSpace(first) || text == `\.` {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}
