package sourcestats

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// DefaultRoot returns the folder of the Go toolchain's own source. It fails where there is no toolchain, or
// one that was installed without its source; the caller must then name a folder.
func DefaultRoot(ctx context.Context) (string, error) {
	// GOROOT is recorded at build time and may not exist on this machine, so sourceIn checks it.
	if source := sourceIn(runtime.GOROOT()); source != "" { //nolint:staticcheck // see above
		return source, nil
	}
	cmd := exec.CommandContext(ctx, "go", "env", "GOROOT")
	// A go.mod here that asks for another toolchain must not make the command download one.
	cmd.Env = append(os.Environ(), "GOTOOLCHAIN=local")
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("find the source of the Go toolchain: go env GOROOT: %w", err)
	}
	goroot := strings.TrimSpace(string(out))
	if source := sourceIn(goroot); source != "" {
		return source, nil
	}
	return "", errors.New("the Go toolchain in " + goroot + " has no source code")
}

// sourceIn returns the folder of source code in a toolchain, or "" if it has none.
func sourceIn(goroot string) string {
	if goroot == "" {
		return ""
	}
	source := filepath.Join(goroot, "src")
	if info, err := os.Stat(filepath.Join(source, "fmt")); err != nil || !info.IsDir() {
		return ""
	}
	return source
}
