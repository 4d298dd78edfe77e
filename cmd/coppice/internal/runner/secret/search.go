package secret

import (
	"bytes"
	"cmp"
	"strings"
)

// An encoder may escape any choice of characters, so the forms of a secret cannot be listed. Instead, the search walks a trie of the
// plain texts, and reads each possible escape both as it is and decoded.

// node is a prefix of one or more texts.
type node struct {
	labels   []byte
	children []*node // for each label
	depth    int
	isSpace  bool   // the prefix ends with a space, which matches any run of white space
	reveals  bool   // the prefix is masked even if the rest does not follow
	wraps    bool   // a line break may follow the prefix
	name     string // of the variable, if a text that refuses a result ends here
}

// child returns the node after a byte, or nil.
func (n *node) child(c byte) *node {
	if isSpace(c) {
		if n.isSpace {
			return n
		}
		c = ' '
	}
	for i, label := range n.labels {
		if label == c {
			return n.children[i]
		}
	}
	return nil
}

func isSpace(c byte) bool { return c == ' ' || (c >= '\t' && c <= '\r') }

// index has the texts of all secrets. It never changes.
type index struct {
	root  node
	pairs [256][256 / 8]byte // a bit for each two bytes with which a match can begin
}

// newIndex returns the index of declared and of guessed variables.
func newIndex(variables, guessed []string) *index {
	x := &index{}
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		for text, refuses := range partsOf(value) {
			if end := x.add(text, refuses); refuses && name != "" {
				end.name = name
			}
		}
	}
	for _, variable := range guessed {
		for text, isWhole := range guessedParts(variable) {
			x.add(text, isWhole)
		}
	}
	for first := range 256 {
		n := x.root.child(byte(first))
		for second := range 256 {
			if beginsEscape(byte(first)) || (n != nil && (isSpecial(byte(second)) || n.child(byte(second)) != nil)) {
				x.pairs[first][second/8] |= 1 << (second % 8)
			}
		}
	}
	return x
}

// add returns the node at which a text ends.
func (x *index) add(text string, isWhole bool) *node {
	// A program may print only the start of a token. That of a URL, a path or a document also begins ordinary texts.
	isToken := !strings.Contains(text, "://") && !strings.Contains(text, " ") && !strings.ContainsAny(text[:1], "/{[")
	n := &x.root
	for _, c := range []byte(text) {
		next := n.child(c)
		if next == nil {
			next = &node{depth: n.depth + 1, isSpace: c == ' '}
			n.labels = append(n.labels, c)
			n.children = append(n.children, next)
		}
		n = next
		n.reveals = n.reveals || (isToken && n.depth > distinctiveBytes)
		// A writer holds back a line that ends with such a prefix, so it must be long enough to be rare.
		n.wraps = n.wraps || (isToken && isWhole && len(text) >= minFragmentBytes && n.depth >= MinBytes)
	}
	n.reveals = true
	return n
}

const (
	// maxGrowth limits the length of a match, for each byte of the secret. Endless padding thus cannot make a writer hold a stream.
	maxGrowth = 64
	// cheapBranches is how often a walk may branch before it records its states, without which it could take exponential time.
	cheapBranches = 16
)

// search looks for secrets in one text.
type search struct {
	index *index
	text  []byte
	match
}

// match is what begins at one position.
type match struct {
	start     int
	end       int    // of what must be masked; 0: nothing
	name      string // of the variable, if a whole secret is there
	open      bool   // more text could complete a secret
	openDepth int    // how many bytes of that secret the text has

	branches int
	visited  map[state]bool
}

type state struct {
	node     *node
	position int
}

// next finds the first position, from a given one, at which a secret begins or may begin.
func (s *search) next(from int) bool {
	text := s.text
	for i := from; i < len(text); i++ {
		if i+1 < len(text) && s.index.pairs[text[i]][text[i+1]/8]&(1<<(text[i+1]%8)) == 0 {
			continue
		}
		s.match = match{start: i}
		s.walk(&s.index.root, i)
		if s.end > 0 || s.open {
			return true
		}
	}
	return false
}

// walk continues a match that has reached n before position i.
func (s *search) walk(n *node, i int) {
	for n != nil && len(n.children) > 0 && i-s.start <= maxGrowth*n.depth {
		if i == len(s.text) {
			s.runOut(n)
			return
		}
		if isSpecial(s.text[i]) {
			if s.wasAt(state{n, i}) {
				return
			}
			s.walkDecoded(n, i)
		}
		if n.wraps && (s.text[i] == '\n' || s.text[i] == '\r') {
			s.walk(n, len(s.text)-len(bytes.TrimLeft(s.text[i:], "\r\n\t ")))
		}
		n = n.child(s.text[i])
		i++
		s.arrive(n, i)
	}
}

// walkDecoded continues a match with each meaning of the escape at position i.
func (s *search) walkDecoded(n *node, i int) {
	cut := decode(s.text[i:], func(meaning string, length int) {
		next := n
		for k := 0; k < len(meaning) && next != nil; k++ {
			next = next.child(meaning[k])
			s.arrive(next, i+length)
		}
		s.walk(next, i+length)
	})
	if cut {
		s.runOut(n)
	}
}

func (s *search) arrive(n *node, end int) {
	if n != nil && n.reveals {
		s.end = max(s.end, end)
		s.name = cmp.Or(n.name, s.name)
	}
}

func (s *search) runOut(n *node) {
	s.open = true
	s.openDepth = max(s.openDepth, n.depth)
}

func (s *search) wasAt(at state) bool {
	s.branches++
	if s.branches <= cheapBranches {
		return false
	}
	if s.visited == nil {
		s.visited = map[state]bool{}
	}
	was := s.visited[at]
	s.visited[at] = true
	return was
}
