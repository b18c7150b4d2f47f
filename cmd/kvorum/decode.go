package main

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kvorum/kvorum/client/wire"
)

// setting is a value for a flag that was not given on the command line.
type setting struct {
	text  string
	items []string // the elements of a YAML list; text then holds them joined by commas
	from  string   // "KVORUM_TIMEOUT", or "cluster.yaml, line 3"
}

// readText turns the text that was given for a flag or an argument into its value.
type readText func(v *kong.Value, text string, target reflect.Value) error

// decoders read every value from its text, wherever it was given. The decoders of kong would
// convert text through JSON, which changes bytes that are not UTF-8, and would read 010 as 8 and a
// plain 5 as nanoseconds.
func decoders() []kong.Option {
	return []kong.Option{
		kong.TypeMapper(reflect.TypeFor[time.Duration](), decoder(readDuration)),
		kong.TypeMapper(reflect.TypeFor[byteSize](), decoder(readByteSize)),
		kong.KindMapper(reflect.String, decoder(readString)),
		kong.KindMapper(reflect.Slice, decoder(readList)),
		kong.NamedMapper("words", kong.MapperFunc(readWords)),
		kong.NamedMapper("arguments", kong.MapperFunc(readArguments)),
		kong.KindMapper(reflect.Bool, boolDecoder{}),
		kong.KindMapper(reflect.Int, decoder(readSigned)),
		kong.KindMapper(reflect.Int64, decoder(readSigned)),
		kong.KindMapper(reflect.Uint32, decoder(readUnsigned)),
		kong.KindMapper(reflect.Uint64, decoder(readUnsigned)),
	}
}

func decoder(read readText) kong.MapperFunc {
	return func(ctx *kong.DecodeContext, target reflect.Value) error {
		token, err := ctx.Scan.PopValue("value")
		if err != nil {
			return err
		}
		return readToken(ctx.Value, token, read, target)
	}
}

// readToken parses one value. If the value came from the environment or from a file, an error names
// that source.
func readToken(v *kong.Value, token kong.Token, read readText, target reflect.Value) error {
	given, ok := token.Value.(setting)
	if !ok {
		given.text = fmt.Sprint(token.Value)
	}
	texts := []string{given.text}
	if given.items != nil && keepsCommas(v) {
		texts = given.items
	}
	var err error
	for i := 0; i < len(texts) && err == nil; i++ {
		err = read(v, texts[i], target)
	}
	if err != nil && given.from != "" {
		return fmt.Errorf("%w (%s)", err, given.from)
	}
	return err
}

// boolDecoder reads flags that need no value.
type boolDecoder struct{}

func (boolDecoder) IsBool() bool { return true }

func (boolDecoder) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	if ctx.Scan.Peek().Type != kong.FlagValueToken {
		target.SetBool(true)
		return nil
	}
	return readToken(ctx.Value, ctx.Scan.Pop(), readBool, target)
}

func readBool(_ *kong.Value, text string, target reflect.Value) error {
	on, err := parseBool(text)
	target.SetBool(on)
	return err
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q: want true or false", text)
}

// readString reads a string without changing any bytes. An empty value is rejected unless the flag
// allows it, because it usually comes from a shell variable that was not set. Otherwise --data
// "$DIR" would silently select a temporary directory, and --idempotency-key "$ID" would silently
// drop the idempotency key.
func readString(v *kong.Value, text string, target reflect.Value) error {
	if text == "" && v.Flag != nil && !v.Tag.Has("empty") {
		return fmt.Errorf("the value is empty: write one, or leave the flag out")
	}
	if v.Enum != "" && !slices.Contains(v.EnumSlice(), text) {
		return fmt.Errorf("must be one of %s, not %q", strings.Join(v.EnumSlice(), ", "), text)
	}
	target.SetString(text)
	return nil
}

// readList adds values to a list. One text can hold several values separated by commas, and the
// flag can be repeated. With the tag sep:"none", the text is a single value including its commas
// and spaces. Token prefixes need this, because a prefix that is cut short would grant more
// permissions than intended.
func readList(v *kong.Value, text string, target reflect.Value) error {
	before, parts := target.Len(), []string{text}
	if !keepsCommas(v) {
		parts = strings.Split(text, ",")
		for i := range parts {
			parts[i] = strings.TrimSpace(parts[i])
		}
	}
	for _, part := range parts {
		if part != "" {
			target.Set(reflect.Append(target, reflect.ValueOf(part)))
		}
	}
	if target.Len() == before {
		return fmt.Errorf("the value is empty: write one, or leave the flag out")
	}
	return nil
}

func keepsCommas(v *kong.Value) bool { return v.Tag.Get("sep") == "none" }

// readArguments reads arguments unchanged, up to the next flag.
func readArguments(ctx *kong.DecodeContext, target reflect.Value) error {
	for _, token := range ctx.Scan.PopWhile(kong.Token.IsValue) {
		target.Set(reflect.Append(target, reflect.ValueOf(token.String())))
	}
	return nil
}

// readWords reads all remaining arguments unchanged.
func readWords(ctx *kong.DecodeContext, target reflect.Value) error {
	for ctx.Scan.Len() > 0 {
		target.Set(reflect.Append(target, reflect.ValueOf(ctx.Scan.Pop().String())))
	}
	return nil
}

func readSigned(v *kong.Value, text string, target reflect.Value) error {
	n, err := numberOf(v, text, target.Type().Bits()-1)
	if err == nil {
		target.SetInt(int64(n))
	}
	return err
}

func readUnsigned(v *kong.Value, text string, target reflect.Value) error {
	n, err := numberOf(v, text, target.Type().Bits())
	if err == nil {
		target.SetUint(n)
	}
	return err
}

// numberOf reads a whole number. Flags that count bytes take units, too.
func numberOf(v *kong.Value, text string, bits int) (uint64, error) {
	n, err := wholeNumber(text, bits)
	if err == nil || !strings.HasSuffix(v.Name, "-bytes") {
		return n, err
	}
	var size byteSize
	if err := size.UnmarshalText([]byte(text)); err != nil || uint64(size)>>bits != 0 {
		return 0, fmt.Errorf("%q: want a number of bytes such as 4096, 512MiB or 2GB", text)
	}
	return uint64(size), nil
}

// errNoWholeNumber is a sentinel, so that flags that accept negative numbers can recognize the
// error and state their own range.
var errNoWholeNumber = errors.New("want a whole number")

// wholeNumber reads decimal digits. Programs disagree about other notations (010 is 8 to some and
// 10 to others), so they are refused, and the error says what to write instead.
func wholeNumber(text string, bits int) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, bits)
	if err == nil && (text == "0" || text[0] != '0') {
		return n, nil
	}
	if strings.HasPrefix(text, "-") {
		return 0, fmt.Errorf("%s is negative: %w from 0", text, errNoWholeNumber)
	}
	if octal, err := strconv.ParseUint(text, 8, bits); err == nil && octal != n {
		return 0, fmt.Errorf("%s means %d to some programs and %d to others: write one of these", text, octal, n)
	}
	if n, err := strconv.ParseUint(text, 0, bits); err == nil { // 0x10, 1_000
		return 0, fmt.Errorf("%s: write it as %d", text, n)
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil && f == float64(uint64(f)) && f < 1<<53 {
		// 1e3, 1000.0
		return 0, fmt.Errorf("%s: write it as %d", text, uint64(f))
	}
	return 0, fmt.Errorf("%q: %w from 0 to %d", text, errNoWholeNumber, ^uint64(0)>>(64-bits))
}

// readDuration reads a duration such as 500ms, 10s or 7d. A number without a unit is rejected,
// because the user is unlikely to mean nanoseconds.
func readDuration(_ *kong.Value, text string, target reflect.Value) error {
	parsed, err := wire.ParseDuration(text)
	if _, isNumber := strconv.ParseFloat(text, 64); err != nil && isNumber == nil {
		return fmt.Errorf("%s has no unit: write %ss for seconds or %sms for milliseconds", text, text, text)
	}
	if err != nil {
		return fmt.Errorf("%q is no duration: write one such as 500ms, 10s, 2m or 7d", text)
	}
	if parsed < 0 {
		return fmt.Errorf("%s is negative: write a duration such as 500ms, 10s or 2m", text)
	}
	target.SetInt(int64(parsed))
	return nil
}

func readByteSize(_ *kong.Value, text string, target reflect.Value) error {
	var size byteSize
	if err := size.UnmarshalText([]byte(text)); err != nil {
		return fmt.Errorf("%q: %w", text, err)
	}
	target.SetUint(uint64(size))
	return nil
}
