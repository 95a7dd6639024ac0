// Server and clients for the e2e tests of published ports. They cover idle TCP connections and UDP
// datagrams sent from a fixed port.
// Usage: node flow.mjs serve | idle ADDRESS COUNT SECONDS | watch ADDRESS COUNT | later ADDRESS
// SECONDS | datagrams ADDRESS SOURCE_PORT | follow ADDRESS COUNT | reuse ADDRESS NUMBER SECONDS
// ADDRESS is HOST:PORT.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

const PORT = 7000
/**
 * The response timeout. It is longer than the time that the managers need to detect a lost host.
 */
const ANSWER_MS = 40_000
const PROXY_HEADER = Buffer.from('0d0a0d0a000d0a515549540a', 'hex')
const HEADER_BYTES = 28
const [what, place = '', ...numbers] = process.argv.slice(2)
const [, host, port] = /^(.*):(\d+)$/.exec(place) ?? []
const say = value => console.log(JSON.stringify(value))

/**
 * Responds to each line with the server's hostname and the client's address. If the client sends
 * `later 5` and then a FIN, the response is delayed by 5 s.
 */
function serve() {
  const tcp = createServer({ allowHalfOpen: true }, socket => {
    let sees = socket.remoteAddress.replace('::ffff:', '')
    let laterS = 0
    socket.on('error', () => undefined)
    socket.on('data', data => {
      if (data.indexOf(PROXY_HEADER) === 0) {
        sees += ` ${data.subarray(16, 20).join('.')}`
        console.log(`header ${data.subarray(0, HEADER_BYTES).toString('hex')}`)
        if (data.length === HEADER_BYTES) return
      }
      const [, seconds] = /later (\d+)/.exec(data) ?? []
      if (seconds === undefined) socket.write(`${hostname()} ${sees}\n`)
      else laterS = Number(seconds)
    })
    socket.on('end', () => void setTimeout(() => socket.end(`${hostname()}\n`), laterS * 1000))
  })
  const udp = createSocket('udp4')
  udp.on('message', (_data, { address, port }) => udp.send(hostname(), port, address))
  udp.bind(PORT)
  tcp.listen(PORT, () => console.log('listening'))
  // Like many servers, keep existing connections open after SIGTERM until the process is killed.
  process.on('SIGTERM', () => {
    tcp.close()
    udp.close()
  })
}

async function dial(options) {
  const socket = connect({ host, port, allowHalfOpen: true, ...options })
  // Later errors are handled by the functions that use the socket.
  socket.on('error', () => undefined)
  await once(socket, 'connect')
  return socket
}

/**
 * Sends a request. Returns the response, the reason the connection ended, or `silence` on a
 * timeout.
 */
function ask(socket) {
  return new Promise(resolve => {
    const done = value => {
      clearTimeout(timer)
      for (const event of ['data', 'error', 'end']) socket.off(event, on[event])
      resolve(value)
    }
    const on = {
      data: data => done(String(data).trim()),
      error: error => done(error.code),
      end: () => done('end'),
    }
    const timer = setTimeout(() => done('silence'), ANSWER_MS)
    for (const event of ['data', 'error', 'end']) socket.on(event, on[event])
    if (socket.destroyed) done('closed')
    else socket.write('who?\n')
  })
}

/** Opens `count` connections and prints their responses before and after an idle period. */
async function idle(count, seconds) {
  const sockets = await Promise.all(Array.from({ length: count }, dial))
  const before = await Promise.all(sockets.map(ask))
  await sleep(seconds * 1000)
  say({ before, after: await Promise.all(sockets.map(ask)) })
  process.exit()
}

/**
 * Like idle(), but connects from each source port to this host and to the one whose address ends in
 * `number`. The pairs reach every combination of three tasks.
 */
async function reuse(number, seconds) {
  const other = host.replace(/\d+$/, number)
  const sockets = []
  for (let localPort = 7200; localPort < 7209; localPort++) {
    sockets.push(await dial({ localPort }), await dial({ localPort, host: other }))
    if (localPort % 3 === 2) sockets.push(await dial())
  }
  const before = await Promise.all(sockets.map(ask))
  await sleep(seconds * 1000)
  say({ before, after: await Promise.all(sockets.map(ask)) })
  process.exit()
}

/** Opens `count` connections and sends a request on each every 100 ms until it closes. */
async function watch(count) {
  const sockets = await Promise.all(Array.from({ length: count }, dial))
  say(await Promise.all(sockets.map(watched)))
  process.exit()
}

/** Reports how a connection ended. */
function watched(socket) {
  let lastMs = Date.now()
  return new Promise(resolve => {
    const end = ended => {
      clearInterval(timer)
      socket.destroy()
      resolve({ ended })
    }
    const timer = setInterval(() => {
      if (Date.now() - lastMs > ANSWER_MS) end('silence')
      else socket.write('who?\n')
    }, 100)
    socket.on('data', () => (lastMs = Date.now()))
    socket.on('end', () => end('end'))
    socket.on('error', ({ code }) => end(code))
  })
}

/** Half-closes the connection and waits for the server's delayed response. */
async function later(seconds) {
  const socket = await dial()
  socket.end(`later ${seconds}\n`)
  const ended = new Promise(resolve => {
    socket.on('data', data => resolve(String(data).trim()))
    socket.on('error', error => resolve(error.code))
    setTimeout(() => resolve('silence'), seconds * 1000 + ANSWER_MS)
  })
  say({ answer: await ended })
  process.exit()
}

/**
 * Sends a datagram from a fixed port every 20 ms, which keeps its conntrack entry alive. Prints the
 * first response, or `silence` on a timeout.
 */
async function datagrams(sourcePort) {
  const socket = createSocket('udp4').bind(sourcePort)
  await once(socket, 'listening')
  // Ignore errors, because the port may briefly be unreachable.
  socket.on('error', () => undefined)
  setInterval(() => socket.send('who?', port, host), 20)
  const response = new Promise(resolve => socket.once('message', resolve))
  say(String(await Promise.race([response, sleep(ANSWER_MS, 'silence')])))
  process.exit()
}

/**
 * Sends requests from one socket until `count` tasks have responded. Prints how many requests were
 * lost after the first response.
 */
async function follow(count) {
  const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4').on('error', () => undefined)
  const tasks = new Set()
  let lost = 0
  socket.on('message', name => {
    if (tasks.size > 0) lost -= 1
    if (tasks.add(String(name)).size < count) return
    say(lost)
    process.exit()
  })
  for (;;) {
    if (tasks.size > 0) lost += 1
    socket.send('who?', port, host)
    await sleep(200)
  }
}

const run = { serve, idle, reuse, watch, later, datagrams, follow }[what]
await run(...numbers.map(Number))
