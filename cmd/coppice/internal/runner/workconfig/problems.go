package workconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// maxErrors is the number of errors at which a check gives up. A generated file may repeat one mistake in every step.
const maxErrors = 50

// FileError is a mistake in a file.
type FileError struct {
	File    string // empty if the mistake is elsewhere, such as in a flag
	Line    int    // 0: the whole file
	Problem string // it begins with the field, if there is one
}

func (e *FileError) Error() string {
	switch {
	case e.File == "":
		return e.Problem
	case e.Line == 0, strings.HasPrefix(e.Problem, "invalid JSON at line"):
		return e.File + ": " + e.Problem
	}
	return fmt.Sprintf("%s: line %d: %s", e.File, e.Line, e.Problem)
}

// FileErrors returns all the mistakes behind an error of this package, whose text has only the first. Those that do not know their file
// get path.
func FileErrors(path string, err error) (all []*FileError) {
	if list, ok := errors.AsType[*listError](err); ok {
		for _, one := range list.errs {
			all = append(all, FileErrors(path, one)...)
		}
		if list.isFull() {
			last := *all[len(all)-1]
			last.Problem = "too many errors; the check stops here"
			all = append(all, &last)
		}
		return all
	}
	if err == nil {
		return nil
	}
	if known, ok := errors.AsType[*FileError](err); ok {
		return []*FileError{known}
	}
	e := &FileError{File: path, Problem: strings.TrimPrefix(err.Error(), path+": ")}
	if unreadable, ok := errors.AsType[*fs.PathError](err); ok && unreadable.Path == path {
		e.Problem = unreadable.Err.Error()
		if target, _ := os.Readlink(path); target != "" && errors.Is(err, fs.ErrNotExist) {
			e.Problem = "is a link to " + target + ", which does not exist"
		}
	} else if n, _ := fmt.Sscanf(e.Problem, "line %d", &e.Line); n == 1 {
		e.Problem = strings.TrimLeft(strings.TrimPrefix(e.Problem, fmt.Sprint("line ", e.Line)), ":, ")
	} else {
		_, _ = fmt.Sscanf(e.Problem, "invalid JSON at line %d", &e.Line) // any other error has no line
	}
	return []*FileError{e}
}

// listError collects errors that do not follow from each other.
type listError struct{ errs []error }

func (l *listError) Error() string { return l.errs[0].Error() }

// add ignores nil, and an error that the list has, since every step repeats an error in "defaults".
func (l *listError) add(errs ...error) {
	for _, err := range errs {
		isSame := func(known error) bool { return known.Error() == err.Error() }
		if nested, ok := errors.AsType[*listError](err); ok {
			l.add(nested.errs...)
		} else if err != nil && !l.isFull() && !slices.ContainsFunc(l.errs, isSame) {
			l.errs = append(l.errs, err)
		}
	}
}

func (l *listError) isFull() bool { return len(l.errs) >= maxErrors }

func (l *listError) orNil() error {
	if len(l.errs) == 0 {
		return nil
	}
	return l
}

// allEntries is [value.entries] for entries that do not depend on each other. It continues after an error.
func (v value) allEntries(f func(name, entry value) error) error {
	var list listError
	list.add(v.entries(func(name, entry value) error {
		if !list.isFull() {
			list.add(f(name, entry))
		}
		return nil
	}))
	return list.orNil()
}

// noteLines records the lines of an object's fields for [Config.LineOf].
func (c *Config) noteLines(v value) {
	_ = v.entries(func(name, _ value) error { // whoever reads the object reports its errors
		put(&c.lineOf, strings.TrimPrefix(v.path+"."+name.node.Value, "."), name.node.Line)
		return nil
	})
}

// LineOf returns the line of a field at the top of the file, or of "kinds.NAME". It is 0 if the file has no such field.
func (c *Config) LineOf(field string) int { return c.lineOf[field] }
