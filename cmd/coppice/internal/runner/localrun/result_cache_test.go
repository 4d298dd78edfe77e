package localrun

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/engine"
)

func TestResultCacheReturnsOnlyAcceptedResults(t *testing.T) {
	t.Parallel()
	var c resultCache
	step, names := cachedStep{1, "a"}, []string{"a"}
	c.put(step, 1, json.RawMessage("1"))
	assert.Nil(t, c.get(1, names), "before the outcome")
	c.settled(step, 1, engine.StatusLost)
	assert.Nil(t, c.get(1, names), "after a lost claim")

	c.put(step, 2, nil)
	c.settled(step, 1, engine.StatusCompleted)
	assert.Nil(t, c.get(1, names), "after the outcome of another attempt")
	c.settled(step, 2, engine.StatusCompleted)
	assert.Equal(t, map[string]json.RawMessage{"a": json.RawMessage("null")}, c.get(1, names))
	assert.Nil(t, c.get(2, names), "in another tree")
	assert.Nil(t, c.get(1, []string{"a", "b"}), "with a result missing")

	c.put(step, 3, bytes.Repeat([]byte("1"), maxCachedResultBytes+1))
	c.settled(step, 3, engine.StatusCompleted)
	assert.Nil(t, c.get(1, names), "too large")
}
