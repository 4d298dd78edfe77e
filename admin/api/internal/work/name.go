package work

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// Name identifies a worker in the paths of its requests.
type Name struct {
	ID        tree.WorkerID
	CreatedAt int64 // 0: any
	Nodes     []int // that it serves; empty: all
}

// String returns the parts, joined by hyphens.
func (n Name) String() string {
	text := fmt.Appendf(nil, "%d-%s", n.ID, strconv.FormatInt(n.CreatedAt, 36))
	for _, number := range n.Nodes {
		text = fmt.Appendf(text, "-%d", number)
	}
	return string(text)
}

// ParseName reads a name, or an id alone.
func ParseName(text string) (n Name, err error) {
	number := func(part string, base, bits int) int64 {
		value, failure := strconv.ParseInt(part, base, bits)
		err = cmp.Or(err, failure)
		return value
	}
	for i, part := range strings.Split(text, "-") {
		switch i {
		case 0:
			n.ID = tree.WorkerID(number(part, 10, 64))
		case 1:
			n.CreatedAt = number(part, 36, 64)
		default:
			n.Nodes = append(n.Nodes, int(number(part, 10, 16)))
		}
	}
	if err != nil {
		return n, errors.New(`expected the field "worker" of the response to POST /workers`)
	}
	return n, nil
}

// cursors is what a worker sends as its cursor: that of a single server, or one for each node, as in "2_1.K4TQ_2.M7AB".
type cursors struct {
	last   int // the node that last had jobs
	byNode map[int]string
}

func parseCursors(text string) cursors {
	c := cursors{byNode: map[int]string{}}
	last, rest, ofCluster := strings.Cut(text, "_")
	if !ofCluster {
		c.byNode[0] = text
		return c
	}
	c.last, _ = strconv.Atoi(last) // a malformed cursor acknowledges nothing
	for part := range strings.SplitSeq(rest, "_") {
		node, cursor, _ := strings.Cut(part, ".")
		if number, err := strconv.ParseUint(node, 10, 9); err == nil && number > 0 {
			c.byNode[int(number)] = cursor
		}
	}
	return c
}

// set records a node's cursor, and drops any of the other form.
func (c cursors) set(node int, cursor string) {
	if node == 0 {
		clear(c.byNode)
	}
	delete(c.byNode, 0)
	c.byNode[node] = cursor
}

func (c cursors) String() string {
	if single, ok := c.byNode[0]; ok {
		return single
	}
	text := fmt.Append(nil, c.last)
	for _, node := range slices.Sorted(maps.Keys(c.byNode)) {
		text = fmt.Appendf(text, "_%d.%s", node, c.byNode[node])
	}
	return string(text)
}
