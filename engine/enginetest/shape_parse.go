package enginetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/coppicehq/coppice/tree"
)

// maxShapeJobs bounds the jobs that a shape stands for.
const maxShapeJobs = 100_000

// parseShape returns one line for each job of a shape. Any consistent indentation will do.
func parseShape(shape string) (lines []shapeLine, err error) {
	type open struct {
		indent       string
		start, count int // its place in lines, and how often it and its children are repeated
	}
	var stack []open
	closeLast := func() error {
		last := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if last.start+(len(lines)-last.start)*last.count > maxShapeJobs {
			return fmt.Errorf("it has more than %d jobs", maxShapeJobs)
		}
		lines = append(lines, slices.Repeat(lines[last.start:], last.count-1)...)
		return nil
	}
	for n, text := range strings.Split(shape, "\n") {
		content := strings.TrimLeftFunc(text, unicode.IsSpace)
		if content == "" || content[0] == '#' {
			continue
		}
		indent := text[:len(text)-len(content)]
		line, count, err := parseLine(content)
		sibling := slices.IndexFunc(stack, func(o open) bool { return o.indent == indent })
		if err == nil && sibling < 0 && len(stack) > 0 && !strings.HasPrefix(indent, stack[len(stack)-1].indent) {
			err = errors.New("its indentation matches no line above it")
		}
		for err == nil && sibling >= 0 && len(stack) > sibling {
			err = closeLast()
		}
		if err != nil {
			return nil, fmt.Errorf("line %d, %q: %w", n+1, shorten(strings.TrimSpace(content)), err)
		}
		line.depth = len(stack)
		line.text = strings.Repeat("  ", line.depth) + line.text
		stack, lines = append(stack, open{indent, len(lines), count}), append(lines, line)
	}
	for len(stack) > 0 {
		if err := closeLast(); err != nil {
			return nil, err
		}
	}
	return lines, nil
}

func parseLine(text string) (line shapeLine, count int, err error) {
	var rest string
	if line.kind, rest, err = cutWord(text); err != nil {
		return line, 0, err
	}
	count, line.text = 1, quote(line.kind)
	for {
		if text = strings.TrimSpace(rest); text == "" || text[0] == '#' {
			return line, count, nil
		}
		word := strings.Fields(text)[0]
		t := term{"state", word}
		name, _, hasValue := strings.Cut(word, "=")
		repeat, notNumber := strconv.Atoi(word[1:])
		switch rest = text[len(word):]; {
		case word[0] == 'x' && notNumber == nil && repeat >= 1 && repeat <= maxShapeJobs:
			count = repeat
			continue
		case slices.Contains(tree.States(), tree.State(word)):
		case hasValue && isJSONTerm(name):
			t.name = name
			t.value, rest, err = cutJSON(text[len(name)+1:])
		case hasValue && slices.Contains(termNames()[1:], name):
			t.name = name
			t.value, rest, err = cutWord(text[len(name)+1:])
		default:
			return line, 0, fmt.Errorf("%q is not a state %v, a count such as x3, or one of %s=",
				word, tree.States(), strings.Join(termNames()[1:], "=, "))
		}
		if err != nil {
			return line, 0, fmt.Errorf("%s: %w", name, err)
		}
		line.terms, line.text = append(line.terms, t), line.text+" "+text[:len(text)-len(rest)]
	}
}

// cutWord splits off a quoted string, or the text up to the first space.
func cutWord(text string) (word, rest string, err error) {
	if !strings.HasPrefix(text, `"`) {
		end := strings.IndexFunc(text+" ", unicode.IsSpace)
		return text[:end], text[end:], nil
	}
	quoted, err := strconv.QuotedPrefix(text)
	if err != nil {
		return "", "", errors.New("the quoted text is not a Go string")
	}
	word, err = strconv.Unquote(quoted)
	return word, text[len(quoted):], err
}

// cutJSON splits off a JSON value.
func cutJSON(text string) (value, rest string, err error) {
	var raw json.RawMessage
	d := json.NewDecoder(strings.NewReader(text))
	if err := d.Decode(&raw); err != nil {
		return "", "", fmt.Errorf("the value is not JSON: %w", err)
	}
	return string(raw), text[d.InputOffset():], nil
}
