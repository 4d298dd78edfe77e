package view

import (
	"encoding/json"

	"github.com/coppicehq/coppice/internal/store/upkeep/rekey"
	"github.com/coppicehq/coppice/tree"
)

// KeyUse counts the payloads that one encryption key encrypts in one table.
type KeyUse struct {
	Key      string `json:"key"` // empty: the payloads are plaintext
	Table    string `json:"table"`
	Payloads int64  `json:"payloads"`
}

// Reencrypted is the result of re-encrypting payloads.
type Reencrypted struct {
	Key           string `json:"key"` // the current key
	Rewritten     int64  `json:"rewritten"`
	Undecryptable int64  `json:"undecryptable"` // left as they were
	Remaining     int64  `json:"remaining"`     // not under the current key at the end
}

// Payloads are the decrypted payloads of a job.
type Payloads struct {
	ID         tree.ID         `json:"id"`
	Args       json.RawMessage `json:"args"`
	Result     json.RawMessage `json:"result,omitempty"`
	Checkpoint json.RawMessage `json:"checkpoint,omitempty"`
	Steps      json.RawMessage `json:"steps,omitempty"`
}

// NewKeyUse returns the view of a count of payloads.
func NewKeyUse(u rekey.KeyUse) KeyUse { return KeyUse{u.KeyID, u.Table, u.Payloads} }

// NewReencrypted returns the view of a re-encryption.
func NewReencrypted(r rekey.Result) Reencrypted {
	return Reencrypted{r.KeyID, r.Rewritten, r.Undecryptable, r.Remaining}
}
