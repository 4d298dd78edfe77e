package cause

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// A Place is a position in the errors of a cause. It is counted from a nearby word, so that text of varying length before that word
// does not move it.
type Place struct {
	Anchor     string // a word; "": the start of the text
	Occurrence int    // of the anchor, from 1; 0 for the start
	Offset     int    // in words after the anchor, from 1; 0: the quoted text that follows it
}

// A Variant is the errors that have one value at a place. Its id holds all of it, so it means the same whichever dead letters exist.
type Variant struct {
	Place
	Hash string // the [ID] of the value, which is empty if the error lacks the place.
}

const (
	placeBase      = 36 // an offset is one digit, and an occurrence one or two
	maxAnchorBytes = 40

	separators   = " \t\r\n\"'`=,;:(){}<>|/?&@[]\\"
	separatorSet = ` \t\r\n"'` + "`" + `=,;:(){}<>|/?&@\[\]\\`
	quotedValue  = `^\\*["']?[ :=(]+\\*("[^"\n]*"|'[^'\n]*')`
)

var validVariant = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:([A-Za-z_-]{1,40}):([1-9a-z][0-9a-z]?)|:0)([0-9a-z])([0-9a-f]{8})$`)
})

// AnchorPattern returns PostgreSQL's regular expression for the anchor as a whole word.
func (p Place) AnchorPattern() string {
	return `(?<![^` + separatorSet + `])` + p.Anchor + `(?![^` + separatorSet + `])`
}

// ValuePattern returns a regular expression for the text after the anchor, which captures the value.
func (p Place) ValuePattern() string {
	if p.Offset == 0 {
		return quotedValue
	}
	return fmt.Sprintf(`^[%[1]s]*(?:[^%[1]s]+[%[1]s]+){%[2]d}([^%[1]s]+)`, separatorSet, p.Offset-1)
}

// VariantID returns the id of the variant of a cause that has the value at p.
func (p Place) VariantID(causeID, value string) string {
	digits := func(n int) string { return strconv.FormatInt(int64(n), placeBase) }
	return causeID + ":" + p.Anchor + ":" + digits(p.Occurrence) + digits(p.Offset) + ID(value)
}

// CutVariant splits an id into that of its cause, and its variant. That is nil if it is absent or malformed.
func CutVariant(id string) (causeID string, v *Variant) {
	causeID, rest, _ := strings.Cut(id, ":")
	m := validVariant().FindStringSubmatch(rest)
	if m == nil {
		return id, nil
	}
	occurrence, _ := strconv.ParseInt("0"+m[2], placeBase, 0)
	offset, _ := strconv.ParseInt(m[3], placeBase, 0)
	return causeID, &Variant{Place{m[1], int(occurrence), int(offset)}, m[4]}
}

// NormalizeID validates the id of a cause or a variant, and writes it as a list does.
func NormalizeID(id string) (normal string, ok bool) {
	id = strings.TrimSpace(id)
	causeID, _ := CutVariant(id)
	cluster, status, ok := SplitID(causeID)
	return JoinID(cluster, status) + id[len(causeID):], ok
}
