package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// launcher puts each program into a job object, whose processes the system kills when the worker's handle closes.
type launcher struct {
	cmd       *exec.Cmd
	job       windows.Handle
	killAfter time.Duration
}

func newLauncher(string) (*launcher, error) { return &launcher{}, nil }

func (*launcher) usable() bool { return true }

func (*launcher) close() {}

func (l *launcher) start(req *request, streams [3]*os.File) (err error) {
	if l.job, err = windows.CreateJobObject(nil, nil); err != nil {
		return fmt.Errorf("create a job object: %w", err)
	}
	// It starts suspended, so that it has no children outside the job object. A new process group ignores Ctrl-C.
	l.killAfter, l.cmd = req.KillAfter, &exec.Cmd{
		Path: req.Path, Args: req.Args, Env: req.Env, Dir: req.Dir, Stdin: streams[0], Stdout: streams[1], Stderr: streams[2],
		SysProcAttr: &syscall.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED | windows.CREATE_NEW_PROCESS_GROUP},
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err = windows.SetInformationJobObject(l.job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits))) //nolint:gosec // G103: the call takes an address
	if err == nil {
		err = l.cmd.Start()
	}
	if err == nil {
		if err = l.assignAndResume(); err != nil {
			_ = l.cmd.Process.Kill()
			_ = l.cmd.Wait()
		}
	}
	if err != nil {
		_ = windows.CloseHandle(l.job)
	}
	return err
}

func (l *launcher) assignAndResume() error {
	const access = windows.PROCESS_SET_QUOTA | windows.PROCESS_TERMINATE | windows.PROCESS_SUSPEND_RESUME
	process, err := windows.OpenProcess(access, false, uint32(l.cmd.Process.Pid))
	if err != nil {
		return err
	}
	defer func() { _ = windows.CloseHandle(process) }()
	if err := windows.AssignProcessToJobObject(l.job, process); err != nil {
		return err
	}
	if status, _, _ := windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess").Call(uintptr(process)); status != 0 {
		return windows.NTStatus(status)
	}
	return nil
}

// wait waits for the program, and then kills its descendants. It stops the program when ctx ends.
func (l *launcher) wait(ctx context.Context, _ <-chan struct{}) (ended exit, err error) {
	defer func() { _ = windows.CloseHandle(l.job) }()
	exited := make(chan error, 1)
	go func() { exited <- l.cmd.Wait() }()
	var kill <-chan time.Time
	for stop := ctx.Done(); ; {
		select {
		case <-stop:
			stop, kill, ended.Stopped = nil, time.After(l.killAfter), true
			if windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(l.cmd.Process.Pid)) != nil { // there is no console
				kill = time.After(0)
			}
		case <-kill:
			_ = windows.TerminateJobObject(l.job, 1)
		case err := <-exited:
			if _, failed := errors.AsType[*exec.ExitError](err); err != nil && !failed {
				return ended, err
			}
			ended.Code = l.cmd.ProcessState.ExitCode()
			return ended, nil
		}
	}
}

// drainPipe is not needed: pipes have no deadlines here, and are read to their end.
func drainPipe(io.Writer, *os.File, []byte) error { return nil }
