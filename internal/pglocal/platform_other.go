//go:build !linux

package pglocal

import "runtime"

func thisPlatform() platform { return platform{os: runtime.GOOS, arch: runtime.GOARCH} }
