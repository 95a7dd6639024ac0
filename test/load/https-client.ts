// Sends HTTPS requests at a fixed rate and keeps WebSockets open, and counts failures. It repeats
// only an HTTP/2 stream that was refused. The argument is HttpsTargets as JSON.
// Prints `begun` after the first response, and a ClientResult as JSON on SIGTERM.
import { type ClientHttp2Session, connect } from 'node:http2'
import { Agent, request } from 'node:https'
import { createSecureContext } from 'node:tls'
import WebSocket from 'ws'
import type { HttpsTargets } from './clients.ts'

/** The timeout is generous because the test checks for lost requests, not for speed. */
const TIMEOUT_MS = 30_000
const TICK_MS = 20
const MESSAGE_MS = 250
const GOING_AWAY = 1001
const BODY = 'x'.repeat(2_000)

const targets = JSON.parse(process.argv[2] ?? '') as HttpsTargets
const { addresses, perSecond, site, steadySite } = targets
const secureContext = createSecureContext({ ca: targets.rootPem })
const kept = new Agent({ keepAlive: true, maxSockets: 32, scheduling: 'fifo', secureContext })
const fresh = new Agent({ keepAlive: false, secureContext })
const sessions = new Map<string, ClientHttp2Session>()
const failures: string[] = []
let [sent, answered, echoed, begun] = [0, 0, 0, false]

function fail(what: string): void {
  failures.push(`${new Date().toISOString()} ${what}`)
}

/** Resolves with the status, after the whole response has arrived. */
function http1(agent: Agent, address: string, method: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const options = { agent, method, host: address, headers: { host: site }, timeout: TIMEOUT_MS }
    const call = request(options, response =>
      response
        .on('error', reject)
        .on('end', () => resolve(response.statusCode))
        .resume(),
    )
    call.on('timeout', () => call.destroy(new Error('no response'))).on('error', reject)
    call.end(method === 'POST' ? BODY : undefined)
  })
}

/**
 * A stream that crosses the GOAWAY frame of a reloading proxy is refused unprocessed. Browsers send
 * it again on a new connection (RFC 9113, section 8.7).
 */
async function http2(address: string, method: string): Promise<number | undefined> {
  const session = sessionFor(address)
  try {
    return await http2Stream(session, method)
  } catch (error) {
    const isClosing = session.closed || session.destroyed
    if (!isClosing || !(error as Error).message.includes('REFUSED_STREAM')) throw error
    return http2Stream(sessionFor(address), method)
  }
}

function http2Stream(session: ClientHttp2Session, method: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const stream = session.request({ ':method': method, ':authority': site })
    let status: number | undefined
    stream.setTimeout(TIMEOUT_MS, () => {
      const state = { id: stream.id, status, isClosing: session.closed, ...stream.state }
      stream.destroy(new Error(`no response (stream: ${JSON.stringify(state)})`))
    })
    stream.on('response', headers => (status = headers[':status']))
    stream.on('error', reject).on('close', () => resolve(status))
    stream.resume().end(method === 'POST' ? BODY : undefined)
  })
}

function sessionFor(address: string): ClientHttp2Session {
  const known = sessions.get(address)
  if (known && !known.closed && !known.destroyed) return known
  const session = connect(`https://${address}`, { servername: site, secureContext })
  session.on('error', (error: Error) => fail(`HTTP/2 connection to ${address}: ${error.message}`))
  sessions.set(address, session)
  return session
}

/** Of every ten requests, one opens a new connection and the others alternate between protocols. */
async function send(): Promise<void> {
  const number = sent++
  // Each address gets two requests in turn, so that it is tested with both protocols.
  const address = addresses[Math.floor(number / 2) % addresses.length] ?? ''
  const method = number % 7 < 2 ? 'POST' : 'GET'
  const how = number % 10 === 0 ? 'fresh' : number % 2 === 0 ? 'kept' : 'HTTP/2'
  try {
    const agent = how === 'fresh' ? fresh : kept
    const status = await (how === 'HTTP/2' ? http2(address, method) : http1(agent, address, method))
    if (status !== 200) throw new Error(`status ${status}`)
    if (!begun) console.log('begun')
    begun = true
  } catch (error) {
    fail(`${how} ${method} to ${address}: ${(error as Error).message}`)
  }
  answered += 1
}

/** Keeps a WebSocket open, and requires every message to be echoed. */
function converse(host: string, address: string): void {
  const options = { headers: { host }, agent: fresh, handshakeTimeout: TIMEOUT_MS }
  const socket = new WebSocket(`wss://${address}/`, options)
  let [sentAtMs, problem] = [0, '']
  const timer = setInterval(() => {
    if (sentAtMs > 0 && Date.now() - sentAtMs > TIMEOUT_MS) socket.terminate()
    if (sentAtMs > 0 || socket.readyState !== WebSocket.OPEN) return
    sentAtMs = Date.now()
    socket.send('ping')
  }, MESSAGE_MS)
  socket.on('message', () => {
    sentAtMs = 0
    echoed += 1
  })
  socket.on('error', error => (problem = ` (${error.message})`))
  socket.on('close', code => {
    clearInterval(timer)
    if (code !== GOING_AWAY || host === steadySite)
      fail(`WebSocket for ${host} to ${address}: closed with code ${code}${problem}`)
    setTimeout(converse, code === GOING_AWAY ? 0 : MESSAGE_MS, host, address)
  })
}

for (const address of addresses)
  for (const host of [site, site, steadySite]) converse(host, address)
const startMs = performance.now()
const timer = setInterval(() => {
  const due = ((performance.now() - startMs) * perSecond) / 1_000
  for (let count = due - sent; count >= 1; count--) void send()
}, TICK_MS)

process.on('SIGTERM', () => {
  clearInterval(timer)
  const waiting = setInterval(() => {
    if (answered < sent) return
    clearInterval(waiting)
    process.stdout.write(`${JSON.stringify({ sent, echoed, failures })}\n`, () => process.exit(0))
  }, TICK_MS)
})
