// Runs on the outside host, and sends the requests that its parent passes to it (see clients.ts).
import { execFile } from 'node:child_process'
import http from 'node:http'
import https from 'node:https'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'

const [psql] = process.argv.slice(2)
const TIMEOUT_MS = 10_000

async function query({ address, port, sql }) {
  const server = `host=${address} port=${port} user=postgres sslmode=disable gssencmode=disable`
  const options = { timeout: TIMEOUT_MS, killSignal: 'SIGKILL' }
  return (await promisify(execFile)(psql, ['-XqAtc', sql, server], options)).stdout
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
  if (error.killed || error.name === 'AbortError') return `no response in ${TIMEOUT_MS} ms`
  return (error.stderr || error.message).split('\n')[0]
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
