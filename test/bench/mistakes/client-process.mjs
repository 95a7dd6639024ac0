// Sends the requests that its parent passes to it (see client.ts).
import { Resolver } from 'node:dns/promises'
import http from 'node:http'
import { text } from 'node:stream/consumers'

/** Longer than a route holds a request. */
const TIMEOUT_MS = 35_000
const browser = new http.Agent({ keepAlive: true })
const engineDns = new Resolver()
engineDns.setServers(['127.0.0.11'])

async function request({ name, node, port }) {
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  // The engine shuffles the addresses of a service's tasks.
  const host = node ?? (await engineDns.resolve4(name))[0]
  const options = { host, port, signal, headers: { host: name }, agent: node ? browser : false }
  const response = await new Promise((resolve, reject) =>
    http.get(options, resolve).on('error', reject),
  )
  const body = await text(response)
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`)
  return body
}

async function respond({ id, fromMs, ...destination }) {
  const result = await request(destination).then(
    body => ({ body, error: '' }),
    error => ({ body: '', error: error.message }),
  )
  process.send({ id, fromMs, toMs: Date.now(), ...result })
}

process.on('message', call => void respond(call))
process.on('disconnect', () => process.exit())
