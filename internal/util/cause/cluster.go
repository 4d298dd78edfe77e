package cause

import (
	"crypto/sha256"
	"encoding/hex"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// The setting of the clustering. TestGroupingAccuracyOnLoghub measures a change.
const (
	minVariants = 3 // texts that must differ in one word only, for that word to count as variable
	minContext  = 2 // constant words that they must share
	maxRounds   = 4 // each round masks at most one word of a text
)

// IDLength is the number of hexadecimal digits in an id.
const IDLength = 8

// ID returns the id for a key.
func ID(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:IDLength/2])
}

// Cluster is a set of texts with the same cause.
type Cluster struct {
	// ID depends only on the words that the members share, not on their number or order.
	ID      string
	Members []int // indexes of the texts, ascending

	// Parts lists the texts of the clusters that were merged into this one, by the ids that they would have on their own.
	Parts map[string][]int

	members []member
}

type member struct {
	index  int
	folded string
	shape  shape
}

func (c *Cluster) shape() shape { return c.members[0].shape }

// Group clusters error texts. The result, ordered by id, is the same for any order of the texts.
func Group(texts []string) []*Cluster {
	clusters := make([]*Cluster, len(texts))
	for i, text := range texts {
		folded := tree.FoldError(text)
		clusters[i] = &Cluster{Parts: map[string][]int{}, members: []member{{i, folded, parse(folded)}}}
	}
	clusters = mergeEqual(clusters)
	for round := 0; round < maxRounds && maskVariants(clusters); round++ {
		clusters = mergeEqual(clusters)
	}
	for _, c := range clusters {
		slices.SortFunc(c.members, func(a, b member) int { return a.index - b.index })
		for _, m := range c.members {
			c.Members = append(c.Members, m.index)
		}
	}
	return clusters
}

// mergeEqual merges the clusters that have the same shape, and sets their ids.
func mergeEqual(clusters []*Cluster) (out []*Cluster) {
	byKey := map[string]*Cluster{}
	for _, c := range clusters {
		key := c.shape().key()
		if first := byKey[key]; first != nil {
			first.members = append(first.members, c.members...)
			maps.Copy(first.Parts, c.Parts)
			continue
		}
		c.ID, byKey[key], out = ID(key), c, append(out, c)
	}
	slices.SortFunc(out, func(a, b *Cluster) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// surroundings identifies the words before and after a position, without adjacent variables.
type surroundings struct{ before, after uint64 }

// surroundings returns those of every word, in linear time.
func (s shape) surroundings() []surroundings {
	out := make([]surroundings, len(s))
	forward, backward := fnv.New64a(), fnv.New64a()
	for i := range s {
		j := len(s) - 1 - i
		out[i].before, out[j].after = forward.Sum64(), backward.Sum64()
		if s.isVariable(i - 1) {
			out[i].before = out[i-1].before
		}
		if s.isVariable(j + 1) {
			out[j].after = out[j+1].after
		}
		forward.Write([]byte(s[i].key + " "))
		backward.Write([]byte(s[j].key + " "))
	}
	return out
}

// maskVariants masks one word of each cluster that enough others differ from in that word only. It reports whether it
// masked any.
func maskVariants(clusters []*Cluster) (masked bool) {
	variants := map[surroundings]int{}
	hasVariable := map[surroundings]bool{}
	all := make([][]surroundings, len(clusters))
	for n, c := range clusters {
		s := c.shape()
		all[n] = s.surroundings()
		for i, at := range all[n] {
			if s.isVariable(i) {
				hasVariable[at] = true
				variants[at]++
			} else if !isOutcome(s[i].key) {
				variants[at]++
			}
		}
	}
	for n, c := range clusters {
		s, best, most := c.shape(), -1, 0
		for i, at := range all[n] {
			enough := variants[at] >= minVariants || hasVariable[at] && isIdentifier(s[i].key)
			if enough && variants[at] > most && !s.isVariable(i) && !isOutcome(s[i].key) {
				best, most = i, variants[at]
			}
		}
		if best < 0 || s.constants()-1 < minContext {
			continue
		}
		for i, m := range c.members {
			c.Parts[c.ID] = append(c.Parts[c.ID], m.index)
			c.members[i].shape = m.shape.mask(best)
		}
		masked = true
	}
	return masked
}

func (s shape) constants() (n int) {
	for i := range s {
		if !s.isVariable(i) {
			n++
		}
	}
	return n
}

// isIdentifier reports whether a word is written like a name, not like prose. One is enough to join texts that have a
// variable in its place.
func isIdentifier(text string) bool {
	return strings.ContainsAny(text, "_-.") || text[1:] != strings.ToLower(text[1:])
}

// outcomeWords say what went wrong, so they are never masked.
const outcomeWords = " aborted canceled cancelled closed conflict denied eof exceeded exhausted exists expired failed forbidden full" +
	" internal invalid killed locked missing not refused rejected reset terminated timeout unauthenticated unauthorized" +
	" unavailable unimplemented unknown unreachable unsupported "

// isOutcome also recognizes the names of error types and errno values, such as KeyError and ECONNRESET.
func isOutcome(text string) bool {
	return inList(outcomeWords, strings.ToLower(text)) || strings.HasSuffix(text, "Error") || strings.HasSuffix(text, "Exception") ||
		text[0] == 'E' && len(text) < 16 && strings.Trim(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == ""
}

// Template returns the folded text of the first member, with # for each part in which the members differ.
func (c *Cluster) Template() string {
	first := c.members[0]
	var out strings.Builder
	done := 0
	for i, w := range first.shape {
		text := first.folded[w.start:w.end]
		if w.key == variable && (strings.Count(text, variable) > 2 || slices.ContainsFunc(c.members, func(m member) bool {
			return m.folded[m.shape[i].start:m.shape[i].end] != text
		})) {
			opened, closed := unpaired(text)
			text = closed + variable + opened
		}
		out.WriteString(first.folded[done:w.start] + text)
		done = w.end
	}
	emptied := strings.NewReplacer("[]#", "#", "()#", "#", "{}#", "#", "<>#", "#", "#[]", "#", "#()", "#", "#{}", "#", "#<>", "#")
	return emptied.Replace(out.String() + first.folded[done:])
}

// unpaired returns the brackets that a text leaves open, and those that it closes without opening them.
func unpaired(text string) (opened, closed string) {
	for _, r := range text {
		switch isClosing := strings.ContainsRune(")]}>", r); {
		case strings.ContainsRune("([{<", r):
			opened += string(r)
		case isClosing && opened != "":
			opened = opened[:len(opened)-1]
		case isClosing:
			closed += string(r)
		}
	}
	return opened, closed
}
