package pipelinefile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// The check of a file cannot know what a program prints. So a step fails if "if" or "each" might read its result differently from what the
// program meant. The errors are plaintext, so they quote nothing of the result.

// checkResult checks what the program of a step has printed, for the step or for one of its rows.
func checkResult(s *workconfig.Step, job *runner.Job, result json.RawMessage) error {
	var problem string
	switch {
	case isTooLarge(result): // the worker's own limit is higher, for the array of all rows
		return runner.BadResult(fmt.Errorf("it is larger than %s; write the data to a file, and print its name", human.Bytes(tree.MaxResultBytes)))
	case isRow(job) && s.Outer == nil:
		return nil
	case s.IsCondition && mayMeanFalse(result):
		problem = fmt.Sprintf(`the result may mean false, so it cannot decide the steps with "if: %s"; `+
			"print only the word true or false, and any other text to standard error", s.Name)
	case s.ListsRows && hasArraysAsLines(result):
		problem = "each line is an array, and a single such line would be taken for the list of rows; " +
			"print an object on each line, or one array of all rows"
	case s.ListsRows && looksLikeOneRow(result):
		problem = "the result is one array of different types, which may be one row or a list of rows; " +
			"print an object on each line, or if these are the rows, each on a line of its own"
	default:
		return nil
	}
	return engine.Fatal(errors.New(problem))
}

func isTooLarge(result json.RawMessage) bool {
	var compact bytes.Buffer
	return len(result) > tree.MaxResultBytes && json.Compact(&compact, result) == nil && compact.Len() > tree.MaxResultBytes
}

// mayMeanFalse reports whether a result that would count as true may be a way to say no. 0 is no rows as a count, but success as an exit
// code. And false after other lines may be the answer, as in a table of psql, or a line of data.
func mayMeanFalse(result json.RawMessage) bool {
	text := strings.ToLower(strings.TrimSpace(placeholder.Text(result)))
	if lines := strings.Split(text, "\n"); len(lines) > 1 {
		return slices.ContainsFunc(lines[1:], func(line string) bool {
			return slices.Contains([]string{"false", "f", "no", "off"}, strings.TrimSpace(line))
		})
	}
	number, err := strconv.ParseFloat(text, 64)
	return (err == nil && number == 0) || text == "n" || text == "none"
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
