package workconfig

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"
)

// nameField matches a field "name" in YAML or JSON, and captures its value.
var nameField = regexp.MustCompile(`\bname["']?\s*:\s*["']?([^\s"',}]+)`)

// digestOf identifies the text of a pipeline's file, whatever its line endings. It leaves out the pipeline's name, so that a renamed
// pipeline can be recognized. The text has only the names of variables, so the digest is the same on every machine.
func digestOf(text, name string) string {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	for _, at := range nameField.FindAllStringSubmatchIndex(text, -1) {
		if text[at[2]:at[3]] == name {
			text = text[:at[2]] + text[at[3]:]
			break
		}
	}
	sum := sha256.Sum256([]byte(strings.TrimRight(text, "\n")))
	return hex.EncodeToString(sum[:6])
}
