package yamldoc

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/internal/clip"
)

var (
	// plainNumber is a number in YAML 1.1, YAML 1.2 and JSON alike.
	plainNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+([eE][-+]\d+)?)?$`)
	jsonNumber  = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$`)
	// otherNumber is a number in some version of YAML, except for those in base 60, such as 12:30.
	otherNumber = regexp.MustCompile(
		`^[-+]?(0x[\da-fA-F_]+|0o[0-7_]+|0b[01_]+|(\d[\d_]*(\.[\d_]*)?|\.\d[\d_]*)([eE][-+]?\d+)?|\.(inf|Inf|INF|nan|NaN|NAN))$`)
)

const quotedStyles = yaml.DoubleQuotedStyle | yaml.SingleQuotedStyle | yaml.LiteralStyle | yaml.FoldedStyle

// scalar writes a value as it is written, or refuses it. isText is set for a field that takes nothing else.
func (c *converter) scalar(n *yaml.Node, isText bool) error {
	text, tag := n.Value, ""
	if n.Style&yaml.TaggedStyle != 0 {
		tag = n.Tag
	}
	switch word := wordOf(text); {
	case tag == "!!str", tag == "" && n.Style&quotedStyles != 0:
		c.text(text)
	case strings.Contains(text, ":\u00a0"):
		return c.errorf(n.Line, nonBreakingSpace)
	case word == "null" && (tag == "" || tag == "!!null"):
		c.out.WriteString(word)
	case isText && tag == "":
		c.text(text)
	case (word == "true" || word == "false") && (tag == "" || tag == "!!bool"):
		c.out.WriteString(word)
	case tag == "" && plainNumber.MatchString(text), (tag == "!!int" || tag == "!!float") && jsonNumber.MatchString(text):
		c.out.WriteString(text)
	case tag != "":
		return c.errorf(n.Line, "%q is not a %s that JSON can hold", clip.String(text, 60), tag)
	case word != "":
		return c.errorf(n.Line, `%s is ambiguous: YAML 1.1 reads it as %s, and YAML 1.2 as text; write %[2]s, or "%[1]s" for text`,
			text, map[bool]string{true: "true", false: "false"}[word == "yes" || word == "on"])
	case otherNumber.MatchString(text):
		return c.errorf(n.Line, `%s is ambiguous: %s; write "%[1]s" for text, or the number in plain decimal digits`,
			clip.String(text, 60), numberProblem(text))
	default:
		c.text(text)
	}
	return nil
}

// wordOf returns the word with a meaning in YAML that text spells, in lower case, or "".
func wordOf(text string) string {
	switch text {
	case "", "~":
		return "null"
	case "null", "Null", "NULL", "true", "True", "TRUE", "false", "False", "FALSE",
		"yes", "Yes", "YES", "no", "No", "NO", "on", "On", "ON", "off", "Off", "OFF":
		return strings.ToLower(text)
	}
	return ""
}

func numberProblem(text string) string {
	switch digits := strings.ToLower(strings.TrimLeft(text, "+-")); {
	case digits == ".inf", digits == ".nan":
		return "JSON has no such number"
	case len(digits) > 1 && digits[0] == '0' && strings.Contains("xob", digits[1:2]):
		return "it may be text, or a number in another base"
	case len(digits) > 1 && digits[0] == '0' && digits[1] != '.' && digits[1] != 'e':
		return "as a number, it would lose its leading zeros or be read as octal"
	case strings.Contains(digits, "e"):
		return "it may be text, or a number with an exponent"
	}
	return "as a number, it would not keep its characters"
}

// checkEntry refuses an entry that is valid YAML, but has lost its value by a slip.
func (c *converter) checkEntry(mapping, key, value *yaml.Node) error {
	if value.Kind != yaml.ScalarNode || value.Value != "" || value.Style != 0 {
		return nil
	}
	switch comment := key.LineComment + value.LineComment; {
	case len(comment) > 1 && !strings.ContainsAny(comment[1:2], " \t#"):
		return c.errorf(key.Line, "has no value, since # begins a comment; put %s in quotes, or write null", clip.String(comment, 60))
	case mapping.Style&yaml.FlowStyle != 0:
		return c.errorf(key.Line, "has no value; within { }, a colon needs a space after it, and text with a comma needs quotes")
	}
	return nil
}
