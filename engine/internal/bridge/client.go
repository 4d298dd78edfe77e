package bridge

import "github.com/coppicehq/coppice/internal/store/pgdb"

// ClientHandle is embedded in engine.Client, as [Handle] is in a worker. I is engine.Inserter.
type ClientHandle[I any] struct{ inserter func(pgdb.Tx) I }

// NewClientHandle returns a handle for [InTx].
func NewClientHandle[I any](inserter func(pgdb.Tx) I) ClientHandle[I] {
	return ClientHandle[I]{inserter}
}

func (h ClientHandle[I]) inTx(tx pgdb.Tx) I { return h.inserter(tx) }

// InTx returns the inserter of an *engine.Client for any transaction, including a pipeline.
func InTx[I any](client interface{ inTx(pgdb.Tx) I }, tx pgdb.Tx) I { return client.inTx(tx) }
