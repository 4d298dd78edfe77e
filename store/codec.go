package store

import "github.com/coppicehq/coppice/store/storetype"

// Codec encrypts the payloads of jobs.
type Codec = storetype.Codec

// WithCodec returns a store that encrypts what it inserts and edits. Its reads return payloads as they are stored, except
// [Store.ChildResults]. A nil codec disables encryption. The store of an engine.Client has the client's codec.
func (s *Store) WithCodec(codec Codec) *Store {
	return wrap(s.db.WithCodec(codec))
}
