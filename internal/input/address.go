package input

import (
	"fmt"
	"net"
	"strconv"
	"strings"
)

// ListenAddress parses HOST:PORT, or a port on loopback, and returns HOST:PORT.
func ListenAddress(text string) (string, error) {
	address := strings.TrimSpace(text)
	if !strings.Contains(address, ":") {
		address = "localhost:" + address
	}
	host, port, err := net.SplitHostPort(address)
	if _, portErr := strconv.ParseUint(port, 10, 16); err != nil || portErr != nil {
		return "", fmt.Errorf("%q: expected HOST:PORT, such as 127.0.0.1:8080 or :8080, or a port", text)
	}
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port), nil
}
