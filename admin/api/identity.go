package api

import (
	"cmp"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strings"
)

// Role decides which operations a caller may use. The OpenAPI document lists the roles of each as x-roles. Several
// roles can be joined with commas, as in "worker,producer".
type Role string

// The roles.
const (
	RoleViewer   Role = "viewer"   // reads
	RoleOperator Role = "operator" // also acts on jobs, trees, dead letters, queues, limits and schedules
	RoleProducer Role = "producer" // inserts jobs and trees, and reads outcomes
	RoleWorker   Role = "worker"   // only runs jobs, as a remote worker
	RoleAdmin    Role = "admin"    // does everything, including changes to retention, hiding and the definitions of schedules
)

// Identity is the caller of a request.
type Identity struct {
	// Actor names the caller in the audit log, in 1 to [store.MaxActorBytes] bytes.
	Actor string
	// Role is one of the roles, or several joined with commas.
	Role Role
	// Queues limits the caller to these queues, and to trees that are entirely within them. Nil means all queues, and
	// an empty list none.
	Queues []string
	// Owner tells apart callers with the same Actor. Idempotency keys belong to it, as do the bulk operations of a caller that
	// is limited to queues. If it is empty, the authenticators of this package use the token, key or user, and otherwise it
	// is the Actor. [Tokens.Create] ignores it.
	Owner string
}

// ownedBy returns the identity with a default owner: the credential of this kind and name.
func (id Identity) ownedBy(kind, name string) Identity {
	id.Owner = cmp.Or(id.Owner, kind+":"+name)
	return id
}

// owner returns the owner as it is stored.
func (id Identity) owner() string {
	return hex.EncodeToString(hashSecret(id.ownedBy("actor", id.Actor).Owner))
}

// Authenticator identifies the caller of a request. It must be safe for concurrent use.
type Authenticator interface {
	// Authenticate is called before the request is parsed. It may read the body if it replaces it with a copy. An error
	// gets status 401, unless it is a failure of the database. Its text is sent to the client only if it
	// wraps [ErrUnauthenticated]. For an event stream it is called again every five seconds, and the stream ends if the
	// decision changes. It is also called again, without the body, before a claim that has waited gets jobs.
	// For a browser's session, the request has the bearer token that signed in.
	Authenticate(r *http.Request) (Identity, error)
}

// AuthenticatorFunc adapts a function to an [Authenticator].
type AuthenticatorFunc func(r *http.Request) (Identity, error)

// Authenticate calls f.
func (f AuthenticatorFunc) Authenticate(r *http.Request) (Identity, error) { return f(r) }

// ErrUnauthenticated is returned or wrapped by an [Authenticator] if the credentials are missing or invalid.
var ErrUnauthenticated = errors.New("authentication failed")

// roleSet is the roles that may call an operation.
type roleSet uint8

const (
	admins    roleSet = 1
	operators         = admins | 2
	readers           = operators | 4
	producers         = admins | 8
	workers           = admins | 16
	everyone          = readers | producers | workers
)

// list returns the roles in the set.
func (s roleSet) list() (roles []Role) {
	for i, role := range []Role{RoleAdmin, RoleOperator, RoleViewer, RoleProducer, RoleWorker} {
		if s&(1<<i) != 0 {
			roles = append(roles, role)
		}
	}
	return roles
}

// allows reports whether one of the caller's roles is in the set.
func (s roleSet) allows(r Role) bool {
	return slices.ContainsFunc(r.parts(), func(part Role) bool { return slices.Contains(s.list(), part) })
}

// parts returns the roles that r joins.
func (r Role) parts() (roles []Role) {
	for part := range strings.SplitSeq(string(r), ",") {
		roles = append(roles, Role(part))
	}
	return roles
}

// ranked returns the valid parts of r, in the order of [Roles].
func (r Role) ranked() []Role {
	return slices.DeleteFunc(Roles(), func(role Role) bool { return !slices.Contains(r.parts(), role) })
}
