package yamldoc

import (
	"errors"
	"io"
	"regexp"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"
)

// decode returns the documents of a text, except for empty ones.
func decode(text string) (documents []*yaml.Node, _ error) {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		for _, root := range document.Content {
			if root.Kind != yaml.ScalarNode || root.Value != "" {
				documents = append(documents, root)
			}
		}
	}
}

const nonBreakingSpace = "a non-breaking space is in the indentation or after a colon; replace it with a plain one, or add quotes"

var errorPrefix = regexp.MustCompile(`^yaml: (line \d+: )?`)

// syntaxError explains why a text does not parse. The parser names the line on which the enclosing block begins, or none,
// so this searches for the first line with which the text fails in the same way.
func syntaxError(text string) *Error {
	failure := func(lines []string) string {
		// For a block on the first line, the parser would name another line, which depends on where the text ends.
		if _, err := decode("\n" + strings.Join(lines, "")); err != nil {
			return err.Error()
		}
		return ""
	}
	lines := strings.SplitAfter(text, "\n")
	want := failure(lines)
	i := sort.Search(len(lines)-1, func(i int) bool { return failure(lines[:i+1]) == want })
	problem := errorPrefix.ReplaceAllString(want, "")
	return &Error{Line: i + 1, Problem: "invalid YAML: " + syntaxCause(problem, lines[max(i-1, 0)], lines[i])}
}

// syntaxCause names the usual mistakes. For any other it returns the parser's message.
func syntaxCause(problem, previous, line string) string {
	content := strings.TrimLeft(line, " \t-")
	has := func(words string) bool { return strings.Contains(problem, words) }
	switch {
	case strings.Contains(line[:len(line)-len(content)], "\t"):
		return "indent with spaces, not tabs"
	case strings.HasPrefix(content, "```"):
		return "remove the Markdown code fence"
	case strings.HasPrefix(content, "\u00a0"), strings.Contains(previous+line, ":\u00a0"):
		return nonBreakingSpace
	case has("escape"), has("hexdecimal"):
		return problem + `; for a text with backslashes, use single quotes`
	case has("unexpected end of stream"), has("unexpected document indicator"):
		return "a closing quote is missing"
	case has("mapping values are not allowed"):
		return `unexpected colon; check the indentation and the colon of the line above, and put text that contains ": " in quotes`
	case has("expected key"), has("expected '-' indicator"):
		return problem + "; check the indentation and the quotes"
	case has("tag"), strings.Contains(line, "!") && (has("expected ',' or") || has("expected whitespace")):
		return problem + "; put text that begins with ! in quotes"
	case has("expected ',' or"):
		return problem + "; within [ ] and { }, put text that has brackets, braces or a question mark in quotes"
	case has("cannot start any token"), has("unknown anchor"), has("alphabetic or numeric"):
		return problem + "; put text that begins with one of * & @ % ` in quotes"
	}
	return problem
}
