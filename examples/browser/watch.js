// A shared worker that keeps a copy of some keys, and sends it to all tabs. Its name is the URL of
// the watch. Without HTTP/2, a browser opens at most six connections to a server, so tabs must share
// one watch.

const restartPause = 3000 // ms
const tabs = []
let shown = { status: 'connecting', keys: new Map() }

function show(status, keys = shown.keys) {
  shown = { status, keys }
  for (const tab of tabs) tab.postMessage(shown)
}

self.onconnect = ({ ports: [tab] }) => {
  tabs.push(tab)
  tab.postMessage(shown)
}

// A restarted watch sends no event id, so the server cannot detect a change of cluster. The worker
// checks the cluster id itself.
let cluster = null
async function isSameCluster() {
  const reply = await fetch(new URL('/v1/health/live', new URL(self.name, location))).catch(() => null)
  const id = reply?.headers.get('Kvorum-Cluster')
  cluster ??= id
  if (id && id !== cluster) show('another cluster answers')
  return id && id === cluster
}

async function watch() {
  if (!await isSameCluster()) return setTimeout(watch, restartPause)
  const source = new EventSource(self.name)
  const keys = new Map()
  let ready = false
  let hasID = false
  const on = (name, handle) => source.addEventListener(name, event => {
    hasID ||= event.lastEventId !== ''
    handle(JSON.parse(event.data))
    if (ready) show('up to date', keys)
  })
  on('put', data => keys.set(data.key, data.value))
  on('deleted', data => keys.delete(data.key))
  on('expired', data => keys.delete(data.key))
  on('ready', () => { ready = true })
  source.onerror = () => {
    ready = false
    if (!hasID) keys.clear() // the next connection starts with all keys again
    // The browser reconnects automatically, except after a gap or a refusal.
    const closed = source.readyState === EventSource.CLOSED
    show(closed ? 'starting again' : 'connecting')
    if (closed) setTimeout(watch, restartPause)
  }
}

watch()
