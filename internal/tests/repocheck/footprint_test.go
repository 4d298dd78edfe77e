package repocheck_test

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func goOutput(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func TestASmallProgramLinksAndInitializesLittle(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	source := filepath.Join(dir, "main.go")
	binary := filepath.Join(dir, "hello.exe")
	require.NoError(t, os.WriteFile(source, []byte(read(t, "bench/footprint/hello/coppice/main.go")), 0o600))
	linked := goOutput(t, root(t), "build", "-ldflags=-dumpdep", "-o", binary, source)
	require.NotEmpty(t, linked)
	for line := range strings.Lines(linked) {
		require.NotContains(t, line, "<ReflectMethod>", "looking up methods by reflection makes the linker keep all exported ones")
		require.NotContains(t, line, "encoding/traditionalchinese", "an index of encodings links all their tables")
	}

	hello := exec.CommandContext(t.Context(), binary)
	hello.Env = append(os.Environ(), "GODEBUG=inittrace=1", "DATABASE_URL=invalid")
	trace, err := hello.CombinedOutput()
	require.Error(t, err, "it stops before it connects")
	total := 0
	for _, match := range regexp.MustCompile(`(\d+) bytes,`).FindAllStringSubmatch(string(trace), -1) {
		n, err := strconv.Atoi(match[1])
		require.NoError(t, err)
		total += n
	}
	t.Log("bytes allocated by init:", total)
	require.Positive(t, total)
	assert.LessOrEqual(t, total, 500_000, "use sync.OnceValue for costly package variables:\n%s", trace)
}

// An invalid pattern would otherwise panic only when some input reaches it.
func TestLazyPatternsCompile(t *testing.T) {
	t.Parallel()
	declarations := map[string]string{} // of constants, by folder
	patterns := map[string][]string{}
	for _, f := range goFiles(t) {
		if f.isTest() {
			continue
		}
		text := func(n ast.Node) string {
			return f.text[f.fset.Position(n.Pos()).Offset:f.fset.Position(n.End()).Offset]
		}
		for _, d := range f.ast.Decls {
			if d, ok := d.(*ast.GenDecl); ok && d.Tok == token.CONST {
				declarations[f.dir()] += text(d) + "\n"
			}
		}
		for n := range ast.Preorder(f.ast) {
			if _, ok := n.(*ast.ValueSpec); !ok || !strings.Contains(text(n), "= sync.OnceValue(func() *regexp.Regexp") {
				continue
			}
			for n := range ast.Preorder(n) {
				if call, ok := n.(*ast.CallExpr); ok && text(call.Fun) == "regexp.MustCompile" {
					patterns[f.dir()] = append(patterns[f.dir()], text(call.Args[0]))
				}
			}
		}
	}
	require.NotEmpty(t, patterns)
	for dir, all := range patterns {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, dir, "package constants\n"+declarations[dir], 0)
		require.NoError(t, err)
		config := types.Config{Error: func(error) {}} // constants that need imports stay unknown
		constants, _ := config.Check(dir, fset, []*ast.File{file}, nil)
		for _, pattern := range all {
			result, err := types.Eval(fset, constants, token.NoPos, pattern)
			require.NoError(t, err, "%s: a pattern must consist of its package's constants", dir)
			require.NotNil(t, result.Value, pattern)
			_, err = regexp.Compile(constant.StringVal(result.Value))
			assert.NoError(t, err, dir)
		}
	}
}
