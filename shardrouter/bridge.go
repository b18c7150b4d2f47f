package shardrouter

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// This file is temporary. It serves the handlers that have not moved to internal/httpapi yet.

const (
	pathOperations = "/v1/operations/"
	pathCluster    = "/v1/cluster"
	tokenParameter = "access_token"
)

type bridge struct {
	stopping context.Context
	auth     oldCaller
	limiter  *httpio.Limiter
	fail     func(http.ResponseWriter, *http.Request, string, error, time.Time)
}

type bridgeMetrics struct {
	countKey   func(kv.Operation, wire.Outcome, wire.Code, time.Time)
	countOther func(string, error, time.Time)
	watches    prometheus.Gauge
}

type oldHandler = func(http.ResponseWriter, *http.Request) error

// Bridge returns the old handlers by name.
func (r *Router) Bridge(stopping context.Context, a *auth.Authorizer, limiter *httpio.Limiter, fail func(http.ResponseWriter, *http.Request, string, error, time.Time),
	countKey func(kv.Operation, wire.Outcome, wire.Code, time.Time), countOther func(string, error, time.Time), watches prometheus.Gauge, note func(*http.Request, string)) func(string) oldHandler {
	if r != nil {
		r.bridge, r.metrics.bridgeMetrics = bridge{stopping, oldCaller{a: a}, limiter, fail}, bridgeMetrics{countKey, countOther, watches}
	}
	return func(name string) oldHandler {
		return func(w http.ResponseWriter, req *http.Request) error {
			ctx := req.Context()
			req = req.WithContext(context.WithValue(ctx, oldCallerKey{}, &oldCaller{a, ctx, a.Caller(ctx).Name, note}))
			switch name {
			case "serveBatch":
				return any(r).(interface {
					serveBatch(http.ResponseWriter, *http.Request) error
				}).serveBatch(w, req)
			case "serveTransaction":
				return any(r).(interface {
					serveTransaction(http.ResponseWriter, *http.Request) error
				}).serveTransaction(w, req)
			case "serveOperation":
				return any(r).(interface {
					serveOperation(http.ResponseWriter, *http.Request) error
				}).serveOperation(w, req)
			case "serveDeletePrefix":
				return any(r).(interface {
					serveDeletePrefix(http.ResponseWriter, *http.Request) error
				}).serveDeletePrefix(w, req)
			case "serveListing":
				return any(r).(interface {
					serveListing(http.ResponseWriter, *http.Request) error
				}).serveListing(w, req)
			case "serveBackup":
				return any(r).(interface {
					serveBackup(http.ResponseWriter, *http.Request) error
				}).serveBackup(w, req)
			case "servePrepareRestore":
				return any(r).(interface {
					servePrepareRestore(http.ResponseWriter, *http.Request) error
				}).servePrepareRestore(w, req)
			case "serveCluster":
				return any(r).(interface {
					serveCluster(http.ResponseWriter, *http.Request) error
				}).serveCluster(w, req)
			case "serveInit":
				return any(r).(interface {
					serveInit(http.ResponseWriter, *http.Request) error
				}).serveInit(w, req)
			case "servePlan":
				return any(r).(interface {
					servePlan(http.ResponseWriter, *http.Request) error
				}).servePlan(w, req)
			case "serveFindings":
				return any(r).(interface {
					serveFindings(http.ResponseWriter, *http.Request) error
				}).serveFindings(w, req)
			case "serveTable":
				return any(r).(interface {
					serveTable(http.ResponseWriter, *http.Request) error
				}).serveTable(w, req)
			case "serveTransfer":
				return any(r).(interface {
					serveTransfer(http.ResponseWriter, *http.Request) error
				}).serveTransfer(w, req)
			case "serveRemoveNode":
				return any(r).(interface {
					serveRemoveNode(http.ResponseWriter, *http.Request) error
				}).serveRemoveNode(w, req)
			case "serveDrain":
				return any(r).(interface {
					serveDrain(http.ResponseWriter, *http.Request) error
				}).serveDrain(w, req)
			case "serveSplit":
				return any(r).(interface {
					serveSplit(http.ResponseWriter, *http.Request) error
				}).serveSplit(w, req)
			case "serveSnapshot":
				return any(r).(interface {
					serveSnapshot(http.ResponseWriter, *http.Request) error
				}).serveSnapshot(w, req)
			case "serveUsage":
				return any(r).(interface {
					serveUsage(http.ResponseWriter, *http.Request) error
				}).serveUsage(w, req)
			case "serveOverview":
				return any(r).(interface {
					serveOverview(http.ResponseWriter, *http.Request) error
				}).serveOverview(w, req)
			case "serveSplitPlan":
				return any(r).(interface {
					serveSplitPlan(http.ResponseWriter, *http.Request) error
				}).serveSplitPlan(w, req)
			case "serveDrainPlan":
				return any(r).(interface {
					serveDrainPlan(http.ResponseWriter, *http.Request) error
				}).serveDrainPlan(w, req)
			case "serveKey":
				any(r).(interface {
					serveKey(http.ResponseWriter, *http.Request)
				}).serveKey(w, req)
			case "serveWatch":
				any(r).(interface {
					serveWatch(http.ResponseWriter, *http.Request)
				}).serveWatch(w, req)
			}
			return nil
		}
	}
}

type oldCallerKey struct{}

type oldCaller struct {
	a    *auth.Authorizer
	ctx  context.Context
	name string
	note func(*http.Request, string)
}

func callerOf(ctx context.Context) *oldCaller            { return ctx.Value(oldCallerKey{}).(*oldCaller) }
func noteChange(req *http.Request, what string)          { callerOf(req.Context()).note(req, what) }
func (c *oldCaller) mayRead(p []byte) error              { return c.a.CheckRead(c.ctx, p) }
func (c *oldCaller) mayWrite(p []byte) error             { return c.a.CheckWrite(c.ctx, p) }
func (c *oldCaller) may(r *kv.Request) error             { return c.a.CheckRequest(c.ctx, r) }
func (c *oldCaller) mayTransact(t *kv.Transaction) error { return c.a.CheckTransaction(c.ctx, t) }
func (c *oldCaller) mayAdminister() error                { return c.a.Check(c.ctx, auth.Admin) }
func (c *oldCaller) mayAnything() error                  { return c.a.Check(c.ctx, auth.Any) }
func (c *oldCaller) mayBeInURL() error                   { return c.a.CheckTokenInURL(c.ctx, tokenParameter) }
func (c *oldCaller) whileValid(ctx context.Context) (context.Context, func()) {
	return c.a.WhileValid(ctx)
}
func (r *Router) isRevoked(ctx context.Context) error { return callerOf(ctx).mayAnything() }
func endedByToken(ctx context.Context) *wire.Error {
	ended, _ := context.Cause(ctx).(*wire.Error)
	return ended
}
func (r *Router) readJSON(w http.ResponseWriter, req *http.Request, into any) error {
	return cmp.Or(httpio.ReadJSON(w, req, r.cfg.Budget, into), r.isRevoked(req.Context()))
}
