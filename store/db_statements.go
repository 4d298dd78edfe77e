package store

import (
	"slices"
	"strconv"
	"strings"
	"sync"
)

// maxCachedStatements bounds a statementCache, because filters build statements at run time.
const maxCachedStatements = 1024

// statementCache expands the placeholders of statements and keeps the results.
type statementCache struct {
	placeholders []string // pairs of a placeholder and its SQL
	replacer     *strings.Replacer

	mu       sync.RWMutex // protects following field
	expanded map[string]string
}

func newStatementCache(quotedSchema string, redact bool) *statementCache {
	regclass := func(name string) string { return quoteLiteral(quotedSchema+"."+name) + "::regclass" }
	pairs := []string{
		"{s}", quotedSchema,
		"{seq}", regclass("job_ids"),
		"{workers}", regclass("worker_ids"),
		"{history}", regclass("history"),
		"{redact}", strconv.FormatBool(redact),
	}
	return &statementCache{placeholders: pairs, replacer: strings.NewReplacer(pairs...), expanded: map[string]string{}}
}

// sql expands a statement's placeholders. {s} is the schema. {seq} and {workers} are the job and worker id sequences and
// {history} is the history table, each as a regclass. {redact} is whether the store redacts the data that queues hide.
// The result is cached, so that a repeated call does not allocate.
func (s *Store) sql(text string) string {
	c := s.statements
	c.mu.RLock()
	expanded, ok := c.expanded[text]
	c.mu.RUnlock()
	if ok {
		return expanded
	}
	expanded = c.replacer.Replace(text)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.expanded) >= maxCachedStatements {
		clear(c.expanded) // the statements in regular use soon return
	}
	c.expanded[text] = expanded
	return expanded
}

// sqlWith is sql with further pairs of a placeholder and its SQL, and without the cache. It expands all in one pass,
// since a schema's name may look like a placeholder.
func (s *Store) sqlWith(text string, pairs ...string) string {
	return strings.NewReplacer(slices.Concat(s.statements.placeholders, pairs)...).Replace(text)
}

// quoteLiteral returns text as an SQL string.
func quoteLiteral(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
