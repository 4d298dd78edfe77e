package testpooler

import (
	"os"
	"os/exec"
)

// runAsOwner has nothing to do: Windows has no root account.
func runAsOwner(*exec.Cmd, os.FileInfo) {}
