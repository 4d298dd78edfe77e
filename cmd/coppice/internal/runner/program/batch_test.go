package program

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestABatchFileRefusesValuesThatCmdWouldRun(t *testing.T) {
	t.Parallel()
	check := func(path, name, value string) error {
		return CheckBatchArguments(&Program{Path: path, Args: []string{name, "a^b", value}}, []string{name, "a^b", "{}"})
	}
	for _, value := range []string{"R&hostname", `a" | b`, "%PATH%", "a\nb", "a>b"} {
		assert.ErrorContains(t, check("", "./show.CMD", value), "would run as code")
		assert.ErrorContains(t, check(`C:\bin\npm.bat`, "npm", value), "would run as code")
		assert.NoError(t, check(`C:\bin\show.exe`, "show", value))
	}
	assert.NoError(t, check("", "show.cmd", `C:\files\100% done (1)!.txt`))
}
