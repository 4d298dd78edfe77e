package localrun

import (
	"encoding/json"
	"sync"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// maxCachedResultBytes bounds the memory that the cache takes for each step.
const maxCachedResultBytes = 1 << 10

// resultCache has the small results of the steps that this process has run, so that later steps need no query for their inputs.
// A result is used only once the database has accepted it, because an operator may end a step in another way while it runs.
// It is safe for concurrent use.
type resultCache struct {
	mu    sync.Mutex // protects steps
	steps map[cachedStep]*cachedResult
}

type cachedStep struct {
	root tree.ID
	name string
}

type cachedResult struct {
	token    int64 // the fencing token of the attempt that returned it
	value    json.RawMessage
	accepted bool
}

// put replaces what is known of a step by the result of an attempt.
func (c *resultCache) put(step cachedStep, token int64, result json.RawMessage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.steps, step)
	if len(result) > maxCachedResultBytes {
		return
	}
	if c.steps == nil {
		c.steps = map[cachedStep]*cachedResult{}
	}
	if value, err := validate.Encode(result); err == nil { // as the engine stores it
		c.steps[step] = &cachedResult{token: token, value: value}
	}
}

// settled records what became of an attempt.
func (c *resultCache) settled(step cachedStep, token int64, status engine.Status) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if result := c.steps[step]; result != nil && result.token == token {
		result.accepted = status == engine.StatusCompleted
	}
}

// get returns the results of some steps by name, or nil unless it has them all.
func (c *resultCache) get(root tree.ID, names []string) map[string]json.RawMessage {
	c.mu.Lock()
	defer c.mu.Unlock()
	values := make(map[string]json.RawMessage, len(names))
	for _, name := range names {
		result := c.steps[cachedStep{root, name}]
		if result == nil || !result.accepted {
			return nil
		}
		values[name] = result.value
	}
	return values
}
