package pglocal

import (
	"fmt"
	"strings"
)

// platform determines which build of PostgreSQL runs on a system.
type platform struct {
	os, arch string // as in GOOS and GOARCH
	machine  string // as in "uname -m"; only on Linux
	musl     bool   // the C library is musl, as on Alpine; only on Linux
}

// jarPath returns the path of a release in a Maven repository.
func (p platform) jarPath(version string) string {
	arch := p.arch
	switch {
	case arch == "arm64" && (p.os == "linux" || p.os == "darwin"):
		arch = "arm64v8"
	case arch == "arm" && strings.HasPrefix(p.machine, "armv7"):
		arch = "arm32v7"
	case arch == "arm" && strings.HasPrefix(p.machine, "armv6"):
		arch = "arm32v6"
	}
	if p.musl {
		arch += "-alpine"
	}
	artifact := "embedded-postgres-binaries-" + p.os + "-" + arch
	return fmt.Sprintf("io/zonky/test/postgres/%[1]s/%[2]s/%[1]s-%[2]s.jar", artifact, version)
}
