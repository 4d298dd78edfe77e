package api

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
)

// Errors of the authenticators in this package.
var (
	errNoCredentials = unauthenticated("no credentials")
	errUnknownToken  = unauthenticated("unknown token")
)

// unauthenticated returns an error whose text the client may see.
func unauthenticated(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUnauthenticated, fmt.Sprintf(format, args...))
}

// Roles returns all roles, beginning with the most privileged.
func Roles() []Role { return everyone.list() }

func (r Role) check() error {
	if slices.ContainsFunc(r.parts(), func(part Role) bool { return !slices.Contains(Roles(), part) }) {
		return fmt.Errorf("coppice: invalid role %q: expected viewer, operator, producer, worker or admin", r)
	}
	return nil
}

// maxIdentityQueues bounds the queues of one credential.
const maxIdentityQueues = 100

// Check returns an error unless the identity has a valid actor and role, and either nil or 1 to 100 valid queues.
func (id Identity) Check() error {
	if err := (store.By{Actor: id.Actor}).Check(); err != nil || strings.TrimSpace(id.Actor) == "" {
		return fmt.Errorf("coppice: invalid name: expected 1 to %d bytes of text", store.MaxActorBytes)
	}
	if id.Queues != nil && len(id.Queues) == 0 || len(id.Queues) > maxIdentityQueues {
		return fmt.Errorf("coppice: %d queues: expected 1 to %d, or no list for all queues", len(id.Queues), maxIdentityQueues)
	}
	for _, queue := range id.Queues {
		if err := validate.Queue(queue); err != nil {
			return fmt.Errorf("coppice: queue %w", err)
		}
	}
	return id.Role.check()
}

// chain is the authenticator that [Chain] returns.
type chain []Authenticator

// Chain returns an authenticator that asks each of the given ones in turn, and returns the first identity. If all refuse,
// it returns the most specific error. Without any, it refuses every request.
func Chain(authenticators ...Authenticator) Authenticator { return chain(slices.Clone(authenticators)) }

// Authenticate implements [Authenticator].
func (c chain) Authenticate(r *http.Request) (Identity, error) {
	refusal := errNoCredentials
	for _, a := range c {
		identity, err := a.Authenticate(r)
		if err == nil {
			return identity, nil
		}
		if specificity(err) > specificity(refusal) {
			refusal = err
		}
	}
	return Identity{}, refusal
}

// specificity ranks refusals. A failure to check outranks all, so that an outage is not reported as a bad token.
func specificity(err error) int {
	switch {
	case errors.Is(err, errNoCredentials):
		return 0
	case errors.Is(err, errUnknownToken):
		return 1
	case errors.Is(err, ErrUnauthenticated):
		return 2
	}
	return 3
}

// MinSecretLength is the least length of a static token and of a signing key, in bytes.
const MinSecretLength = 32

// StaticToken returns an authenticator that accepts one bearer token, of at least [MinSecretLength] printable ASCII
// characters without spaces. It needs no database.
func StaticToken(token string, identity Identity) (Authenticator, error) {
	if len(token) < MinSecretLength || strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return nil, fmt.Errorf("coppice: a token needs at least %d ASCII characters and no spaces; generate one with: openssl rand -hex 32",
			MinSecretLength)
	}
	if err := identity.Check(); err != nil {
		return nil, err
	}
	hash := hashSecret(token)
	return staticToken{hash, identity.ownedBy("static", hex.EncodeToString(hash))}, nil
}

// staticToken is the authenticator that [StaticToken] returns.
type staticToken struct {
	hash     []byte
	identity Identity
}

// Authenticate implements [Authenticator].
func (t staticToken) Authenticate(r *http.Request) (Identity, error) {
	switch given := bearerToken(r); {
	case given == "":
		return Identity{}, errNoCredentials
	case !matchesHash(given, t.hash):
		return Identity{}, errUnknownToken
	}
	return t.identity, nil
}

// unguessable returns the parts of an authenticator whose tokens are known to be too long to guess.
func unguessable(a Authenticator) (parts chain) {
	switch a := a.(type) {
	case *Tokens, staticToken:
		return chain{a}
	case chain:
		for _, part := range a {
			parts = append(parts, unguessable(part)...)
		}
	}
	return parts
}

// bearerToken returns the token in the Authorization header, or "".
func bearerToken(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// hashSecret needs no salt or stretching, because only random secrets are stored.
func hashSecret(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// matchesHash compares in constant time. Nothing matches a nil hash.
func matchesHash(secret string, hash []byte) bool {
	return subtle.ConstantTimeCompare(hashSecret(secret), hash) == 1
}

// identify calls the authenticator: within the limit on failures for a bearer token, and with the token that signed in
// for a session.
func (s *server) identify(r *http.Request) (Identity, error) {
	if token := bearerToken(r); token != "" {
		if !s.failures.begin(r.RemoteAddr, token, time.Now()) {
			switch _, err := unguessable(s.config.Authenticator).Authenticate(r); { // the address may be a proxy's
			case errors.Is(err, ErrUnauthenticated):
				return Identity{}, problemTooMany.errorf("too many invalid tokens from this address; try again in a minute")
			case err != nil:
				return Identity{}, err
			}
		}
		identity, err := s.config.Authenticator.Authenticate(r)
		s.failures.end(r.RemoteAddr, token, err)
		return identity, err
	}
	token, err := s.sessionToken(r)
	if err != nil {
		return Identity{}, err
	}
	if token != "" {
		signedIn := r.Clone(r.Context())
		signedIn.Header.Set("Authorization", "Bearer "+token)
		identity, err := s.config.Authenticator.Authenticate(signedIn)
		if r.Body = signedIn.Body; !errors.Is(err, ErrUnauthenticated) {
			return identity, err
		}
	}
	return s.config.Authenticator.Authenticate(r)
}

// recheckInterval is how often the credentials of an event stream are checked again.
const recheckInterval = 5 * time.Second

// recheckKey marks the context of a request that has been accepted before.
type recheckKey struct{}

// stillAuthenticated reports whether a request that has been accepted still yields the same identity.
func (s *server) stillAuthenticated(ctx context.Context, r *http.Request, identity Identity) bool {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, recheckKey{}, true), s.config.Timeout)
	defer cancel()
	defer func() { _ = recover() }() // outside a handler, a panicking authenticator would end the process
	r = r.Clone(ctx)
	r.Body = http.NoBody
	current, err := s.identify(r)
	return err == nil && reflect.DeepEqual(current, identity)
}

// checkNotRevoked refuses a request whose stored token has ended while the request waited. Other authenticators are not
// asked again, because they may accept a request only once.
func (s *server) checkNotRevoked(ctx context.Context, r *http.Request, identity Identity) (err error) {
	if strings.HasPrefix(identity.Owner, tokenOwner+":") {
		r = r.Clone(context.WithValue(ctx, recheckKey{}, true))
		r.Body = http.NoBody
		_, err = s.authenticate(r)
	}
	return err
}

// whileAuthenticated returns a context that ends with ctx, or when the request no longer yields the same identity.
func (s *server) whileAuthenticated(ctx context.Context, r *http.Request, identity Identity) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	r = r.Clone(ctx)
	go func() {
		defer cancel()
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(s.recheck):
				if !s.stillAuthenticated(ctx, r, identity) {
					return
				}
			}
		}
	}()
	return ctx, cancel
}
