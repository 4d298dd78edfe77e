package payload

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
)

// An envelope is the JSON that is stored in place of an encrypted value:
//
//	["coppice.encrypted",1,"KEY ID","CIPHERTEXT IN BASE64"]
//
// An array of mixed types decodes into no struct, map, string, number or typed slice, so a program that cannot decrypt it
// fails instead of reading zero values.
const (
	marker  = `"` + reserved.Encrypted + `"`
	version = 1
)

// MaxKeyIDBytes is the maximum length of a key's id.
const MaxKeyIDBytes = 128

var keyID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9._/-]+$`) })

// CheckKeyID returns an error if id cannot name a key. The error does not quote id, which may be a misplaced key.
func CheckKeyID(id string) error {
	if len(id) > MaxKeyIDBytes || !keyID().MatchString(id) {
		return fmt.Errorf(`a key id must be 1 to %d letters, digits, ".", "_", "/" or "-"`, MaxKeyIDBytes)
	}
	return nil
}

// IsEncrypted reports whether a JSON value is an envelope, of any version.
func IsEncrypted(raw []byte) bool {
	const space = " \t\r\n"
	rest, ok := bytes.CutPrefix(bytes.TrimLeft(raw, space), []byte("["))
	return ok && bytes.HasPrefix(bytes.TrimLeft(rest, space), []byte(marker))
}

// KeyID returns the id of the key that encrypted a value, or "" if the value is not a valid envelope.
func KeyID(raw []byte) string {
	if !IsEncrypted(raw) {
		return ""
	}
	id, _, _ := parseEnvelope(raw)
	return id
}

func newEnvelope(id string, ciphertext []byte) []byte {
	out := make([]byte, 0, len(marker)+len(id)+base64.StdEncoding.EncodedLen(len(ciphertext))+len(`[,1,"",""]`))
	out = strconv.AppendInt(append(out, "["+marker+","...), version, 10)
	out = append(append(append(out, `,"`...), id...), `","`...)
	return append(base64.StdEncoding.AppendEncode(out, ciphertext), `"]`...)
}

func parseEnvelope(raw []byte) (id string, ciphertext []byte, err error) {
	var name string
	var v int
	parts := []any{&name, &v, &id, &ciphertext}
	err = json.Unmarshal(raw, &parts)
	switch {
	case v > version:
		return "", nil, fmt.Errorf("format version %d needs a later release of Coppice", v)
	case err != nil || len(parts) != 4 || v != version || CheckKeyID(id) != nil:
		return "", nil, fmt.Errorf("the encrypted value is malformed")
	}
	return id, ciphertext, nil
}
