// The engine's default log driver, json-file, never rotates logs. Skein adds rotation to new
// containers unless the container or the engine configures logging.
// @see docs/operations/disk.md
import pLimit from 'p-limit'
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
  readonly #mutex = pLimit(1)
  #isEngineConfigured: Promise<boolean> | undefined

  constructor(deps: LogRotationDeps) {
    this.#deps = deps
  }

  /** Call this when the engine may have restarted, which is when it reads its log options. */
  invalidate(): void {
    this.#isEngineConfigured = undefined
  }

  /**
   * Reads the engine's log options before a task needs them, from a container without an image. If
   * that fails, apply() tries again with the task's image.
   */
  async prefetch(): Promise<void> {
    if (this.#deps.settings.taskLogMaxSize === 'off' || this.#isEngineConfigured) return
    await this.#sharedProbe('', '').catch(() => undefined)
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
      return await this.#sharedProbe(image, platform)
    } catch (error) {
      if (hasCode(error, 'Unavailable', 'DeadlineExceeded', 'Aborted', 'NotFound')) throw error
      // If the error also applies to the task's container, its create call reports the error.
      this.#deps.log.warn("failed to read the engine's log options; not adding log rotation", {
        error: messageOf(error),
      })
      return true
    }
  }

  #sharedProbe(image: string, platform: string): Promise<boolean> {
    // Two probes must not overlap, because they use the same name.
    const probe: Promise<boolean> = this.#mutex(() => this.#probe(image, platform)).catch(
      (error: unknown) => {
        if (this.#isEngineConfigured === probe) this.invalidate()
        throw error
      },
    )
    return (this.#isEngineConfigured = probe)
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
