// An endpoint that records requests, and can disturb them on their way to a node.

import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import net from 'node:net'

/**
 * Starts a proxy in plain HTTP. `proxy.handle` gets each request, and returns undefined to pass it
 * on, "hang", "lose-reply", or a problem.
 */
export async function startProxy({ endpoints, cleanUp }) {
  const agent = new https.Agent({ keepAlive: true })
  const proxy = { requests: [], sockets: new Set(), connections: 0, handle: () => undefined }
  const server = http.createServer(async (incoming, reply) => {
    const { method, url, headers, socket } = incoming
    const chunks = await incoming.toArray().catch(() => [])
    const request = { method, url, headers, socket, body: Buffer.concat(chunks).toString() }
    proxy.requests.push(request)
    const action = await proxy.handle(request)
    if (action === 'hang') return
    if (action?.code) {
      reply.writeHead(action.status, { 'Kvorum-Outcome': action.outcome })
      reply.end(JSON.stringify(action))
      return
    }
    const outgoing = https.request(endpoints[0] + url, { method, headers, agent }, answer => {
      answer.on('error', () => socket.destroy())
      if (action === 'lose-reply') {
        answer.resume().on('end', () => socket.destroy())
      } else {
        reply.writeHead(answer.statusCode, answer.headers)
        answer.pipe(reply)
      }
    })
    outgoing.on('error', () => socket.destroy()).end(Buffer.concat(chunks))
    reply.on('close', () => outgoing.destroy())
  })
  server.keepAliveTimeout = 0 // the client must close its connections itself
  server.on('connection', socket => {
    proxy.connections++
    proxy.sockets.add(socket)
    socket.on('close', () => proxy.sockets.delete(socket))
  })
  proxy.cut = () => proxy.sockets.forEach(socket => socket.destroy())
  proxy.url = `http://127.0.0.1:${await listen(server)}`
  cleanUp(() => {
    server.close()
    proxy.cut()
    agent.destroy()
  })
  return proxy
}

/** Starts a proxy that passes on the bytes of TLS. While `tunnel.isDown`, it closes new connections. */
export async function startTunnel({ endpoints, cleanUp }) {
  const sockets = new Set()
  const tunnel = { isDown: false, bytes: 0, cut: () => sockets.forEach(socket => socket.destroy()) }
  const server = net.createServer(socket => {
    const node = net.connect(new URL(endpoints[0]).port, '127.0.0.1')
    sockets.add(socket)
    socket.on('data', chunk => (tunnel.bytes += chunk.length))
    for (const [from, to] of [[socket, node], [node, socket]]) {
      from.on('error', () => {}).on('close', () => to.destroy()).pipe(to)
    }
    if (tunnel.isDown) socket.destroy()
  })
  tunnel.url = `https://127.0.0.1:${await listen(server)}`
  cleanUp(() => {
    server.close()
    tunnel.cut()
  })
  return tunnel
}

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}
