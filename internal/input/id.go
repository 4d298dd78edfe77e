package input

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"github.com/coppicehq/coppice/internal/util/cause"
	"github.com/coppicehq/coppice/tree"
)

// maxIDBytes is how much [ReadIDs] reads at most: enough for 10,000 IDs of any length in UTF-16.
const maxIDBytes = 1 << 20

var (
	groupedID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^#?[1-9]\d{0,2}(,\d{3})+$`) })
	emptyItem = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*,|,\s*,`) })
)

// ID parses the ID of a job or a bulk operation: a whole number from 1, with or without "#".
func ID(text string) (int64, error) {
	s := strings.TrimPrefix(strings.TrimSpace(text), "#")
	if groupedID().MatchString(s) {
		return 0, ambiguousIDs(s)
	}
	id, err := parseInteger(s)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		return 0, invalid("ID", text, "expected a number, such as 4711")
	case id < 1:
		return 0, invalid("ID", text, "IDs start at 1")
	case err != nil:
		return 0, invalid("ID", text, "out of range")
	}
	return id, nil
}

// IDs parses one or more IDs, separated by commas or white space. It rejects a list that reads as well as one number with thousands
// separators, such as 1,234. Ids of the same length, such as 101,102, are a list.
func IDs(text string) ([]int64, error) {
	for word := range strings.FieldsSeq(text) {
		if word = strings.TrimSuffix(word, ","); LooksGrouped(word) && strings.Index(strings.TrimPrefix(word, "#"), ",") < len("100") {
			return nil, ambiguousIDs(word)
		}
	}
	return IDList(text)
}

// IDList is [IDs] for a place that is known to take a list. It rejects only what no list of IDs looks like, such as 1,000.
func IDList(text string) ([]int64, error) {
	var ids []int64
	for word := range strings.FieldsSeq(text) {
		if word = strings.TrimSuffix(word, ","); LooksGrouped(word) && strings.Contains(word, ",0") {
			return nil, ambiguousIDs(word)
		}
	}
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		id, err := ID(word)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	if len(ids) == 0 {
		return nil, invalid("ID list", text, "no IDs found")
	}
	if emptyItem().MatchString(text) {
		return nil, invalid("ID list", text, "an ID is missing before a comma")
	}
	return ids, nil
}

// LooksGrouped reports whether a list of IDs could also be one number with thousands separators.
func LooksGrouped(text string) bool { return groupedID().MatchString(strings.TrimSpace(text)) }

func ambiguousIDs(s string) error {
	return ambiguous("ID", s, "a comma may separate thousands or IDs; write %s for one ID, or put a space after each comma for several",
		strings.ReplaceAll(s, ",", ""))
}

// ReadIDs reads [IDs] from a text file of at most 1 MiB. A file without IDs is an error.
func ReadIDs(r io.Reader) ([]int64, error) {
	text, err := readText(r, maxIDBytes)
	if err != nil {
		return nil, err
	}
	return IDs(text)
}

// JobIDs parses lists of IDs, with [IDs] or [IDList], and joins them. No texts give nil.
func JobIDs(texts []string, parse func(string) ([]int64, error)) (ids []tree.ID, err error) {
	lists, err := Each(texts, parse)
	for _, id := range slices.Concat(lists...) {
		ids = append(ids, tree.ID(id))
	}
	return ids, err
}

// CauseIDs parses lists of ids of causes, separated by commas or white space, and joins them. No texts give nil.
func CauseIDs(texts []string) (ids []string, err error) {
	for _, text := range texts {
		words := strings.Fields(strings.ReplaceAll(text, ",", " "))
		if len(words) == 0 {
			words = []string{text} // invalid, and must not match everything
		}
		for _, word := range words {
			id, ok := cause.NormalizeID(word)
			if !ok {
				return nil, fmt.Errorf("invalid cause %s: expected an ID from the list of causes, such as 3fa9c2d1 or 3fa9c2d1-503", quote(word))
			}
			ids = append(ids, id)
		}
	}
	return ids, nil
}
