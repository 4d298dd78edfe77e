package clienttest_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// testTypeScript installs the client from a package and from a git URL, runs a tree with each, and runs its tests.
func testTypeScript(t *testing.T, env []string) {
	t.Helper()
	source, packages, repository := inRepository(t, "clients/typescript"), t.TempDir(), t.TempDir()
	run(t, nil, source, "npm", "pack", "--pack-destination", packages)
	packed, err := filepath.Glob(filepath.Join(packages, "*.tgz"))
	require.NoError(t, err)
	require.Len(t, packed, 1)
	runInstalledPackage(t, env, packed[0])

	// A repository of its own has the uncommitted changes too.
	git(t, repository, "init")
	git(t, inRepository(t, "."), "--git-dir", filepath.Join(repository, ".git"), "add", "package.json", ".gitignore", "go.mod", "clients")
	git(t, repository, "commit", "-m", "Add the client")
	runInstalledPackage(t, env, "git+file://"+repository)

	suites, err := filepath.Glob(filepath.Join(source, "test/*.test.ts"))
	require.NoError(t, err)
	args := []string{"--test", "--test-concurrency=1", "--test-reporter=tap"}
	for _, suite := range suites {
		args = append(args, "test/build/test/"+strings.TrimSuffix(filepath.Base(suite), ".ts")+".js")
	}
	out := run(t, env, source, "node", args...)
	assert.Regexp(t, `# pass [1-9]\d+`, out)
	t.Log(out)
}

// runInstalledPackage compiles and runs the example and a unit test in a new project, which has no other package.
func runInstalledPackage(t *testing.T, env []string, from string) {
	t.Helper()
	project := t.TempDir()
	for name, text := range map[string]string{
		"package.json": `{"type": "module"}`,
		"main.ts":      read(t, typeScriptExample),
		"unit.ts":      `import { runHandler } from "@coppicehq/client/testing"; console.log((await runHandler(() => 7)).outcome);`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(project, name), []byte(text), 0o600))
	}
	run(t, append(os.Environ(), "NODE_ENV=production"), project, "npm", "install", "--prefer-offline", "--no-audit", from)
	assert.NoFileExists(t, filepath.Join(project, "node_modules/@coppicehq/client/go.mod"))
	run(t, nil, project, inRepository(t, "clients/typescript/node_modules/.bin/tsc"), "--strict", "--module", "nodenext", "main.ts", "unit.ts")
	assert.Equal(t, exampleOutput, run(t, env, project, "node", "main.js"), from)
	assert.Equal(t, "complete\n", run(t, nil, project, "node", "unit.js"), from)
}

// git runs git without the user's configuration.
func git(t *testing.T, dir string, args ...string) {
	t.Helper()
	env := []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
	run(t, env, dir, "git", append([]string{"-c", "user.name=Test", "-c", "user.email=test@example.com"}, args...)...)
}

func TestTheRootPackageMatchesTheTypeScriptClient(t *testing.T) {
	t.Parallel()
	var root, client map[string]any
	require.NoError(t, json.Unmarshal([]byte(strings.ReplaceAll(read(t, "package.json"), "clients/typescript/", "")), &root))
	require.NoError(t, json.Unmarshal([]byte(read(t, "clients/typescript/package.json")), &client))
	for _, field := range []string{"name", "version", "license", "engines", "exports", "bin", "dependencies"} {
		assert.Equal(t, client[field], root[field], field)
	}
	assert.Subset(t, client["devDependencies"], root["devDependencies"])
}

// With a registry's address in it, a lock file would work only where that registry can be reached.
func TestLockFilesNameNoRegistry(t *testing.T) {
	t.Parallel()
	for _, folder := range []string{"clients/typescript", "admin/console/web", "bench/peers/node"} {
		assert.Zero(t, strings.Count(read(t, folder+"/package-lock.json"), `"resolved": "http`), folder)
	}
}
