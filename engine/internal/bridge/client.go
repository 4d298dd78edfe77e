package bridge

import (
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// ClientHandle is embedded in engine.Client, as [Handle] is in a worker. I is engine.Inserter, and C is *engine.Client.
type ClientHandle[I, C any] struct {
	inserter   func(pgdb.Tx) I
	nodeClient func(cluster.Node) C
}

// NewClientHandle returns a handle for [InTx] and [On].
func NewClientHandle[I, C any](inserter func(pgdb.Tx) I, nodeClient func(cluster.Node) C) ClientHandle[I, C] {
	return ClientHandle[I, C]{inserter, nodeClient}
}

func (h ClientHandle[I, C]) inTx(tx pgdb.Tx) I { return h.inserter(tx) }

func (h ClientHandle[I, C]) onNode(node cluster.Node) C { return h.nodeClient(node) }

// InTx returns the inserter of an *engine.Client for any transaction, including a pipeline.
func InTx[I any](client interface{ inTx(pgdb.Tx) I }, tx pgdb.Tx) I { return client.inTx(tx) }

// On returns the *engine.Client that inserts and wakes on one node.
func On[C interface{ onNode(cluster.Node) C }](client C, node cluster.Node) C {
	return client.onNode(node)
}
