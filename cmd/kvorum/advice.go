package main

import (
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// advice returns what to do if the cluster could not be reached or did not execute the command. It
// is printed after the error. It returns "" if the error needs no explanation. line is the command
// line that failed.
func advice(err error, line commandLine) string {
	var e *client.Error
	switch {
	case !errors.As(err, &e):
		return ""
	case errors.Is(err, http.ErrSchemeMismatch):
		return "; this server speaks plain HTTP: write http:// in place of https://"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "; name the authority of the server's certificate with --ca-cert ('" +
			commandText([]string{"secret", "ca", "FILE"}) + "' prints that of a secret)"
	case e.Code == wire.CodeUnauthorized:
		return "; this command takes its token from --token-file, KVORUM_TOKEN or --secret-file, and sends none over " +
			"plain HTTP to another machine"
	case e.Status == 0 && e.Outcome == wire.NotApplied && errors.Is(err, client.ErrUnavailable):
		if strings.HasSuffix(e.Detail, " "+defaultAddress) {
			return "; is a node running there? give another address with --endpoint, or start one with '" +
				commandText([]string{"dev"}) + "'"
		}
		return "; is a node running there? start the cluster's nodes, or give another address with --endpoint"
	}
	// With a short --timeout, the client gives up before a node can report that the shard has no
	// leader.
	look := e.Status == 0 && errors.Is(err, context.DeadlineExceeded)
	switch e.Code {
	case wire.CodeNoLeader, wire.CodeNotReady, wire.CodeUnreachable, wire.CodeReadTimeout, wire.CodeDiskStalled:
		look = true
	}
	// Do not suggest 'cluster status' after that command itself, or after 'cluster init': without a
	// cluster there is no status, and the error of init already says what is missing.
	if name := strings.Join(line.words, " "); look && name != "cluster status" && name != "cluster init" {
		return "; '" + line.atSameCluster("cluster", "status") + "' shows what each node says"
	}
	return ""
}

// atSameCluster returns the text of a suggested command, with the flags that the current command
// used to reach its cluster. It leaves out headers and passwords, which may be secret.
func (l commandLine) atSameCluster(command ...string) string {
	command = slices.Clone(command)
	for _, flag := range l.flags {
		switch nameOf(flag) {
		case "config", "token-file", "secret-file", "ca-cert", "client-cert", "client-key":
			command = append(command, flag)
		case "endpoint":
			endpoints := strings.Split(strings.TrimPrefix(flag, "--endpoint="), ",")
			for i := range endpoints {
				endpoints[i] = withoutUser(endpoints[i])
			}
			command = append(command, "--endpoint="+strings.Join(endpoints, ","))
		}
	}
	return commandText(command)
}
