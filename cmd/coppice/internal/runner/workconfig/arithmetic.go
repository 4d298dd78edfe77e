package workconfig

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
)

// This file refuses values such as a[$(date)], whose command a shell runs if it evaluates the value as an expression.

var (
	// arithmetic matches the usual places where bash evaluates a value as an expression.
	arithmetic = regexp.MustCompile(`\(\(|\$\[|\[\[.*\s-(eq|ne|lt|le|gt|ge|v)\s|\blet\s|\b(declare|local|typeset)\s+-\w*i|\$\{(!|\w+(\[|:[^-=?+]))|\]\+?=`)
	// valueAsName matches commands that take a value as the name of a variable, which may have an index too.
	valueAsName = regexp.MustCompile(`((\[|\btest|\bprintf)\s+-v|\b(unset|read|declare|local)(\s+-[rv])?)\s+"?\$|\b(declare|local|typeset)\s+-\w*n`)
	// argumentSlice matches ${@:n}, whose offset is an expression.
	argumentSlice = regexp.MustCompile(`\$\{[@*]:[^-=?+]`)

	expansionInIndex = regexp.MustCompile("(?s)\\w\\[.*[$`]")
	commandInIndex   = regexp.MustCompile("(?s)\\w\\[.*(\\$[({]|`).*\\]")
	plainIndex       = regexp.MustCompile(`\[[\w ]*\]`)
)

// checkArithmetic refuses a value that a shell of the command might run. Outside a "script" it refuses only an index with a
// command, because most such programs never evaluate their values.
func (t *template) checkArithmetic(text string) error {
	if !strings.Contains(text, "[") || !strings.ContainsAny(text, "$`") || !expansionInIndex.MatchString(text) {
		return nil
	}
	if arithmetic.MatchString(t.script) || (commandInIndex.MatchString(plainIndex.ReplaceAllString(text, "")) && t.anyShellCode(evaluatesValues)) {
		return fmt.Errorf("the script does arithmetic, in which %q could run as code", clip.String(text, 100))
	}
	return nil
}

// checkFilled checks a text whose placeholders were replaced. It accepts an index that the file itself has written.
func (t *template) checkFilled(written, filled string) error {
	if filled == written || expansionInIndex.MatchString(written) {
		return nil
	}
	return t.checkArithmetic(filled)
}

func evaluatesValues(script string) bool {
	return arithmetic.MatchString(script) || valueAsName.MatchString(script) || argumentSlice.MatchString(script)
}
