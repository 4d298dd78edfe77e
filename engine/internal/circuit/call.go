package circuit

import (
	"errors"
	"sync"
)

// Call merges the results of the attempts that shared a call and a circuit, so that the circuit counts them once.
type Call struct {
	mu        sync.Mutex // protects following fields
	left      int
	succeeded bool
	failure   error
}

// Add counts an attempt. All are added before the first Merge.
func (c *Call) Add() { c.left++ }

// Merge takes an attempt's result and returns the one to report, which is [ErrNoVerdict] for all but the last attempt. One success
// shows that the dependency is up. A nil Call returns the attempt's own result.
func (c *Call) Merge(verdict error) error {
	if c == nil {
		return verdict
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left--
	if verdict == nil {
		c.succeeded = true
	} else if c.failure == nil || !errors.Is(verdict, ErrNoVerdict) {
		c.failure = verdict
	}
	switch {
	case c.left > 0:
		return ErrNoVerdict
	case c.succeeded:
		return nil
	}
	return c.failure
}
