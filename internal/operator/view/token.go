package view

import (
	"time"

	"github.com/coppicehq/coppice/internal/store/access/credentials"
)

// Token is a bearer token of the HTTP API.
type Token struct {
	ID        int64      `json:"id"`
	Name      string     `json:"name"`
	Role      string     `json:"role"`
	Queues    []string   `json:"queues,omitempty"` // absent: all
	State     string     `json:"state"`            // active, expired or revoked
	CreatedAt time.Time  `json:"created_at"`
	CreatedBy string     `json:"created_by"`
	ExpiresAt *time.Time `json:"expires_at,omitempty"`
	RevokedAt *time.Time `json:"revoked_at,omitempty"`
	Token     string     `json:"token,omitempty"` // the secret; only when it is created
}

// TokenRevocation is the result of revoking a token.
type TokenRevocation struct {
	ID      int64 `json:"id"`
	Changed bool  `json:"changed"` // false: it was revoked already
}

// NewToken returns the view of a token.
func NewToken(t credentials.Token) Token {
	state := "active"
	if t.RevokedAt != nil {
		state = "revoked"
	} else if !t.Active {
		state = "expired"
	}
	return Token{t.ID, t.Name, t.Role, t.Queues, state, t.CreatedAt, t.CreatedBy, t.ExpiresAt, t.RevokedAt, ""}
}
