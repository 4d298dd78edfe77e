package engine

import (
	"fmt"
	"slices"
)

// maxChain bounds the walk through an error's chain: a chain that refers to itself must not hang a worker.
const maxChain = 1_000

// walk visits at most maxChain errors of err's chain until visit returns true, and reports whether it did.
func walk(err error, visit func(error) bool) bool {
	left := maxChain
	var step func(error) bool
	step = func(e error) bool {
		for e != nil && left > 0 {
			left--
			if visit(e) {
				return true
			}
			many, one := unwrap(e)
			for _, inner := range many {
				if step(inner) {
					return true
				}
			}
			e = one
		}
		return false
	}
	return step(err)
}

// covered reports whether every branch of err's chain leads to an error that matches. It visits at most maxChain errors.
func covered(err error, matches func(error) bool) bool {
	left := maxChain
	var isOpen func(error) bool
	isOpen = func(e error) bool {
		for ; e != nil && left > 0; left-- {
			if matches(e) {
				return false
			}
			many, one := unwrap(e)
			if len(many) > 0 {
				left--
				return slices.ContainsFunc(many, isOpen)
			}
			e = one
		}
		return true
	}
	return !isOpen(err)
}

// unwrap returns the error or errors that err wraps, or nothing if its Unwrap method panics. Chains come from user code
// and are walked after the handler has ended, where nothing else would recover a panic.
func unwrap(err error) (many []error, one error) {
	defer func() {
		if recover() != nil {
			many, one = nil, nil
		}
	}()
	switch w := err.(type) { //nolint:errorlint // this is the unwrapping itself
	case interface{ Unwrap() error }:
		return nil, w.Unwrap()
	case interface{ Unwrap() []error }:
		return w.Unwrap(), nil
	}
	return nil, nil
}

// find returns the first error of type *T in err's chain, or nil. The search is depth first: outer errors before inner
// ones, and joined errors from left to right. Unlike errors.As, it ends even if the chain refers to itself.
func find[T any](err error) (found *T) {
	walk(err, func(e error) bool {
		found, _ = any(e).(*T)
		return found != nil
	})
	return found
}

// errorText returns err.Error(), tolerating a nil error and a panic.
func errorText(err error) (text string) {
	if err == nil {
		return ""
	}
	defer func() {
		if p := recover(); p != nil {
			text = fmt.Sprintf("%T (its Error method panicked)", err)
		}
	}()
	return err.Error()
}
