// Package encryption encrypts the args, results, checkpoints and step results of jobs with AES-256-GCM.
//
// Give a [Keyring] to every client, as engine.ClientConfig.Codec. docs/reference/encryption.md describes what is encrypted, how to
// turn encryption on in a running system, and how to rotate keys.
package encryption

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/store"
)

// KeySize is the length of a key's secret in bytes.
const KeySize = 32

// saltSize is the length of the random prefix from which a value's own key is derived.
const saltSize = 16

// Key is one key of a [Keyring].
type Key struct {
	// ID is stored with every value that the key encrypts: 1 to 128 letters, digits, ".", "_", "/" or "-". Never give
	// the same id to another secret.
	ID string
	// Secret is [KeySize] random bytes.
	Secret []byte
}

// Keyring is a codec that encrypts with its first key, and decrypts with any. It is safe for concurrent use.
//
// Each value is encrypted with a key of its own, derived with HKDF-SHA256 from the secret and a random salt. GCM's limit
// of 2^32 messages for one key, which a busy queue could reach in a day, therefore does not apply.
type Keyring struct {
	first string
	// The functions hold the secrets, so that printing a keyring, or a configuration that has one, does not show them.
	derive map[string]func(salt []byte) ([]byte, error)
}

// NewKeyring returns a keyring with copies of the keys. It needs at least one, and their ids must differ.
func NewKeyring(keys ...Key) (*Keyring, error) {
	if len(keys) == 0 {
		return nil, errors.New("coppice: a keyring needs at least one key")
	}
	k := &Keyring{first: keys[0].ID, derive: make(map[string]func([]byte) ([]byte, error), len(keys))}
	for i, key := range keys {
		err := payload.CheckKeyID(key.ID)
		switch {
		case err != nil:
		case len(key.Secret) != KeySize:
			err = fmt.Errorf("the secret has %d bytes; expected %d", len(key.Secret), KeySize)
		case k.derive[key.ID] != nil:
			err = fmt.Errorf("an earlier key has the id %q", key.ID)
		}
		if err != nil {
			return nil, fmt.Errorf("coppice: encryption key %d: %w", i+1, err)
		}
		secret := slices.Clone(key.Secret)
		k.derive[key.ID] = func(salt []byte) ([]byte, error) { return hkdf.Expand(sha256.New, secret, string(salt), KeySize) }
	}
	return k, nil
}

// ParseKeyring reads keys in the form ID:SECRET, separated by commas or white space, with each secret in base64.
// "coppice encryption keygen" prints such a key. Errors never quote a secret.
func ParseKeyring(text string) (*Keyring, error) {
	var keys []Key
	for i, entry := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		id, encoded, found := strings.Cut(entry, ":")
		secret, err := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(encoded, "=")))
		if !found || err != nil {
			return nil, fmt.Errorf("coppice: encryption key %d: expected ID:SECRET, with the secret in base64", i+1)
		}
		keys = append(keys, Key{ID: id, Secret: secret})
	}
	return NewKeyring(keys...)
}

// Encrypt implements [store.Codec].
func (k *Keyring) Encrypt(plaintext, additionalData []byte) (keyID string, ciphertext []byte, err error) {
	var salt [saltSize]byte
	rand.Read(salt[:])
	gcm, err := k.gcm(k.first, salt[:])
	if err != nil {
		return "", nil, err
	}
	ciphertext = append(make([]byte, 0, saltSize+len(plaintext)+gcm.Overhead()), salt[:]...)
	return k.first, gcm.Seal(ciphertext, nil, plaintext, additionalData), nil //nolint:gosec // this AEAD generates its own nonces
}

// Decrypt implements [store.Codec].
func (k *Keyring) Decrypt(keyID string, ciphertext, additionalData []byte) (plaintext []byte, err error) {
	if len(ciphertext) < saltSize {
		return nil, errAuthentication
	}
	gcm, err := k.gcm(keyID, ciphertext[:saltSize])
	if err != nil {
		return nil, err
	}
	if plaintext, err = gcm.Open(nil, nil, ciphertext[saltSize:], additionalData); err != nil {
		return nil, errAuthentication
	}
	return plaintext, nil
}

var errAuthentication = errors.New("the secret is wrong, or the value is damaged or belongs to another kind or field")

func (k *Keyring) gcm(keyID string, salt []byte) (cipher.AEAD, error) {
	if k == nil || k.derive[keyID] == nil {
		return nil, errors.New("the keyring does not have the key")
	}
	key, err := k.derive[keyID](salt)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// DecryptOnly returns a codec that reads encrypted payloads, but with which new ones are stored as plaintext. Deploy it
// everywhere before any program starts to encrypt, and when you turn encryption off.
func DecryptOnly(codec store.Codec) store.Codec {
	if codec == nil {
		return nil
	}
	return payload.DecryptOnly{Codec: codec}
}
