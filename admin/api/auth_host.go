package api

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// AllowHosts returns a handler that refuses requests unless their Host is an IP address, localhost or one of the names.
// A name may begin with "*." to allow its subdomains, and ports are ignored. This stops DNS rebinding, in which a web page
// reaches a private server under the page's own name.
func AllowHosts(next http.Handler, names ...string) http.Handler {
	allowed := []string{"localhost", "*.localhost"}
	for _, name := range names {
		allowed = append(allowed, hostname(name))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := hostname(r.Host)
		matches := func(name string) bool {
			return name == host || strings.HasPrefix(name, "*.") && strings.HasSuffix(host, name[1:])
		}
		if _, err := netip.ParseAddr(host); err != nil && !slices.ContainsFunc(allowed, matches) {
			problemForbidden.errorf("the host %q is not allowed; for coppice serve, add it with --allow-host", host).write(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// hostname returns a host in lower case, without a port, brackets or a final dot.
func hostname(hostPort string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: hostPort}).Hostname()), ".")
}
