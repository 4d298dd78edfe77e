package cluster

import (
	"cmp"
	"net/url"
	"reflect"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// leaveSocket prepares the configuration of a coordinator on a Unix socket for a node on the network. For a socket, pgx drops the
// TLS settings, so they are parsed again. A missing password may then be found in the password file.
func leaveSocket(c *pgx.ConnConfig, node Address) error {
	if network, _ := pgconn.NetworkAddress(c.Host, c.Port); network != "unix" || strings.HasPrefix(node.Host, "/") {
		return nil
	}
	port := strconv.Itoa(int(node.Port))
	text := c.ConnString() + " host='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(node.Host) + "' port=" + port
	if u, err := url.Parse(c.ConnString()); err == nil && u.Scheme != "" {
		settings := u.Query()
		settings.Set("host", node.Host)
		settings.Set("port", port)
		u.RawQuery, u.Path = strings.ReplaceAll(settings.Encode(), "+", "%20"), cmp.Or(u.Path, "/")
		text = u.String()
	}
	parsed, err := pgconn.ParseConfig(text)
	if err != nil {
		return err
	}
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = parsed.Host, parsed.Port, parsed.TLSConfig, parsed.Fallbacks
	c.Password = cmp.Or(c.Password, parsed.Password)
	// The client certificate is in an unexported field of parsed, so all other settings move there.
	for field, value := range reflect.ValueOf(&c.Config).Elem().Fields() {
		if field.IsExported() {
			reflect.ValueOf(parsed).Elem().FieldByIndex(field.Index).Set(value)
		}
	}
	c.Config = *parsed
	return nil
}
