//go:build unix

package testpooler

import (
	"os"
	"os/exec"
	"syscall"
)

func runAsOwner(command *exec.Cmd, file os.FileInfo) {
	owner := file.Sys().(*syscall.Stat_t)
	command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}}
}
