// A sealed copy has its source's version and records, shares none of its own with the source, and
// reaches nothing outside itself. The promises to the source are checked as in any other step.
import { run } from '../../../lab/run.ts'
import { waitFor } from '../../../lab/wait.ts'
import { type App, inCopy } from '../plan.ts'
import { callInside, readCall, recordsIn, writeCall } from './clients.ts'
import { isHealthy } from './containers.ts'
import type { Container, Violation } from './episode.ts'
import { checkIsolation } from './isolation.ts'
import type { Oracle } from './oracle.ts'
import { differencesOf } from './status.ts'

const TIMEOUT_MS = 90_000
/** The clients' records are positive. */
const MARKER = -1

export class CopyOracle {
  readonly #oracle: Oracle
  readonly #apps: readonly App[]

  /** @param apps the source's applications that the copy has */
  constructor(oracle: Oracle, apps: readonly App[]) {
    this.#oracle = oracle
    this.#apps = apps
  }

  get containers(): readonly Container[] {
    return this.#apps.flatMap(app => this.#containersOf(app))
  }

  /**
   * Checks that the copy runs the source's version on the records that were acknowledged before a
   * time, without a marker.
   */
  async checkContents(beforeMs: number): Promise<void> {
    for (const app of this.#apps) {
      let violation: Violation | undefined
      const holds = async (): Promise<boolean> => {
        violation = await this.#problemOf(app, beforeMs)
        return violation === undefined
      }
      await waitFor(holds, TIMEOUT_MS, 1_000)
      if (violation) this.#oracle.report(violation)
    }
  }

  /** Writes a marker to the copy's data, which must not appear in the source's. */
  async checkOwnData(): Promise<void> {
    for (const app of this.#apps.filter(({ storage }) => storage !== 'none')) {
      const [container] = this.#containersOf(app)
      const response = container && (await callInside(app, container, writeCall(app, MARKER)))
      if (response?.body !== 'stored\n') {
        const evidence = `the copy did not store a record: ${response?.error}`
        this.#oracle.report({ check: 'copy-failed', app, evidence })
      } else if ((await this.#oracle.clients.read(app))?.has(MARKER)) {
        const evidence = `the source has the record that ${container?.name} stored`
        this.#oracle.report({ check: 'second-writer', app, evidence })
      }
    }
  }

  /**
   * @param source all of the source's applications
   * @param urls servers of the lab, outside the copy
   */
  async checkSeal(source: readonly App[], urls: readonly string[]): Promise<void> {
    const oracle = this.#oracle
    const apps = [...source, ...this.#apps.map(inCopy)]
    oracle.report(...(await checkIsolation(apps, oracle.containers.running())).violations)
    const [original] = source.flatMap(({ id }) => oracle.containers.running(id))
    for (const url of urls) {
      if (original && !(await connects(original, url)))
        throw new Error(`${original.name} cannot reach ${url}, so the probe proves nothing`)
      for (const container of this.containers)
        if (await connects(container, url))
          oracle.report({
            check: 'undeclared-connection',
            evidence: `${container.name} on ${container.node} connected to ${url}`,
          })
    }
  }

  #containersOf(app: App): readonly Container[] {
    return this.#oracle.containers.running(inCopy(app).id)
  }

  async #problemOf(app: App, beforeMs: number): Promise<Violation | undefined> {
    const failed = (evidence: string): Violation => ({ check: 'copy-failed', app, evidence })
    const healthy = this.#containersOf(app).filter(isHealthy)
    const [container] = healthy
    if (!container || healthy.length !== app.replicas)
      return failed(`${healthy.length} of the copy's ${app.replicas} replicas are healthy`)
    const [difference] = healthy.flatMap(each => differencesOf(app, each))
    if (difference !== undefined) return { check: 'wrong-version', app, evidence: difference }
    if (app.storage === 'none') return undefined
    const { body, error } = await callInside(app, container, readCall(app))
    if (error !== '') return failed(`${container.name} does not serve its records: ${error}`)
    const stored = recordsIn(body)
    if (stored.has(MARKER)) return failed(`${container.name} still has the data that was replaced`)
    const missing = [...this.#oracle.clients.recordsOf(app)].filter(
      ([record, atMs]) => atMs < beforeMs && !stored.has(record),
    )
    const evidence = `${container.name} lacks ${missing.length} of the source's records`
    return missing.length > 0 ? { check: 'records-lost', app, evidence } : undefined
  }
}

async function connects({ process }: Container, url: string): Promise<boolean> {
  const curl = ['curl', '-sk', '--noproxy', '*', '-m', '3', '-w', '\n%{num_connects}', url]
  const { stdout } = await run(['nsenter', '-n', '-t', String(process.pid), ...curl])
  return stdout.trim().endsWith('1')
}
