package membership

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/kvorum/kvorum/internal/peer"
)

// Paths on the peer port.
const (
	pathInfo    = "/v1/node"
	pathPropose = "/v1/node/cluster"
	pathInit    = "/v1/node/init"
)

// maxBody limits the size of requests and replies, in bytes. It is large enough for a plan with
// 10,000 nodes.
const maxBody = 4 << 20

// peerNetwork implements Network with HTTP over the peer protocol.
type peerNetwork struct{ client *http.Client }

// NewNetwork returns a Network that speaks the peer protocol as self.
func NewNetwork(self peer.Identity, security *peer.Security, dial peer.DialFunc) Network {
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, _, err := security.Dial(ctx, self, peer.API, peer.Target{Address: address, Dial: dial})
			return conn, err
		},
	}
	return peerNetwork{&http.Client{Transport: transport}}
}

func (n peerNetwork) Info(ctx context.Context, address string) (info Info, err error) {
	return info, n.call(ctx, address, http.MethodGet, pathInfo, nil, &info)
}

func (n peerNetwork) Propose(ctx context.Context, address string, proposal Proposal) error {
	return n.call(ctx, address, http.MethodPost, pathPropose, proposal, nil)
}

func (n peerNetwork) Init(ctx context.Context, address string) (result InitResult, err error) {
	return result, n.call(ctx, address, http.MethodPost, pathInit, nil, &result)
}

func (n peerNetwork) call(ctx context.Context, address, method, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := n.client.Do(request)
	if err != nil {
		return withoutURL(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxBody))
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return errors.New(string(bytes.TrimSpace(text)))
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(text, out)
}

// withoutURL removes the method and URL that http.Client puts in front of an error message, because
// the caller already knows the address.
func withoutURL(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

// Handler serves the membership requests of other nodes, and passes all other requests to next.
func (m *Member) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch {
		case req.URL.Path == pathInfo && req.Method == http.MethodGet:
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(m.Info()) // fails only if the caller is gone
		case req.URL.Path == pathPropose && req.Method == http.MethodPost:
			var proposal Proposal
			err := json.NewDecoder(http.MaxBytesReader(w, req.Body, maxBody)).Decode(&proposal)
			if err == nil {
				err = m.Accept(proposal)
			}
			if err != nil {
				http.Error(w, fmt.Sprint(err), http.StatusConflict)
			}
		case req.URL.Path == pathInit && req.Method == http.MethodPost:
			result, err := m.initAsProposer(req.Context())
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(result)
		default:
			next.ServeHTTP(w, req)
		}
	})
}
