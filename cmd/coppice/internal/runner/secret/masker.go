// Package secret finds the values of secrets in what programs and webhooks return, however they are escaped, and masks them.
// It prevents accidents: a program that wants to reveal a value can always disguise it.
//
// Files:
//   - parts.go: the texts that would reveal a value, such as the password in a URL.
//   - guess.go: the secrets in variables that nobody has declared.
//   - search.go: the search for all those texts at once. escapes.go decodes what it meets.
//   - masker.go, writer.go: masking a whole text, and a stream.
package secret

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

const (
	// MinBytes is the length of the shortest value that is masked. A shorter one would be replaced all over a log.
	MinBytes = 4

	mark = "[redacted]"
)

// Masker holds secrets. It is safe for concurrent use. The zero value has none, and neither has a nil pointer.
type Masker struct {
	index atomic.Pointer[index] // nil without secrets
	last  atomic.Pointer[joined]

	mu        sync.Mutex // protects following fields
	variables []string
	shared    []string // see [Masker.SetShared]
	refused   []string // see [Masker.SetRefused]
	guessed   []string // see [Masker.Guess]

	extended map[string]*Masker // what [Masker.WithGuesses] has returned for the current index, by the new variables
}

// joined is what [Masker.Join] has made of two indexes.
type joined struct {
	of   [2]*index
	both *Masker
}

// Add adds secrets as NAME=VALUE, also for the writers that are in use. None is ever removed, because programs still inherit a
// variable that their files no longer name.
func (m *Masker) Add(variables ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Concat(m.variables, variables)
	slices.Sort(all)
	if all = slices.Compact(all); len(all) > len(m.variables) {
		m.variables = all
		m.reindex()
	}
}

// reindex follows a change. The caller holds the lock.
func (m *Masker) reindex() {
	m.index.Store(newIndex(slices.Concat(m.shared, m.refused, m.variables), m.guessed))
	m.extended = nil
}

// Guess adds the secrets that variables seem to hold, by their names or as the passwords of URLs. [Masker.Check] ignores them.
func (m *Masker) Guess(variables ...string) {
	suspects := Suspects(variables)
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.guessed, suspects))))
	if len(all) > len(m.guessed) {
		m.guessed = all
		m.reindex()
	}
}

// maxExtended limits the maskers that [Masker.WithGuesses] remembers, since each row of a step may have its own token.
const maxExtended = 64

// WithGuesses returns a masker for one job, which also has the guesses for the [Suspects] among its variables. It does not change m.
func (m *Masker) WithGuesses(suspects []string) *Masker {
	if m == nil {
		m = new(Masker)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	added := slices.DeleteFunc(slices.Clone(suspects), func(variable string) bool { return slices.Contains(m.guessed, variable) })
	if len(added) == 0 {
		return m
	}
	key := strings.Join(added, "\x00")
	if m.extended[key] == nil {
		if m.extended == nil || len(m.extended) >= maxExtended {
			m.extended = map[string]*Masker{}
		}
		own := &Masker{variables: m.variables, shared: m.shared, refused: m.refused, guessed: slices.Concat(m.guessed, added)}
		own.reindex()
		m.extended[key] = own
	}
	return m.extended[key]
}

// AddForMasking is [Masker.Add] for variables that [Masker.Check] ignores, unless Add gets them too.
func (m *Masker) AddForMasking(variables ...string) {
	var unnamed []string
	for _, variable := range variables {
		_, value, _ := strings.Cut(variable, "=")
		unnamed = append(unnamed, "="+value)
	}
	m.Add(unnamed...)
}

// SetShared sets the secrets that other processes declare. If the list is complete, those that it no longer has are only masked from
// now on. Otherwise a worker that restarts before its peers would keep refusing results for a secret that was withdrawn.
func (m *Masker) SetShared(variables []string, isComplete bool) {
	m.AddForMasking(variables...)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !isComplete {
		variables = slices.Concat(m.shared, variables)
	}
	variables = slices.Compact(slices.Sorted(slices.Values(variables)))
	if !slices.Equal(variables, m.shared) {
		m.shared = variables
		m.reindex()
	}
}

// SetRefused replaces the secrets of the files that this process has refused to reload. They count like any other, because the programs of
// that deployment may be on disk all the same, and print them.
func (m *Masker) SetRefused(variables []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refused = variables
	m.reindex()
}

// Join returns a masker for the secrets that m and other have now. If they were applied in turn, the first could break up a secret
// of the second.
func (m *Masker) Join(other *Masker) *Masker {
	switch {
	case other.current() == nil:
		return m
	case m.current() == nil:
		return other
	}
	of := [2]*index{m.current(), other.current()}
	if last := m.last.Load(); last != nil && last.of == of {
		return last.both
	}
	declared, guessed := m.lists()
	otherDeclared, otherGuessed := other.lists()
	both := &Masker{variables: slices.Concat(declared, otherDeclared), guessed: slices.Concat(guessed, otherGuessed)}
	both.reindex()
	m.last.Store(&joined{of, both})
	return both
}

func (m *Masker) lists() (declared, guessed []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Concat(m.shared, m.refused, m.variables), m.guessed
}

func (m *Masker) current() *index {
	if m == nil {
		return nil
	}
	return m.index.Load()
}

// Mask replaces the secrets in a whole text.
func (m *Masker) Mask(text string) string {
	if m.current() == nil {
		return text
	}
	w := Writer{masker: m, held: []byte(text)}
	return string(w.release(atEnd))
}

// MaskStart is [Masker.Mask] for a text that was cut. It drops an ending that could be the start of a secret.
func (m *Masker) MaskStart(text string) string {
	if m.current() == nil {
		return text
	}
	w := Writer{masker: m, held: []byte(text)}
	return string(w.release(beforeMore))
}

// MaskError returns an error that wraps err, and has its masked text.
func (m *Masker) MaskError(err error) error {
	if err == nil || m.current() == nil {
		return err
	}
	return &maskedError{m.Mask(err.Error()), err}
}

type maskedError struct {
	text string
	err  error
}

func (e *maskedError) Error() string { return e.text }
func (e *maskedError) Unwrap() error { return e.err }

// Check returns an error, which names the variable, if data contains a secret. It is for data that masking would corrupt.
func (m *Masker) Check(data []byte) error {
	_, err := m.check(data, atEnd)
	return err
}

// CheckReader is [Masker.Check] for all that r returns. Without secrets, it reads nothing.
func (m *Masker) CheckReader(r io.Reader) error {
	if m.current() == nil {
		return nil
	}
	var held []byte
	buffer := make([]byte, 32<<10)
	for {
		n, err := r.Read(buffer)
		held = append(held, buffer[:n]...)
		if errors.Is(err, io.EOF) {
			return m.Check(held)
		}
		if err == nil {
			n, err = m.check(held, beforeMore)
		}
		if err != nil {
			return err
		}
		held = slices.Delete(held, 0, n)
	}
}

// check also returns how many bytes are known to begin no secret.
func (m *Masker) check(data []byte, at place) (int, error) {
	s := search{index: m.current(), text: data}
	if s.index == nil {
		return len(data), nil
	}
	for i := 0; s.next(i); i = s.start + 1 {
		if s.name != "" {
			return 0, fmt.Errorf("it contains the secret %s; let the program that needs it read the variable, "+
				"or, if it is there by chance, change the value or remove it from \"secrets\", and restart the worker", s.name)
		}
		if s.open && at == beforeMore {
			return s.start, nil
		}
	}
	return len(data), nil
}

// IsTooShort reports whether a value has fewer than [MinBytes], apart from repeated and surrounding white space.
func IsTooShort(value string) bool { return len(withSingleSpaces(strings.TrimSpace(value))) < MinBytes }

func withSingleSpaces(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' && isSpace(byte(r)) }), " ")
}

type maskerKey struct{}

// With returns a context that carries a masker.
func With(ctx context.Context, m *Masker) context.Context {
	return context.WithValue(ctx, maskerKey{}, m)
}

// From returns what was passed to [With], or nil.
func From(ctx context.Context) *Masker {
	m, _ := ctx.Value(maskerKey{}).(*Masker)
	return m
}
