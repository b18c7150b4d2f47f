package client

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// authorize adds the headers of Config.Header and the client's credentials to h.
func (c *Config) authorize(h http.Header, endpoint *url.URL) {
	for name, values := range c.Header {
		h[http.CanonicalHeaderKey(name)] = values
	}
	switch {
	case endpoint.User != nil:
		password, _ := endpoint.User.Password()
		request := http.Request{Header: h}
		request.SetBasicAuth(endpoint.User.Username(), password)
	case c.Token != "":
		h["Authorization"] = []string{"Bearer " + c.Token}
	}
}

var headerName = regexp.MustCompile("^[-0-9A-Za-z!#$%&'*+.^_`|~]+$")

// checkHeaders rejects headers that http.Transport would refuse to send. The transport's error
// would look like a failure to connect, which a watch retries forever. The errors do not include
// header values, because these may be secret.
func (c *Config) checkHeaders() error {
	for field, value := range map[string]string{"Token": c.Token, "UserAgent": c.UserAgent} {
		if hasControl(value) {
			return fmt.Errorf("client: %s has a line break or another control character: remove it", field)
		}
	}
	for name, values := range c.Header {
		if !headerName.MatchString(name) || slices.ContainsFunc(values, hasControl) {
			return fmt.Errorf("client: Header %q: want a name such as X-Tenant, and values without control characters",
				name)
		}
	}
	return nil
}

func hasControl(value string) bool {
	return strings.ContainsFunc(value, func(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f })
}

// mayReceive returns an error if a request to endpoint would send a token or password over the
// network unencrypted.
func (c *Config) mayReceive(endpoint *url.URL) error {
	hasSecret := c.Token != "" || endpoint.User != nil
	for name := range c.Header {
		hasSecret = hasSecret ||
			slices.Contains([]string{"Authorization", "Proxy-Authorization", "Cookie"}, http.CanonicalHeaderKey(name))
	}
	if !hasSecret || endpoint.Scheme == "https" || isLoopback(endpoint.Hostname()) {
		return nil
	}
	return fmt.Errorf("client: endpoint http://%s: a token or password is not sent over plain HTTP to another "+
		"machine, where others could read it: use https://", endpoint.Host)
}

// IsProtected reports whether traffic to an endpoint is safe from eavesdropping, because the
// endpoint uses TLS or is on this machine. The client sends tokens and passwords only to such
// endpoints.
func IsProtected(endpoint string) bool {
	u, err := parseEndpoint(endpoint)
	return err == nil && (u.Scheme == "https" || isLoopback(u.Hostname()))
}

func isLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && address.Unmap().IsLoopback())
}
