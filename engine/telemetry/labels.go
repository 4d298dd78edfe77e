package telemetry

import (
	"maps"
	"strings"
)

// queueKind is a kind in one of its queues.
type queueKind struct{ queue, kind string }

// labeler bounds the label values of queues and kinds: the first ones keep their names, and the rest become [Overflow]. It is
// not safe for concurrent use.
type labeler struct {
	maxQueues, maxKinds int
	queues              map[string]string
	kinds               map[queueKind]string
}

func newLabeler(config Config) *labeler {
	return &labeler{maxQueues: config.MaxQueues, maxKinds: config.MaxKinds, queues: map[string]string{}, kinds: map[queueKind]string{}}
}

func (l *labeler) queue(name string) string { return admit(l.queues, l.maxQueues, name, name) }

func (l *labeler) kind(queue, kind string) queueKind {
	queue = l.queue(queue)
	return queueKind{queue, admit(l.kinds, l.maxKinds, queueKind{queue, kind}, kind)}
}

// kindSet returns the distinct labels of kinds.
func (l *labeler) kindSet(kinds []queueKind) map[queueKind]bool {
	set := map[queueKind]bool{}
	for _, k := range kinds {
		set[l.kind(k.queue, k.kind)] = true
	}
	return set
}

func (l *labeler) clone() *labeler {
	return &labeler{l.maxQueues, l.maxKinds, maps.Clone(l.queues), maps.Clone(l.kinds)}
}

// admit returns the label of a key, and adds it if there is room. A name that was written with SQL may not be UTF-8, which
// would fail the whole scrape.
func admit[K comparable](labels map[K]string, limit int, key K, name string) string {
	label, ok := labels[key]
	switch {
	case ok:
	case len(labels) >= limit:
		label = Overflow
	default:
		label = strings.ToValidUTF8(name, "\uFFFD")
		labels[key] = label
	}
	return label
}
