package tree

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
)

// maxFoldedBytes is the maximum length of FoldError's result. Further text does not help to distinguish errors: such a
// long message is a list, or was truncated in the middle at a position that depends on the numbers in it.
const maxFoldedBytes = 2 << 10

// Fingerprint identifies a class of errors with 16 hexadecimal digits. Texts that differ only in the parts that
// [FoldError] replaces have the same fingerprint. It depends only on the text, so it is the same in every process and
// version. The empty text has a fingerprint too.
func Fingerprint(text string) string {
	sum := sha256.Sum256([]byte(FoldError(text)))
	return hex.EncodeToString(sum[:8])
}

// FoldError replaces the parts of an error text that vary between jobs with #: numbers with their sign and fraction,
// durations, times, UUIDs, hexadecimal digits after 0x or in runs of eight or more, IP addresses, ids that mix letters
// and digits, e-mail addresses, absolute paths, and text quoted within a line by " ' ` “” or «». Several of these in a
// row, as in a list, become a single #. Other words are kept, except for their digits: "job17" becomes "job#". Each run
// of white space becomes one space.
//
// The result is at most 2 KiB long. The running time grows only with the length of the text, whatever its content.
func FoldError(text string) string {
	f := errorFolder{text: text, out: make([]byte, 0, min(len(text), maxFoldedBytes))}
	for f.at < len(f.text) && len(f.out) < maxFoldedBytes {
		f.step()
	}
	return strings.TrimSuffix(clip.String(string(f.out), maxFoldedBytes), " ")
}
