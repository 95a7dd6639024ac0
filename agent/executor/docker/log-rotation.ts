// The engine's default log driver, json-file, never rotates logs. Skein adds rotation to new
// containers unless the container or the engine configures logging.
// @see docs/operations/disk.md
import { hasCode, messageOf } from '../../../runtime/errors.ts'
import { asObject } from '../../../runtime/json.ts'
import type { Log } from '../../../runtime/log.ts'
import type { EngineAdapter } from './adapter.ts'

const DRIVER = 'json-file'
const PROBE = 'skein-log-probe'

export interface LogRotationSettings {
  /** The json-file driver's `max-size` option, or `off`. */
  readonly taskLogMaxSize: string
  readonly taskLogMaxFiles: number
}

export interface LogRotationDeps {
  readonly adapter: Pick<EngineAdapter, 'create' | 'inspect' | 'remove'>
  readonly log: Log
  readonly settings: LogRotationSettings
}

export class LogRotation {
  readonly #deps: LogRotationDeps
  #isEngineConfigured: Promise<boolean> | undefined

  constructor(deps: LogRotationDeps) {
    this.#deps = deps
  }

  /** Call this when the engine may have restarted, which is when it reads its log options. */
  invalidate(): void {
    this.#isEngineConfigured = undefined
  }

  /** Reads the engine's log options if apply() will need them. Errors are left to apply(). */
  async prefetch(image: string, hostConfig: object, platform: string): Promise<void> {
    await this.apply({ Image: image, HostConfig: hostConfig }, platform).catch(() => undefined)
  }

  /** Returns a container create request with log rotation added, if it applies. */
  async apply(body: object, platform: string): Promise<object> {
    const { taskLogMaxSize, taskLogMaxFiles } = this.#deps.settings
    const { Image: image, HostConfig } = asObject(body)
    const host = asObject(HostConfig)
    const { Type: driver, Config: options } = asObject(host['LogConfig'])
    if (taskLogMaxSize === 'off' || driver || hasKeys(options)) return body
    if (await this.#engineConfiguresLogging(String(image), platform)) return body
    const Config = { 'max-size': taskLogMaxSize, 'max-file': String(taskLogMaxFiles) }
    return { ...body, HostConfig: { ...host, LogConfig: { Type: DRIVER, Config } } }
  }

  async #engineConfiguresLogging(image: string, platform: string): Promise<boolean> {
    // A probe that failed for another task's image may succeed for this one.
    while (this.#isEngineConfigured) {
      const shared = await this.#isEngineConfigured.catch(() => undefined)
      if (shared !== undefined) return shared
    }
    try {
      return await (this.#isEngineConfigured = this.#probe(image, platform).catch(
        (error: unknown) => {
          this.invalidate()
          throw error
        },
      ))
    } catch (error) {
      if (hasCode(error, 'Unavailable', 'DeadlineExceeded', 'Aborted', 'NotFound')) throw error
      // If the error also applies to the task's container, its create call reports the error.
      this.#deps.log.warn("failed to read the engine's log options; not adding log rotation", {
        error: messageOf(error),
      })
      return true
    }
  }

  /**
   * GET /info reports the engine's log driver but not its `log-opts`, and they may come from flags
   * or from any configuration file. The engine copies them into every container that it creates,
   * so they are read from a container that is never started.
   */
  async #probe(image: string, platform: string): Promise<boolean> {
    const { adapter } = this.#deps
    const body = { Image: image, Entrypoint: ['true'], HostConfig: { NetworkMode: 'none' } }
    // A daemon that was killed during a probe leaves its container behind.
    await adapter.remove(PROBE)
    const { Id: id } = await adapter.create(PROBE, body, platform)
    try {
      const { Type, Config } = asObject((await adapter.inspect(id))?.HostConfig.LogConfig)
      if (Type === undefined) throw new Error(`container ${PROBE} was removed`)
      return Type !== DRIVER || hasKeys(Config)
    } finally {
      await adapter.remove(id)
    }
  }
}

const hasKeys = (value: unknown): boolean => Object.keys(asObject(value)).length > 0
