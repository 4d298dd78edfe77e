package drive

import (
	"crypto/rand"
	"encoding/base64"
)

// offsets is the number of different texts of a Padding.
const offsets = 1 << 16

// Padding makes args large. Its texts are random base64, which PostgreSQL's compression cannot shorten.
type Padding struct {
	size int
	text string
}

// NewPadding returns a Padding whose texts have the given size, which may be 0.
func NewPadding(size int) Padding {
	if size == 0 {
		return Padding{}
	}
	random := make([]byte, size+offsets)
	_, _ = rand.Read(random) // it never fails
	return Padding{size, base64.RawURLEncoding.EncodeToString(random)}
}

// Text returns the text of job n.
func (p Padding) Text(n int) string {
	if p.size == 0 {
		return ""
	}
	return p.text[n%offsets:][:p.size]
}
