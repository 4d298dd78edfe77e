package pglocal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// User is a program that uses the server.
type User struct {
	PID     int    // of its process
	Program string // the base name of its executable
}

// addUser records this program as a user of the server, in a file that stays locked until release is called. The caller
// holds the cluster's lock.
func (f folder) addUser() (release func(), err error) {
	file, err := os.CreateTemp(f.users(), fmt.Sprintf("%d-*", os.Getpid()))
	if err != nil {
		return nil, fmt.Errorf("pglocal: mark the database as used: %w", err)
	}
	// Until the file is locked, listUsers takes it for a stale one. That is harmless: the server is not in use yet, and
	// only the holder of the cluster's lock removes stale files.
	_, err = file.WriteString(program())
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, fmt.Errorf("pglocal: mark the database as used: %w", err)
	}
	for {
		unlock, err := tryLock(file.Name(), exclusive)
		if errors.Is(err, errLocked) {
			continue // listUsers holds it for a moment
		}
		if err != nil {
			return nil, err
		}
		return func() {
			_ = os.Remove(file.Name()) // fails on Windows while the file is open, which leaves a stale file
			unlock()
		}, nil
	}
}

// pruneUsers removes the files of programs that were killed, and returns the remaining users. The caller holds the
// cluster's lock.
func (f folder) pruneUsers() ([]User, error) {
	users, stale, err := f.listUsers()
	for _, path := range stale {
		_ = os.Remove(path) // retried by the next call
	}
	return users, err
}

// listUsers returns the programs that use the server, by ascending process id, and the user files that are not locked.
func (f folder) listUsers() (users []User, stale []string, err error) {
	entries, err := os.ReadDir(f.users())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, nil, fmt.Errorf("pglocal: list the programs using the database: %w", err)
	}
	for _, entry := range entries {
		before, _, _ := strings.Cut(entry.Name(), "-")
		pid, err := strconv.Atoi(before)
		if err != nil || !entry.Type().IsRegular() {
			continue // not a user file
		}
		path := filepath.Join(f.users(), entry.Name())
		unlock, err := tryLock(path, shared) // shared, so that concurrent callers do not count each other
		switch {
		case err == nil:
			unlock()
			stale = append(stale, path)
		case errors.Is(err, errLocked):
			name, _ := os.ReadFile(path) // empty if the program has just released it
			users = append(users, User{PID: pid, Program: string(name)})
		case !errors.Is(err, os.ErrNotExist):
			return nil, nil, err
		}
	}
	slices.SortFunc(users, func(a, b User) int { return a.PID - b.PID })
	return users, stale, nil
}

func program() string {
	path, err := os.Executable()
	if err != nil {
		return "a program"
	}
	return filepath.Base(path)
}
