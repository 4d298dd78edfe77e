package workconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDigestIgnoresOnlyTheNameAndLineEndings(t *testing.T) {
	t.Parallel()
	want := digestOf("name: a\nsteps: {s: {script: a}}\n", "a")
	assert.Equal(t, want, digestOf("name: a\r\nsteps: {s: {script: a}}", "a"))
	assert.Equal(t, want, digestOf("name: b\nsteps: {s: {script: a}}\n", "b"))
	assert.NotEqual(t, want, digestOf("name: a\nsteps: {s: {script: b}}\n", "a"))
	assert.Equal(t, digestOf(`{"params": {"name": "x"}, "name": "a"}`, "a"), digestOf(`{"params": {"name": "x"}, "name": "b"}`, "b"))
}
