package httpapi

import (
	"mime"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/access"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/kv"
)

// Header values for replies to clients. no-store forbids caching, because a value can change at any
// time, and because revisions start at 1 again in a recreated cluster, so the same ETag can stand
// for a different value. nosniff keeps browsers from running a value as a script.
var (
	noStore         = []string{"no-store"}
	noSniff         = []string{"nosniff"}
	connectionClose = []string{"close"}
)

// ServeHTTP checks what is the same for all paths, and then serves the request's route.
func (s *Server) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	h := w.Header()
	h["Cache-Control"], h["X-Content-Type-Options"] = noStore, noSniff
	s.ids.Name(w, req)
	s.origins.shareReply(h, req)
	err := s.checkRequest(w, req)
	if err == nil {
		req, err = s.authenticate(req)
	}
	if err != nil {
		s.fail(w, req, "none", err, time.Now())
		return
	}
	s.mux.ServeHTTP(w, req)
}

// authenticate returns the request with its caller in the context.
func (s *Server) authenticate(req *http.Request) (*http.Request, error) {
	if !s.cfg.Auth.Enabled() {
		return req, nil // avoid the copy that WithContext makes
	}
	sent := auth.Credentials{Cookie: cookieOf(req)}
	sent.Token, sent.HasToken = access.TokenOf(req.Header)
	if token := tokenOfURL(req); token != "" {
		sent.Token, sent.HasToken = strings.TrimSpace(token), true
	}
	ctx, err := s.cfg.Auth.Authenticate(req.Context(), sent)
	return req.WithContext(ctx), err
}

// checkRequest returns an error for requests that are refused whatever their path.
func (s *Server) checkRequest(w http.ResponseWriter, req *http.Request) error {
	if err := s.hosts.check(req); err != nil {
		return err
	}
	if err := s.origins.check(req); err != nil {
		return err
	}
	if err := s.cluster.check(w, req); err != nil {
		return err
	}
	if strings.IndexByte(req.RequestURI, '#') >= 0 {
		return wire.Invalid("the address has a #, which starts a URL fragment and must not be sent: " +
			"write %%23 for a key with this character")
	}
	if len(req.TransferEncoding) > 0 {
		// Close the connection after this request, to prevent request smuggling (RFC 9112, 6.1).
		// net/http does not reveal whether the request also had a Content-Length. A proxy that went
		// by that header would disagree with this server about where the next request begins.
		w.Header()["Connection"] = connectionClose
	}
	switch req.Method {
	case http.MethodGet, http.MethodHead:
		return nil
	case http.MethodPut, http.MethodPost:
		if req.ProtoMajor == 1 && req.ProtoMinor == 0 && req.ContentLength == 0 &&
			len(req.Header["Content-Length"]) == 0 {
			return wire.Errorf(wire.CodeLengthRequired, "a request of HTTP/1.0 must say in Content-Length how long "+
				"its body is, even if it has no body: otherwise the value would be stored as empty")
		}
		return checkContent(w, req.Header)
	case http.MethodDelete, http.MethodOptions, http.MethodPatch, http.MethodConnect, http.MethodTrace:
		return nil // each path says which methods it has
	}
	return wire.Errorf(wire.CodeNotImplemented,
		"the server does not know this method: use GET, HEAD, PUT, POST or DELETE, in capitals")
}

// checkContent refuses a body that is compressed, partial or a multipart form, because its raw
// bytes would be stored as the value.
func checkContent(w http.ResponseWriter, h http.Header) error {
	for _, coding := range h["Content-Encoding"] {
		if coding != "" && !strings.EqualFold(coding, "identity") {
			w.Header()["Accept-Encoding"] = []string{"identity"}
			return wire.Errorf(wire.CodeContent, "Content-Encoding is not understood, and what was compressed would "+
				"be stored as it is: send the body uncompressed; to store compressed bytes leave the header out")
		}
	}
	if len(h["Content-Range"]) > 0 {
		return wire.Invalid("Content-Range: a part of a value cannot be written, so nothing was written: " +
			"send the whole value without this header")
	}
	if kind, _, _ := mime.ParseMediaType(h.Get("Content-Type")); kind == "multipart/form-data" {
		return wire.Errorf(wire.CodeContent, "a form of several parts is not understood, and would be stored with "+
			"its separators: send the bytes alone (with curl: --data-binary @FILE instead of -F)")
	}
	return nil
}

// clusterRule keeps a client from accidentally using a different cluster than it intends to.
type clusterRule struct {
	cluster Cluster
	// header is the header value with the cluster id, which all replies share. It is nil until the
	// id is known.
	header atomic.Pointer[[1]string]
}

// check adds the cluster id to the reply, and refuses a request that names a different cluster id.
// The header can hold several ids, because both the client and a proxy may add one.
func (c *clusterRule) check(w http.ResponseWriter, req *http.Request) error {
	own := c.header.Load()
	if own == nil && c.cluster.ClusterID() != "" {
		own = &[1]string{c.cluster.ClusterID()}
		c.header.Store(own)
	}
	if own != nil {
		w.Header()[wire.HeaderCluster] = own[:]
	}
	for _, line := range req.Header[wire.HeaderCluster] {
		for meant := range strings.SplitSeq(line, ",") {
			switch meant = strings.TrimSpace(meant); {
			case meant == "":
			case own == nil:
				return wire.Errorf(wire.CodeNotReady, "this server does not belong to a cluster yet")
			case meant != own[0]:
				return wire.Errorf(wire.CodeWrongCluster, "the request is for the cluster with id %s, "+
					"but this is %q: check the address; if this cluster has replaced that one, as after a restore, "+
					"start the application and any router again", kv.Quote(meant), own[0])
			}
		}
	}
	return nil
}
