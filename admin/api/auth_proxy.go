package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// DefaultUserHeader is the header in which a proxy names the user, unless [ProxyConfig] says otherwise.
const DefaultUserHeader = "X-Forwarded-User"

// ProxyConfig describes a reverse proxy that authenticates users. It must overwrite or remove the headers named here in
// every request that it forwards.
type ProxyConfig struct {
	// Networks holds the addresses from which the proxy connects. Required. Only the connection's peer is compared, so
	// no middleware may replace the request's RemoteAddr with the value of a header.
	Networks []netip.Prefix
	// UserHeader has the actor. Empty means [DefaultUserHeader].
	UserHeader string
	// GroupsHeader has the user's groups, separated by commas. It is required with Groups, and has no default.
	GroupsHeader string
	// Groups gives roles to groups. A user with several gets the first in the order of [Roles].
	Groups map[string]Role
	// Role is the role of users who are in none of Groups. Empty means that they are refused.
	Role Role
}

// TrustedProxy returns an authenticator that takes the caller's identity from the headers of a proxy.
func TrustedProxy(config ProxyConfig) (Authenticator, error) {
	config.UserHeader = cmp.Or(config.UserHeader, DefaultUserHeader)
	if err := config.check(); err != nil {
		return nil, err
	}
	return AuthenticatorFunc(config.authenticate), nil
}

func (c ProxyConfig) check() error {
	switch {
	case len(c.Networks) == 0:
		return errors.New("coppice: a trusted proxy needs at least one address")
	case c.Role == "" && len(c.Groups) == 0:
		return errors.New("coppice: a trusted proxy needs a role for its users, or for their groups")
	case (c.GroupsHeader == "") != (len(c.Groups) == 0):
		return errors.New("coppice: a trusted proxy needs both a header for groups and their roles, or neither")
	}
	for _, network := range c.Networks {
		if network.Bits() <= 0 {
			return fmt.Errorf("coppice: cannot trust %s: expected the address or network of the proxy", network)
		}
	}
	for group, role := range c.Groups {
		if group == "" {
			return errors.New("coppice: a group's name is empty")
		}
		if err := role.check(); err != nil {
			return err
		}
	}
	return cmp.Or(c.Role, RoleViewer).check()
}

func (c ProxyConfig) authenticate(r *http.Request) (Identity, error) {
	users, peer := r.Header.Values(c.UserHeader), peerAddr(r.RemoteAddr)
	switch {
	case len(users) == 0:
		return Identity{}, errNoCredentials
	case !slices.ContainsFunc(c.Networks, func(network netip.Prefix) bool { return network.Contains(peer) }):
		return Identity{}, unauthenticated("%s is not a trusted proxy", peer)
	case len(users) > 1 || users[0] == "":
		return Identity{}, unauthenticated("%s must name one user", c.UserHeader)
	}
	var granted []Role
	for group := range strings.SplitSeq(strings.Join(r.Header.Values(c.GroupsHeader), ","), ",") {
		granted = append(granted, c.Groups[strings.TrimSpace(group)])
	}
	for _, role := range Roles() {
		if i := slices.IndexFunc(granted, func(r Role) bool { return slices.Contains(r.parts(), role) }); i >= 0 {
			return Identity{Actor: users[0], Role: granted[i]}.ownedBy("proxy", users[0]), nil
		}
	}
	if c.Role == "" {
		return Identity{}, unauthenticated("none of the user's groups has a role")
	}
	return Identity{Actor: users[0], Role: c.Role}.ownedBy("proxy", users[0]), nil
}
