package api

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// AllowHosts returns a handler that refuses requests unless their Host is an IP address, localhost or one of the names.
// A name may begin with "*." to allow its subdomains, and ports are ignored. This stops DNS rebinding, in which a web page
// reaches a private server under the page's own name.
//
// The API behind it also accepts the writes of a console at one of the names if a proxy has replaced the Host.
func AllowHosts(next http.Handler, names ...string) http.Handler {
	var named []string
	for _, name := range names {
		named = append(named, hostname(name))
	}
	allowed := append([]string{"localhost", "*.localhost"}, named...)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := hostname(r.Host)
		matches := func(name string) bool { return matchesHost(name, host) }
		if _, err := netip.ParseAddr(host); err != nil && !slices.ContainsFunc(allowed, matches) {
			problemForbidden.errorf("the host %q is not allowed; for coppice serve, add it with --allow-host", host).write(w)
			return
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), hostsKey{}, named)))
	})
}

// hostsKey is the context key of the names that were given to [AllowHosts].
type hostsKey struct{}

func matchesHost(name, host string) bool {
	return name == host || strings.HasPrefix(name, "*.") && strings.HasSuffix(host, name[1:])
}

// checkOrigin refuses a browser's write for a page of another origin. Over plain HTTP, browsers do not say whether it is
// one, so the Origin is compared with the Host.
func checkOrigin(r *http.Request) *problem {
	switch err := new(http.CrossOriginProtection).Check(r); {
	case err == nil:
		return nil
	case r.Header.Get("Sec-Fetch-Site") != "":
		return problemCrossOrigin.errorf("%v", err)
	case needsPreflight(r) && isProxiedOrigin(r):
		return nil
	}
	return problemCrossOrigin.errorf("the Origin %q does not match the Host %q; behind a proxy, have it pass on the Host header, "+
		"and for coppice serve, add the public name with --allow-host", r.Header.Get("Origin"), r.Host)
}

// needsPreflight reports whether a page of another origin would need the server's consent to send the request, which the
// API never gives. Names ignore ports and may cover subdomains, so they alone do not rule out such a page.
func needsPreflight(r *http.Request) bool {
	return r.Method != http.MethodPost || bearerToken(r) != "" || hasJSON(r)
}

// isProxiedOrigin reports whether the Origin has an allowed name, which a proxy has replaced in the Host or passed on
// without its port.
func isProxiedOrigin(r *http.Request) bool {
	names, _ := r.Context().Value(hostsKey{}).([]string)
	origin, err := url.Parse(r.Header.Get("Origin"))
	return err == nil && origin.Host != "" && slices.ContainsFunc(names, func(name string) bool {
		return matchesHost(name, hostname(origin.Host)) && (!matchesHost(name, hostname(r.Host)) || r.Host == origin.Hostname())
	})
}

// hostname returns a host in lower case, without a port, brackets or a final dot.
func hostname(hostPort string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: hostPort}).Hostname()), ".")
}
