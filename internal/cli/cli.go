// Package cli holds the command-line code that all programs of this repository share: the setup of
// the kong parser, errors that carry an exit code, and the handling of interrupts.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"
)

// ExitUsage is the exit code of every program for wrong flags or arguments.
const ExitUsage = 2

// ExitError makes a program exit with Code. No message is printed for it, because the program has
// already reported the reason.
type ExitError struct{ Code int }

// Error implements error.
func (e ExitError) Error() string { return fmt.Sprintf("exit code %d", e.Code) }

// UsageError says what is wrong with the flags or arguments.
type UsageError struct{ Err error }

// Error implements error.
func (e UsageError) Error() string { return e.Err.Error() }

// Unwrap gives the cause.
func (e UsageError) Unwrap() error { return e.Err }

// Usagef makes a UsageError as fmt.Errorf makes an error.
func Usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// NewParser makes the parser of a program. The grammar is a pointer to the struct that kong fills;
// options come after those of this package and win over them.
func NewParser(
	grammar any, name, description string, stdout, stderr io.Writer, options ...kong.Option,
) (*kong.Kong, error) {
	return kong.New(grammar, append([]kong.Option{
		kong.Name(name),
		kong.Description(description),
		kong.Writers(stdout, stderr),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoAppDescFormat: true, WrapUpperBound: 120}),
		keepText(),
		readDays(),
		// kong continues parsing after --help if its exit function returns. So this function
		// panics, and Parse recovers.
		kong.Exit(func(code int) { panic(ExitError{code}) }),
	}, options...)...)
}

// Parse reads the arguments. Its error is an ExitError after --help and the like, else a
// UsageError.
func Parse(parser *kong.Kong, args []string) (command *kong.Context, err error) {
	defer func() {
		if r := recover(); r != nil {
			exit, ok := r.(ExitError)
			if !ok {
				panic(r)
			}
			command, err = nil, exit
		}
	}()
	if command, err = parser.Parse(args); err != nil {
		err = UsageError{err}
	}
	return command, err
}

// Report prints a program's error and returns the exit code: 0 for nil, the code of an ExitError,
// and ExitUsage for all other errors. After a UsageError it suggests running command with --help.
func Report(stderr io.Writer, program, command string, err error) int {
	if err == nil {
		return 0
	}
	if exit, ok := errors.AsType[ExitError](err); ok {
		return exit.Code
	}
	fmt.Fprintf(stderr, "%s: %v\n", program, err)
	if _, ok := errors.AsType[UsageError](err); ok {
		fmt.Fprintf(stderr, "Try '%s --help'.\n", command)
	}
	return ExitUsage
}

// UntilInterrupted returns a context that ends with the first interrupt or SIGTERM. A second one
// ends the program at once.
func UntilInterrupted() context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx
}
