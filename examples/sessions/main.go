// Command sessions tracks who is logged in. A session expires 30 minutes after its last use. Start
// 'kvorum dev', then:
//
//	go run ./examples/sessions login Ada     # prints the id of a new session
//	go run ./examples/sessions use ID        # prints Ada
//	go run ./examples/sessions logout ID
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/examples/internal/connect"
)

const lifetime = 30 * time.Minute

var errNoSession = errors.New("there is no such session: log in")

// sessions stores each session as a key with a deadline. Unlike a time to live, a deadline also
// passes while the cluster is down.
type sessions struct {
	kv       *client.Client
	lifetime time.Duration
}

func (s sessions) login(ctx context.Context, user string) (id string, err error) {
	id = rand.Text()
	_, err = s.kv.Create(ctx, "session:"+id, []byte(user), client.ExpiresAt(time.Now().Add(s.lifetime)))
	return id, err
}

// use returns the user of a session, and extends the session by its full lifetime.
func (s sessions) use(ctx context.Context, id string) (user string, err error) {
	_, err = s.kv.SetDeadline(ctx, "session:"+id, time.Now().Add(s.lifetime))
	if errors.Is(err, client.ErrNotFound) {
		return "", errNoSession
	}
	if err != nil {
		return "", err
	}
	item, err := s.kv.Get(ctx, "session:"+id)
	return string(item.Value), err
}

func (s sessions) logout(ctx context.Context, id string) error {
	_, err := s.kv.Delete(ctx, "session:"+id)
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}

func main() { connect.Main(run) }

func run(ctx context.Context, c *client.Client, args []string, out io.Writer) (err error) {
	if len(args) != 2 {
		return errors.New("usage: sessions login USER | use ID | logout ID")
	}
	s, answer := sessions{c, lifetime}, ""
	switch args[0] {
	case "login":
		answer, err = s.login(ctx, args[1])
	case "use":
		answer, err = s.use(ctx, args[1])
	case "logout":
		answer, err = "bye", s.logout(ctx, args[1])
	default:
		err = fmt.Errorf("%q: use login, use or logout", args[0])
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, answer)
	return err
}
