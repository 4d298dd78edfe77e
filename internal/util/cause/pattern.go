package cause

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Bounds of the patterns for a cluster.
const (
	maxPatterns      = 8
	minPatternTexts  = 10  // fewer texts do not show which of their parts vary
	maxPatternFields = 200 // PostgreSQL rejects a pattern that is too complex
	maxLiteralBytes  = 100
)

const (
	spaces   = " \t\r\n"
	anySpace = `[ \t\r\n]`
	anyField = `[^ \t\r\n]+`
)

// Patterns returns regular expressions for further errors of the cluster, whose fingerprints are not known. texts are
// those given to [Group]. Go and PostgreSQL read the patterns alike. They are strict: an error must have as many
// space-separated fields as some of the members, and every field that those share. A pattern that matches a text of
// another cluster is left out.
func (c *Cluster) Patterns(texts []string) (out []*regexp.Regexp) {
	if len(c.Members) < minPatternTexts {
		return nil
	}
	byLength := map[int][][]string{}
	for _, i := range c.Members {
		fields := strings.FieldsFunc(texts[i], func(r rune) bool { return strings.ContainsRune(spaces, r) })
		byLength[len(fields)] = append(byLength[len(fields)], fields)
	}
	lengths := slices.SortedFunc(maps.Keys(byLength), func(a, b int) int { return cmp.Or(len(byLength[b])-len(byLength[a]), a-b) })
	for _, n := range lengths[:min(len(lengths), maxPatterns)] {
		if len(byLength[n]) < minPatternTexts || n > maxPatternFields {
			continue
		}
		if re := commonPattern(byLength[n]); re != nil && !c.matchesOther(re, texts) {
			out = append(out, re)
		}
	}
	return out
}

func (c *Cluster) matchesOther(re *regexp.Regexp, texts []string) bool {
	for i, text := range texts {
		if _, own := slices.BinarySearch(c.Members, i); !own && re.MatchString(text) {
			return true
		}
	}
	return false
}

// commonPattern returns the pattern for texts with the same number of fields, or nil if they share no field.
func commonPattern(texts [][]string) *regexp.Regexp {
	parts, shared := make([]string, len(texts[0])), false
	for i, field := range texts[0] {
		parts[i] = anyField
		if len(field) <= maxLiteralBytes && !strings.ContainsAny(field, "0123456789") &&
			!slices.ContainsFunc(texts, func(other []string) bool { return other[i] != field }) {
			parts[i], shared = literal(field), true
		}
	}
	if !shared {
		return nil
	}
	return regexp.MustCompile(`^` + anySpace + `*` + strings.Join(parts, anySpace+`+`) + anySpace + `*$`)
}

var notPrintableASCII = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[^!-~]+`) })

// literal quotes a field. It leaves characters outside ASCII open, because their form depends on the database's encoding.
func literal(field string) string {
	return notPrintableASCII().ReplaceAllLiteralString(regexp.QuoteMeta(field), `[^ -~]+`)
}
