// Calls the Docker API from within the daemon. The requests are independent of the browser's
// connection, and continue if it closes.
import type { ContainerLaunch } from '../../../../proto/console.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { StatusError, hasCode, ignoreCodes } from '../../../../runtime/errors.ts'
import type { JsonObject } from '../../../../runtime/json.ts'
import { textLines } from '../../../../runtime/text-lines.ts'
import {
  type PullLine,
  PullProgress,
  pullPath,
} from '../../../../services/docker/images/pull-progress.ts'
import { internalCall } from '../../docker/call.ts'
import { MAX_VERSION } from '../../docker/wire/versions.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { DockerHandler } from '../../docker/router.ts'
import { dockerResult } from '../docker-result.ts'

/** Long enough for a slow pull, or for a container with a long stop timeout. */
const REQUEST_TIMEOUT_MS = 1_800_000

export class InternalDockerClient {
  readonly #handle: DockerHandler
  readonly #clock: Clock

  constructor(handle: DockerHandler, clock: Clock) {
    this.#handle = handle
    this.#clock = clock
  }

  /** Creates a container, and pulls its image if no node has it. Returns the container's ID. */
  async create({ name, body, platform = '' }: ContainerLaunch): Promise<string> {
    const ofPlatform = platform && `&platform=${encodeURIComponent(platform)}`
    const create = (): Promise<JsonObject> =>
      this.request('POST', `/containers/create?name=${encodeURIComponent(name)}${ofPlatform}`, body)
    // Only a missing image is reported as NotFound.
    const created = await create().catch(async (error: unknown) => {
      if (!hasCode(error, 'NotFound')) throw error
      const path = pullPath(String(body['Image']), []) + ofPlatform
      await this.request('POST', path, undefined, readPull)
      return create()
    })
    return String(created['Id'])
  }

  /** Stops and removes a container. Its volumes are never removed. */
  async remove(id: string): Promise<void> {
    await this.request('DELETE', `/containers/${id}?force=1`).catch(ignoreCodes('NotFound'))
  }

  async request(
    method: string,
    path: string,
    body?: object,
    read = dockerResult,
  ): Promise<JsonObject> {
    const closed = new AbortController()
    const disconnect = (): void => closed.abort()
    const cancel = this.#clock.after(REQUEST_TIMEOUT_MS, disconnect)
    const sender = { method, version: MAX_VERSION, signal: closed.signal, disconnect }
    try {
      return await read(await this.#handle(internalCall(sender, path, body)))
    } catch (cause) {
      if (!closed.signal.aborted) throw cause
      throw new StatusError('DeadlineExceeded', `${method} ${path} did not finish`, { cause })
    } finally {
      cancel()
      disconnect()
    }
  }
}

/** @throws StatusError if the pull failed on every node */
async function readPull(response: HttpResponse): Promise<JsonObject> {
  if (!('stream' in response) || response.status !== 200) return dockerResult(response)
  const progress = new PullProgress()
  for await (const line of textLines(response.stream)) progress.add(JSON.parse(line) as PullLine)
  return {}
}
