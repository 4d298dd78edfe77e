package deadletter

import (
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/clip"
)

// ErrBadCursor is wrapped by the error returned for a cursor that is malformed or was issued for the opposite
// sort order.
var ErrBadCursor = errors.New("bad cursor")

// A cursor encodes the sort order and the key of a page's last entry, with the time in Unix microseconds. It uses
// base64 that needs no quoting in a shell or a URL.
const (
	cursorFormat = "%s %d %d"
	cursorNewest = "newest"
	cursorOldest = "oldest"
)

func cursorOrder(oldest bool) string {
	if oldest {
		return cursorOldest
	}
	return cursorNewest
}

// FormatCursor encodes the key, or returns "" if it is nil.
func FormatCursor(key *DeadKey, oldest bool) string { return formatCursor(key, cursorOrder(oldest)) }

func formatCursor(key *DeadKey, order string) string {
	if key == nil {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, cursorFormat, order, key.FailedAt.UnixMicro(), key.ID))
}

// ParseCursor accepts only the exact output of formatCursor, not other encodings of the same key.
func ParseCursor(text string, oldest bool) (*DeadKey, error) {
	if text == "" {
		return nil, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, malformedCursor(text)
	}
	var direction string
	var micros int64
	var key DeadKey
	if _, err := fmt.Sscanf(string(raw), cursorFormat, &direction, &micros, &key.ID); err != nil {
		return nil, malformedCursor(text)
	}
	key.FailedAt = time.UnixMicro(micros)
	year := key.FailedAt.UTC().Year()
	if formatCursor(&key, direction) != text || year < 1 || year > 9999 || key.ID <= 0 {
		return nil, malformedCursor(text)
	}
	switch direction {
	case cursorOrder(oldest):
		return &key, nil
	case cursorOrder(!oldest):
		return nil, fmt.Errorf("list dead letters: %w: %q belongs to a list with the opposite sort order", ErrBadCursor, text)
	}
	return nil, malformedCursor(text)
}

func malformedCursor(text string) error {
	return fmt.Errorf("list dead letters: %w: %q was not returned by a list; start again without a cursor",
		ErrBadCursor, clip.String(text, 64))
}
