package workconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/shellscript"
)

// This file gives a script its row as $1, and checks the values that it gets.

var (
	// scriptWord matches a line of comment, or a word with the $ or ${ that may precede it.
	scriptWord   = regexp.MustCompile(`(?m)^[ \t]*#.*|(\$|\$\{#?)?([A-Za-z_]\w*)`)
	usesArgument = regexp.MustCompile(`\$\{?[1@*]`)
)

// scriptWords are the words that a script has after a dollar sign, and those that it has without one.
type scriptWords struct{ expanded, bare map[string]bool }

func wordsOf(script string) scriptWords {
	words := scriptWords{expanded: map[string]bool{}, bare: map[string]bool{}}
	for _, match := range scriptWord.FindAllStringSubmatch(script, -1) {
		if match[1] != "" {
			words.expanded[match[2]] = true
		} else {
			words.bare[match[2]] = true
		}
	}
	return words
}

// withRow appends a row to the arguments of a script: its only value, or its JSON if it has several columns.
func (t *template) withRow(args []string, row placeholder.Row, raw json.RawMessage) ([]string, error) {
	text := string(raw)
	if len(row) == 1 {
		for _, value := range row {
			text = placeholder.Text(value)
		}
	}
	switch err := t.checkScriptValue(text); {
	case err == nil:
		return append(slices.Clip(args), text), nil
	case usesArgument.MatchString(t.script), t.sourcesReaderOfArgument():
		return nil, fmt.Errorf("the row cannot be $1: %w; read it from standard input", err)
	}
	return args, nil
}

// sourcesReaderOfArgument reports whether the script may include a file that reads $1, which is then the script's own.
func (t *template) sourcesReaderOfArgument() bool {
	isArgument := func(r shellscript.Read) bool { return r.Name == "1" }
	return shellscript.Analyze(t.script).Sources &&
		slices.ContainsFunc(t.shellFiles(), func(f shellFile) bool { return slices.ContainsFunc(shellscript.Analyze(f.text).Reads, isArgument) })
}

// checkScriptValue refuses a text that would not reach the program unchanged, or that its script might run.
func (t *template) checkScriptValue(text string) error {
	switch {
	case len(text) > program.MaxArgumentBytes:
		return fmt.Errorf("it is longer than %d KiB", program.MaxArgumentBytes>>10)
	case strings.ContainsRune(text, 0):
		return errors.New("it has a NUL character")
	}
	return t.checkArithmetic(text)
}
