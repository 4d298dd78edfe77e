package view

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAReplacedModuleHasTheVersionOfItsReplacement(t *testing.T) {
	t.Parallel()
	const placeholder = "v0.0.0-00010101000000-000000000000"
	assert.Equal(t, "v0.5.0", moduleVersion(&debug.Module{Version: "v0.5.0"}))
	for _, version := range []string{"v0.5.0", "(devel)"} {
		assert.Equal(t, version, moduleVersion(&debug.Module{Version: placeholder, Replace: &debug.Module{Version: version}}))
	}
}
