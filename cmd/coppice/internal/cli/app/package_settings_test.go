package app

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPackageSettingsAreReadAsBySystemdOrRefused(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "database.env")
	variables, err := readSettings(path)
	require.NoError(t, err)
	assert.Nil(t, variables)

	for text, want := range map[string]string{
		"=postgres://a,b/c?d=$e&f=#g\r\n":       "postgres://a,b/c?d=$e&f=#g",
		` = "host=a password='b c'" `:           "host=a password='b c'",
		`='a\b'`:                                `a\b`,
		"=a\n#b=\\\n;c=\n" + DatabaseEnv + "=d": "d",
	} {
		require.NoError(t, os.WriteFile(path, []byte(DatabaseEnv+text), 0o600))
		variables, err = readSettings(path)
		require.NoError(t, err)
		assert.Equal(t, map[string]string{DatabaseEnv: want}, variables)
	}
	for text, want := range map[string]string{
		"export " + DatabaseEnv + "=hunter2": "names no database",
		"\nA='hunter2":                       "line 2 has",
		`A="hunter2\$"`:                      "line 1 has",
		"A=hunter2\\\nb":                     "line 1 has",
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err = readSettings(path)
		require.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "hunter2")
	}
}

func TestALineThatSystemdIgnoresGetsAWarning(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "database.env")
	for text, want := range map[string]string{
		"A=b\nexport KEY=hunter2\n":   `line 2 is ignored, also by the workers; remove "export"`,
		"\ufeffKEY=hunter2":           "line 1 is ignored, also by the workers; save the file as UTF-8 without",
		"# a\rA=b\rKEY=hunter2 # old": "line 3: the comment is part of the value",
		"KEY: hunter2":                "write it as NAME=VALUE",
		"K\x00=\x00\n\x00L\x00":       "UTF-16",
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		warnings := ignoredSettings(path)
		require.Len(t, warnings, 1, text)
		assert.Contains(t, warnings[0], want)
		assert.NotContains(t, warnings[0], "hunter2")
	}
	require.NoError(t, os.WriteFile(path, []byte("\ufeff# a comment\r\n\r\n ; another\n exported = 'a # b'\r\nA=b#c"), 0o600))
	assert.Empty(t, ignoredSettings(path))
}
