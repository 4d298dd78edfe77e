package tree

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// checkOnceRows rejects identical once-only rows of one step. A row is known only by its kind and args, so the second would be skipped as a
// repeat, although it may be a second payment of the same amount.
func (p *Plan) checkOnceRows() error {
	type row struct {
		root       int
		step, kind string
		args       [sha256.Size]byte
	}
	var taken map[row]int
	var step string // that of the spec, since the specs are in preorder; a fan-out is within one step
	for i := range p.Specs {
		s := &p.Specs[i]
		isChildOfRoot := !p.FanOut && s.Parent >= 0 && s.Parent == s.Root
		if isChildOfRoot {
			if step = s.ChildKey; step != "" {
				continue // a step is known by its key
			}
			step = s.Kind
		}
		if !s.Once || !p.InTree(i) {
			continue
		}
		r := row{step: step, kind: s.Kind, args: digestOfArgs(s.Args)}
		if !p.FanOut {
			r.root = s.Root
		}
		if first, ok := taken[r]; ok {
			return p.invalid(i, "once", fmt.Sprintf("it has the kind and args of %s, so only one of them would run; "+
				"remove one, or add an ID that tells them apart", p.Path(first)))
		}
		if taken == nil {
			taken = make(map[row]int)
		}
		taken[r] = i
	}
	return nil
}

// digestOfArgs ignores white space and the order of keys.
func digestOfArgs(args []byte) [sha256.Size]byte {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(args))
	decoder.UseNumber()        // large IDs must not be rounded
	_ = decoder.Decode(&value) // a plan's args are valid
	sorted, _ := json.Marshal(value)
	return sha256.Sum256(sorted)
}
