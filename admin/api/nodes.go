package api

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A response that lacks a node of a cluster is an error, unless the request has the first header. The second then names the nodes.
const (
	acceptPartialHeader = "Coppice-Accept-Partial"
	missingNodesHeader  = "Coppice-Missing-Nodes"
)

// placement says which store the handler of an operation gets in a cluster.
type placement int

const (
	nodeOfID placement = iota // the node of the path's id; an operation without one is refused
	homeNode
	allNodes // the coordinator's: the handler uses ops.Each, or finds its node itself
)

// place points the call at the operation's node.
func (c *call) place(ctx context.Context, op operation) error {
	if op.Nodes == allNodes {
		return nil
	}
	if is, err := cluster.Is(ctx, c.db); !is {
		return err
	}
	var id int64 // zero leads to the home node
	if op.Nodes == nodeOfID {
		text := c.request.PathValue("id")
		if text == "" {
			return problemInvalid.errorf("%s does not span the nodes of a cluster; call it on a server that was started with --node", op.ID)
		}
		id, _ = strconv.ParseInt(text, 10, 64) // huma has checked it
	}
	node, err := cluster.ByID(ctx, c.db, id)
	if err == nil {
		c.moveTo(node)
	}
	return err
}

// moveTo points the call at a node.
func (c *call) moveTo(node cluster.Node) {
	if node.Number != 0 {
		*c = *c.on(c.ops.On(node))
		c.ops.OnWake = c.work().Wake
	}
}

// withNode names the call's node in a problem that an outage may have caused.
func (c *call) withNode(p *problem) *problem {
	if c.ops.Node.Number == 0 || p.Status != http.StatusServiceUnavailable {
		return p
	}
	named := *p
	named.Detail = c.ops.Node.Wrap(p).Error()
	return &named
}

// on returns the call for the node of a session.
func (c *call) on(node *ops.Session) *call {
	on := *c
	on.ops, on.store, on.db = node, node.Store, pgdb.Of(node.Store)
	return &on
}

// acceptsPartial reports whether err only says that nodes are missing from a response, and the caller wants it anyway.
func (c *call) acceptsPartial(err error) bool {
	down, ok := errors.AsType[*cluster.DownError](err)
	if ok && c.ops.Incomplete() != nil { // otherwise the request needed just that node, or came from a worker
		c.writer.Header().Set(missingNodesHeader, strings.Join(pgdb.Column(down.Nodes, cluster.Node.String), ", "))
	}
	return ok && down.Partial && c.request.Header.Get(acceptPartialHeader) == "true"
}
