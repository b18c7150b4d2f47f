package access

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

// Certificate is a user-supplied certificate and its key, loaded from files that may be replaced
// while the server runs. It is safe for concurrent use. Only LoadCertificate and Reload access the
// disk.
type Certificate struct {
	file, keyFile, authorityFile string
	current                      atomic.Pointer[loadedCertificate]
}

type loadedCertificate struct {
	pair        tls.Certificate
	chain       []*x509.Certificate // the leaf certificate comes first
	authorities *x509.CertPool      // empty if there is no authorityFile
}

// LoadCertificate reads files in PEM format. authorityFile has the authorities that Verify accepts,
// and may be "".
func LoadCertificate(file, keyFile, authorityFile string) (*Certificate, error) {
	c := &Certificate{file: file, keyFile: keyFile, authorityFile: authorityFile}
	if _, err := c.Reload(); err != nil {
		return nil, err
	}
	return c, nil
}

// Reload reads the files again. After an error the previous certificate stays in use. Reload also
// refuses a new certificate that fails Check, unless the previous certificate fails Check too.
func (c *Certificate) Reload() (changed bool, err error) {
	next, err := c.read()
	if err != nil {
		return false, fmt.Errorf("certificate %s with key %s: %w", c.file, c.keyFile, err)
	}
	if old := c.current.Load(); old != nil {
		if slices.EqualFunc(old.chain, next.chain, (*x509.Certificate).Equal) &&
			old.authorities.Equal(next.authorities) {
			return false, nil
		}
		if err := c.check(next); err != nil && c.check(old) == nil {
			return false, err
		}
	}
	c.current.Store(next)
	return true, nil
}

func (c *Certificate) read() (*loadedCertificate, error) {
	pair, err := tls.LoadX509KeyPair(c.file, c.keyFile)
	if err != nil {
		return nil, err
	}
	loaded := &loadedCertificate{pair: pair, authorities: x509.NewCertPool()}
	loaded.chain, err = x509.ParseCertificates(slices.Concat(pair.Certificate...))
	if err != nil || c.authorityFile == "" {
		return loaded, err
	}
	text, err := os.ReadFile(c.authorityFile)
	if err == nil && !loaded.authorities.AppendCertsFromPEM(text) {
		err = fmt.Errorf("%s has no certificate in PEM format", c.authorityFile)
	}
	return loaded, err
}

// Get returns the current certificate, for tls.Config.GetCertificate. It never fails.
func (c *Certificate) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return &c.current.Load().pair, nil
}

// Expires returns the time at which the current certificate expires.
func (c *Certificate) Expires() time.Time { return c.current.Load().chain[0].NotAfter }

// Check returns an error if the certificate is not valid at the current time, or if an authority
// file is configured and none of its authorities has signed the certificate.
func (c *Certificate) Check() error { return c.check(c.current.Load()) }

func (c *Certificate) check(l *loadedCertificate) error {
	if own, now := l.chain[0], time.Now(); now.Before(own.NotBefore) || now.After(own.NotAfter) {
		return fmt.Errorf("the certificate %s is valid only from %s to %s: renew it, or correct the clock",
			c.file, own.NotBefore.Format(time.RFC3339), own.NotAfter.Format(time.RFC3339))
	}
	if c.authorityFile == "" {
		return nil
	}
	if err := l.verify(l.chain); err != nil {
		return fmt.Errorf("the certificate %s is not valid under the authority %s: %w", c.file, c.authorityFile, err)
	}
	return nil
}

// Verify returns an error unless one of the authorities has signed the first certificate of the
// chain, directly or through the other certificates. Host names are not checked.
func (c *Certificate) Verify(chain []*x509.Certificate) error { return c.current.Load().verify(chain) }

func (l *loadedCertificate) verify(chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return errors.New("the other end has no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         l.authorities,
		Intermediates: between,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return err
}
