package node

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"
	"unicode"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/httpapi"
)

// checkAddress returns an error unless address is host:port. what is its name in the error, such as
// a flag.
func checkAddress(what, address string) error {
	_, port, err := net.SplitHostPort(address)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
		return fmt.Errorf("%s: %q is not host:port with a port from 0 to 65535, as in 127.0.0.1:8080", what, address)
	}
	return nil
}

// checkName refuses names with control characters or invalid UTF-8: names are written into logs,
// headers and metrics.
func checkName(what, name string) error {
	if !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("%s: %q is no name: want text in UTF-8, without control characters", what, name)
	}
	return nil
}

func checkAddressList(what string, addresses []string) error {
	var errs []error
	for _, address := range addresses {
		errs = append(errs, checkAddress(what, address))
	}
	return errors.Join(errs...)
}

func checkHosts(names []string) error {
	if err := httpapi.CheckHostNames(names); err != nil {
		return fmt.Errorf("--allowed-hosts: %w", err)
	}
	return nil
}

// portError adds to the error of a listener what to do about it.
func portError(flag, address string, err error) error {
	if bad := checkAddress("--"+flag, address); bad != nil {
		return bad
	}
	advice := "give another address with --" + flag
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		advice = "another program uses the port: stop it, or " + advice
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		advice = "this machine does not have the address: " + advice
	case errors.Is(err, syscall.EACCES):
		advice = "this user may not use the port: " + advice + ", with a port from 1024"
	}
	return fmt.Errorf("cannot listen on %s: %w; %s", address, err, advice)
}
