package client

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
)

// String describes the configuration for people. It leaves out the token, the credentials in the
// endpoints, the values of headers and the TLS settings, so the result may be logged.
func (c Config) String() string {
	endpoints := make([]string, len(c.Endpoints))
	for i, text := range c.Endpoints {
		endpoints[i] = "(invalid)"
		if u, err := parseEndpoint(text); err == nil {
			endpoints[i] = u.Scheme + "://" + u.Host
		}
	}
	fields := []string{fmt.Sprint("Endpoints:", endpoints)}
	if c.Token != "" {
		fields = append(fields, "Token:(hidden)")
	}
	for _, name := range slices.Sorted(maps.Keys(c.Header)) {
		fields = append(fields, "Header["+name+"]:(hidden)")
	}
	fields = append(fields, fmt.Sprintf("Timeout:%s AttemptTimeout:%s ConnectTimeout:%s Retry:%+v",
		c.Timeout, c.AttemptTimeout, c.ConnectTimeout, c.Retry))
	fields = append(fields, fmt.Sprintf("DirectRouting:%t Zone:%q Consistency:%q MaxStale:%s",
		c.DirectRouting, c.Zone, c.Consistency, c.MaxStale))
	return "{" + strings.Join(fields, " ") + "}"
}

// Format prints the result of String for every verb, because %#v would show the token.
func (c Config) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, c.String()) }

// LogValue makes package slog log the result of String.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.String()) }

// String describes the client like Config.String, without any secret.
func (c *Client) String() string { return "kvorum client " + c.config.String() }
