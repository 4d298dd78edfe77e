package api

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// session is the caller's identity and what the server serves.
type session struct {
	Actor   string   `json:"actor" doc:"The caller's name in the audit log."`
	Role    Role     `json:"role" enum:"viewer,operator,producer,admin,worker" doc:"The first of roles."`
	Roles   []Role   `json:"roles" doc:"All of the caller's roles, beginning with the most privileged."`
	Queues  []string `json:"queues" nullable:"true" doc:"The queues that the caller is limited to. Null means all."`
	Schema  string   `json:"schema" doc:"The PostgreSQL schema."`
	Version string   `json:"version" doc:"The server's release."`

	Encrypts   bool       `json:"encrypts" doc:"Whether the server encrypts args. An insert from SQL never does."`
	Cluster    bool       `json:"cluster,omitempty" doc:"Whether it serves a cluster, where inserts need a tenant."`
	CanSignOut bool       `json:"can_sign_out" doc:"Whether the caller has a session cookie."`
	Databases  []Database `json:"databases" doc:"The schemas between which the console can switch. Each has its own credentials."`
}

func (c *call) session(ctx context.Context) session {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	isCluster, _ := cluster.Is(ctx, pgdb.Of(c.server.config.Store)) // the rest needs no database
	databases := append([]Database{}, c.server.config.Databases...)
	roles := c.Role.ranked()
	return session{
		c.Actor, roles[0], roles, c.Queues, c.store.Schema(), view.NewBuild().Version,
		c.db.Cipher().Encrypts(), isCluster, hasSession(c.request), databases,
	}
}

func (s *server) sessionRoutes() {
	register(s, operation{
		ID: "getSession", Method: http.MethodGet, Path: "/session", Nodes: allNodes, Roles: everyone, Scoped: true,
		Summary: "Show the caller's actor, role and queues",
	}, func(ctx context.Context, c *call, _ *struct{}) (session, error) { return c.session(ctx), nil })
	s.signInRoutes()
	document := sync.OnceValues(OpenAPI)
	register(s, operation{
		ID: "getOpenAPI", Method: http.MethodGet, Path: "/openapi.json", Nodes: allNodes, Roles: everyone, Scoped: true,
		Summary: "Get this document",
	}, func(context.Context, *call, *struct{}) (json.RawMessage, error) { return document() })
}
