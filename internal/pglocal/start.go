package pglocal

import (
	"context"
	"fmt"
	"sync"
)

// Server is a running PostgreSQL server that this program uses.
type Server struct {
	folder folder
	bin    binaries
	info   Info
	url    string
	// unwatched is set if no goroutine waits for the server's process.
	unwatched bool

	mu      sync.Mutex
	release func() // removes this program from the server's users; nil once closed
}

// Info describes a running server and its files.
type Info struct {
	Version string // of the server, as in "15.18"
	PID     int    // of the server, which other programs may share
	Folder  string // of the cluster
	Data    string // the PostgreSQL data folder
	Log     string // the server's log
	Socket  string // the folder of the unix socket; empty when the server listens on a port
	Port    int    // on the loopback address, or the number in the socket's name
}

// Start returns the server that o selects, starting it if necessary. The caller must close it. Every call counts as a
// separate user, even within one program.
//
// The first call creates the cluster, which takes a second or two, and downloads PostgreSQL if it is not installed.
// Start fails with a *[NoBinariesError], with a *[ServerError], or when ctx ends.
//
// If this program launched the server, a goroutine waits for the server to exit, unless o.NoGoroutine is set. It
// outlives Close while other programs use the server.
func Start(ctx context.Context, o Options) (*Server, error) { return start(ctx, o, false) }

// StartDetached is Start for a server that stays up, whether it is used or not,
// until Stop. The caller still closes what it returns.
func StartDetached(ctx context.Context, o Options) (*Server, error) { return start(ctx, o, true) }

func start(ctx context.Context, o Options, keep bool) (*Server, error) {
	t, err := choose(ctx, o)
	if err != nil {
		return nil, err
	}
	bin, err := t.obtain(ctx, o)
	if err != nil {
		return nil, err
	}
	f := t.folder
	if err := f.prepare(); err != nil {
		return nil, err
	}
	unlock, err := lockFile(ctx, f.lock())
	if err != nil {
		return nil, err
	}
	defer unlock()
	if _, err := f.pruneUsers(); err != nil {
		return nil, err
	}
	p, err := f.ensureRunning(ctx, o, bin)
	if err != nil {
		return nil, err
	}
	s := &Server{folder: f, bin: bin, info: f.info(p), unwatched: o.NoGoroutine}
	if s.url, err = f.connURL(p.addr, superuser); err != nil {
		return nil, err
	}
	if keep {
		if err := s.keep(); err != nil {
			return nil, err
		}
	}
	s.release, err = f.addUser()
	return s, err
}

// URL returns the connection URL of the database coppice, as its superuser. It may
// hold a password.
func (s *Server) URL() string { return s.url }

// Info describes the server and its files.
func (s *Server) Info() Info { return s.info }

// Keep makes the server stay up until Stop, as StartDetached does.
func (s *Server) Keep(ctx context.Context) error {
	unlock, err := lockFile(ctx, s.folder.lock())
	if err != nil {
		return err
	}
	defer unlock()
	return s.keep()
}

func (s *Server) keep() error {
	if err := writeFile(s.folder.keep(), "", 0o600); err != nil {
		return fmt.Errorf("pglocal: keep the server running: %w", err)
	}
	return nil
}

func (f folder) info(p *postmaster) Info {
	return Info{
		Version: p.version,
		PID:     p.pid,
		Folder:  string(f),
		Data:    f.data(),
		Log:     f.log(),
		Socket:  p.addr.socket,
		Port:    p.addr.port,
	}
}
