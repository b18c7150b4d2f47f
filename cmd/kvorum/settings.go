package main

import (
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// isSetting reports whether a flag may come from the environment and from the file of --config.
// These are the flags that stay the same between calls: the flags of servers, and how commands
// reach the cluster. All others say what a single command does. Reading them from the environment
// would be dangerous: in the container of a node, KVORUM_SHARD would limit 'kvorum cluster
// snapshot' to one shard.
func isSetting(flag *kong.Flag, command *kong.Node) bool {
	switch {
	case flag.Name == "help" || flag.Name == "version":
		return false
	case command.Type == kong.ApplicationNode:
		return true
	}
	return isServer(command) || (flag.Group != nil && flag.Group.Key == "connection")
}

// nameVariables gives each setting its environment variable: KVORUM_ and its name. Other flags get
// none.
func nameVariables(k *kong.Kong) error {
	return eachFlag(k.Model.Node, func(command *kong.Node, flag *kong.Flag) {
		flag.Tag.Envs = nil
		if isSetting(flag, command) {
			flag.Tag.Envs = []string{variableOf(flag.Name)}
		}
	})
}

// hideVariables removes the names of the environment variables from kong's model, so that only our
// resolver reads the variables. kong would accept an empty variable as a value, and its errors
// could not say that a value came from the environment. hideVariables adds the names to the help
// instead: to each flag of a client command, and as one general note for a server.
func hideVariables(k *kong.Kong) error {
	return eachFlag(k.Model.Node, func(command *kong.Node, flag *kong.Flag) {
		flag.Tag.Envs = nil
		if isServer(command) {
			command.Detail = serverSettingsHelp
		} else if len(flag.Envs) > 0 {
			flag.Help = strings.TrimSuffix(flag.Help, ".") + " ($" + flag.Envs[0] + ")."
		}
	})
}

const serverSettingsHelp = "Each flag can also be set in the environment: --log-level as KVORUM_LOG_LEVEL. " +
	"docs/configuration.md has the details, and the flags for tuning, which are not listed here."

func variableOf(name string) string {
	return "KVORUM_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

func eachFlag(app *kong.Node, do func(command *kong.Node, flag *kong.Flag)) error {
	return kong.Visit(app, func(visited kong.Visitable, next kong.Next) error {
		if command, ok := visited.(*kong.Node); ok {
			for _, flag := range command.Flags {
				do(command, flag)
			}
		}
		return next(nil)
	})
}

// BeforeResolve reads the settings. kong calls it after parsing the flags of the command line, and
// asks the resolver for every flag that is missing there.
func (c *commands) BeforeResolve(ctx *kong.Context) error {
	path := ""
	for _, flag := range ctx.Model.Flags {
		if flag.Name == "config" {
			path, _ = ctx.FlagValue(flag).(string)
		}
	}
	if path == "" {
		path = fromEnvironment("config").text
	}
	var file map[string]setting
	if path != "" {
		var err error
		if file, err = readSettings(path, ctx.Model.Node); err != nil {
			return fmt.Errorf("--config: %w", err)
		}
	}
	ctx.AddResolver(resolver(file))
	if isServer(ctx.Selected()) {
		for _, warning := range misspeltVariables(os.Environ(), ctx.Model.Node) {
			fmt.Fprintln(ctx.Stderr, "kvorum:", warning)
		}
	}
	return nil
}

// misspeltVariables returns a warning for each variable that is not read but resembles one that is.
// These are not errors, because other programs may use such names too.
func misspeltVariables(environment []string, app *kong.Node) (warnings []string) {
	known := settingNames(app).settings
	names := append(slices.Collect(maps.Keys(known)), "config")
	for _, line := range environment {
		variable, value, _ := strings.Cut(line, "=")
		rest, ours := strings.CutPrefix(variable, "KVORUM_")
		name := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		if !ours || value == "" || slices.Contains(names, name) {
			continue
		}
		if meant := misspelt(name, names); meant != "" {
			warnings = append(warnings, fmt.Sprintf("%s is not read: did you mean %s?", variable, variableOf(meant)))
		}
	}
	return warnings
}

// fromEnvironment returns the value of a setting's variable. It ignores surrounding space and empty
// variables, because files with variables and templates often produce them.
func fromEnvironment(name string) setting {
	variable := variableOf(name)
	return setting{text: strings.TrimSpace(os.Getenv(variable)), from: variable}
}

// resolver returns values of flags from the environment, or else from the file. A flag that is not
// a setting of its command gets no value, even if another command has a setting of the same name.
func resolver(file map[string]setting) kong.Resolver {
	lookUp := func(name string) setting {
		if given := fromEnvironment(name); given.text != "" {
			return given
		}
		return file[name]
	}
	return kong.ResolverFunc(func(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
		if len(flag.Envs) == 0 {
			return nil, nil
		}
		given := lookUp(flag.Name)
		if given.text == "" && flag.Name == "endpoint" {
			given = endpointOfServer(lookUp)
		}
		if given.text == "" {
			return nil, nil
		}
		return given, nil
	})
}

// endpointOfServer returns the URL at which a server with these settings can be reached from its
// own machine. The text is empty if the setting "listen" has no fixed port. The choice between HTTP
// and HTTPS must match internal/node/protection.go.
func endpointOfServer(lookUp func(name string) setting) setting {
	listen := lookUp("listen")
	host, port, err := net.SplitHostPort(listen.text)
	if err != nil || port == "0" {
		return setting{}
	}
	isOn := func(name string) bool {
		on, _ := parseBool(lookUp(name).text) // the server reports a wrong value
		return on
	}
	scheme, ip := "http://", net.ParseIP(host)
	isLocal := host == "localhost" || ip.IsLoopback()
	if lookUp("tls-cert").text != "" ||
		(lookUp("secret-file").text != "" && !isLocal && !isOn("plain-http") && !isOn("insecure")) {
		scheme = "https://"
	}
	if host == "" || ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return setting{text: scheme + net.JoinHostPort(host, port), from: listen.from}
}
