package encryption

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/rekey"
	"github.com/coppicehq/coppice/store"
)

// KeyUse counts the payloads that one key encrypts in one table.
type KeyUse struct {
	KeyID    string // "": the payloads are plaintext
	Table    string // such as "jobs", "dead_jobs", "results" or "history"
	Payloads int64
}

// KeysInUse counts the stored payloads by key and table. A key that it does not list can be dropped, once no program
// encrypts with it. It needs no codec. It reads all jobs, including the history, in one statement.
//
// Copies of payloads in the audit log are not counted, because no job depends on them.
func KeysInUse(ctx context.Context, st *store.Store) ([]KeyUse, error) {
	uses, err := rekey.Usage(ctx, pgdb.Of(st))
	return pgdb.Column(uses, func(u rekey.KeyUse) KeyUse { return KeyUse(u) }), err
}

// Reencrypted is the result of [Reencrypt]. It counts payloads.
type Reencrypted struct {
	KeyID         string // the key that the codec encrypts with; "": the codec is [DecryptOnly]
	Rewritten     int64
	Undecryptable int64 // left as they were
	Remaining     int64 // not under KeyID at the end: those, and any that were locked, moved or written meanwhile
}

// Reencrypt encrypts, with the current key of the store's codec, every payload that is plaintext or has another key. With
// a [DecryptOnly] codec it decrypts them all instead. It works in short transactions beside running workers, and is safe
// to interrupt. Repeat it until Remaining is zero. After an error, the result reports what was done.
func Reencrypt(ctx context.Context, st *store.Store, by store.By) (Reencrypted, error) {
	result, err := rekey.Run(ctx, pgdb.Of(st), by)
	return Reencrypted(result), err
}
