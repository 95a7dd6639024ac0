// Serves one repository over version 2 of restic's REST protocol, using the directory layout of a
// local repository: https://restic.readthedocs.io/en/stable/100_references.html#rest-backend
import { createHash } from 'node:crypto'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { sameSecret } from '../../../proto/join-token.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { LargeFiles } from '../../../runtime/large-files.ts'

export const REST_USER = 'skein'
/** The directory for incomplete uploads, which restic ignores. */
export const UPLOADS_DIRECTORY = 'uploads'

const LISTING = /^\/(data|index|keys|locks|snapshots)\/$/
const FILE = /^\/(?:config|(data|index|keys|locks|snapshots)\/([\da-f]{64}))$/
const RANGE = /^bytes=(\d+)-(\d*)$/
const LISTING_TYPE = 'application/vnd.x.restic.rest.v2'

export interface RestOptions {
  readonly fs: Fs
  readonly largeFiles: LargeFiles
  readonly directory: string
  readonly isWritable: boolean
  /**
   * Returns the server's password. A password is needed because other programs on the client's host
   * can also connect to the tunnel's local port.
   */
  password(): string
  /**
   * @throws StatusError ResourceExhausted if there is not enough disk space for a file of this size
   */
  requireSpace(bytes: number): Promise<void>
  /**
   * Called when the disk has failed or is full, so that the transfer can be aborted. Otherwise
   * restic would retry for many minutes.
   */
  onFailure(error: StatusError): void
}

export class RestServer {
  readonly #options: RestOptions
  readonly #requests = new Set<Promise<void>>()
  // Requests need no timeout, because the operation that opened the repository has its own timeout.
  readonly #http = createServer({ requestTimeout: 0, keepAliveTimeout: 0 })
  #uploads = 0

  constructor(options: RestOptions) {
    this.#options = options
    this.#http.on('request', (request: IncomingMessage, response: ServerResponse) => {
      const handled = this.#handle(request, response)
        .catch((error: unknown) => this.#fail(error, response))
        .finally(() => this.#requests.delete(handled))
      this.#requests.add(handled)
    })
  }

  accept(connection: Duplex): void {
    this.#http.emit('connection', connection)
  }

  /**
   * Resolves when all in-flight requests have finished. Call this after the connections have been
   * closed.
   */
  async drain(): Promise<void> {
    await Promise.all(this.#requests)
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { fs, directory, isWritable } = this.#options
    const { method, url = '' } = request
    const isRead = method === 'GET' || method === 'HEAD'
    if (!this.#isAuthenticated(request)) return end(response, 401)
    if (!isRead && !isWritable) return end(response, 403)
    const listed = LISTING.exec(url)?.[1]
    if (listed !== undefined && isRead) return this.#list(listed, response)
    const file = FILE.exec(url)
    if (!file) return end(response, 404)
    const [, type = '', hash] = file
    const parent = type === 'data' ? `data/${hash?.slice(0, 2)}` : type
    const path = hash === undefined ? `${directory}/config` : `${directory}/${parent}/${hash}`
    if (isRead) return this.#read(path, request, response)
    // Protect the repository's config and key files, because all backups would be unreadable
    // without them.
    if (hash === undefined || type === 'keys') return end(response, 403)
    if (method === 'POST') await this.#write(path, hash, request)
    else if (method === 'DELETE') await fs.remove(path)
    else return end(response, 405)
    end(response, 200)
  }

  #isAuthenticated({ headers }: IncomingMessage): boolean {
    const credentials = Buffer.from(`${REST_USER}:${this.#options.password()}`).toString('base64')
    return sameSecret(headers.authorization ?? '', `Basic ${credentials}`)
  }

  async #list(type: string, response: ServerResponse): Promise<void> {
    const { fs, largeFiles, directory } = this.#options
    const base = `${directory}/${type}`
    const parents = type === 'data' ? (await fs.list(base)).map(name => `${base}/${name}`) : [base]
    const files: { readonly name: string; readonly size: number }[] = []
    for (const parent of parents)
      for (const name of await fs.list(parent)) {
        const size = await largeFiles.size(`${parent}/${name}`)
        if (size !== undefined) files.push({ name, size })
      }
    response.writeHead(200, { 'content-type': LISTING_TYPE }).end(JSON.stringify(files))
  }

  async #read(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { largeFiles } = this.#options
    const size = await largeFiles.size(path)
    if (size === undefined) return end(response, 404)
    const range = RANGE.exec(request.headers.range ?? '')
    const first = Number(range?.[1] ?? 0)
    const last = Math.min(Number(range?.[2] || Infinity), size - 1)
    if (range && first > last) return end(response, 416)
    if (range) response.setHeader('content-range', `bytes ${first}-${last}/${size}`)
    response.writeHead(range ? 206 : 200, { 'content-length': last - first + 1 })
    if (request.method === 'HEAD' || size === 0) response.end()
    else await pipeline(largeFiles.read(path, first, last), response)
  }

  async #write(path: string, hash: string, request: IncomingMessage): Promise<void> {
    const { largeFiles, directory } = this.#options
    const bytes = Number(request.headers['content-length'])
    if (Number.isNaN(bytes))
      throw new StatusError('InvalidArgument', 'the Content-Length header is missing')
    await this.#options.requireSpace(bytes)
    const temporary = `${directory}/${UPLOADS_DIRECTORY}/${++this.#uploads}`
    await largeFiles.write(path, temporary, checked(request, hash))
  }

  #fail(thrown: unknown, response: ServerResponse): void {
    // The client has closed the connection or a read has failed. restic reports the error in both
    // cases.
    if (response.destroyed || response.headersSent) return void response.destroy()
    const error = toStatusError(thrown)
    if (error.code === 'InvalidArgument') return end(response, 400)
    end(response, 500)
    this.#options.onFailure(error)
  }
}

/**
 * Verifies an upload against its file name. restic names each file after the SHA-256 of its
 * content.
 */
async function* checked(request: IncomingMessage, expected: string): AsyncIterable<Uint8Array> {
  const hash = createHash('sha256')
  for await (const chunk of request as AsyncIterable<Buffer>) {
    hash.update(chunk)
    yield chunk
  }
  if (hash.digest('hex') !== expected)
    throw new StatusError('InvalidArgument', "the content's SHA-256 does not match the file name")
}

function end(response: ServerResponse, status: number): void {
  response.writeHead(status, { 'content-length': 0 }).end()
}
