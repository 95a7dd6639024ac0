// Uploads numbered files to the gallery until it is killed, and prints one JSON line for each.
// Usage: node uploader.mjs ADDRESS CLIENTS
import { createHash, randomBytes } from 'node:crypto'
import http from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'

const [host, clients] = process.argv.slice(2)
const TIMEOUT_MS = 20_000
let nextId = 1

/** @returns the reason for the failure, or '' */
function post(id, body) {
  const headers = { host: 'gallery.test', 'content-length': body.length }
  const options = { host, method: 'POST', path: `/cgi-bin/photos?${id}`, headers }
  return new Promise(resolve => {
    http
      .request({ ...options, signal: AbortSignal.timeout(TIMEOUT_MS) }, response => {
        response.resume()
        resolve(response.statusCode === 200 ? '' : `status ${response.statusCode}`)
      })
      .on('error', error => resolve(error.message))
      .end(body)
  })
}

async function upload() {
  for (;;) {
    const [id, body, fromMs] = [nextId++, randomBytes(32_768), Date.now()]
    const error = await post(id, body)
    const checksum = createHash('sha256').update(body).digest('hex')
    console.log(JSON.stringify({ id, checksum, fromMs, toMs: Date.now(), error }))
    await sleep(error ? 1_000 : 100)
  }
}

for (let count = 0; count < Number(clients); count++) void upload()
