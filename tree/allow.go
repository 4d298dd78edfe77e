package tree

import (
	"fmt"
	"slices"
	"strings"
)

// Allow lists the findings that do not stop an action. Each must be named, because to allow one is to say something that Coppice cannot
// know. An action ignores the codes that it never finds.
//
//   - [FindingUndecided]: the once-only work of the selected dead letters has not happened, so it may run.
//   - [FindingAbsentInput]: a step may run without an input.
//   - [FindingPlaintext]: a command may store payloads without keys, although the queue's recent jobs are encrypted.
type Allow []FindingCode

// Has reports whether a lists the code.
func (a Allow) Has(code FindingCode) bool { return slices.Contains(a, code) }

// Check returns an error, which lists the known codes, if a has any other.
func (a Allow) Check() error {
	known := Allow{FindingAbsentInput, FindingPlaintext, FindingUndecided}
	for _, code := range a {
		if !known.Has(code) {
			return fmt.Errorf("coppice: cannot allow %q; the codes that can be allowed are %s", code, known)
		}
	}
	return nil
}

// String returns the codes, separated by commas.
func (a Allow) String() string {
	codes := make([]string, len(a))
	for i, code := range a {
		codes[i] = string(code)
	}
	return strings.Join(codes, ", ")
}
