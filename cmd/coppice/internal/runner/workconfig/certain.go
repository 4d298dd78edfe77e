package workconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/util/human"
)

// A warning is a guess. A mistake is certain: the file is valid, but cannot do what it says, as with a condition that never prints anything.
// Whoever is there to correct it is refused. A file with mistakes can still be run, though, because its pipeline may be in service, and a
// restart must not end that. Package worker decides about those.

// Mistake is an error in a file that can be run all the same.
type Mistake struct {
	FileError

	key      string // it has neither a line nor a date
	variable string // the mistake goes away if a flag sets this; "": none
}

// IsAmong reports whether an earlier version of the file had the same mistake in the same field.
func (m Mistake) IsAmong(earlier []Mistake) bool {
	return slices.ContainsFunc(earlier, func(e Mistake) bool { return e.key == m.key })
}

// mistakef adds a mistake. Its text says how to correct it.
func (c *Config) mistakef(at position, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	c.addMistake(at, text, Mistake{key: text})
}

// reportf adds a mistake if it is certain, and otherwise a warning.
func (c *Config) reportf(isCertain bool, at position, format string, args ...any) {
	if isCertain {
		c.mistakef(at, format, args...)
	} else {
		c.warnf(at, format, args...)
	}
}

// addMistake completes m, and adds it unless an alias has repeated it.
func (c *Config) addMistake(at position, text string, m Mistake) {
	m.key = at.path + " " + m.key
	m.FileError = FileError{Problem: human.Sanitize(text)}
	if at.line > 0 { // otherwise the step comes from the command line
		m.FileError = FileError{File: at.file, Line: at.line, Problem: human.Sanitize(at.path + ": " + text)}
	}
	if repeated := fmt.Sprint(at.line, " ", text); !c.warned[repeated] && len(c.mistakes) < maxErrors {
		put(&c.warned, repeated, true)
		c.mistakes = append(c.mistakes, m)
	}
}

// MistakesWith returns the file's mistakes if --env gives these variables, as NAME=VALUE.
func (c *Config) MistakesWith(env []string) []Mistake {
	return slices.DeleteFunc(slices.Clone(c.mistakes), func(m Mistake) bool {
		return m.variable != "" && slices.ContainsFunc(env, func(given string) bool { return strings.HasPrefix(given, m.variable+"=") })
	})
}

// CheckWith returns an error for the first of [Config.MistakesWith], or nil. [FileErrors] finds all of them in it.
func (c *Config) CheckWith(env []string) error {
	var list listError
	for _, m := range c.MistakesWith(env) {
		list.add(&m.FileError)
	}
	return list.orNil()
}
