package product

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"

	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/store"
)

// rotatingKeys is a codec whose keyring can be replaced, as by a deployment.
type rotatingKeys struct {
	*encryption.Keyring
	newest int
}

// use installs the keys with these numbers. The first encrypts.
func (k *rotatingKeys) use(numbers ...int) (err error) {
	k.newest = numbers[0]
	k.Keyring, err = encryption.NewKeyring(mapped(numbers, numberedKey)...)
	return err
}

func numberedKey(n int) encryption.Key {
	id := fmt.Sprint("key-", n)
	secret := sha256.Sum256([]byte(id))
	return encryption.Key{ID: id, Secret: secret[:]}
}

// variable returns the newest key as the command reads it from its environment.
func (k *rotatingKeys) variable() string {
	key := numberedKey(k.newest)
	return key.ID + ":" + base64.StdEncoding.EncodeToString(key.Secret)
}

// Encryption applies to half of the systems. No value is stored as plaintext, and none needs the old key after a rotation.
func (s features) Encryption() feature {
	encrypted := func(*job) bool { return s.keys != nil }
	plaintext := regexp.MustCompile(`"v[0-9]+[ab]?\\?"`)
	inspect := func() {
		for _, j := range s.where(encrypted) {
			row, err := s.store.Job(s.ctx(), j.id)
			if errors.Is(err, store.ErrNotFound) {
				continue
			}
			s.check(nil, err)
			if stored := bytes.Join([][]byte{row.Args, row.Result, row.Checkpoint, row.Meta}, nil); plaintext.Match(stored) {
				s.violatef("%v is stored as plaintext: %s", j, stored)
			}
		}
	}
	return feature{
		always: true,
		actions: []action{{"rotate the key", 1, s.onAny(encrypted, atMost(1, func(*job) bool {
			inspect()
			s.logf("rotate the key, and drop the old one")
			s.check(nil, s.keys.use(s.keys.newest+1, s.keys.newest))
			s.check(encryption.Reencrypt(s.ctx(), s.store, operator()))
			s.check(nil, s.keys.use(s.keys.newest))
			return true
		}))}},
		windDown: inspect,
	}
}
