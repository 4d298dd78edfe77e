package pipelinefile

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
)

// The check of a file cannot know what a program prints. So once a step has a result, its run gets a warning if "if" or "each" is going to
// read that differently from what the program meant. The warnings are plaintext, so they quote nothing of the result.

// warnOfResult warns of the result of a step's own job. It changes nothing about the run.
func (f *File) warnOfResult(ctx context.Context, s *workconfig.Step, job *runner.Job, result json.RawMessage) {
	var text string
	switch {
	case s.IsCondition && looksFalse(result):
		text = fmt.Sprintf("%s: the result looks false, but counts as true, so the steps with \"if: %s\" run; "+
			"print only the word false, and any other text to standard error", s.Position, s.Name)
	case s.ListsRows && hasArraysAsLines(result):
		text = s.Position + ": each line is an array, and becomes one row, but a single such line would be taken for the list of rows; " +
			"print an object on each line, or one array of all rows"
	case s.ListsRows && looksLikeOneRow(result):
		text = s.Position + ": the result is one array of different types, which looks like one row, but each of its elements becomes a row; " +
			"print an object on each line, or if these are the rows, each on a line of its own"
	default:
		return
	}
	if f.Local != nil {
		f.Local.Note("warning: %s", text)
	}
	runner.Warn(ctx, job, text)
}

// looksFalse reports whether a true result is another program's way to say no, or ends with one. psql prints f, and a count is 0.
func looksFalse(result json.RawMessage) bool {
	text := strings.ToLower(strings.TrimSpace(placeholder.Text(result)))
	last := strings.TrimSpace(text[strings.LastIndex(text, "\n")+1:])
	if last != text {
		return last == "false" || last == "f"
	}
	return slices.Contains([]string{"f", "n", "no", "0", "off", "none"}, text)
}

// hasArraysAsLines reports whether a result is text with a JSON array on each line.
func hasArraysAsLines(result json.RawMessage) bool {
	var text string
	if json.Unmarshal(result, &text) != nil || strings.TrimSpace(text) == "" {
		return false
	}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && (line[0] != '[' || !json.Valid([]byte(line))) {
			return false
		}
	}
	return true
}

// looksLikeOneRow reports whether a result is an array such as ["eu",7]. A program that prints an array for each row prints that on a
// day with a single row. The elements of a real list have one type, so an array of two texts cannot be told from a list.
func looksLikeOneRow(result json.RawMessage) bool {
	var elements []any
	if json.Unmarshal(result, &elements) != nil {
		return false
	}
	elements = slices.DeleteFunc(elements, func(e any) bool { return e == nil })
	return slices.ContainsFunc(elements, func(e any) bool { return reflect.TypeOf(e) != reflect.TypeOf(elements[0]) })
}
