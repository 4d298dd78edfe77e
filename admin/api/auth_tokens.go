package api

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/work"
	"github.com/coppicehq/coppice/internal/store/access/credentials"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
)

// tokenPrefix begins every token, so that secret scanners can find one. The id and the secret follow.
const tokenPrefix = "coppice_"

// tokenOwner is the kind of credential in the [Identity.Owner] of a stored token.
const tokenOwner = "token"

// ErrNoToken is wrapped by the error for a token that does not exist.
var ErrNoToken = credentials.ErrNoToken

// Token describes a bearer token, without its secret. Name, Role and Queues are its [Identity].
type Token struct {
	ID        int64
	Name      string
	Role      string
	Queues    []string // nil: all
	CreatedAt time.Time
	CreatedBy string
	ExpiresAt *time.Time // nil: never
	RevokedAt *time.Time // nil: it has not been revoked
	Active    bool       // it had neither expired nor been revoked when it was read
}

// Tokens manages the bearer tokens of one schema, and is the [Authenticator] that accepts them. Only their hashes are
// stored. A revocation applies to the next request on every server.
//
// A cluster keeps them on its home node. While a server cannot reach that node, it accepts only the tokens that registered
// workers are using, and only for their requests.
type Tokens struct {
	db    *pgdb.DB
	inUse *work.Tokens
}

// NewTokens returns the tokens of a schema. It performs no I/O.
func NewTokens(st *store.Store) *Tokens { return &Tokens{pgdb.Of(st), new(work.Tokens)} }

// Create creates a token and records that in the audit log. It returns the text to send as "Authorization: Bearer",
// which cannot be read again. A lifetime of zero means that the token does not expire. Names need not be unique, so that a
// token can be replaced without a gap.
func (t *Tokens) Create(ctx context.Context, by store.By, identity Identity, lifetime time.Duration) (Token, string, error) {
	if lifetime < 0 {
		return Token{}, "", errors.New("coppice: a token's lifetime must not be negative")
	}
	if err := errors.Join(by.Check(), identity.Check()); err != nil {
		return Token{}, "", err
	}
	secret := rand.Text()
	wanted := credentials.Token{Name: identity.Actor, Role: string(identity.Role), Queues: identity.Queues}
	token, err := cluster.CallHome(ctx, t.db, func(home *pgdb.DB) (credentials.Token, error) {
		return credentials.CreateToken(ctx, home, wanted, lifetime, hashSecret(secret), by)
	})
	if err != nil {
		return Token{}, "", err
	}
	return Token(token), fmt.Sprintf("%s%d_%s", tokenPrefix, token.ID, secret), nil
}

// List returns the active tokens, or with all set also the expired and revoked ones, oldest first.
func (t *Tokens) List(ctx context.Context, all bool) ([]Token, error) {
	tokens, err := cluster.CallHome(ctx, t.db, func(home *pgdb.DB) ([]credentials.Token, error) { return credentials.Tokens(ctx, home, all) })
	return pgdb.Column(tokens, func(token credentials.Token) Token { return Token(token) }), err
}

// Revoke ends a token and its sessions, and records that in the audit log. Its event streams end within about five
// seconds. It returns false if the token was revoked already. Errors: [ErrNoToken].
func (t *Tokens) Revoke(ctx context.Context, by store.By, id int64) (bool, error) {
	if err := by.Check(); err != nil {
		return false, err
	}
	return cluster.CallHome(ctx, t.db, func(home *pgdb.DB) (bool, error) { return credentials.RevokeToken(ctx, home, id, by) })
}

// Authenticate accepts an active token in the Authorization header.
func (t *Tokens) Authenticate(r *http.Request) (Identity, error) {
	text := bearerToken(r)
	if text == "" {
		return Identity{}, errNoCredentials
	}
	text, prefixed := strings.CutPrefix(text, tokenPrefix)
	number, secret, _ := strings.Cut(text, "_")
	id, err := strconv.ParseInt(number, 10, 64)
	if !prefixed || err != nil {
		return Identity{}, errUnknownToken
	}
	ctx := r.Context()
	read, err := cluster.CallHome(ctx, t.db, func(home *pgdb.DB) (work.Token, error) {
		token, hash, err := credentials.GetToken(ctx, home, id)
		return work.Token{Token: token, Hash: hash}, err
	})
	switch token, err := t.inUse.Recall(ctx, id, read, err); {
	case err != nil && !errors.Is(err, ErrNoToken):
		return Identity{}, err
	case !matchesHash(secret, token.Hash):
		return Identity{}, errUnknownToken
	case token.RevokedAt != nil:
		return Identity{}, unauthenticated("the token has been revoked")
	case !token.Active:
		return Identity{}, unauthenticated("the token has expired")
	default:
		t.inUse.Accepted(ctx, token)
		return Identity{Actor: token.Name, Role: Role(token.Role), Queues: token.Queues}.ownedBy(tokenOwner, strconv.FormatInt(id, 10)), nil
	}
}
