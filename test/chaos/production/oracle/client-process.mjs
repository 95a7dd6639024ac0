// Runs on the outside host, and sends the requests that its parent passes to it (see clients.ts).
import http from 'node:http'
import https from 'node:https'
import { connect } from 'node:net'
import { buffer, text } from 'node:stream/consumers'

const TIMEOUT_MS = 10_000

function postgresMessage(type, body) {
  const message = Buffer.from(`${type}\0\0\0\0${body}`)
  message.writeUInt32BE(message.length - type.length, type.length)
  return message
}

/**
 * Runs a one-column query on a new connection. Starting psql for each record would take CPU time
 * from the cluster. Rows are returned only if the server has reported that the command completed.
 */
async function query({ address, port, sql }) {
  const socket = connect({ host: address, port, signal: AbortSignal.timeout(TIMEOUT_MS) })
  const startup = postgresMessage('', '\0\x03\0\0user\0postgres\0\0')
  socket.write(Buffer.concat([startup, postgresMessage('Q', `${sql}\0`), postgresMessage('X', '')]))
  let rest = await buffer(socket)
  let rows = ''
  while (rest.length >= 5) {
    const [type, end] = [rest.toString('latin1', 0, 1), 1 + rest.readUInt32BE(1)]
    if (type === 'E') throw new Error(rest.toString('utf8', 5, end).replaceAll('\0', ' '))
    if (type === 'D') rows += `${rest.toString('utf8', 11, end)}\n`
    if (type === 'C') return rows
    rest = rest.subarray(end)
  }
  throw new Error('the server closed the connection')
}

/** Routed requests reuse their connections, as browsers do. */
const browser = new https.Agent({ keepAlive: true })

async function request({ address, port, hostName, ca, method, path }) {
  const options = { host: address, method, path, signal: AbortSignal.timeout(TIMEOUT_MS) }
  const response = await new Promise((resolve, reject) => {
    const sent = hostName
      ? https.request({ ...options, ca, agent: browser, headers: { host: hostName } }, resolve)
      : http.request({ ...options, agent: false, port }, resolve)
    sent.on('error', reject).end()
  })
  const body = await text(response)
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`)
  return body
}

function reasonOf(error) {
  return error.name === 'AbortError' ? `no response in ${TIMEOUT_MS} ms` : error.message
}

async function respond({ id, ...call }) {
  const fromMs = Date.now()
  const result = await (call.sql ? query(call) : request(call)).then(
    body => ({ body, error: '' }),
    error => ({ body: '', error: reasonOf(error) }),
  )
  process.send({ id, fromMs, toMs: Date.now(), ...result })
}

process.on('message', call => void respond(call))
process.on('disconnect', () => process.exit())
