package httpapi

import (
	"cmp"
	"math"
	"net/url"
	"strconv"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// parseIncrement reads the parameters by, min and max.
func parseIncrement(values url.Values, req *kv.Request) (err error) {
	by, errBy := optionalNumber(values, "by")
	lowest, errMin := optionalNumber(values, "min")
	highest, errMax := optionalNumber(values, "max")
	if err := cmp.Or(errBy, errMin, errMax); err != nil {
		return err
	}
	if by != nil {
		req.Step = *by
	}
	req.Bounds, err = boundsOf(lowest, highest)
	return err
}

// optionalNumber returns nil if the parameter is not given.
func optionalNumber(values url.Values, name string) (*int64, error) {
	if !values.Has(name) {
		return nil, nil
	}
	n, err := strconv.ParseInt(values.Get(name), 10, 64)
	if err != nil {
		return nil, wire.Invalid("%s %s is not a whole number of 64 bits, such as 5 or -1",
			name, kv.Quote(values.Get(name)))
	}
	return &n, nil
}

// boundsOf returns nil if an increment has neither min nor max.
func boundsOf(lowest, highest *int64) (*store.Bounds, error) {
	if lowest == nil && highest == nil {
		return nil, nil
	}
	b := &store.Bounds{Min: math.MinInt64, Max: math.MaxInt64}
	if lowest != nil {
		b.Min = *lowest
	}
	if highest != nil {
		b.Max = *highest
	}
	if b.Min > b.Max {
		return nil, wire.Invalid("min %d is above max %d: give the lowest sum to allow as min, and the highest as max",
			b.Min, b.Max)
	}
	return b, nil
}
