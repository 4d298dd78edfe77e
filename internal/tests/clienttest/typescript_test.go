package clienttest_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// prepareTypeScript returns the tests that make has compiled.
func prepareTypeScript(t *testing.T) []testFile {
	t.Helper()
	return language{
		folder: "clients/typescript/test", extension: ".ts",
		testFile: regexp.MustCompile(`\.test\.ts$`),
		imports:  regexp.MustCompile(`"\./([\w.-]+)\.js"`),
		summary:  regexp.MustCompile(`(?m)^# tests [1-9]`),
		command: func(t *testing.T, file string) *exec.Cmd {
			t.Helper()
			cmd := exec.CommandContext(t.Context(), "node", "--test", "--test-reporter=tap", strings.TrimSuffix(file, ".ts")+".js")
			cmd.Dir = inRepository(t, "clients/typescript/test/build/test")
			return cmd
		},
	}.files(t)
}

// linkedPackage returns a new folder with the client's package.json, and links to the named parts of the client.
func linkedPackage(t *testing.T, names ...string) string {
	t.Helper()
	folder := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, "package.json"), []byte(read(t, "clients/typescript/package.json")), 0o600))
	for _, name := range names {
		require.NoError(t, os.Symlink(inRepository(t, "clients/typescript/"+name), filepath.Join(folder, name)))
	}
	return folder
}

func TestTheTypeScriptClientInstallsFromGitAndFromAPackage(t *testing.T) {
	t.Parallel()
	skipUnlessAsked(t)
	env, packages, repository := startServer(t, ""), t.TempDir(), t.TempDir()
	source := linkedPackage(t, "src", "node_modules", "tsconfig.json") // packing rewrites dist, which other tests are using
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
	run(t, nil, project, inRepository(t, "clients/typescript/node_modules/.bin/tsc"),
		"--strict", "--skipDefaultLibCheck", "--module", "nodenext", "main.ts", "unit.ts")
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
	tools := client["devDependencies"].(map[string]any)
	tools["typescript"] = strings.TrimPrefix(tools["@typescript/native"].(string), "npm:typescript@") // the root needs only the compiler
	assert.Subset(t, tools, root["devDependencies"])
}

// With a registry's address in it, a lock file would work only where that registry can be reached.
func TestLockFilesNameNoRegistry(t *testing.T) {
	t.Parallel()
	for _, folder := range []string{"clients/typescript", "admin/console/web", "bench/peers/node"} {
		assert.Zero(t, strings.Count(read(t, folder+"/package-lock.json"), `"resolved": "http`), folder)
	}
}
