package cli

import (
	"reflect"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kvorum/kvorum/client/wire"
)

// keepText makes a parser store string arguments byte for byte. By default kong converts them
// through JSON, which changes bytes that are not valid UTF-8. A file with such a name would then
// not be found, or be written under a different name.
func keepText() kong.Option {
	return kong.KindMapper(reflect.String, kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
		token, err := ctx.Scan.PopValue("text")
		if err == nil {
			target.SetString(token.String())
		}
		return err
	}))
}

// readDays makes a parser read durations as the API does, which also takes 7d.
func readDays() kong.Option {
	return kong.TypeMapper(reflect.TypeFor[time.Duration](),
		kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
			token, err := ctx.Scan.PopValue("duration")
			if err != nil {
				return err
			}
			d, err := wire.ParseDuration(token.String())
			target.SetInt(int64(d))
			return err
		}))
}
