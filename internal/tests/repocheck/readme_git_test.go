package repocheck_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// Git maps the README's host to a folder, and may use no other protocol. The repository there has Coppice's module path but
// only one small package, so that the test needs no module proxy.
func TestReadmeDependsOnAGitURL(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	blocks := codeBlocks(read(t, "README.md"))
	recipe := slices.IndexFunc(blocks, func(b codeBlock) bool { return strings.Contains(b.text, "GOPRIVATE") })
	require.NotEqual(t, -1, recipe)

	folder := t.TempDir()
	require.NoError(t, os.CopyFS(folder, fstest.MapFS{
		"host/acme/coppice.git/go.mod":       {Data: []byte("module " + module + "\ngo 1.27.0\n")},
		"host/acme/coppice.git/tree/tree.go": {Data: []byte("package tree\nconst Pinned = true\n")},
		"app/go.mod":                         {Data: []byte("module app\ngo 1.27.0\n")},
		"app/app.go":                         {Data: []byte("package app\nimport \"" + module + "/tree\"\nconst _ = tree.Pinned\n")},
		"gitconfig": {Data: []byte("[user]\nname = Ann\nemail = ann@example.com\n" +
			"[url \"file://" + filepath.ToSlash(folder) + "/host/\"]\ninsteadOf = https://git.example.com/\n" +
			"[protocol]\nallow = never\n[protocol \"file\"]\nallow = always\n")},
	}))
	run := func(dir, script string) string { // with an empty module cache, as in a container
		cmd := exec.CommandContext(t.Context(), "bash", "-euc", script)
		cmd.Dir = filepath.Join(folder, dir)
		cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+filepath.Join(folder, "gitconfig"), "GOMODCACHE="+t.TempDir(),
			"GOFLAGS=-modcacherw", "GOPROXY=off", "GONOPROXY=", "GONOSUMDB=", "GOENV=off", "GOWORK=off", "GOTOOLCHAIN=local")
		// A git hook that runs the tests sets these to the real repository.
		cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool {
			return strings.HasPrefix(v, "GIT_DIR=") || strings.HasPrefix(v, "GIT_INDEX_FILE=") || strings.HasPrefix(v, "GIT_WORK_TREE=")
		})
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", script, out)
		return string(out)
	}

	run("host/acme/coppice.git", "git init -b main; git add .; git commit -m First")
	run("app", blocks[recipe].text)
	assert.Contains(t, run("app", "cat go.mod"), "=> git.example.com/acme/coppice.git v0.0.0-")

	run("host/acme/coppice.git", "git rm -r tree; git commit -m 'A later commit must not affect the build'")
	run("app", "export GOPRIVATE=git.example.com/acme; go mod download; go build; go mod vendor")
	require.NoError(t, os.RemoveAll(filepath.Join(folder, "host")))
	run("app", "go build")
}
