package dlq

import (
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
)

// Letters provides access to a store's dead-letter queue. It is safe for concurrent use.
type Letters struct {
	db *pgdb.DB
}

// Store is a *store.Store. It is an interface because package store imports this one, to return a [Bulk].
type Store interface{ sealed }

type sealed = pgdb.Store

// New returns a Letters for st, which must not be nil. It does not need to be closed.
func New(st Store) *Letters { return &Letters{db: pgdb.Of(st)} }

// By identifies the actor of a change and the reason for it, for the audit log. Its Check method validates it. Fields:
//
//   - Actor (string): a person or a program, in at most [MaxActorBytes]. Required.
//   - Reason (string): at most [MaxReasonBytes]. Optional.
type By = storetype.By

// Limits of a [By], in bytes.
const (
	MaxActorBytes  = storetype.MaxActorBytes  // 256
	MaxReasonBytes = storetype.MaxReasonBytes // 2,048
)

// MaxEntries is the maximum number of dead letter ids per call: 10,000.
const MaxEntries = deadletter.MaxRestoreEntries
