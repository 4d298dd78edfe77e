package where

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file refuses values that are valid as text, but were typed as a date, a pattern or a path.

const monthName = `(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\.?`

var (
	namedDay = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^((today|yesterday|tomorrow|tonight|midnight|noon|current_(date|timestamp)|sysdate)\b|` +
			`(last|next|this)[ _-](\d|hour|day|night|week|month|quarter|year|[a-z]+day)|(mon|tues|wednes|thurs|fri|satur|sun)day$|` +
			`[-+]?\d+ ?(hour|day|week|month|year)s?$|\$[({a-z])`)
	})
	// unsortedDate matches a date whose text does not sort by time.
	unsortedDate = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(\d\d?[./ -] ?\d\d?[./ -] ?(19|20)\d\d\b|\d\d?/\d\d?/\d\d$|[0-3]\d\.[01]\d\.(\d\d)?$|` +
			`\d\d?(\.|st|nd|rd|th)?[ /-]?` + monthName + `[ ,/-]*\d*$|` + monthName + ` \d|(19|20)\d\d-(\d-\d\d?|\d\d-\d)($|[T ]))`)
	})
	isoDate = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(19|20)\d\d-\d\d-\d\d($|[T ])`) })

	likePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^%.|.%$`) })
	percentage  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^[-+]?|[\s=:(])\d{1,3}([.,]\d+)? ?%$`) })
	// escapedPath matches a Windows path in double quotes, in which JSON would read \t as a tab.
	escapedPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^|[\[, ])"[A-Za-z]:\\[bfnrt]\w`) })
)

// checkMeaning rejects a parsed condition whose value would be misread.
func (c Condition) checkMeaning() error {
	_, isText := c.operand.(string)
	switch {
	case strings.HasPrefix(c.value, "'"):
	case escapedPath().MatchString(c.value):
		return errors.New(`in double quotes, a backslash begins an escape such as \t; write \\, or put the path in single quotes`)
	case startsWithQuote(c.value):
	case isText && c.op.orders() && isMisspelledDate(c.value):
		return fmt.Errorf("%s is compared as text, so write a date as YYYY-MM-DD, as in %[1]s%s2026-03-31; "+
			"if this is the text, put it in double quotes", c.field, c.op)
	case c.isPattern():
		return errWildcard
	}
	return nil
}

func isMisspelledDate(text string) bool {
	if isoDate().MatchString(text) {
		_, err := time.Parse("2006-01", text[:len("2006-01")]) // the 31st is a sound bound for any month
		return err != nil
	}
	return namedDay().MatchString(text) || unsortedDate().MatchString(text)
}

// isPattern reports whether an unquoted value looks like a pattern. Payloads and errors may well contain a percent sign, so there it
// counts only in a negation, which would select every job.
func (c Condition) isPattern() bool {
	switch {
	case c.op.orders(), strings.HasPrefix(c.value, "["):
		return false
	case slices.Contains([]string{"kind", "queue", "schedule", "version"}, strings.TrimPrefix(c.field.name, "root.")):
		return strings.ContainsAny(c.value, "%*?")
	}
	return c.op.negated() && likePattern().MatchString(c.value) && !percentage().MatchString(c.value)
}

// unambiguous spells the escapes of a value so that it does not look like a Windows path.
func unambiguous(value string) string {
	return escapedPath().ReplaceAllStringFunc(value, strings.NewReplacer(":", `\u003a`).Replace)
}

// FromStored returns the conditions of a stored operation as [Parse] accepts them. An operation of 0.4.0 may have values that
// checkMeaning refuses, and must go on selecting the jobs that were confirmed. Finding them takes the parser, so no migration does this.
func FromStored(texts []string) []string {
	texts = slices.Clone(texts)
	for i, text := range texts {
		c, err := parseCondition(text)
		if err != nil || c.checkMeaning() == nil {
			continue
		}
		if !escapedPath().MatchString(c.value) {
			c.value = quote(c.value)
		}
		c.value = unambiguous(c.value)
		texts[i] = c.String()
	}
	return texts
}
