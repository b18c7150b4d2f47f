package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

var plainShellWord = regexp.MustCompile(`^[A-Za-z0-9_@%+=:,./-]+$`)

// shellWord quotes an argument so that a shell reads it back byte for byte. It stays unchanged if
// possible, else it is put in '...'. Control characters and invalid UTF-8 need $'...', which bash,
// zsh and ksh understand.
func shellWord(s string) string {
	if plainShellWord.MatchString(s) {
		return s
	}
	if isPrintable(s) {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	var b strings.Builder
	b.WriteString("$'")
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '\n':
			b.WriteString(`\n`)
		case c == '\'' || c == '\\':
			b.WriteString(`\` + string(c))
		case c < ' ' || c > '~':
			// an octal escape ends after three digits, so it cannot absorb the next character
			fmt.Fprintf(&b, `\%03o`, c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String() + "'"
}

// maxShownArgument limits how many bytes of one argument a message repeats.
const maxShownArgument = 200

// commandText returns a command of this program as the user would type it, on one line, with "..."
// in place of long arguments.
func commandText(args []string) string {
	words := []string{programName()}
	for _, arg := range args {
		if len(arg) > maxShownArgument {
			words = append(words, "...")
		} else {
			words = append(words, shellWord(arg))
		}
	}
	return strings.Join(words, " ")
}

// programName returns the name by which this program was called, for messages that suggest a
// command.
func programName() string {
	if strings.Contains(os.Args[0], "/go-build") { // 'go run' deletes its temporary binary when the process exits
		return "go run ./cmd/kvorum"
	}
	return shellWord(os.Args[0])
}

// isPrintable reports whether the text fits on one line of a terminal without escaping.
func isPrintable(s string) bool {
	if !utf8.ValidString(s) {
		return false
	}
	for _, r := range s {
		if !strconv.IsPrint(r) {
			return false
		}
	}
	return true
}

// printable returns a key or a value as one line. A text that is empty, has control characters or
// begins with a double quote is quoted as in Go, so that different texts always look different.
// Invalid UTF-8 is quoted only if forPeople is set; programs get the original bytes.
func printable(s string, forPeople bool) string {
	control := strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f })
	if s == "" || s[0] == '"' || control || (forPeople && !isPrintable(s)) {
		return strconv.Quote(s)
	}
	return s
}

// unquoted reverses printable.
func unquoted(s string) (string, error) {
	if !strings.HasPrefix(s, `"`) {
		return s, nil
	}
	text, err := strconv.Unquote(s)
	if err != nil {
		return "", fmt.Errorf(`%s is not quoted as 'kvorum list' does it: want "..." with \n, \x00, \" and \\ inside`,
			s)
	}
	return text, nil
}
