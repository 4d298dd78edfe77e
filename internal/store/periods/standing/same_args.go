package standing

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/payload"
)

// Args identifies what the root of a run was given. Two runs have the same params if their Args are equal.
type Args struct {
	Readable bool // the args are stored, and any key is at hand; otherwise only the same ciphertext is equal
	Empty    bool // they have no fields
	digest   [sha256.Size]byte
}

// ArgsOf identifies the stored args of a root, whatever the order of their fields, and apart from the ignored ones.
func ArgsOf(cipher payload.Cipher, kind string, stored []byte, ignored ...string) Args {
	return argsWithout(cipher, kind, stored, func(name string) bool { return slices.Contains(ignored, name) })
}

func argsWithout(cipher payload.Cipher, kind string, stored []byte, isIgnored func(name string) bool) Args {
	plain, err := cipher.Decrypt(payload.Args(kind), stored)
	var value any
	decoder := json.NewDecoder(bytes.NewReader(plain))
	decoder.UseNumber() // large IDs must not be rounded
	if err != nil || decoder.Decode(&value) != nil {
		return Args{digest: sha256.Sum256(stored)}
	}
	fields, _ := value.(map[string]any)
	maps.DeleteFunc(fields, func(name string, _ any) bool { return isIgnored(name) })
	sorted, _ := json.Marshal(value) // it was just decoded
	return Args{Readable: true, Empty: len(fields) == 0, digest: sha256.Sum256(sorted)}
}
