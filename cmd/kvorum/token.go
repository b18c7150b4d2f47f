package main

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/cli"
)

type tokenCmd struct {
	Create createTokenCmd `cmd:"" help:"Create a token, and print it."`
	List   listTokensCmd  `cmd:"" help:"List the tokens, and what they allow."`
	Revoke revokeTokenCmd `cmd:"" help:"Make a token invalid, permanently."`
}

type createTokenCmd struct {
	Name       string   `arg:"" help:"Whom the token is for."`
	Read       []string `sep:"none" placeholder:"PREFIX" help:"Allow reading the keys with this prefix. Repeat it to allow more."`
	Write      []string `sep:"none" placeholder:"PREFIX" help:"Allow reading and writing the keys with this prefix. Repeat it to allow more."`
	ReadAll    bool     `help:"Allow reading all keys."`
	WriteAll   bool     `help:"Allow reading and writing all keys."`
	Admin      bool     `help:"Allow everything, including administration of the cluster."`
	connection `embed:""`
}

// Run creates a token. Only the token itself goes to standard output.
func (c *createTokenCmd) Run(p *program) error {
	permissions := wire.Permissions{Read: c.Read, Write: c.Write, Admin: c.Admin}
	if c.ReadAll {
		permissions.Read = []string{""}
	}
	if c.WriteAll {
		permissions.Write = []string{""}
	}
	if permissions.None() {
		return cli.Usagef(
			"the token would allow nothing: give --read PREFIX, --write PREFIX, --read-all, --write-all or --admin")
	}
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	created, err := kv.CreateToken(p.ctx, c.Name, permissions)
	if err != nil {
		return err
	}
	if isTerminal(p.stdout) {
		fmt.Fprintln(p.stderr, "Keep this token now: nobody can ask for it again.")
	}
	_, err = fmt.Fprintln(p.stdout, created.Secret)
	return err
}

type listTokensCmd struct {
	connection `embed:""`
}

// Run lists the tokens.
func (c *listTokensCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	tokens, err := kv.Tokens(p.ctx)
	if err != nil {
		return err
	}
	out := tabwriter.NewWriter(p.stdout, 2, 4, 2, ' ', 0)
	fmt.Fprintln(out, "NAME\tID\tCREATED\tMAY")
	for _, t := range tokens {
		fmt.Fprintf(out, "%s\t%s\t%s\t%s\n", p.printable(t.Name), t.ID,
			time.Unix(int64(t.Created), 0).Format(time.DateOnly), p.permissions(t.Permissions))
	}
	return out.Flush()
}

// permissions says in words what a token allows.
func (p *program) permissions(r wire.Permissions) string {
	if r.Admin {
		return "do everything"
	}
	var list []string
	for _, right := range []struct {
		verb     string
		prefixes []string
	}{{"read ", r.Read}, {"write ", r.Write}} {
		for _, prefix := range right.prefixes {
			if prefix == "" {
				list = append(list, right.verb+"all keys")
				continue
			}
			list = append(list, right.verb+p.printable(prefix)+"*")
		}
	}
	return strings.Join(list, ", ")
}

type revokeTokenCmd struct {
	Name       string `arg:"" help:"The name of the token."`
	connection `embed:""`
}

// Run revokes a token.
func (c *revokeTokenCmd) Run(p *program) error {
	kv, err := c.open(nil)
	if err != nil {
		return err
	}
	defer kv.Close()
	revoked, err := kv.RevokeToken(p.ctx, c.Name)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.stdout, "The token %s is not valid any more.\n", p.printable(revoked.Name))
	return err
}
