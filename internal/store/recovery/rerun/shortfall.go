package rerun

import (
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

// Fails reports whether a refusal leaves work undone that nobody has decided against, and so fails a bulk rerun.
//
// Suppose that a script reruns 40 trees, is interrupted, and starts again. The 25 trees that it has already rerun must not fail it, nor
// must a night that someone gave up. A tree whose rerun was cancelled halfway must, because its data is still wrong.
func Fails(because deadletter.RefusedBecause) bool {
	switch because {
	case deadletter.RefusedRerun, deadletter.RefusedRerunBefore: // another run has taken its place
		return false
	case deadletter.RefusedDismissed, deadletter.RefusedGivenUp: // a person has said no
		return false
	}
	return true
}

// Shortfall counts the refused trees that fail a bulk rerun, or returns "".
func Shortfall(refusedBy map[deadletter.RefusedBecause]int64) string {
	var trees int64
	var codes []string
	for _, because := range slices.Sorted(maps.Keys(refusedBy)) {
		if refusedBy[because] > 0 && Fails(because) {
			trees += refusedBy[because]
			codes = append(codes, string(because))
		}
	}
	if trees == 0 {
		return ""
	}
	return "it refused " + human.Plural(trees, "tree") + " (" + strings.Join(codes, ", ") + ")"
}
