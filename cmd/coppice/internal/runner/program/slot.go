package program

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gofrs/flock"
)

const (
	dirPrefix  = "coppice-work-"
	lockFile   = "lock"
	jobDirMode = 0o700
	// slotIdleTime is how long an unused slot is kept.
	slotIdleTime = time.Minute
	// lockingTime is how long a worker may need to lock a lock file that it has created.
	lockingTime = 10 * time.Second
)

// slot runs one program at a time. It is reused, so that a job costs only its own process.
type slot struct {
	dir      string       // only the worker's user can enter it
	lock     *flock.Flock // tells other workers that dir is in use
	launcher *launcher
	broken   bool
	spareDir string            // the last job's directory, if the next can use it
	buffers  [2][32 << 10]byte // for reading standard output and standard error
	expiry   *time.Timer       // while it is idle
}

func newSlot() (*slot, error) {
	temp, err := filepath.Abs(os.TempDir()) // programs may have another working directory
	s := &slot{}
	if err == nil {
		s.dir, err = os.MkdirTemp(temp, dirPrefix)
	}
	if err != nil {
		return nil, fmt.Errorf("create a directory for the files of programs (set TMPDIR to choose where): %w", err)
	}
	s.lock = flock.New(filepath.Join(s.dir, lockFile))
	_, _ = s.lock.TryLock() // without locks, no other worker can remove the directory either
	if s.launcher, err = newLauncher(s.dir); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// newJobDir returns an empty directory for a job's files. It renames that of the last job if it can, which costs far less than
// removing one and creating another. Either way, the paths of earlier jobs lead nowhere.
func (s *slot) newJobDir() (string, error) {
	dir, spare := filepath.Join(s.dir, "job-"+rand.Text()[:12]), s.spareDir
	s.spareDir = ""
	if spare != "" && syscall.Rename(spare, dir) == nil { // os.Rename would first look for dir
		return dir, nil
	}
	return dir, os.Mkdir(dir, jobDirMode)
}

func (s *slot) releaseJobDir(dir string, reusable bool) {
	if reusable {
		s.spareDir = dir
	} else if os.RemoveAll(dir) != nil {
		s.broken = true
	}
}

// isUntouched reports whether a job's directory is as it was created. On Windows, which has other permissions, it never is.
func isUntouched(dir string) bool {
	file, err := os.OpenFile(dir, os.O_RDONLY|withoutPolling, 0) //nolint:gosec // G304: in the slot's directory
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	if info, err := file.Stat(); err != nil || info.Mode().Perm() != jobDirMode {
		return false
	}
	_, err = file.Readdirnames(1)
	return errors.Is(err, io.EOF)
}

func (s *slot) usable() bool {
	_, err := os.Stat(s.dir)
	return err == nil && !s.broken && s.launcher.usable()
}

func (s *slot) close() {
	if s.launcher != nil {
		s.launcher.close()
	}
	_ = s.lock.Close()
	_ = os.RemoveAll(s.dir)
}

// slotPool holds the idle slots.
type slotPool struct {
	open sync.WaitGroup // the slots that exist

	mu   sync.Mutex // protects following fields
	idle []*slot    // most recently used last
}

func (p *slotPool) take() (*slot, error) {
	for s := p.pop(); s != nil; s = p.pop() {
		if s.usable() {
			return s, nil
		}
		p.discard(s)
	}
	s, err := newSlot()
	if err == nil {
		p.open.Add(1)
	}
	return s, err
}

func (p *slotPool) pop() *slot {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	s := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	s.expiry.Stop()
	return s
}

func (p *slotPool) put(s *slot) {
	if s.broken || !s.launcher.usable() { // take checks the directory
		p.discard(s)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
	s.expiry = time.AfterFunc(slotIdleTime, func() {
		p.mu.Lock()
		i := slices.Index(p.idle, s)
		if i >= 0 {
			p.idle = slices.Delete(p.idle, i, i+1)
		}
		p.mu.Unlock()
		if i >= 0 {
			p.discard(s)
		}
	})
}

func (p *slotPool) discard(s *slot) {
	s.close()
	p.open.Done()
}

func (p *slotPool) close() {
	for s := p.pop(); s != nil; s = p.pop() {
		go p.discard(s)
	}
	p.open.Wait()
}

// removeAbandoned removes the directories of slots whose worker and supervisor were both killed.
func removeAbandoned(temp string) {
	entries, _ := os.ReadDir(temp)
	for _, entry := range entries {
		if !entry.IsDir() || !strings.HasPrefix(entry.Name(), dirPrefix) {
			continue
		}
		dir := filepath.Join(temp, entry.Name())
		lock := flock.New(filepath.Join(dir, lockFile), flock.SetFlag(os.O_RDONLY))
		if info, err := os.Lstat(lock.Path()); err != nil || !info.Mode().IsRegular() || time.Since(info.ModTime()) < lockingTime {
			continue
		}
		if locked, _ := lock.TryLock(); locked {
			_ = lock.Close()
			_ = os.RemoveAll(dir)
		}
	}
}
