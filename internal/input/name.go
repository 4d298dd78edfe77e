package input

import (
	"slices"
	"strings"
	"unicode"

	"github.com/coppicehq/coppice/tree"
)

// Canonical returns a fixed name in lower case, with "_" between its words.
func Canonical(text string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == '-' || r == '_' || unicode.IsSpace(r) }),
		"_")
}

// Name returns the one of the known names that text spells, in any letter case and with "-" or a space for "_". what is for errors, as in
// "state".
func Name[S ~string](what, text string, known []S) (S, error) {
	if name := S(Canonical(text)); slices.Contains(known, name) {
		return name, nil
	}
	names := make([]string, len(known))
	for i, name := range known {
		names[i] = string(name)
	}
	return "", invalid(what, text, "expected one of %s", strings.Join(names, ", "))
}

// Names parses a list of [Name] values. Fixed names contain no commas, so a text may hold several. No texts give nil.
func Names[S ~string](what string, texts []string, known []S) ([]S, error) {
	return Each(splitCommas(texts), func(text string) (S, error) { return Name(what, text, known) })
}

// LiveStates parses the states of live jobs.
func LiveStates(texts []string) ([]tree.State, error) {
	return Names("state", texts, slices.DeleteFunc(tree.States(), func(s tree.State) bool { return !s.Live() }))
}

// Fingerprint chooses among the fingerprints that begin with text in any letter case. Without any it returns text, which matches
// nothing.
func Fingerprint(text string, matches []string) (string, error) {
	switch {
	case len(matches) == 0, slices.Contains(matches, text):
		return text, nil
	case len(matches) == 1:
		return matches[0], nil
	}
	return "", ambiguous("fingerprint", text, "both %s and %s begin with it; give more digits", quote(matches[0]), quote(matches[1]))
}

func splitCommas(texts []string) (parts []string) {
	for _, text := range texts {
		parts = append(parts, strings.Split(text, ",")...)
	}
	return parts
}

// Each parses every text. No texts give nil.
func Each[T any](texts []string, parse func(string) (T, error)) (values []T, err error) {
	for _, text := range texts {
		v, err := parse(text)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, nil
}
