package httpapi

import (
	"net/http"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/httpio"
)

const (
	pathListing    = "/v1/kv"
	pathTransact   = "/v1/txn"
	pathBatch      = "/v1/batch"
	pathOperations = "/v1/operations/"
	pathBackup     = "/v1/backup"
	pathRestore    = "/v1/restore"
	pathCluster    = "/v1/cluster"
	pathInit       = "/v1/cluster/init"
	pathFindings   = "/v1/cluster/findings"
	pathPlan       = "/v1/cluster/plan"
	pathTable      = "/v1/cluster/table"
	pathSettings   = "/v1/cluster/settings"
	pathTransfer   = "/v1/cluster/shards/{shard}/transfer-leader"
	pathNode       = "/v1/cluster/nodes/{node}"
	pathDrain      = "/v1/cluster/nodes/{node}/drain"
	pathSplit      = "/v1/cluster/shards/{shard}/split"
	pathSnapshot   = "/v1/cluster/shards/{shard}/snapshot"
	pathTokens     = "/v1/tokens"
	pathToken      = "/v1/tokens/{token}"
	pathHealth     = "/v1/health/"
	pathOpenAPI    = "/v1/openapi.yaml"
	pathMetrics    = "/metrics"
)

// The paths below /console/api are only for the console, and may change in any version. The console
// makes all changes to data and to the cluster through the public API.
const (
	pathConsole     = "/console"
	pathConsoleFile = "/console/{file:[a-z.]*}"
	pathSignIn      = "/console/api/sign-in"
	pathOverview    = "/console/api/overview"
	pathUsage       = "/console/api/usage"
	pathSplitPlan   = "/console/api/split-plan/{shard}"
	pathDrainPlan   = "/console/api/drain-plan/{node}"
)

// route is one operation of the API.
type route struct {
	path      string // a template of gorilla/mux, or a prefix if it ends with a slash
	methods   string // as in the header Allow, without HEAD; "": the handler checks the method
	operation string // in metrics and logs
	// permission is checked before the handler runs. A route that sets no permission refuses
	// everybody.
	permission auth.Permission

	// handle returns an error only if it has not begun its reply.
	handle func(http.ResponseWriter, *http.Request) error
	// stream is used instead of handle for a reply of unlimited duration. It may return a function
	// rest that sends the remainder of the reply. While rest runs, the request does not count as in
	// flight.
	stream func(http.ResponseWriter, *http.Request) (rest func(), err error)

	unlimited bool // does not count toward Config.MaxRequests
	uncounted bool // only errors go to the metrics; the handler may count the rest
}

// routes lists all operations. If several routes have the same path, the last of them also receives
// the requests whose method none of them supports.
func (s *Server) routes() []route {
	keys := &keyHandlers{
		s.cfg.Service, s.cfg.Auth, s.cfg.Budget, s.cfg.MaxValueBytes, s.metrics, s.record, httpio.StreamPool{},
	}
	tokens := tokenHandlers{s.cfg.Auth, s.bodies}
	transactions := transactionHandlers{s.cfg.Service, s.cfg.Budget, s.cfg.MaxValueBytes}
	listing := listingHandler{s.cfg.Service, s.cfg.Auth, s.cfg.Budget, &keys.streams}
	watch := watchHandler{s.cfg.Service, s.cfg.Auth, s.cfg.Budget, s.metrics.watches, s.stopping}
	backups := backupHandlers{s.cfg.Backup, s.cfg.Auth, s.cfg.Budget, s.bodies, s.cfg.Symptoms}
	status := statusHandlers{s.cfg.Manager, s.cfg.Service, s.cfg.Auth, s.cfg.RequestTimeout, s.stopping}
	cluster := clusterHandlers{s.cfg.Manager, s.bodies}
	health := healthHandlers{s.cfg.Health, s.cfg.Node}
	scrape := metricsHandler{s.cfg.Gatherer, s.cfg.Budget}
	return []route{
		// Keys.
		{path: wire.PathKey, operation: "key", permission: auth.PerKey, handle: keys.key, uncounted: true},
		{path: pathBatch, methods: "POST", operation: "batch", permission: auth.Any, handle: keys.batch},
		// Transactions and other writes of many keys.
		{
			path:       pathTransact,
			methods:    "POST",
			operation:  "transaction",
			permission: auth.Any,
			handle:     transactions.transact,
		},
		{
			path:       pathOperations,
			methods:    "GET",
			operation:  "operation",
			permission: auth.Any,
			handle:     transactions.findOperation,
		},
		{
			path:       pathListing,
			methods:    "DELETE",
			operation:  "delete-prefix",
			permission: auth.PerKey,
			handle:     transactions.deletePrefix,
		},
		// Streams.
		{path: pathListing, methods: "GET", operation: "list", permission: auth.PerKey, handle: listing.serve},
		{path: wire.PathWatch, methods: "GET", operation: "watch", permission: auth.PerKey, stream: watch.serve},
		{path: pathBackup, methods: "GET", operation: "backup", permission: auth.ReadAll, handle: backups.backup},
		{
			path:       pathRestore,
			methods:    "POST",
			operation:  "restore",
			permission: auth.Admin,
			handle:     backups.prepareRestore,
		},
		// The cluster.
		{path: pathCluster, methods: "GET", operation: "cluster", permission: auth.Admin, handle: status.cluster},
		{path: pathInit, methods: "POST", operation: "init", permission: auth.Admin, handle: cluster.create},
		{path: pathPlan, methods: "GET", operation: "plan", permission: auth.Admin, handle: status.plan},
		{path: pathFindings, methods: "GET", operation: "findings", permission: auth.Admin, handle: status.findings},
		{path: pathTable, methods: "GET", operation: "table", permission: auth.Any, handle: status.table},
		{
			path:       pathSettings,
			methods:    "POST",
			operation:  "settings",
			permission: auth.Admin,
			handle:     cluster.changeSettings,
		},
		{path: pathTransfer, methods: "POST", operation: "transfer", permission: auth.Admin, handle: cluster.transfer},
		{
			path:       pathNode,
			methods:    "DELETE",
			operation:  "remove-node",
			permission: auth.Admin,
			handle:     cluster.removeNode,
		},
		{path: pathDrain, methods: "POST", operation: "drain", permission: auth.Admin, handle: cluster.drain},
		{path: pathSplit, methods: "POST", operation: "split", permission: auth.Admin, handle: cluster.split},
		{path: pathSnapshot, methods: "POST", operation: "snapshot", permission: auth.Admin, handle: cluster.snapshot},
		{path: pathUsage, methods: "GET", operation: "usage", permission: auth.PerKey, handle: status.usage},
		{path: pathOverview, methods: "GET", operation: "overview", permission: auth.Admin, handle: status.overview},
		{path: pathSplitPlan, methods: "GET", operation: "plan", permission: auth.Admin, handle: cluster.splitPlan},
		{path: pathDrainPlan, methods: "GET", operation: "plan", permission: auth.Admin, handle: cluster.drainPlan},
		// Tokens.
		{path: pathTokens, methods: "POST", operation: "create-token", permission: auth.Admin, handle: tokens.create},
		{path: pathTokens, methods: "GET", operation: "list-tokens", permission: auth.Admin, handle: tokens.list},
		{path: pathToken, methods: "DELETE", operation: "revoke-token", permission: auth.Admin, handle: tokens.revoke},
		{
			path:       pathSignIn,
			methods:    "GET, POST, DELETE",
			operation:  "sign-in",
			permission: auth.Public,
			handle:     signInHandler{s.cfg.Auth, s.audit}.serve,
		},
		// Monitoring routes are unlimited, because they are needed most when the server is
		// overloaded.
		{
			path:       pathHealth + "live",
			methods:    "GET",
			operation:  "health",
			permission: auth.Health,
			handle:     health.live,
			unlimited:  true,
			uncounted:  true,
		},
		{
			path:       pathHealth + "ready",
			methods:    "GET",
			operation:  "health",
			permission: auth.Health,
			handle:     health.ready,
			unlimited:  true,
			uncounted:  true,
		},
		{
			path:       pathHealth + "replicated",
			methods:    "GET",
			operation:  "health",
			permission: auth.Health,
			handle:     health.replicated,
			unlimited:  true,
			uncounted:  true,
		},
		{
			path:       pathHealth + "leader",
			methods:    "GET",
			operation:  "health",
			permission: auth.Health,
			handle:     health.leader,
			unlimited:  true,
			uncounted:  true,
		},
		{
			path:       pathMetrics,
			methods:    "GET",
			operation:  "metrics",
			permission: auth.Metrics,
			handle:     scrape.serve,
			unlimited:  true,
			uncounted:  true,
		},
		// Files.
		{path: pathOpenAPI, methods: "GET", operation: "openapi", permission: auth.Public, handle: serveOpenAPI},
		{path: pathConsole, methods: "GET", operation: "console", permission: auth.Public, handle: serveConsoleFile},
		{
			path:       pathConsoleFile,
			methods:    "GET",
			operation:  "console",
			permission: auth.Public,
			handle:     serveConsoleFile,
		},
	}
}
