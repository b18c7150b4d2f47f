package client

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
)

// authorize adds the headers of Config.Header, and what proves who the client is.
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

// mayReceive returns an error if a secret of the client would cross the network unprotected.
func (c *Config) mayReceive(endpoint *url.URL) error {
	hasSecret := c.Token != "" || endpoint.User != nil
	for name := range c.Header {
		hasSecret = hasSecret || slices.Contains([]string{"Authorization", "Proxy-Authorization", "Cookie"}, http.CanonicalHeaderKey(name))
	}
	if !hasSecret || endpoint.Scheme == "https" || isLoopback(endpoint.Hostname()) {
		return nil
	}
	return fmt.Errorf("client: endpoint http://%s: a token or password is not sent over plain HTTP to another machine, where others could read it: use https://", endpoint.Host)
}

// IsProtected reports whether nobody on the network can read what is sent to an endpoint: it uses
// TLS, or is on this machine. Tokens and passwords are sent to no others.
func IsProtected(endpoint string) bool {
	u, err := parseEndpoint(endpoint)
	return err == nil && (u.Scheme == "https" || isLoopback(u.Hostname()))
}

func isLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && address.Unmap().IsLoopback()
}
